/** The partitions that are on their way to other brokers, and how far their copies are. */
import { type MetadataResponse } from '../../../../core/api/metadata.ts'
import { settledReplicas, targetReplicas } from '../../../../core/metadata/image/move.ts'
import { type Client } from '../../../sdk/client.ts'
import { isUnreachable } from '../../../operations/failure.ts'
import { throttlesOf } from './reassign-throttle.ts'

/** A partition on its way. */
export interface MoveUnderWay {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
  /**
   * The new replicas, and those that stay and are not in sync, if the move waits for them. `share`: how much of the leader's log is there, from 0 to 1; null when nobody can say. `bytesPerSecondMax`: the
   * throttle; null when there is none.
   */
  readonly copies: readonly {
    readonly broker: number
    readonly isInSync: boolean
    /** Set while the broker does not serve: the move waits for it. */
    readonly isDown?: true
    readonly share: number | null
    readonly bytesPerSecondMax: number | null
  }[]
}

const answerMsMax = 5000

/** Asks for the moves, and the brokers that take part in them for the sizes of their logs. */
export async function movesUnderWay(client: Client): Promise<readonly MoveUnderWay[]> {
  const { admin } = client
  const moving = await admin.reassignments.list()
  if (moving.length === 0) return []
  const cluster = await admin.describeCluster({ topics: 'all' })
  const topics = [...new Set(moving.map(({ topic }) => topic))]
  const bytesOf = new Map<string, number>()
  const serving = cluster.brokers.filter(({ isFenced }) => !isFenced).map(({ id }) => id)
  const throttles = throttlesOf(client, serving)
  await Promise.all(
    serving.map(async (id) => {
      const asked = { topics, timeoutMs: answerMsMax }
      const directories = await admin.describeLogDirs(id, asked).catch((cause: unknown) => {
        if (isUnreachable(cause)) return []
        throw cause
      })
      for (const { topic, partition, bytes } of directories.flatMap(({ logs }) => logs))
        bytesOf.set(`${topic}-${partition}@${id}`, bytes)
    }),
  )
  const rates = new Map((await throttles).map((one) => [one.broker, one]))
  return moving.map((move) => {
    const { topic, partition, addingReplicas, removingReplicas } = move
    const { leader, isr = [] } = stateOf(cluster, topic, partition) ?? {}
    const whole = bytesOf.get(`${topic}-${partition}@${leader ?? ''}`)
    const awaited = targetReplicas(move).filter(
      (id) => addingReplicas.includes(id) || (removingReplicas.length > 0 && !isr.includes(id)),
    )
    return {
      topic,
      partition,
      from: settledReplicas(move),
      to: targetReplicas(move),
      copies: awaited.map((broker) => {
        const bytes = bytesOf.get(`${topic}-${partition}@${broker}`)
        const isInSync = isr.includes(broker)
        const ends = [rates.get(leader ?? -1)?.sends, rates.get(broker)?.fetches]
        const least = Math.min(...ends.map((rate) => rate ?? Infinity))
        return {
          broker,
          isInSync,
          ...(!serving.includes(broker) && { isDown: true as const }),
          share: isInSync ? 1 : shareOf(bytes, whole),
          bytesPerSecondMax: least === Infinity ? null : least,
        }
      }),
    }
  })
}

function stateOf(
  { topics }: MetadataResponse,
  topic: string,
  partition: number,
): MetadataResponse['topics'][number]['partitions'][number] | undefined {
  return topics.find(({ name }) => name === topic)?.partitions[partition]
}

function shareOf(bytes: number | undefined, whole: number | undefined): number | null {
  if (bytes === undefined || whole === undefined) return null
  return whole === 0 ? 0 : Math.min(0.99, bytes / whole)
}
