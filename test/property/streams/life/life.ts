/**
 * Draws an application and lives its life on the testkit. Producers write through quiet and staggered partitions, with
 * slow and fast clocks, while the application throws, is killed, and stops for up to a month.
 */
import { crc32 } from 'node:zlib'
import { Client } from '../../../../src/app/sdk/client.ts'
import { StreamsApp, type Topology } from '../../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type Random, seededRandom } from '../../../../src/base/random.ts'
import { partitionOfKey } from '../../../../src/client/core/murmur2.ts'
import { startCluster } from '../../../integration/client/start-cluster.ts'
import { droppedRecords } from '../../../integration/features/streams/instances.ts'
import { groupBy, type History, type Input, type Plan, type Query, type Sent } from './history.ts'
import { inputTopic, nobody, outputTopic, topologyOf } from './topology.ts'

const minuteMs = 60_000
const hourMs = 60 * minuteMs
const dayMs = 24 * hourMs
const inputs = ['orders', 'clicks', 'prices'] as const
const bug = 'a bug in a function'

const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.below(choices.length)] as T

function drawQuery(random: Random, at: number): Query {
  const aggregates = ['count', 'sequence', 'sequence', 'last', 'latest-date'] as const
  const kind = pick(random, [...aggregates, 'windows', 'windows', 'lookup', 'lookup', 'pairs'])
  const common = { name: `${kind}-${at}`, by: pick(random, ['key', 'user'] as const) }
  const isMerged = random.chance(0.5)
  const spanMs = pick(random, [2000, 10_000, 10 * minuteMs, hourMs])
  const graceMs = pick(random, [0, 500, 5000])
  switch (kind) {
    case 'lookup':
      return { ...common, kind, isLeft: random.chance(0.5) }
    case 'pairs':
      return { ...common, kind, withinMs: spanMs / 2, graceMs }
    case 'windows': {
      const advanceMs = spanMs / pick(random, [1, 1, 2])
      return { ...common, kind, isMerged, sizeMs: spanMs, advanceMs, graceMs }
    }
    case 'latest-date':
      return { ...common, kind, isMerged, hasSerde: random.chance(0.7) }
    default:
      return { ...common, kind, isMerged }
  }
}

function drawPlan(random: Random): Plan {
  return {
    brokerCount: random.chance(0.1) ? 3 : 1,
    partitionCount: 1 + random.below(4),
    keyCount: pick(random, [2, 5, 12]),
    queries: Array.from({ length: 1 + random.below(3) }, (_, at) => drawQuery(random, at)),
    hasTimeInValue: random.chance(0.3),
    crc32Inputs: random.chance(0.2) ? inputs.filter(() => random.chance(0.6)) : [],
    keepsInput: random.chance(0.85),
    hasCompactedPrices: random.chance(0.3),
    fastProducerMs: random.chance(0.2) ? pick(random, [3000, 20_000, 55 * minuteMs]) : 0,
  }
}

type Unsent = Omit<Sent, 'sentMs'>

/** The producers of the inputs. */
class Producers {
  readonly sent: (Sent & { readonly offset: number })[] = []
  readonly #cluster: TestCluster
  readonly #producer: ReturnType<Client['producer']>
  readonly #plan: Plan
  readonly #random: Random
  readonly #timesMs = new Set<number>()

  constructor(cluster: TestCluster, plan: Plan, random: Random) {
    this.#cluster = cluster
    this.#producer = cluster.client().producer()
    this.#plan = plan
    this.#random = random
  }

