/**
 * The failover demo, which the quickstart and its e2e test run on real processes. It produces every flight at a steady
 * rate with acks=all. Meanwhile it kills (SIGKILL) and restarts first a partition leader, then the active controller.
 * Finally it reads the topic back and verifies every record.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import { type Flight, readFlights } from './flights.ts'
import { type Audit, Ledger, type ReadRecord } from './ledger.ts'
import { Pacer } from './pacer.ts'

export interface FailoverDemoOptions {
  readonly dir: string
  readonly ports: 'default' | 'auto'
  readonly recordsPerSecond: number
  /** Called periodically with a progress message. */
  readonly onProgress: (text: string) => void
}

/** One kill and its effect on the cluster. */
export interface KillReport {
  readonly nodeId: number
  readonly role: 'broker' | 'controller'
  readonly longestPauseMs: number
  /** The leader of each partition just before the kill, and after failover. */
  readonly leadersBefore: readonly (number | undefined)[]
  readonly leadersAfter: readonly (number | undefined)[]
}

export interface FailoverDemoReport {
  readonly acknowledgedBefore: number
  readonly acknowledgedBetween: number
  readonly acknowledgedAfter: number
  readonly kills: readonly KillReport[]
  readonly audit: Audit
  readonly elapsedMs: number
}

const topicName = 'flights'
const partitionCount = 6
const tickMs = 10
/** The fraction of the sends that have completed when each kill happens. */
const firstKillShare = 0.25
const secondKillShare = 0.6
const downtimeMs = 1500
const recoveryTimeoutMs = 60_000

/** Runs the demo on a new cluster in `dir`, and leaves the cluster running. */
export async function runFailoverDemo(options: FailoverDemoOptions): Promise<FailoverDemoReport> {
  const startedAtMs = performance.now()
  const cluster = new LocalCluster(options.dir)
  const [flights, status] = await Promise.all([
    readFlights(),
    cluster.up({ nodeCount: 3, isSplit: false, ports: options.ports, set: [] }),
  ])
  options.onProgress(`three nodes are ready at ${status.bootstrap}`)
  await using client = new Client({ bootstrap: status.bootstrap, clientId: 'main-job' })
  await client.admin.createTopic(topicName, {
    partitions: partitionCount,
    replicationFactor: 3,
    config: { 'min.insync.replicas': '2' },
  })
  const ledger = new Ledger(flights.length)
  const { recordsPerSecond } = options
  const nowMs = performance.now()
  const pace = new Pacer({ recordCount: flights.length, recordsPerSecond, nowMs })
  const context: DemoContext = { options, cluster, client, ledger, flights, pace }
  const producing = produceAll(context)
  const kills = await killTwice(context, producing).finally(() => {
    pace.endKills()
  })
  await producing
  const read = await readAll(context)
  const [firstAtMs = 0, secondAtMs = 0] = kills.map(({ atMs }) => atMs)
  return {
    acknowledgedBefore: ledger.countBetween(0, firstAtMs),
    acknowledgedBetween: ledger.countBetween(firstAtMs, secondAtMs),
    acknowledgedAfter: ledger.countBetween(secondAtMs, Infinity),
    kills: kills.map(({ atMs, ...kill }, index) => ({
      ...kill,
      longestPauseMs: ledger.longestPauseMs(atMs, kills[index + 1]?.atMs ?? Infinity),
    })),
    audit: ledger.audit(read),
    elapsedMs: performance.now() - startedAtMs,
  }
}

interface DemoContext {
  readonly options: FailoverDemoOptions
  readonly cluster: LocalCluster
  readonly client: Client
  readonly ledger: Ledger
  readonly flights: readonly Flight[]
  readonly pace: Pacer
}

type Kill = Omit<KillReport, 'longestPauseMs'> & { readonly atMs: number }

/** Resolves when every send has succeeded or failed. */
async function produceAll({ options, client, ledger, flights, pace }: DemoContext): Promise<void> {
  const topic = client.topic(topicName, { key: serde.string, value: serde.string })
  await using producer = client.producer({ acks: 'all' })
  const sends: Promise<void>[] = []
  for (let next = 0; next < flights.length;) {
    const due = pace.due(performance.now())
    for (const { index, key, value } of flights.slice(next, due)) {
      ledger.sent(index, performance.now())
      sends.push(
        producer.send(topic, { key, value }).then(
          ({ partition, offset }) => {
            ledger.acknowledged(index, { partition, offset, nowMs: performance.now() })
          },
          (cause: unknown) => {
            ledger.failed(cause)
          },
        ),
      )
    }
    next = due
    options.onProgress(progressLine(ledger, next, flights.length))
    await pause(tickMs)
  }
  await Promise.all(sends)
}

