/**
 * Metrics of a node at the moment of a scrape. They have the names that the usual exporter gives to Kafka's
 * metrics, so that dashboards and alerts made for Kafka fit. Names of metrics that Kafka lacks begin with
 * `sluice_`.
 */
import { type DescribedLogDir } from '../../core/api/log-directories.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { isMoving, settledReplicas } from '../../core/metadata/image/move.ts'
import { type Broker } from '../broker/broker.ts'
import { type GroupPosition } from '../broker/group-progress.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Quorum } from '../quorum/raft-driver.ts'
import { type TakenSnapshot } from '../quorum/snapshot-keeper.ts'
import { type Metric, type Sample } from '../ports/telemetry.ts'

/** A metric that goes up and down. */
function gauge(name: string, help: string, samples: readonly Sample[]): Metric {
  return { name, help, type: 'gauge', samples }
}

/** Metrics of the active controller; all other nodes tell only that they are not active. */
export function controllerMetrics(image: MetadataImage, isActive: boolean): readonly Metric[] {
  const one = (name: string, help: string, value: number): Metric =>
    gauge(`kafka_controller_kafkacontroller_${name}`, help, [{ value }])
  const active = one('activecontrollercount', '1 on the active controller.', Number(isActive))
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
    one('offlinepartitionscount', 'Partitions that nobody leads.', offlineCount),
    one('globalpartitioncount', 'Partitions of the cluster.', partitionCount),
    one('globaltopiccount', 'Topics of the cluster.', image.topics.size),
    gauge(
      'kafka_topic_partitions',
      'Partitions of a topic.',
      [...image.topics.values()].map(({ name, partitions }) => ({
        labels: { topic: name },
        value: partitions.length,
      })),
    ),
    one('activebrokercount', 'Brokers that serve.', brokers.length - fenced.length),
    one('fencedbrokercount', 'Registered brokers that do not serve.', fenced.length),
  ]
}

/** Metrics of the metadata log and its snapshots on this node. */
export function quorumMetrics(
  quorum: Pick<Quorum, 'leadership' | 'highWatermark' | 'startOffset' | 'endOffset'>,
  taken: TakenSnapshot | undefined,
  nowMs: number,
): readonly Metric[] {
  const one = (name: string, help: string, value: number): Metric =>
    gauge(`kafka_server_${name}`, help, [{ value }])
  const { leaderId = -1, isSilent } = quorum.leadership()
  const ofSnapshot = taken && [
    one(
      'snapshotemitter_latestsnapshotgeneratedbytes',
      'Bytes of the last snapshot that this process wrote.',
      taken.bytes,
    ),
    one(
      'snapshotemitter_latestsnapshotgeneratedagems',
      'Its age, in ms.',
      Math.round(nowMs - taken.atMs),
    ),
  ]
  return [
    one('raftmetrics_current_epoch', 'Epoch of the quorum.', quorum.leadership().epoch),
    one(
      'raftmetrics_high_watermark',
      'End of what the quorum has committed.',
      quorum.highWatermark(),
    ),
    one(
      'raftmetrics_current_leader',
      'Node that leads the quorum; -1 while none does.',
      isSilent === true ? -1 : leaderId,
    ),
    one('raftmetrics_log_end_offset', 'End of the metadata log.', quorum.endOffset()),
    gauge('sluice_metadata_log_start_offset', 'First offset of the metadata log.', [
      { value: quorum.startOffset() },
    ]),
    ...(ofSnapshot ?? []),
  ]
}

/** Metrics of the partitions and disks of a broker; none without a broker. */
export async function brokerMetrics(
  broker: Broker | undefined,
  image: MetadataImage,
): Promise<readonly Metric[]> {
  if (broker === undefined) return []
  const hosted = [...broker.hosted()]
  return [
    ...partitionMetrics(hosted),
    ...topicMetrics(hosted),
    ...(await diskMetrics(broker, image)),
    ...broker.scheduleMetrics(),
    ...broker.mirrorMetrics(),
    ...groupMetrics(await broker.groupProgress()),
  ]
}

function partitionMetrics(hosted: readonly HostedPartition[]): readonly Metric[] {
  const leaders = hosted.flatMap(({ state }) => state.leader() ?? [])
  const count = (name: string, help: string, value: number): Metric =>
    gauge(`kafka_server_replicamanager_${name}`, help, [{ value }])
  const changes = (which: 'isrShrinks' | 'isrExpands'): Metric => ({
    name: `kafka_server_replicamanager_${which.toLowerCase()}_total`,
    help: `Changes of the in-sync replicas of partitions led here: ${which === 'isrShrinks' ? 'one left' : 'one came'}.`,
    type: 'counter',
    samples: [{ value: hosted.reduce((sum, { counts }) => sum + counts[which], 0) }],
  })
  const isShort = (leader: (typeof leaders)[number]): boolean => {
    const { isr } = leader.registration()
    return !settledReplicas(leader.registration()).every((id) => isr.includes(id))
  }
  return [
    count('partitioncount', 'Replicas on this broker.', hosted.length),
    count('leadercount', 'Partitions that this broker leads.', leaders.length),
    count(
      'underreplicatedpartitions',
      'Partitions led here with replicas that are not in sync, but for those that a move adds.',
      leaders.filter(isShort).length,
    ),
    count(
      'reassigningpartitions',
      'Partitions led here that are on their way to other brokers.',
      leaders.filter((leader) => isMoving(leader.registration())).length,
    ),
    count(
      'underminisrpartitioncount',
      'Partitions led here that take no acks=all records: too few replicas are in sync.',
      leaders.filter((leader) => !leader.hasEnoughInSync()).length,
    ),
    changes('isrShrinks'),
    changes('isrExpands'),
  ]
}