  /** Draws a record whose producer's clock is off by `offsetMs`. A price has a user's name or another key. */
  draw(offsetMs: number, topic: Input = pick(this.#random, inputs), user?: string): Unsent {
    const { keyCount, partitionCount, crc32Inputs, fastProducerMs } = this.#plan
    const drawKey = (): string => `k${this.#random.below(keyCount)}`
    const key = drawKey()
    const partition = crc32Inputs.includes(topic)
      ? crc32(key) % partitionCount
      : partitionOfKey(utf8(key), partitionCount)
    const mayBeFast = fastProducerMs > 0 && partition === 0 && offsetMs === 0 && user !== nobody
    const errorMs = mayBeFast && this.#random.chance(0.5) ? fastProducerMs : offsetMs
    let timeMs = Math.floor(this.#cluster.nowMs()) + errorMs
    while (this.#timesMs.has(timeMs)) timeMs++
    this.#timesMs.add(timeMs)
    return { id: this.#timesMs.size, topic, partition, key, user: user ?? drawKey(), timeMs }
  }

  async write(records: readonly Unsent[]): Promise<void> {
    for (const record of records) {
      const { id, topic, partition, key, user, timeMs } = record
      const { offset } = await this.#producer.send(inputTopic(topic), {
        key,
        value: { id, user, at: new Date(timeMs) },
        partition,
        timestampMs: this.#plan.hasTimeInValue ? Math.floor(this.#cluster.nowMs()) : timeMs,
      })
      this.sent.push({ ...record, offset, sentMs: this.#cluster.nowMs() })
    }
  }
}

interface Instance {
  readonly app: StreamsApp
  readonly kill: () => void
  failure?: string
}

/** Starts an instance on a machine that can be killed, and whose clock follows skipped time like that of the testkit's clients. */
function startInstance(cluster: TestCluster, topology: Topology): Instance {
  const parts = cluster.parts()
  const { machine, ports } = parts.cluster.clientMachine()
  const { clock: longTerm, limit } = present(parts.clientPorts().clock.skips, 'virtual time')
  let isAlive = true
  const skips: typeof ports.clock.skips = {
    clock: {
      ...longTerm,
      after: (ms, work) => longTerm.after(ms, () => ports.clock.after(0, work)),
    },
    limit: (msMax) => limit(() => (isAlive ? msMax() : Infinity)),
  }
  const clock = { ...ports.clock, wallMs: longTerm.wallMs, skips }
  const bootstrap = parts.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const client = new Client({ bootstrap }, { ...ports, clock })
  const app = new StreamsApp(client, topology, { applicationId: 'app' })
  const kill = (): void => {
    isAlive = false
    machine.kill()
  }
  const instance: Instance = { app, kill }
  app.start().catch(() => undefined) // `finished` has the same error
  app.finished.catch((error: unknown) => (instance.failure = String(error)))
  return instance
}

/** The instances of the application, with a supervisor that restarts one after an exception. */
class Deployment {
  readonly outages: { fromMs: number; toMs: number }[] = []
  refusal: string | undefined
  /** One of the topology's functions throws when this has counted down to 0. */
  callsUntilBug = Infinity
  readonly #cluster: TestCluster
  readonly #plan: Plan
  #instances: Instance[] = []

  constructor(cluster: TestCluster, plan: Plan) {
    this.#cluster = cluster
    this.#plan = plan
    this.#beginOutage()
  }

  start(count: number): void {
    const mayThrow = (): void => {
      if (--this.callsUntilBug !== 0) return
      this.#beginOutage()
      throw new Error(bug)
    }
    while (this.#instances.length < count)
      this.#instances.push(startInstance(this.#cluster, topologyOf(this.#plan, mayThrow)))
    for (const outage of this.outages) outage.toMs = Math.min(outage.toMs, this.#cluster.nowMs())
  }

  kill(): void {
    this.#beginOutage()
    this.#instances.shift()?.kill()
  }

  async stop(): Promise<void> {
    this.#beginOutage()
    for (const { app } of this.#instances) {
      let isClosed = false
      const closing = app.close().finally(() => (isClosed = true))
      await this.#cluster.waitUntil(() => isClosed)
      await closing
    }
    this.reap()
    for (const { kill } of this.#instances.splice(0)) kill()
  }

  /** Removes the instances that have failed, and returns whether there were any. */
  reap(): boolean {
    const before = this.#instances.length
    for (const { failure, kill } of this.#instances) {
      if (failure === undefined) continue
      if (!failure.includes(bug)) this.refusal ??= failure
      kill()
    }
    this.#instances = this.#instances.filter(({ failure }) => failure === undefined)
    return this.#instances.length < before
  }

  /** True if all tasks run, and have processed their input. */
  get isCaughtUp(): boolean {
    const tasks = this.#instances.flatMap(({ app }) => app.metrics())
    return tasks.length > 0 && tasks.every(({ state, lag }) => state === 'running' && lag === 0)
  }

  #beginOutage(): void {
    this.outages.push({ fromMs: this.#cluster.nowMs(), toMs: Infinity })
  }
}

interface World {
  readonly cluster: TestCluster
  readonly plan: Plan
  readonly random: Random
  readonly producers: Producers
  readonly deployment: Deployment
}

/** Imports sorted files of old records, one partition after another. */
async function importFiles({ cluster, random, producers }: World): Promise<void> {
  const ageMs = pick(random, [minuteMs, 3 * dayMs])
  const records = Array.from({ length: 30 }, (_, at) => producers.draw(at * 700 - ageMs))
  for (const file of groupBy(records, ({ partition }) => partition).values()) {
    await producers.write(file)
    await cluster.advance(pick(random, [0, 3000]))
  }
}

/** Lets up to a month pass, in which the producers write a few times. */
async function stayAway({ cluster, random, producers }: World): Promise<void> {
  const spanMs = pick(random, [20_000, hourMs, 51 * hourMs, 8 * dayMs, 30 * dayMs])
  for (const share of [0.4, 0.6, 0]) {
    await producers.write(Array.from({ length: 1 + random.below(4) }, () => producers.draw(0)))
    await cluster.advance(share * spanMs)
  }
}

async function liveDays(world: World): Promise<void> {
  const { cluster, plan, random, producers, deployment } = world
  const [hasSlowClock, hasFastClock] = [random.chance(0.5), random.chance(0.5)]
  const aheadMsChoices = [3000, 20_000, 55 * minuteMs, ...(plan.hasTimeInValue ? [2 * hourMs] : [])]
  /** A partition whose producer is cut off, and the records that it will send later. */
  let staggered: { readonly partition: number; readonly records: Unsent[] } | undefined
  let instanceCount = 1 + random.below(2)
  deployment.start(instanceCount)
  // Until its first commit, an application is new: compaction does not wait for it, and it cannot miss deleted input.
  if (plan.hasCompactedPrices || !plan.keepsInput) await cluster.advance(5000)
  for (let step = 0; step < 70 && deployment.refusal === undefined; step++) {
    const draw = random.below(100)
    if (draw < 88) {
      let offsetMs = 0
      if (hasSlowClock && draw < 10) offsetMs = -random.below(15_000)
      else if (hasFastClock && draw > 83) offsetMs = pick(random, aheadMsChoices)
      const record = producers.draw(offsetMs)
      if (record.partition === staggered?.partition) staggered.records.push(record)
      else await producers.write([record])
      await cluster.advance(5 + random.below(random.chance(0.08) ? 5000 : 100))
    } else if (draw < 92) {
      await producers.write(staggered?.records ?? [])
      staggered = staggered ? undefined : { partition: random.below(4), records: [] }
    } else if (draw < 95) deployment.callsUntilBug = 1 + random.below(20)
    else if (draw < 97) deployment.kill()
    else if (draw < 98) instanceCount = 2
    else {
      await deployment.stop()
      await stayAway(world)
    }
    // An exception on a Friday evening.
    if (deployment.reap() && random.chance(0.2)) {
      await deployment.stop()
      await stayAway(world)
    }
    deployment.start(instanceCount)
  }
  await producers.write(staggered?.records ?? [])
}

/** Waits until all times have passed, and then writes records that close every window. */
async function finish({ cluster, plan, random, producers, deployment }: World): Promise<void> {
  const spansMs = plan.queries.map((query) => {
    if (query.kind === 'windows') return query.sizeMs + query.graceMs
    return query.kind === 'pairs' ? 2 * query.withinMs + query.graceMs : 0
  })
  const endMs =
    Math.max(...producers.sent.map(({ timeMs }) => timeMs)) + Math.max(...spansMs) + 1000
  deployment.callsUntilBug = Infinity
  await cluster.advance(3000)
  deployment.reap()
  const waitMs = Math.max(0, endMs - cluster.nowMs())
  if (waitMs > minuteMs && random.chance(0.85)) await deployment.stop()
  else deployment.start(1)
  // Only an advance of more than five minutes skips time.
  await cluster.advance(waitMs > minuteMs ? Math.max(waitMs, 6 * minuteMs) : waitMs)
  deployment.start(1)
  await producers.write(inputs.slice(0, 2).map((topic) => producers.draw(0, topic, nobody)))
  for (let waitedMs = 0, calmMs = 0; calmMs < 7000 && waitedMs < 2 * minuteMs; waitedMs += 1000) {
    await cluster.advance(1000)
    deployment.reap()
    if (deployment.refusal !== undefined) return
    calmMs = deployment.isCaughtUp ? calmMs + 1000 : 0
  }
}

export async function live(seed: number): Promise<History> {
  const random = seededRandom(seed)
  const plan = drawPlan(random.fork('plan'))
  await using cluster = await startCluster(plan.brokerCount, { seed: `life ${seed}` })
  await using client = cluster.client()
  const { admin } = client
  const forever = { 'retention.ms': '-1' }
  const config = plan.keepsInput ? forever : {}
  for (const name of inputs) {
    const isCompacted = name === 'prices' && plan.hasCompactedPrices
    await admin.createTopic(name, {
      partitions: plan.partitionCount,
      config: isCompacted ? { 'cleanup.policy': 'compact' } : config,
    })
  }
  for (const { name } of plan.queries)
    await admin.createTopic(name, { partitions: 1, config: forever })
  const producers = new Producers(cluster, plan, random.fork('records'))
  const deployment = new Deployment(cluster, plan)
  const world = { cluster, plan, random, producers, deployment }
  if (random.chance(0.3)) {
    if (random.chance(0.5)) deployment.start(1)
    await importFiles(world)
  }
  await liveDays(world)
  if (deployment.refusal === undefined) await finish(world)
  await deployment.stop()

  const outputs = new Map<string, (readonly [string, unknown])[]>()
  for (const { name } of plan.queries) {
    await using consumer = client.consumer({ from: 'earliest' })
    const records: (readonly [string, unknown])[] = []
    for await (const { key = '', value } of consumer.subscribe(outputTopic(name), { until: 'end' }))
      records.push([key, value])
    outputs.set(name, records)
  }
  const deleted = new Set<number>()
  for (const name of inputs) {
    const starts = await admin.listOffsets(name, { type: 'earliest' })
    for (const { id, topic, partition, offset } of producers.sent)
      if (topic === name && offset < (starts[partition]?.offset ?? 0)) deleted.add(id)
  }
  const hasDropped = (await admin.listTopics()).some(({ name }) => name === 'app-dropped-records')
  const dropped = (hasDropped ? await droppedRecords(client) : []).map((record) => ({
    operator: String(record['operator']),
    reason: String(record['reason']),
    timeMs: Number(record['time']),
  }))
  const { outages, refusal } = deployment
  const sent = producers.sent.filter(({ user }) => user !== nobody)
  return { plan, sent, outages, deleted, outputs, dropped, refusal }
}
