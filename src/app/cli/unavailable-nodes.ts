/**
 * Notes and warnings about unavailable nodes: brokers that are down and affect a command, and a missing active
 * controller, without which metadata may be stale.
 */
import { type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { type NewReassignment } from '../../client/admin/reassignment-admin.ts'
import { abbreviatedList } from '../doctor/check-cluster.ts'
import { standbyIds } from '../doctor/check-demotions.ts'
import { adviseLeaderless, type BrokerHealth, isFaulty } from '../doctor/leaderless-advice.ts'
import { type Client } from '../sdk/client.ts'
import { withClient } from './connect.ts'
import { describeFailure } from '../operations/failure.ts'
import { type Shell } from './shell.ts'

/** Timeout of the extra requests that diagnose a failure. */
const diagnosisTimeoutMs = 2000

/**
 * Like `withClient`, for commands that show cluster state. Without an active controller it warns that the result may be
 * stale. It also warns if the command fails, because the error names only the unresponsive broker and does not explain
 * why there was no failover.
 */
export async function withClientWarnIfStale<T>(
  shell: Shell,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  return withClient(shell, async (client) => {
    const result = await work(client).catch(async (cause: unknown) => {
      if (await isFailureWithoutController(client, cause))
        warnOfNoController(shell, 'leaders on failed brokers cannot fail over')
      throw cause
    })
    const { controllerId } = await client.admin.describeCluster()
    if (controllerId === undefined) warnOfNoController(shell, 'this result may be stale')
    return result
  })
}

function warnOfNoController(shell: Shell, consequence: string): void {
  const message = `No controller is active, so ${consequence}. See: sluice doctor`
  // @warning advice: No controller is active, so a description shows the last known state of the cluster.
  shell.warn({ code: 'NO_ACTIVE_CONTROLLER', message })
}

async function isFailureWithoutController(client: Client, cause: unknown): Promise<boolean> {
  // NOT_CONTROLLER needs no explanation, and a cluster that has never responded would only cause a second timeout.
  if (describeFailure(cause).code === 'NOT_CONTROLLER') return false
  if (client.connection().cache.brokers.length === 0) return false
  return client.admin.describeCluster({ timeoutMs: diagnosisTimeoutMs }).then(
    ({ controllerId }) => controllerId === undefined,
    () => false,
  )
}

/** The IDs of the fenced brokers. */
export function brokersDown({ brokers }: Pick<MetadataResponse, 'brokers'>): readonly number[] {
  return brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id)
}

/** Finds the fenced brokers, and the brokers that have an unusable log directory or do not respond. */
export async function gatherBrokerHealth({ admin }: Client): Promise<BrokerHealth> {
  const cluster = await admin.describeCluster()
  const serving = cluster.brokers.filter(({ isFenced }) => !isFenced)
  const faulty = await Promise.all(
    serving.map(async ({ id }) =>
      admin.describeLogDirs(id, { topics: [], timeoutMs: diagnosisTimeoutMs }).then(
        (directories) => (directories.some(isFaulty) ? [id] : []),
        () => [id],
      ),
    ),
  )
  return { fencedIds: brokersDown(cluster), faultyIds: faulty.flat() }
}

/** `Broker 3 is down`, `Brokers 3 and 4 are down`. */
export function areDown(ids: readonly number[]): string {
  return ids.length === 1 ? `Broker ${ids.join()} is down` : `Brokers ${ids.join(' and ')} are down`
}

/**
 * Names what blocks reassignments: a missing leader, new replicas that are down, and retained replicas that are out of sync,
 * since a partition drops a replica only when all others are in sync. `moves` holds the target replicas, and `cluster`
 * is the metadata from before the reassignments started.
 */
export function noteBlockingBrokers(
  shell: Shell,
  cluster: MetadataResponse,
  moves: readonly NewReassignment[],
): void {
  const down = brokersDown(cluster)
  const topics = new Map(cluster.topics.map(({ name, partitions }) => [name, partitions]))
  const standbys = standbyIds(cluster.brokers)
  const leaderless = moves.filter(({ topic, partition }) => {
    const now = topics.get(topic)?.[partition]
    return now !== undefined && now.leader === undefined
  })
  for (const [topic, waiting] of Map.groupBy(leaderless, (move) => move.topic)) {
    const states = waiting.flatMap(({ partition }) => topics.get(topic)?.[partition] ?? [])
    const names = abbreviatedList(waiting.map(({ partition }) => `${topic}-${partition}`))
    const advice = adviseLeaderless(states, { fencedIds: down, faultyIds: [] }, topic)
    shell.note(`The reassignment of ${names} waits for a leader to copy from. ${advice}`)
  }
  const blocking = moves.flatMap(({ topic, partition, replicas: target }) => {
    const now = topics.get(topic)?.[partition]
    const current: readonly number[] = now?.replicas ?? []
    const isr: readonly number[] = now?.isr ?? []
    const needsAll = now?.leader !== undefined && current.some((id) => !target.includes(id))
    return target.filter((id) =>
      current.includes(id)
        ? needsAll && !isr.includes(id) && !standbys.includes(id)
        : down.includes(id),
    )
  })
  for (const id of new Set(blocking))
    shell.note(
      `Reassignments wait for broker ${id} until it ${down.includes(id) ? 'is running' : 'is in sync'}.`,
    )
}

/** Names the brokers that are down and host replicas of a topic that was just created or expanded. */
export async function noteOfflineReplicas(
  shell: Shell,
  { admin }: Client,
  topic: string,
): Promise<void> {
  try {
    const down = brokersDown(await admin.describeCluster())
    if (down.length === 0) return
    const { partitions } = await admin.describeTopic(topic)
    const hosting = down.filter((id) =>
      partitions.some((one) => one.replicas.some((at) => at === id)),
    )
    if (hosting.length > 0) shell.note(`${areDown(hosting)}: ${topic} is under-replicated for now.`)
  } catch (cause) {
    // The change itself succeeded. A user who may not describe the topic simply gets no note.
    if (!(cause instanceof Error && cause.name === 'SluiceError')) throw cause
  }
}