async function killTwice(context: DemoContext, producing: Promise<void>): Promise<readonly Kill[]> {
  const { ledger, flights } = context
  const until = async (share: number): Promise<void> => {
    // Failed sends count too. The producer pauses until the kill, so acknowledgements alone might never reach the
    // threshold.
    while (ledger.acknowledgedCount + ledger.failedCount < flights.length * share)
      await Promise.race([producing, pause(tickMs)]) // rejects if the producer fails
  }
  await until(firstKillShare)
  const first = await kill(context, 'broker')
  await until(secondKillShare)
  const second = await kill(context, 'controller')
  return [first, second]
}

/** Kills a node with the given role, restarts it after failover, and waits until every partition has a full ISR. */
async function kill(
  { options, cluster, client, pace }: DemoContext,
  role: Kill['role'],
): Promise<Kill> {
  const { leaderId } = await client.admin.describeQuorum()
  const leadersBefore = await leadersOf(client)
  const leaders = leadersBefore.filter((id) => id !== undefined && id !== leaderId)
  const nodeId = role === 'controller' ? leaderId : leaders[0]
  if (nodeId === undefined)
    throw new Error(
      'Only the active controller leads partitions, so there is no other leader to kill.',
    )
  const atMs = performance.now()
  await cluster.kill(nodeId)
  pace.killed()
  options.onProgress(
    `kill -9 of node ${nodeId}, ${role === 'broker' ? 'a leader' : 'the active controller'}`,
  )
  await pause(downtimeMs)
  const leadersAfter = await leadersWithout(client, nodeId)
  await cluster.start(nodeId)
  await waitUntilInSync(client)
  return { nodeId, role, leadersBefore, leadersAfter, atMs }
}

async function leadersOf(client: Client): Promise<readonly (number | undefined)[]> {
  const { partitions } = await client.admin.describeTopic(topicName)
  return partitions.map(({ leader }) => leader)
}

/** Waits until the killed node leads no partition, and returns the leaders. On timeout, returns the current leaders. */
async function leadersWithout(
  client: Client,
  killedId: number,
): Promise<readonly (number | undefined)[]> {
  const deadlineMs = performance.now() + recoveryTimeoutMs
  for (;;) {
    const leaders = await leadersOf(client)
    if (!leaders.includes(killedId) || performance.now() > deadlineMs) return leaders
    await pause(tickMs)
  }
}

async function waitUntilInSync(client: Client): Promise<void> {
  const deadlineMs = performance.now() + recoveryTimeoutMs
  for (;;) {
    const { partitions } = await client.admin.describeTopic(topicName)
    const isInSync = partitions.every(({ isr, replicas }) => isr.length === replicas.length)
    if (isInSync) return
    if (performance.now() > deadlineMs)
      throw new Error('The restarted node did not rejoin the ISR within a minute.')
    await pause(100)
  }
}

/** Reads every record of the topic, in offset order within each partition. */
async function readAll({ options, client, flights }: DemoContext): Promise<readonly ReadRecord[]> {
  const topic = client.topic(topicName, {
    key: serde.string,
    value: serde.json<{ index: number }>(),
  })
  const ends = await client.admin.listOffsets(topicName, { type: 'latest' })
  await using consumer = client.consumer({ from: 'earliest' })
  const read: ReadRecord[] = []
  let remaining = ends.reduce((sum, { offset }) => sum + (offset ?? 0), 0)
  if (remaining === 0) return read
  for await (const batch of consumer.batches(topic)) {
    for (const { partition, offset, value } of batch)
      read.push({ partition, offset, index: value.index })
    remaining -= batch.nextOffset - batch.baseOffset
    options.onProgress(`read ${read.length} of ${flights.length}`)
    if (remaining <= 0) break
  }
  return read
}

function progressLine(ledger: Ledger, sent: number, total: number): string {
  const share = Math.floor((ledger.acknowledgedCount / total) * 100)
  return `${share} %: ${sent} sent, ${ledger.acknowledgedCount} acknowledged, ${ledger.failedCount} failed`
}
