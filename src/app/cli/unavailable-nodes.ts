/**
 * Commands say who is missing: the brokers that are down, where a step concerns them, and the active controller, without
 * which metadata tell of the past.
 */
import { type MetadataResponse } from '../../core/api/metadata.ts'
import { type PartitionMove } from '../../engine/client/reassignment-admin.ts'
import { type BrokerFacts, isFaulty } from '../doctor/leaderless-advice.ts'
import { type Client } from '../sdk/client.ts'
import { withClient } from './connect.ts'
import { describeFailure } from '../operations/failure.ts'
import { type Shell } from './shell.ts'

/** How long a command that has failed asks whether a controller is active. */
const askAfterFailureMs = 2000

/**
 * As `withClient`, for a command that shows the state of the cluster. Without an active controller it says that the answer may be old.
 * It also says so when it fails: the error then names only a broker that does not answer, and not why no other one takes its place.
 */
export async function withState<T>(shell: Shell, work: (client: Client) => Promise<T>): Promise<T> {
  return withClient(shell, async (client) => {
    const answer = await work(client).catch(async (cause: unknown) => {
      if (await isFailureWithoutController(client, cause))
        warnOfNoController(shell, 'leaders on failed brokers cannot fail over')
      throw cause
    })
    const { controllerId } = await client.admin.describeCluster()
    if (controllerId === undefined) warnOfNoController(shell, 'this result may be stale')
    return answer
  })
}

function warnOfNoController(shell: Shell, consequence: string): void {
  const message = `No controller is active, so ${consequence}. See: sluice doctor`
  shell.warn({ code: 'NO_ACTIVE_CONTROLLER', message })
}

async function isFailureWithoutController(client: Client, cause: unknown): Promise<boolean> {
  // The first error says so itself, and a cluster that has never answered would only be waited for again.
  if (describeFailure(cause).code === 'NOT_CONTROLLER') return false
  if (client.connection().cache.brokers.length === 0) return false
  return client.admin.describeCluster({ timeoutMs: askAfterFailureMs }).then(
    ({ controllerId }) => controllerId === undefined,
    () => false,
  )
}

/** Ids of the brokers that do not serve. */
export function brokersDown({ brokers }: Pick<MetadataResponse, 'brokers'>): readonly number[] {
  return brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id)
}

/** Finds the brokers that are down, and those with log directories that cannot be used. */
export async function gatherBrokerFacts({ admin }: Client): Promise<BrokerFacts> {
  const cluster = await admin.describeCluster()
  const serving = cluster.brokers.filter(({ isFenced }) => !isFenced)
  const faulty = await Promise.all(
    serving.map(async ({ id }) =>
      admin.describeLogDirs(id, { topics: [], timeoutMs: askAfterFailureMs }).then(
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
 * Names the brokers that hold moves up: those that are to get a copy and are down, and those that keep theirs and are not in sync, since a
 * partition gives up a replica only when all others are. `moves` have the replicas that the partitions are to have, `cluster` is from before the moves began.
 */
export function noteAwaitedBrokers(
  shell: Shell,
  cluster: MetadataResponse,
  moves: readonly PartitionMove[],
): void {
  const down = brokersDown(cluster)
  const topics = new Map(cluster.topics.map(({ name, partitions }) => [name, partitions]))
  const awaited = moves.flatMap(({ topic, partition, replicas: target }) => {
    const now = topics.get(topic)?.[partition]
    const had: readonly number[] = now?.replicas ?? []
    const isr: readonly number[] = now?.isr ?? []
    const givesUp = had.some((id) => !target.includes(id))
    return target.filter((id) =>
      had.includes(id) ? givesUp && !isr.includes(id) : down.includes(id),
    )
  })
  for (const id of new Set(awaited))
    shell.note(
      `Reassignments wait for broker ${id} until it ${down.includes(id) ? 'is running' : 'is in sync'}.`,
    )
}

/** Names the brokers that are down and have replicas of a topic that was just made, or has grown. */
export async function noteAbsentReplicas(
  shell: Shell,
  { admin }: Client,
  topic: string,
): Promise<void> {
  try {
    const down = brokersDown(await admin.describeCluster())
    if (down.length === 0) return
    const { partitions } = await admin.describeTopic(topic)
    const held = down.filter((id) => partitions.some((one) => one.replicas.some((at) => at === id)))
    if (held.length > 0) shell.note(`${areDown(held)}: ${topic} is under-replicated for now.`)
  } catch (cause) {
    // The topic is made. A user who may not describe it hears nothing of its replicas.
    if (!(cause instanceof Error && cause.name === 'SluiceError')) throw cause
  }
}
