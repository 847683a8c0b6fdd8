/**
 * Compares the broker cost of 1,000 consumer groups with 10 members each on Sluice and Kafka. A member only sends
 * heartbeats (KIP-848), which are identical for both brokers. Many members share one connection.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Connection, ResponseError } from '@platformatic/kafka'
import { consumerGroupHeartbeatV1, findCoordinatorV6 } from '@platformatic/kafka/apis'
import { type KafkaServer } from '../../kafka/java.ts'
import { createTopic } from '../../kafka/topics.ts'
import { cpuSeconds, residentMiB } from '../../proc.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type Suite } from '../../row.ts'
import { rowOf } from '../../alternate.ts'

const topic = 'shared-out'
/** Equal to the partition count, so that each member is eventually assigned one partition. */
const memberCount = 10
const connectionCount = 20
const groupCoordinator = 0
const rebalanceTimeoutMs = 60_000
const joinLimitMs = 300_000

type Heartbeat = consumerGroupHeartbeatV1.ConsumerGroupHeartbeatResponse
type Owned = NonNullable<Heartbeat['assignment']>['topicPartitions']

interface Costs {
  readonly joinSeconds: number
  readonly idleShare: number
  readonly memoryMiB: number
}

/**
 * Reports the CPU time until every member has its partition, the steady-state CPU use of heartbeats, and the memory.
 */
export const groups: Suite = async ({ isQuick }) => {
  const groupCount = isQuick ? 50 : 1000
  await using clusters = await startClusterPair(1)
  const { ours, theirs } = clusters
  const costs = {
    ours: await costsOf(ours, groupCount, isQuick ? 5 : 20),
    theirs: await costsOf(theirs, groupCount, isQuick ? 5 : 20),
  }
  const row = (metric: keyof Costs, name: string, unit: string): ReturnType<typeof rowOf> =>
    rowOf({ name: `${groupCount} groups of ${memberCount}: ${name}`, unit, goal: 1, isLowerBetter: true }, [
      { ours: costs.ours[metric], theirs: costs.theirs[metric] },
    ]) // prettier-ignore
  return [
    row('joinSeconds', 'CPU of the broker until all have joined', 's'),
    row('idleShare', 'CPU of the broker for heartbeats', '% of a core'),
    row('memoryMiB', 'memory of the broker', 'MiB'),
  ]
}

async function costsOf(server: KafkaServer, groupCount: number, seconds: number): Promise<Costs> {
  await createTopic(server, topic, { flush: 'interval', partitions: memberCount })
  const [host = '', port] = server.bootstrap.split(':')
  const stop = new AbortController()
  const connections = Array.from({ length: connectionCount }, () => new Connection('bench'))
  for (const connection of connections) {
    connection.on('error', (cause) => {
      process.stderr.write(`  a connection to ${server.bootstrap} failed: ${cause.message}\n`)
    })
    await connection.connect(host, Number(port))
  }
  const before = cpuSeconds(server.pids)
  const members = Array.from({ length: groupCount * memberCount }, (_, index) => {
    const connection = connections[index % connectionCount] ?? new Connection('bench')
    return new Member(connection, `group-${index % groupCount}`, `member-${index}`)
  })
  const heartbeats = Promise.all(members.map(async (member) => member.run(stop.signal)))
  try {
    await Promise.race([heartbeats, untilAssigned(members)])
    const joined = cpuSeconds(server.pids)
    await pause(seconds * 1000)
    const [pid] = server.pids
    return {
      joinSeconds: joined - before,
      idleShare: (100 * (cpuSeconds(server.pids) - joined)) / seconds,
      memoryMiB: pid === undefined ? Number.NaN : residentMiB(pid),
    }
  } finally {
    stop.abort()
    await heartbeats
    await Promise.all(connections.map(async (connection) => connection.close()))
  }
}

async function untilAssigned(members: readonly Member[]): Promise<void> {
  const limitAtMs = performance.now() + joinLimitMs
  while (!members.every((member) => member.partitionCount === 1)) {
    if (performance.now() > limitAtMs) throw new Error('the groups did not finish rebalancing')
    await pause(100)
  }
}

/** Retries a request while it fails with a retriable error, as it does while the coordinator is loading. */
async function withRetries<T>(request: () => Promise<T>): Promise<T> {
  const limitAtMs = performance.now() + joinLimitMs
  for (;;) {
    try {
      return await request()
    } catch (cause) {
      const isRetriable = cause instanceof ResponseError && cause.errors.every(canRetry)
      if (!isRetriable || performance.now() > limitAtMs) throw cause
    }
    await pause(100)
  }
}

function canRetry(error: Error): boolean {
  return 'canRetry' in error && error.canRetry === true
}

/** A group member that owns partitions but does not fetch from them. */
class Member {
  readonly #connection: Connection
  readonly #groupId: string
  readonly #id: string
  #epoch = 0
  #owned: Owned = []

  constructor(connection: Connection, groupId: string, id: string) {
    this.#connection = connection
    this.#groupId = groupId
    this.#id = id
  }

  get partitionCount(): number {
    return this.#owned.reduce((sum, { partitions }) => sum + partitions.length, 0)
  }

  /**
   * Finds the coordinator as a real client does, then joins the group. Heartbeats at the interval that the broker
   * requests, and immediately when a new assignment must be confirmed.
   */
  async run(signal: AbortSignal): Promise<void> {
    let isConfirming = true
    await withRetries(async () =>
      findCoordinatorV6.api.async(this.#connection, groupCoordinator, [this.#groupId]),
    )
    while (!signal.aborted) {
      const { memberEpoch, assignment, heartbeatIntervalMs } = await withRetries(async () =>
        this.#heartbeat(isConfirming),
      )
      this.#epoch = memberEpoch
      isConfirming = assignment !== null
      this.#owned = assignment?.topicPartitions ?? this.#owned
      if (!isConfirming)
        await pause(heartbeatIntervalMs, undefined, { signal }).catch(() => undefined)
    }
  }

  async #heartbeat(isConfirming: boolean): Promise<Heartbeat> {
    const isFirst = this.#epoch === 0
    return consumerGroupHeartbeatV1.api.async(
      this.#connection,
      this.#groupId,
      this.#id,
      this.#epoch,
      null, // instance ID
      null, // rack ID
      isFirst ? rebalanceTimeoutMs : -1,
      isFirst ? [topic] : null,
      null, // subscribed topic regex
      null, // server assignor
      isConfirming ? this.#owned : null,
    )
  }
}
