/**
 * Commands say who is missing: the brokers that are down, where a step concerns them, and the active controller, without
 * which metadata tell of the past.
 */
import { type MetadataResponse } from '../../core/api/metadata.ts'
import { type Client } from '../sdk/client.ts'
import { withClient } from './connect.ts'
import { type Shell } from './shell.ts'

/** As `withClient`, for a command that shows metadata. Without an active controller it says that they may be old. */
export async function withMetadata<T>(
  shell: Shell,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  return withClient(shell, async (client) => {
    const answer = await work(client)
    const { controllerId } = await client.admin.describeCluster()
    if (controllerId === undefined)
      shell.note(
        'No controller is active, so this is the last that was heard, and may be true no more. See: sluice doctor',
      )
    return answer
  })
}

/** Ids of the brokers that do not serve. */
export function brokersDown({ brokers }: Pick<MetadataResponse, 'brokers'>): readonly number[] {
  return brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id)
}

/** `Broker 3 is down`, `Brokers 3 and 4 are down`. */
export function areDown(ids: readonly number[]): string {
  return ids.length === 1 ? `Broker ${ids.join()} is down` : `Brokers ${ids.join(' and ')} are down`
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
    if (held.length > 0)
      shell.note(`${areDown(held)}: ${topic} has fewer copies in sync than replicas for now.`)
  } catch (cause) {
    // The topic is made. A user who may not describe it hears nothing of its replicas.
    if (!(cause instanceof Error && cause.name === 'SluiceError')) throw cause
  }
}
