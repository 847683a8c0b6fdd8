/** Computes the metrics of a broker's replicas at scrape time, in one pass that lets requests run in between. */
import { type NodeId, offset } from '../base/id.ts'
import { isStandby } from '../protocol/core/api/demotion.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { isReassigning, originalReplicas } from '../cluster/metadata/core/image/reassignment.ts'
import { type FollowerProgress, mustLeave } from '../log/partitions/core/isr-change.ts'
import { type HostedPartition } from '../log/partitions/hosted-partition.ts'
import { type Clock } from '../ports/clock.ts'
import { type Metric, metric, type Sample } from '../ports/telemetry.ts'
import { inSlices } from '../runtime/time-slicer.ts'

export async function replicaMetrics(
  hosted: readonly HostedPartition[],
  { image, lagMsMax }: { readonly image: MetadataImage; readonly lagMsMax: number },
  clock: Clock,
): Promise<readonly Metric[]> {
  const total = { underReplicated: 0, reassigning: 0, underMinIsr: 0, isrShrinks: 0, isrExpands: 0 }
  const topics = new Map<string, { records: number; bytes: number }>()
  const leaderOffsets: Sample[] = []
  const add = ({ topicName: topic, partition, counts, state, log }: HostedPartition): void => {
    total.isrShrinks += counts.isrShrinks
    total.isrExpands += counts.isrExpands
    const { records, bytes } = topics.get(topic) ?? { records: 0, bytes: 0 }
    topics.set(topic, { records: records + counts.records, bytes: bytes + counts.bytes })
    const leader = state.leader()
    if (leader === undefined) return
    const registration = leader.registration()
    const isKeepingUp = (follower: FollowerProgress | undefined): boolean =>
      follower?.durableOffset !== undefined &&
      // Outside the ISR, a follower may be just below the high watermark.
      !mustLeave(follower, {
        highWatermark: offset(0),
        endOffset: log.endOffset(),
        nowMs: clock.nowMs(),
        lagMsMax,
      })
    const isInSync = (id: NodeId): boolean =>
      registration.isr.includes(id) ||
      (isStandby(image.brokers.get(id) ?? {}) && isKeepingUp(leader.follower(id)))
    if (!originalReplicas(registration).every(isInSync)) total.underReplicated += 1
    if (isReassigning(registration)) total.reassigning += 1
    if (!leader.hasEnoughInSync()) total.underMinIsr += 1
    const labels = { topic, partition: String(partition) }
    leaderOffsets.push({ labels, value: state.highWatermark() })
  }
  for await (const slice of inSlices(hosted, clock)) slice.forEach(add)
  const byTopic = (which: 'records' | 'bytes'): readonly Sample[] =>
    [...topics].map(([topic, sum]) => ({ labels: { topic }, value: sum[which] }))
  return [
    metric('kafka_server_replicamanager_partitioncount', hosted.length),
    metric('kafka_server_replicamanager_leadercount', leaderOffsets.length),
    metric('kafka_server_replicamanager_underreplicatedpartitions', total.underReplicated),
    metric('kafka_server_replicamanager_reassigningpartitions', total.reassigning),
    metric('kafka_server_replicamanager_underminisrpartitioncount', total.underMinIsr),
    metric('kafka_server_replicamanager_isrshrinks_total', total.isrShrinks),
    metric('kafka_server_replicamanager_isrexpands_total', total.isrExpands),
    metric('kafka_server_brokertopicmetrics_messagesin_total', byTopic('records')),
    metric('kafka_server_brokertopicmetrics_bytesin_total', byTopic('bytes')),
    metric('kafka_topic_partition_current_offset', leaderOffsets),
  ]
}
