/**
 * Every metric that a node exports, with its type, description and labels. The metrics reference is generated from this table.
 * `kafka_*` names are those that the Prometheus JMX exporter and `kafka_exporter` give to Kafka's metrics, so that
 * existing dashboards and alerts work. Metrics that Kafka lacks are named `sluice_*`.
 */

export interface MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  readonly labels: readonly string[]
}

function gauge(help: string, ...labels: readonly string[]): MetricDefinition {
  return { type: 'gauge', help, labels }
}

function counter(help: string, ...labels: readonly string[]): MetricDefinition {
  return { type: 'counter', help, labels }
}

function histogram(help: string, ...labels: readonly string[]): MetricDefinition {
  return { type: 'histogram', help, labels }
}

export const metricCatalog = {
  kafka_controller_kafkacontroller_activecontrollercount: gauge(
    '1 on the active controller, 0 on other nodes. The sum over the cluster should be 1.',
  ),
  kafka_controller_kafkacontroller_offlinepartitionscount: gauge(
    'Partitions without a leader. Active controller only.',
  ),
  kafka_controller_kafkacontroller_globalpartitioncount: gauge(
    'Partitions in the cluster. Active controller only.',
  ),
  kafka_controller_kafkacontroller_globaltopiccount: gauge(
    'Topics in the cluster. Active controller only.',
  ),
  kafka_controller_kafkacontroller_activebrokercount: gauge(
    'Registered brokers that are not fenced. Active controller only.',
  ),
  kafka_controller_kafkacontroller_fencedbrokercount: gauge(
    'Registered brokers that are fenced. Active controller only.',
  ),
  kafka_controller_controllerstats_leaderelections_total: counter(
    'Partition leader changes made by this controller.',
  ),
  kafka_controller_controllerstats_uncleanleaderelections_total: counter(
    'Unclean leader elections made by this controller. Each may have lost records.',
  ),

  kafka_server_raftmetrics_current_epoch: gauge(
    'Current epoch of the metadata quorum. It rises with every election.',
  ),
  kafka_server_raftmetrics_current_leader: gauge(
    'Node ID of the quorum leader, or -1 if this node knows of none.',
  ),
  kafka_server_raftmetrics_high_watermark: gauge(
    'High watermark of the metadata log on this node.',
  ),
  kafka_server_raftmetrics_log_end_offset: gauge(
    'Log end offset of the metadata log on this node.',
  ),
  sluice_metadata_log_start_offset: gauge('Log start offset of the metadata log on this node.'),
  kafka_server_snapshotemitter_latestsnapshotgeneratedbytes: gauge(
    'Size of the latest metadata snapshot that this process wrote, in bytes.',
  ),
  kafka_server_snapshotemitter_latestsnapshotgeneratedagems: gauge(
    'Age of the latest metadata snapshot that this process wrote, in ms.',
  ),

  kafka_server_replicamanager_partitioncount: gauge('Replicas on this broker.'),
  kafka_server_replicamanager_leadercount: gauge('Partitions that this broker leads.'),
  kafka_server_replicamanager_underreplicatedpartitions: gauge(
    'Partitions led by this broker that have a replica outside the ISR, not counting replicas that a reassignment is adding.',
  ),
  kafka_server_replicamanager_underminisrpartitioncount: gauge(
    'Partitions led by this broker whose ISR is smaller than min.insync.replicas. They reject writes with acks=all.',
  ),
  kafka_server_replicamanager_reassigningpartitions: gauge(
    'Partitions led by this broker that are being reassigned.',
  ),
  kafka_server_replicamanager_isrshrinks_total: counter(
    'ISR shrinks of partitions led by this broker.',
  ),
  kafka_server_replicamanager_isrexpands_total: counter(
    'ISR expansions of partitions led by this broker.',
  ),

  kafka_server_brokertopicmetrics_messagesin_total: counter(
    'Records produced to partitions that this broker leads.',
    'topic',
  ),
  kafka_server_brokertopicmetrics_bytesin_total: counter(
    'Bytes produced to partitions that this broker leads.',
    'topic',
  ),
  kafka_server_brokertopicmetrics_bytesout_total: counter(
    'Bytes of records that this broker returned to consumer fetches.',
  ),
  kafka_topic_partitions: gauge('Partitions of the topic. Active controller only.', 'topic'),
  kafka_topic_partition_current_offset: gauge(
    'High watermark of a partition that this broker leads.',
    'topic',
    'partition',
  ),

  kafka_network_requestmetrics_totaltimems: histogram(
    'Time from the arrival of a request to its response, in ms. It includes the time that a fetch waits for records.',
    'request',
  ),
  kafka_network_requestmetrics_errors_total: counter(
    'Requests that failed as a whole. Errors of single partitions are not counted.',
    'request',
  ),

  kafka_consumergroup_lag: gauge(
    'Consumer lag: the high watermark minus the committed offset, or minus the log start offset if that is higher. For a share group, the unprocessed records. Exported by the group coordinator.',
    'consumergroup',
    'topic',
    'partition',
  ),
  kafka_consumergroup_current_offset: gauge(
    'Committed offset of the consumer group. Exported by the group coordinator.',
    'consumergroup',
    'topic',
    'partition',
  ),

  kafka_log_log_size: gauge('Size of a replica on disk, in bytes.', 'topic', 'partition'),
  sluice_log_directory_takes_records: gauge(
    '1 if the log directory accepts produce requests, 0 if it is offline or its disk is full.',
    'directory',
  ),
  sluice_log_directory_free_bytes: gauge(
    'Free space on the disk of the log directory, in bytes.',
    'directory',
  ),
  sluice_log_directory_total_bytes: gauge(
    'Size of the disk of the log directory, in bytes.',
    'directory',
  ),

  sluice_object_store_stored_bytes: gauge(
    'Bytes in the object store, for partitions that this broker leads.',
  ),
  sluice_object_store_waiting_bytes: gauge(
    'Bytes that are not uploaded yet, for partitions that this broker leads.',
  ),
  sluice_object_store_cache_bytes: gauge('Bytes of remote data cached in memory.'),
  sluice_object_store_failing_seconds: gauge(
    'Time for which requests to the object store have been failing, or 0.',
  ),

  sluice_scheduled_waiting_records: gauge(
    'Scheduled records that are waiting for their delivery time on this broker. For the retry topic of a queue, these are its jobs in a long backoff, which kafka_consumergroup_lag omits.',
    'topic',
  ),
  sluice_scheduled_dead_letters: gauge('Scheduled records that could not be delivered.', 'topic'),
  sluice_scheduled_late_seconds: gauge('Time by which the most overdue scheduled record is late.'),

  sluice_mirror_behind_offsets: gauge(
    'Mirror lag: offsets of the source partition that are not mirrored yet.',
    'topic',
    'partition',
  ),
  sluice_mirror_waiting: gauge(
    '1 while mirroring is waiting for the source or for this cluster.',
    'topic',
    'partition',
  ),
  sluice_mirror_stopped: gauge(
    '1 if mirroring has stopped and will not resume automatically.',
    'topic',
    'partition',
  ),

  sluice_broker_process_up: gauge(
    '1 while an additional broker process of this node is running and responding.',
    'process',
  ),
  process_cpu_seconds_total: counter('User and system CPU time of the process, in seconds.'),
  process_resident_memory_bytes: gauge('Resident memory of the process, in bytes.'),
  nodejs_heap_size_used_bytes: gauge('JavaScript heap in use, including garbage, in bytes.'),
  nodejs_external_memory_bytes: gauge('Memory of buffers outside the JavaScript heap, in bytes.'),
} as const

export type MetricName = keyof typeof metricCatalog
