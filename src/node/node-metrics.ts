/** Computes a node's metrics at scrape time. `ports/metric-catalog.ts` describes them. */
import { dutyConditions } from '../protocol/core/api/health.ts'
import { firstLevel, metadataVersionFeature } from '../cluster/metadata/core/features.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { type Broker } from '../log/broker/broker.ts'
import { type GroupPosition } from '../log/broker/broker-services.ts'
import { type Clock } from '../ports/clock.ts'
import { StorageFault } from '../ports/fault.ts'
import { type FileStore } from '../ports/file-store.ts'
import { type Quorum } from '../cluster/raft/raft-driver.ts'
import { type TakenSnapshot } from '../cluster/raft/snapshot-generator.ts'
import { type Metric, metric, type Sample } from '../ports/telemetry.ts'
import { type DirectoryIo } from './io/directory-io.ts'
import { overdueBytesOf } from '../cluster/health/core/duty-report.ts'
import { type NodeId, offset } from '../base/id.ts'
import { isStandby } from '../protocol/core/api/demotion.ts'
import { isReassigning, originalReplicas } from '../cluster/metadata/core/image/reassignment.ts'
import { type FollowerProgress, mustLeave } from '../log/partitions/core/isr-change.ts'
import { type HostedPartition } from '../log/partitions/hosted-partition.ts'
import { inSlices } from '../runtime/time-slicer.ts'

/** Metrics of the active controller. Other nodes report only that they are not active. */
export function controllerMetrics(image: MetadataImage, isActive: boolean): readonly Metric[] {
  const active = metric('kafka_controller_kafkacontroller_activecontrollercount', Number(isActive))
  if (!isActive) return [active]
  let partitionCount = 0
  let offlineCount = 0
  for (const { partitions } of image.topics.values()) {
    partitionCount += partitions.length
    for (const { leader } of partitions) if (leader === undefined) offlineCount += 1
  }
  const brokers = [...image.brokers.values()]
  const fenced = brokers.filter(({ isFenced }) => isFenced)
  return [
    active,
    metric('kafka_controller_kafkacontroller_offlinepartitionscount', offlineCount),
    metric('kafka_controller_kafkacontroller_globalpartitioncount', partitionCount),
    metric('kafka_controller_kafkacontroller_globaltopiccount', image.topics.size),
    metric(
      'kafka_topic_partitions',
      [...image.topics.values()].map(({ name, partitions }) => ({
        labels: { topic: name },
        value: partitions.length,
      })),
    ),
    metric('kafka_controller_kafkacontroller_activebrokercount', brokers.length - fenced.length),
    metric('kafka_controller_kafkacontroller_fencedbrokercount', fenced.length),
    metric(
      'sluice_broker_demoted',
      brokers.flatMap(({ id, demotion }) =>
        demotion === undefined ? [] : { labels: { node_id: String(id), ...demotion }, value: 1 },
      ),
    ),
  ]
}

/** Metrics of the metadata log and its snapshots on this node. */
export function quorumMetrics(
  quorum: Pick<Quorum, 'leadership' | 'highWatermark' | 'startOffset' | 'endOffset'>,
  snapshot: TakenSnapshot | undefined,
  nowMs: number,
): readonly Metric[] {
  const { leaderId = -1, isSilent } = quorum.leadership()
  const snapshotMetrics = snapshot && [
    metric('kafka_server_snapshotemitter_latestsnapshotgeneratedbytes', snapshot.bytes),
    metric(
      'kafka_server_snapshotemitter_latestsnapshotgeneratedagems',
      Math.round(nowMs - snapshot.atMs),
    ),
  ]
  return [
    metric('kafka_server_raftmetrics_current_epoch', quorum.leadership().epoch),
    metric('kafka_server_raftmetrics_high_watermark', quorum.highWatermark()),
    metric('kafka_server_raftmetrics_current_leader', isSilent === true ? -1 : leaderId),
    metric('kafka_server_raftmetrics_log_end_offset', quorum.endOffset()),
    metric('sluice_metadata_log_start_offset', quorum.startOffset()),
    ...(snapshotMetrics ?? []),
  ]
}

/** The metadata version, and the disk of the metadata directory, which is the only disk of a dedicated controller. */
export async function metadataMetrics(
  image: MetadataImage,
  files: FileStore,
  directory: string,
): Promise<readonly Metric[]> {
  const level = image.features.get(metadataVersionFeature) ?? firstLevel.min
  const version = metric('sluice_metadata_version', level)
  try {
    const { freeBytes, totalBytes } = await files.space(directory)
    const labels = { directory }
    return [
      version,
      metric('sluice_metadata_directory_free_bytes', [{ labels, value: freeBytes }]),
      metric('sluice_metadata_directory_total_bytes', [{ labels, value: totalBytes }]),
    ]
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return [version]
  }
}

