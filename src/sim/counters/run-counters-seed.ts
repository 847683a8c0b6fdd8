/**
 * Runs one seed of the `counters` scenario: every node sends requests to the counters that it coordinates, while faults
 * are injected. At the end, all responses must be linearizable (`counter-history.ts`). This tests the replicated state
 * machine loop on which every coordinator runs (`engine/term`).
 */
import { ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { type Violation } from '../checker/history.ts'
import { type Random } from '../../base/random.ts'
import { clusterShape, type ClusterShape } from '../cluster/cluster-shape.ts'
import { ClusterWatch } from '../cluster/cluster-watch.ts'
import { FaultSchedule } from '../cluster/fault-schedule.ts'
import { operatorWorks } from '../cluster/operators.ts'
import { runUntilBroken } from '../cluster/run-until-broken.ts'
import { type RunSeed } from '../run-seeds.ts'
import { SimCluster } from '../sim-cluster.ts'
import { SimScheduler } from '../sim-scheduler.ts'
import { CounterHistory } from './counter-history.ts'
import { CounterWork, counterTopic } from './counter-work.ts'

const startMsMax = 20_000
const healMsMax = 60_000
const eventCountMax = 1_000_000
/** Longer than any request can take. */
const restMs = 3000
const lookAgainMs = 50
const partitionCount = 2

interface CountersRun {
  readonly cluster: SimCluster
  readonly watch: ClusterWatch
  readonly shape: CountersShape
  readonly faults: FaultSchedule
  readonly histories: readonly CounterHistory[]
  /** The workload of each node's latest incarnation. */
  readonly works: Map<string, CounterWork>
  /** Counters of operator actions. */
  readonly counts: Map<string, number>
  isOver: boolean
}

interface CountersShape extends ClusterShape {
  readonly topicConfig: Readonly<Record<string, string>>
}

export const runCountersSeed: RunSeed = async ({ seed, host }) => {
  const scheduler = new SimScheduler({ seed: `counters/${seed}`, host })
  const violations: Violation[] = []
  const watch = new ClusterWatch((violation) => violations.push(violation))
  const run = prepare(scheduler, watch, (violation) => violations.push(violation))
  const { cluster, faults, histories } = run
  await runUntilBroken(scheduler, violations, {
    look: () => {
      watch.look(cluster)
    },
    live: async () => live(run),
    eventCountMax,
  })
  return {
    seed,
    eventCount: scheduler.eventCount(),
    traceHash: scheduler.traceHash(),
    violations,
    counts: {
      answered: histories.reduce((sum, history) => sum + history.responseCount(), 0),
      compactions: cluster.compactionCount(),
      ...Object.fromEntries(run.counts),
      ...faults.counts(),
    },
    log: cluster.telemetry.lines(),
  }
}

function prepare(
  scheduler: SimScheduler,
  watch: ClusterWatch,
  violate: (violation: Violation) => void,
): CountersRun {
  const shape = compactingShape(scheduler.random.fork('shape'))
  const indexes = Array.from({ length: partitionCount }, (_, index) => index)
  const histories = indexes.map((index) => new CounterHistory(`${counterTopic}-${index}`))
  const works = new Map<string, CounterWork>()
  const cluster = new SimCluster(scheduler, shape, {
    violate,
    onResponse: (served) => {
      watch.onResponse(served)
    },
    onStarted: ({ host, incarnation }, deps, { clock }) => {
      const name = `${host}/${incarnation}`
      const random = scheduler.random.fork(name)
      const failed = (cause: unknown): void => {
        const text = cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
        violate({ rule: 'DEFECT', message: `${name}: ${text}` })
      }
      const work = new CounterWork({ ...deps, name, clock, random, failed, histories })
      works.set(host, work)
      work.run(() => run.isOver).catch(failed)
    },
  })
  const faults = new FaultSchedule(cluster, shape, scheduler.random.fork('faults'))
  const run: CountersRun = {
    cluster,
    watch,
    shape,
    faults,
    histories,
    works,
    counts: new Map(),
    isOver: false,
  }
  return run
}

/** Draws a configuration in which compaction runs often and tombstones expire quickly. */
function compactingShape(random: Random): CountersShape {
  const shape = clusterShape(random)
  return {
    ...shape,
    settings: { ...shape.settings, 'log.cleaner.backoff.ms': '100' },
    topicConfig: {
      'cleanup.policy': 'compact',
      'segment.bytes': '16384',
      'segment.ms': String(100 + random.below(900)),
      'min.cleanable.dirty.ratio': '0.01',
      'delete.retention.ms': String(random.below(1000)),
    },
  }
}

async function live(run: CountersRun): Promise<readonly Violation[]> {
  const { cluster, faults, shape, histories } = run
  await cluster.format()
  for (const node of cluster.nodes) cluster.start(node)
  const client = newClient(cluster)
  if (!(await isTopicMade(run, client))) return [late('the topic has not been created')]
  const operators = operatorWorks(
    {
      cluster,
      shape,
      image: () => run.watch.image(),
      movable: [{ name: counterTopic, partitionCount }],
      count: (name) => run.counts.set(name, (run.counts.get(name) ?? 0) + 1),
    },
    client,
  )
  const operating = Promise.all(operators.map(async (work) => work.run(cluster.clock)))
  operating.catch(() => undefined) // Awaited after the faults have ended.
  cluster.network.resetChance = shape.resetChance
  cluster.slowDisks(shape.diskSlowness)
  await faults.run()
  faults.heal()
  cluster.telemetry.note('simulation', 'healed')
  for (const work of operators) work.stop()
  await operating
  run.isOver = true
  await sleep(cluster.clock, restMs)
  await client.close()
  const violations: Violation[] = []
  for (const [partition, history] of histories.entries()) {
    const newest = await lastChange(run, partition)
    if (newest === undefined) return [late(`no node responds for ${counterTopic}-${partition}`)]
    violations.push(...history.check(newest))
  }
  return violations
}

/** Creates the topic, retrying until `startMsMax` has passed. Returns whether it succeeded. */
async function isTopicMade(run: CountersRun, client: ClusterClient): Promise<boolean> {
  const { cluster } = run
  const endAtMs = cluster.scheduler.nowMs() + startMsMax
  let isMade = await isCreated(client, run.shape)
  while (!isMade && cluster.scheduler.nowMs() < endAtMs) {
    await sleep(cluster.clock, lookAgainMs)
    isMade = await isCreated(client, run.shape)
  }
  return isMade
}

function newClient(cluster: SimCluster): ClusterClient {
  const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  return new ClusterClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
}

async function isCreated(client: ClusterClient, shape: CountersShape): Promise<boolean> {
  const { replicationFactor, topicConfig: config } = shape
  try {
    const topic = { partitions: partitionCount, replicationFactor, config }
    await client.admin.createTopic(counterTopic, topic)
    return true
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return cause.code === 'TOPIC_ALREADY_EXISTS'
  }
}

/** Makes a final change to a counter of the partition. Returns its ID, or undefined if no node responds in time. */
async function lastChange(
  { cluster, works }: CountersRun,
  partition: number,
): Promise<string | undefined> {
  const endAtMs = cluster.scheduler.nowMs() + healMsMax
  while (cluster.scheduler.nowMs() < endAtMs) {
    for (const work of works.values()) {
      const shard = work.seat(partition)
      const id = shard && (await work.request(shard, { type: 'add', name: 'end' }))
      if (id !== undefined) return id
    }
    await sleep(cluster.clock, lookAgainMs)
  }
  return undefined
}

function late(message: string): Violation {
  return { rule: 'liveness', message }
}
