/** Computes the progress of ongoing partition reassignments for `sluice reassign status`. */
import { type MetadataResponse } from '../../../../protocol/core/api/metadata.ts'
import {
  originalReplicas,
  targetReplicas,
} from '../../../../cluster/metadata/core/image/reassignment.ts'
import { standbyIds } from '../../../doctor/check-demotions.ts'
import { type Client } from '../../../sdk/client.ts'
import { isUnreachable } from '../../../operations/failure.ts'
import { throttlesOf } from './reassign-throttle.ts'

export interface ReassignmentProgress {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
  /**
   * The replicas that the reassignment waits for: new ones, and retained ones that are out of sync. `share` is the
   * fraction of the leader's log that has been replicated, from 0 to 1, or null if unknown. `bytesPerSecondMax` is the
   * throttle, or null if there is none.
   */
  readonly awaitedReplicas: readonly {
    readonly broker: number
    readonly isInSync: boolean
    /** Set while the broker is fenced, which blocks the reassignment. */
    readonly isDown?: true
    readonly share: number | null
    readonly bytesPerSecondMax: number | null
  }[]
}

const requestTimeoutMs = 5000

/** Lists the ongoing reassignments, and estimates their progress from the log sizes that the brokers report. */
export async function reassignmentProgress(
  client: Client,
): Promise<readonly ReassignmentProgress[]> {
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
      const options = { topics, timeoutMs: requestTimeoutMs }
      const directories = await admin.describeLogDirs(id, options).catch((cause: unknown) => {
        if (isUnreachable(cause)) return []
        throw cause
      })
      for (const { topic, partition, bytes } of directories.flatMap(({ logs }) => logs))
        bytesOf.set(`${topic}-${partition}@${id}`, bytes)
    }),
  )
  const rates = new Map((await throttles).map((one) => [one.broker, one]))
  const standbys = standbyIds(cluster.brokers)
  return moving.map((move) => {
    const { topic, partition, addingReplicas, removingReplicas } = move
    const { leader, isr = [] } = stateOf(cluster, topic, partition) ?? {}
    const leaderBytes = bytesOf.get(`${topic}-${partition}@${leader ?? ''}`)
    const awaited = targetReplicas(move).filter(
      (id) =>
        addingReplicas.includes(id) ||
        (removingReplicas.length > 0 && !isr.includes(id) && !standbys.includes(id)),
    )
    const awaitedReplicas = awaited.map((broker) => {
      const bytes = bytesOf.get(`${topic}-${partition}@${broker}`)
      const isInSync = isr.includes(broker)
      const limits = [rates.get(leader ?? -1)?.sends, rates.get(broker)?.fetches]
      const least = Math.min(...limits.map((rate) => rate ?? Infinity))
      return {
        broker,
        isInSync,
        ...(!serving.includes(broker) && { isDown: true as const }),
        share: isInSync ? 1 : fractionOf(bytes, leaderBytes),
        bytesPerSecondMax: least === Infinity ? null : least,
      }
    })
    return {
      topic,
      partition,
      from: originalReplicas(move),
      to: targetReplicas(move),
      awaitedReplicas,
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

function fractionOf(bytes: number | undefined, leaderBytes: number | undefined): number | null {
  if (bytes === undefined || leaderBytes === undefined) return null
  return leaderBytes === 0 ? 0 : Math.min(0.99, bytes / leaderBytes)
}
