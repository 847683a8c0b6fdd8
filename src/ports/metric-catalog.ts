/**
 * Every metric that a node exports, with its type, description and labels. The metrics reference is generated from this table.
 * `kafka_*` names are those that the Prometheus JMX exporter and `kafka_exporter` give to Kafka's metrics, so that
 * existing dashboards and alerts work. Metrics that Kafka lacks are named `sluice_*`.
 *
 * A label value is a constant, a setting, or the name of an existing topic or group. It never comes from a request.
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
  sluice_broker_demoted: gauge(
    '1 for each demoted broker, with the cause and the measurement. Active controller only.',
    'node_id',
    'cause',
    'detail',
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
  sluice_metadata_version: gauge('The finalized metadata.version that this node has loaded.'),
  kafka_server_snapshotemitter_latestsnapshotgeneratedbytes: gauge(
    'Size of the latest metadata snapshot that this process wrote, in bytes.',
  ),
  kafka_server_snapshotemitter_latestsnapshotgeneratedagems: gauge(
    'Age of the latest metadata snapshot that this process wrote, in ms.',
  ),

  kafka_server_replicamanager_partitioncount: gauge('Replicas on this broker.'),
  kafka_server_replicamanager_leadercount: gauge('Partitions that this broker leads.'),
  kafka_server_replicamanager_underreplicatedpartitions: gauge(
    'Partitions led by this broker that have a replica outside the ISR, not counting replicas that a reassignment is adding, or healthy demoted ones that are caught up.',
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
    'Time from the arrival of a request to its response, in ms. It includes the time that a fetch waits for records, and that a quota delays the response.',
    'request',
  ),
  sluice_request_duration_seconds: histogram(
    'The same times by protocol, in seconds. The protocol is kafka, grpc, or local for the HTTP API, Publish, Subscribe and clients inside the node.',
    'protocol',
    'request',
  ),
  kafka_network_requestmetrics_errors_total: counter(
    'Requests that failed as a whole. Errors of single partitions are not counted.',
    'request',
  ),

  kafka_server_socketservermetrics_connection_count: gauge(
    'Open connections of clients and other nodes, over both protocols.',
    'listener',
  ),
  kafka_server_socketservermetrics_connection_creation_total: counter(
    'Connections that were opened.',
    'listener',
  ),
  sluice_rejected_connections_total: counter(
    'Connections that were closed before their first request. The reason is limit (too many connections), quota (connection_creation_rate or max.connection.creation.rate) or protocol (TLS on a plaintext listener).',
    'listener',
    'reason',
  ),
  kafka_server_socketservermetrics_failed_authentication_total: counter(
    'Failed authentications. The mechanism is a SASL mechanism, SSL for a failed TLS handshake, or unsupported. A wrong password or token on the HTTP port counts for the listener whose rules that port applies.',
    'listener',
    'mechanism',
  ),
  sluice_acl_denials_total: counter(
    'Requests, and topics, partitions or groups within requests, that were denied for a missing ACL. Items omitted from a listing do not count, nor does a denied target topic of a scheduled record.',
    'resource_type',
  ),
  sluice_quota_throttled_requests_total: counter(
    'Requests that were delayed or rejected because their client exceeded a quota.',
    'quota',
  ),
  sluice_quota_throttle_seconds_total: counter(
    'Sum of the throttle times of those requests, in seconds.',
    'quota',
  ),
  sluice_certificate_handshake_problems: gauge(
    'Changed certificate files that the node has rejected (`renewal`), and listeners of other nodes with which a new TLS or SASL handshake fails (`peer`).',
    'kind',
  ),
  sluice_certificate_expiry_timestamp_seconds: gauge(
    'Unix time at which the first certificate expires in the keystore or truststore that the listener currently uses.',
    'listener',
    'store',
  ),

  kafka_consumergroup_lag: gauge(
    'Consumer lag: the high watermark minus the committed offset, or minus the log start offset if that is higher. For a share group, the unprocessed records. Exported by the group coordinator.',
    'consumergroup',
    'topic',
    'partition',
  ),
  kafka_consumergroup_current_offset: gauge(
    'Committed offset of the consumer group, or -1 if a stopped group has none in the partition. Exported by the group coordinator.',
    'consumergroup',
    'topic',
    'partition',
  ),
  sluice_consumergroup_missed_records: gauge(
    'Records that were deleted before the group consumed them: the log start offset minus the committed offset. It returns to 0 when the group commits past them. Exported by the group coordinator.',
    'consumergroup',
    'topic',
    'partition',
  ),
  kafka_server_replicamanager_produceridcount: gauge(
    'Idempotent producers that this broker tracks, counted once in each partition.',
  ),
  sluice_log_corrupt_ranges: gauge(
    'Corrupt ranges in the replicas of this broker that are not repaired yet.',
  ),
  sluice_log_repaired_ranges_total: counter('Corrupt ranges that this broker has repaired.'),
  sluice_producer_evictions_total: counter(
    'Producers that a partition forgot before they expired, to stay within its limit or producer.state.max.bytes.',
  ),
  sluice_coordinator_state_used_ratio: gauge(
    'Fraction of coordinator.state.max.bytes in use. From 0.5 on, the client that created the most may be rejected.',
    'coordinator',
  ),
  sluice_fetch_out_of_range_total: counter(
    'Fetches of a partition that failed with OFFSET_OUT_OF_RANGE, as when retention overtakes a running consumer.',
  ),
  sluice_share_group_scheduled_records: gauge(
    'Delayed jobs and jobs in a long backoff that a share group will receive, which kafka_consumergroup_lag omits. Absent while they cannot be counted. Exported by the group coordinator.',
    'consumergroup',
    'topic',
  ),
  sluice_share_group_waiting_jobs: gauge(
    'Jobs that have had no attempt. Unlike kafka_consumergroup_lag, it omits transaction markers and aborted, uncommitted and compacted records. Absent unless it is exact, as for a large or tiered backlog after a leader change, so alert on the lag. Exported by the group coordinator.',
    'consumergroup',
    'topic',
  ),
  sluice_share_group_blocked_records: gauge(
    'Records within the lookahead that wait for earlier records of their key, in a share group with an order or limits per key. Exported by the partition leader.',
    'consumergroup',
    'topic',
    'partition',
  ),
  sluice_share_group_job_statuses_evicted_total: counter(
    'Job statuses, with their results, that were deleted early because of share.coordinator.job.status.max.bytes. Exported by the share coordinator.',
  ),
  sluice_share_group_lookahead_full: gauge(
    '1 if sluice.share.key.lookahead or the limit of unfinished ranges is reached, so that later records wait whatever their key. Exported by the partition leader.',
    'consumergroup',
    'topic',
    'partition',
  ),
  sluice_share_group_lookahead_paused: gauge(
    '1 if so many keys have blocked records that the search for other keys has been slowed for a second or more, so that later records wait whatever their key. Exported by the partition leader.',
    'consumergroup',
    'topic',
    'partition',
  ),

  kafka_log_log_size: gauge('Size of a replica on disk, in bytes.', 'topic', 'partition'),
  sluice_log_directory_takes_records: gauge(
    '1 if the log directory accepts produce requests, 0 if it is offline or its disk is full.',
    'directory',
  ),
  sluice_erasure_overdue_bytes: gauge(
    'Estimated bytes of deleted records on disk, if no erasure pass has completed within log.erasure.delay.ms, and otherwise 0.',
  ),
  sluice_log_directory_free_bytes: gauge(
    'Free space on the disk of the log directory, in bytes.',
    'directory',
  ),
  sluice_log_directory_total_bytes: gauge(
    'Size of the disk of the log directory, in bytes.',
    'directory',
  ),
  sluice_log_directory_reserve_bytes: gauge(
    'Free space below which the log directory rejects produce requests (log.dir.reserve.bytes).',
    'directory',
  ),
  sluice_directory_hung_seconds: gauge(
    'Age of the oldest file operation that hangs in a log or metadata directory. 0 unless one has run for 5 s.',
    'directory',
  ),
  sluice_metadata_directory_free_bytes: gauge(
    'Free space on the disk of the metadata directory, in bytes.',
    'directory',
  ),
  sluice_metadata_directory_total_bytes: gauge(
    'Size of the disk of the metadata directory, in bytes.',
    'directory',
  ),
  sluice_disk_sync_duration_seconds: histogram(
    'Duration of each fsync and synchronous write in a log or metadata directory, in seconds. It includes waiting for an I/O thread and for the event loop.',
    'directory',
  ),

  sluice_object_store_stored_bytes: gauge(
    'Bytes in the object store, for partitions that this broker leads.',
  ),
  sluice_object_store_waiting_bytes: gauge(
    'Bytes that are not uploaded yet, for partitions that this broker leads.',
  ),
  sluice_object_store_upload_lag_seconds: gauge(
    'Upload lag: how long the oldest committed record has been waiting for its upload, for partitions that this broker leads. It normally stays below remote.log.upload.interval.ms. A new leader starts at 0.',
  ),
  sluice_object_store_affected_topics: gauge(
    'Topics on this broker whose tiered storage does not work, because the object store is failing or is not configured.',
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
  sluice_flow_dead_jobs: gauge(
    'Dead jobs of a queue that are in flows on this broker, and so have no record in its dead-letter topic. Absent if there are none.',
    'topic',
  ),
  sluice_scheduled_late_seconds: gauge('Time by which the most overdue scheduled record is late.'),
  sluice_schedules_blocked: gauge(
    'Schedules on this broker that are not paused and are not delivering.',
    'topic',
  ),
  sluice_schedule_skips_total: counter(
    'Times that a schedule skipped one or more occurrences because they were later than its catch-up window.',
    'topic',
  ),

  sluice_clock_skew_seconds: gauge(
    'How far the clock of a node’s host is ahead of the cluster time; negative if it is behind. Only for clocks that are more than 1 minute off, or for all while no majority agrees.',
    'node_id',
  ),
  sluice_health_problems: gauge(
    '1 while a background duty fails in this way, and otherwise 0. Only for duties that are in use.',
    'duty',
    'condition',
  ),

  sluice_backup_restore_point_age_seconds: gauge(
    'Age of the newest restore point: the writes that a restore would lose. +Inf while there is none, and while this broker is fenced or has not read the store yet. Only while backup.topics is set.',
  ),
  sluice_backup_interval_seconds: gauge(
    'The value of backup.interval.ms. Only while backup.topics is set.',
  ),

  sluice_mirror_behind_offsets: gauge(
    'Mirror lag: offsets of the source partition that are not mirrored yet. Absent while the partition is waiting or stopped, because the end of the source is then unknown.',
    'topic',
    'partition',
  ),
  sluice_mirror_lag_seconds: gauge(
    'Time since the mirror last had all records of the source. It also grows while the source is unreachable. A new leader starts at 0.',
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

  sluice_table_lag_seconds: gauge(
    'Time since an Iceberg table last had all committed records of its topic. It normally stays below the commit interval. A new writer starts at 0.',
    'topic',
  ),
  sluice_table_rows: gauge('Rows in the current snapshot of the table.', 'topic'),
  sluice_table_invalid_rows: gauge(
    'Invalid records that became rows with an error, since the table was created or rebuilt.',
    'topic',
  ),
  sluice_table_skipped_offsets: gauge(
    'Offsets that were deleted from the topic before the table read them, since the table was created or rebuilt.',
    'topic',
  ),
  sluice_table_files: gauge('Data files in the current snapshot of the table.', 'topic'),
  sluice_table_bytes: gauge(
    'Size of the data files in the current snapshot of the table, in bytes.',
    'topic',
  ),

  sluice_broker_process_up: gauge(
    '1 while an additional broker process of this node is running and responding.',
    'process',
  ),
  sluice_build_info: gauge(
    'Always 1. The labels are the versions of Sluice and Node.js that the process runs.',
    'version',
    'nodejs_version',
  ),
  sluice_event_loop_delay_seconds: histogram(
    'Event-loop delay: how late the timers of the node fire, in seconds.',
  ),
  sluice_event_loop_busy_seconds_total: counter(
    'Time for which the event loop was not idle, in seconds. A rate near 1 means that the main thread is saturated.',
  ),
  process_start_time_seconds: gauge('Unix time at which the process started.'),
  process_open_fds: gauge('Open files and sockets of the process. Linux only.'),
  process_max_fds: gauge('Limit on open files and sockets (ulimit -n). Linux only.'),
  process_cpu_seconds_total: counter('User and system CPU time of the process, in seconds.'),
  process_resident_memory_bytes: gauge('Resident memory of the process, in bytes.'),
  nodejs_heap_size_used_bytes: gauge('JavaScript heap in use, including garbage, in bytes.'),
  nodejs_external_memory_bytes: gauge('Memory of buffers outside the JavaScript heap, in bytes.'),
} as const

export type MetricName = keyof typeof metricCatalog