function topicMetrics(hosted: readonly HostedPartition[]): readonly Metric[] {
  const topics = new Map<string, { records: number; bytes: number }>()
  for (const { topicName, counts } of hosted) {
    const sum = topics.get(topicName) ?? { records: 0, bytes: 0 }
    topics.set(topicName, {
      records: sum.records + counts.records,
      bytes: sum.bytes + counts.bytes,
    })
  }
  const counter = (name: string, help: string, which: 'records' | 'bytes'): Metric => ({
    name: `kafka_server_brokertopicmetrics_${name}_total`,
    help,
    type: 'counter',
    samples: [...topics].map(([topic, sum]) => ({ labels: { topic }, value: sum[which] })),
  })
  return [
    counter('messagesin', 'Records that producers wrote to partitions led here.', 'records'),
    counter('bytesin', 'Bytes of the same.', 'bytes'),
    gauge(
      'kafka_topic_partition_current_offset',
      'End of a partition that is led here, for readers.',
      hosted
        .filter(({ state }) => state.leader() !== undefined)
        .map(({ topicName: topic, partition, state }) => ({
          labels: { topic, partition: String(partition) },
          value: state.highWatermark(),
        })),
    ),
  ]
}

/** Named as by `kafka_exporter`, a separate program that many run beside Kafka for these metrics. */
function groupMetrics(positions: readonly GroupPosition[]): readonly Metric[] {
  const ofEach = (valueOf: (position: GroupPosition) => number | undefined): readonly Sample[] =>
    positions.flatMap((position) => {
      const { group: consumergroup, topic, partition } = position
      const value = valueOf(position)
      const labels = { consumergroup, topic, partition: String(partition) }
      return value === undefined ? [] : [{ labels, value }]
    })
  return [
    gauge(
      'kafka_consumergroup_lag',
      'Records that wait for a group in a partition, of groups that this broker coordinates.',
      ofEach(({ committed, end, lag }) => (end === undefined ? lag : Math.max(0, end - committed))),
    ),
    gauge(
      'kafka_consumergroup_current_offset',
      'Where the group goes on.',
      ofEach(({ committed }) => committed),
    ),
  ]
}

async function diskMetrics(broker: Broker, image: MetadataImage): Promise<readonly Metric[]> {
  const context = {
    principal: 'User:metrics',
    listener: '',
    clientId: 'metrics',
    peer: '',
    deadlineAtMs: Infinity,
  }
  // Each log is a row of the answer: with very many topics only the directories are asked for.
  const topics = image.topics.size > 1000 ? { topics: [] } : {}
  const outcome = await broker.handle('describe-log-dirs', topics, context)
  if (!outcome.ok) return []
  const { directories } = outcome.value
  const disks = directories.flatMap(({ path, disk }) => (disk === undefined ? [] : { path, disk }))
  return [
    gauge(
      'sluice_log_directory_takes_records',
      '1 while the directory takes records of producers: it is online and its disk has room.',
      directories.map(({ path, state }) => ({
        labels: { directory: path },
        value: Number(state === 'online'),
      })),
    ),
    gauge(
      'sluice_log_directory_free_bytes',
      'Free bytes of its disk.',
      disks.map(({ path, disk }) => ({ labels: { directory: path }, value: disk.freeBytes })),
    ),
    gauge(
      'sluice_log_directory_total_bytes',
      'Size of its disk.',
      disks.map(({ path, disk }) => ({ labels: { directory: path }, value: disk.totalBytes })),
    ),
    ...objectStoreMetrics(directories),
    gauge(
      'kafka_log_log_size',
      'Bytes of a partition on disk.',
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

/** None on a broker without an object store. */
function objectStoreMetrics(directories: readonly DescribedLogDir[]): readonly Metric[] {
  const states = directories.flatMap(({ objectStore }) => objectStore ?? [])
  const [first] = states
  if (first === undefined) return []
  const one = (name: string, help: string, value: number): Metric =>
    gauge(`sluice_object_store_${name}`, help, [{ value }])
  const sumOf = (field: 'storedBytes' | 'waitingBytes'): number =>
    states.reduce((sum, state) => sum + state[field], 0)
  return [
    one('stored_bytes', 'Bytes in the object store, of partitions led here.', sumOf('storedBytes')),
    one('waiting_bytes', 'Bytes not uploaded yet, of partitions led here.', sumOf('waitingBytes')),
    one('cache_bytes', 'Bytes in memory that were read from the object store.', first.cacheBytes),
    one(
      'failing_seconds',
      'For how long work with the object store has failed.',
      (first.failingMs ?? 0) / 1000,
    ),
  ]
}