export function hangMetric(io: DirectoryIo): Metric {
  return metric(
    'sluice_directory_hung_seconds',
    io.directories().map(({ path, hang }) => ({
      labels: { directory: path },
      value: (hang.oldest()?.durationMs ?? 0) / 1000,
    })),
  )
}

/** Metrics of a broker's partitions and disks. Empty if no broker is running. */
export async function brokerMetrics(
  broker: Broker | undefined,
  image: MetadataImage,
  clock: Clock,
): Promise<readonly Metric[]> {
  if (broker === undefined) return []
  return [
    ...(await replicaMetrics([...broker.hosted()], { image, lagMsMax: broker.lagMsMax() }, clock)),
    ...(await diskMetrics(broker, image)),
    ...broker.serviceMetrics(),
    ...broker.clientStateMetrics(),
    ...broker.repairMetrics(),
    ...(await healthMetrics(broker)),
    ...(await groupMetrics(broker)),
  ]
}

/** Uses the metric names of `kafka_exporter`, which is commonly run beside Kafka for these metrics. */
async function groupMetrics(broker: Broker): Promise<readonly Metric[]> {
  const positions = await broker.groupPositions()
  const samplesOf = (valueOf: (position: GroupPosition) => number | undefined): readonly Sample[] =>
    positions.flatMap((position) => {
      const { group: consumergroup, topic, partition } = position
      const value = valueOf(position)
      const labels = { consumergroup, topic, partition: String(partition) }
      return value === undefined ? [] : [{ labels, value }]
    })
  return [
    ...(await broker.serviceGroupMetrics(positions)),
    metric(
      'kafka_consumergroup_lag',
      samplesOf(({ lag }) => lag),
    ),
    metric(
      'sluice_consumergroup_missed_records',
      samplesOf(({ missedCount }) => missedCount),
    ),
    metric(
      'kafka_consumergroup_current_offset',
      samplesOf(({ committed }) => committed),
    ),
  ]
}

const context = {
  principal: 'User:metrics',
  listener: '',
  clientId: 'metrics',
  peer: '',
  deadlineAtMs: Infinity,
}

async function healthMetrics(broker: Broker): Promise<readonly Metric[]> {
  const outcome = await broker.handle('describe-health', {}, context)
  if (!outcome.ok) return []
  const samples = Object.entries(dutyConditions).flatMap(([duty, conditions]) => {
    const problems = outcome.value.duties.find((each) => each.duty === duty)?.problems
    if (problems === undefined) return []
    return conditions.map((condition) => ({
      labels: { duty, condition },
      value: Number(problems.some((problem) => problem.condition === condition)),
    }))
  })
  return samples.length === 0 ? [] : [metric('sluice_health_problems', samples)]
}

async function diskMetrics(broker: Broker, image: MetadataImage): Promise<readonly Metric[]> {
  // The response has one row per log, so with very many topics only the directories are requested.
  const topics = image.topics.size > 1000 ? { topics: [] } : {}
  const outcome = await broker.handle('describe-log-dirs', topics, context)
  if (!outcome.ok) return []
  const { directories } = outcome.value
  const disks = directories.flatMap(({ path, disk }) => (disk === undefined ? [] : { path, disk }))
  return [
    metric('sluice_erasure_overdue_bytes', [
      { labels: {}, value: overdueBytesOf(broker.erasureState()) },
    ]),
    metric(
      'sluice_log_directory_takes_records',
      directories.map(({ path, state }) => ({
        labels: { directory: path },
        value: Number(state === 'online'),
      })),
    ),
    metric(
      'sluice_log_directory_free_bytes',
      disks.map(({ path, disk }) => ({ labels: { directory: path }, value: disk.freeBytes })),
    ),
    metric(
      'sluice_log_directory_total_bytes',
      disks.map(({ path, disk }) => ({ labels: { directory: path }, value: disk.totalBytes })),
    ),
    metric(
      'sluice_log_directory_reserve_bytes',
      disks.map(({ path, disk }) => ({ labels: { directory: path }, value: disk.reserveBytes })),
    ),
    metric(
      'kafka_log_log_size',
      directories
        .flatMap(({ logs }) => logs)
        .filter(({ isFuture }) => !isFuture)
        .map(({ topic, partition, bytes }) => ({
          labels: { topic, partition: String(partition) },
          value: bytes,
        })),
    ),
  ]
}

/** Computes the metrics of a broker's replicas at scrape time, in one pass that lets requests run in between. */
async function replicaMetrics(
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
