# Prometheus alerting rules. `for` suppresses transient conditions, such as a restart or an election.
# runbook_url is a path in the Sluice package: see docs/operate/alerts.md. Write thresholds in seconds as MINUTES * 60.
groups:
  - name: sluice
    rules:
      - alert: SluicePartitionsOffline
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Partitions have no leader and are unavailable for reads and writes.
          action: Start the brokers that host their replicas; sluice topic describe --unavailable lists the partitions.
          runbook_url: docs/operate/troubleshooting.md#a-partition-is-offline
      - alert: SluiceNoController
        # If no node responds, the metric is absent, which counts as no active controller.
        expr: (sum(kafka_controller_kafkacontroller_activecontrollercount) or vector(0)) != 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The cluster has no active controller, so leader failover is not possible.
          action: Start controllers until a majority is running; sluice quorum status shows them.
          runbook_url: docs/operate/troubleshooting.md#no-controller-is-active
      - alert: SluiceWritesRefused
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Partitions reject writes with acks=all, because their ISR is smaller than min.insync.replicas.
          action: Start the brokers that host the other replicas.
          runbook_url: docs/operate/troubleshooting.md#writes-fail-or-time-out
      - alert: SluiceUnderReplicated
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Partitions are under-replicated. One more failure may stop writes.
          action: Look for a broker that is down, slow or out of disk space; sluice topic describe --under-replicated lists the partitions.
          runbook_url: docs/operate/troubleshooting.md#replicas-are-out-of-sync
      - alert: SluiceBrokerDemoted
        expr: max by (node_id, cause, detail) (sluice_broker_demoted{cause!="operator"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Broker {{ $labels.node_id }} is demoted ({{ $labels.cause }}), because {{ $labels.detail }}.
          action: Repair its disk, host or network; sluice doctor says what to check.
          runbook_url: docs/operate/high-availability.md#a-broker-is-demoted
      - alert: SluiceReplicaDiverged
        expr: max(sluice_health_problems{duty="replication",condition="diverged"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A partition leader lacks committed records that a follower has.
          action: Run sluice doctor for the partition, and choose the replica whose log continues.
          runbook_url: docs/operate/disk-failures.md#a-replica-has-diverged
      - alert: SluiceRecordsLost
        expr: max(sluice_health_problems{duty="replication",condition="lost"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Records are corrupt on disk, and no replica has an intact copy.
          action: Run sluice doctor for the offsets, and check the disks.
          runbook_url: docs/operate/corrupt-records.md#records-that-no-replica-has
      - alert: SluiceReplicaCorrupt
        expr: max(sluice_health_problems{duty="replication",condition="corrupt"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A corrupt range of a log waits for a replica that may have an intact copy.
          action: Run sluice doctor for the offsets, and start the brokers that are down.
          runbook_url: docs/operate/corrupt-records.md#a-range-waits-for-a-replica
      - alert: SluiceCorruptionRepaired
        expr: increase(sluice_log_repaired_ranges_total[1h]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has repaired corrupt records in the last hour.'
          action: Check its disks; the log event extent-corrupt names each range.
          runbook_url: docs/operate/corrupt-records.md#a-range-was-repaired
      - alert: SluiceErasureOverdue
        expr: max(sluice_erasure_overdue_bytes) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Deleted records are still on disk after log.erasure.delay.ms.
          action: Run sluice doctor for the cause, fix it, and run sluice logdirs erase.
          runbook_url: docs/operate/erasure.md#erasure-is-overdue
      - alert: SluiceDiskHung
        expr: sluice_directory_hung_seconds > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A file operation in {{ $labels.directory }} does not return.
          action: Check the disk and the kernel log; sluice doctor names the operation.
          runbook_url: docs/operate/high-availability.md
      - alert: SluiceDiskFull
        expr: min(sluice_log_directory_takes_records) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A log directory rejects writes, because its disk is full or has failed.
          action: Shorten retention or add disk space; sluice logdirs shows the directories.
          runbook_url: docs/operate/disk-failures.md
      - alert: SluiceDiskFilling
        # Writes stop at the reserve, not at 0. A trend counts only once half of the disk is used.
        expr: |
          sluice_log_directory_free_bytes - sluice_log_directory_reserve_bytes < 0.1 * sluice_log_directory_total_bytes
          or (
            predict_linear(sluice_log_directory_free_bytes[1h], 240 * 60) < sluice_log_directory_reserve_bytes
            and sluice_log_directory_free_bytes < 0.5 * sluice_log_directory_total_bytes
          )
          or sluice_metadata_directory_free_bytes < 0.1 * sluice_metadata_directory_total_bytes
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.directory }} on {{ $labels.instance }} is nearly full, or will be within 4 hours.
          action: Shorten retention or add disk space; sluice logdirs list shows the largest replicas.
          runbook_url: docs/operate/alerts.md#a-disk-is-filling
      - alert: SluiceConsumerLag
        # Compares the lag with the group's own rate. The node's labels are dropped, because the coordinator may move.
        # Transaction markers leave a small lag in a group that has read everything.
        expr: |
          sum without (partition) (
            (max without (instance, pod, process) (kafka_consumergroup_lag) > 10)
            > (
              max without (instance, pod, process) (kafka_consumergroup_current_offset)
              - max without (instance, pod, process) (kafka_consumergroup_current_offset offset 10m)
            )
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.consumergroup }} has stopped, or is more than 10 minutes behind on {{ $labels.topic }}.
          action: Check that its consumers run and commit; sluice group describe shows the members and offsets.
          runbook_url: docs/operate/alerts.md#a-consumer-group-is-behind
      - alert: SluiceClockSkewed
        expr: max by (node_id) (abs(sluice_clock_skew_seconds)) > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The clock of node {{ $labels.node_id }} differs from the others by more than 1 minute.
          action: Synchronize the clock of its host; sluice doctor shows the difference.
          runbook_url: docs/operate/clocks.md#a-clock-is-wrong
      - alert: SluiceTimeUnconfirmed
        expr: max(sluice_health_problems{duty="clocks",condition="unconfirmed"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The nodes have not agreed on the time, so schedules wait and expiry is delayed.
          action: Synchronize the clocks, and start the nodes that are down; sluice doctor names them.
          runbook_url: docs/operate/clocks.md#the-time-is-unconfirmed
      - alert: SluiceRecordsMissed
        # The gauge returns to 0 when the group resumes. A group that has read everything may miss one transaction marker.
        expr: |
          sum without (partition) (
            max without (instance, pod, process) (max_over_time(sluice_consumergroup_missed_records[1h])) > 1
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Records of {{ $labels.topic }} were deleted before group {{ $labels.consumergroup }} consumed them.
          action: Check the retention of the topic; sluice why topic shows its recent config changes.
          runbook_url: docs/operate/alerts.md#a-group-missed-records
      - alert: SluiceCertificateExpiring
        expr: min without (process) (sluice_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A certificate in the {{ $labels.store }} of listener {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days, or has expired.
          action: Replace the file. The node loads it without a restart.
          runbook_url: docs/operate/alerts.md#a-certificate-is-expiring
      - alert: SluiceHandshakeFailing
        expr: max without (process) (sluice_certificate_handshake_problems) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has rejected a changed certificate, or cannot open new connections to another node.'
          action: Restart no node until this is fixed; sluice doctor shows the reason.
          runbook_url: docs/operate/alerts.md#a-handshake-would-fail
      - alert: SluiceObjectStoreFailing
        expr: sluice_object_store_failing_seconds > 0 or sluice_object_store_affected_topics > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Tiered storage does not work on {{ $labels.instance }}. Uploads and remote reads may fail.
          action: Check the store and its credentials; sluice doctor shows the error and the affected topics.
          runbook_url: docs/operate/alerts-features.md#the-object-store-is-failing
      - alert: SluiceUploadLag
        expr: sluice_object_store_upload_lag_seconds > 30 * 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Records on {{ $labels.instance }} have been waiting for their upload for more than 30 minutes.
          action: Look for a failing store, an upload rate limit or an open transaction; sluice doctor shows the backlog.
          runbook_url: docs/operate/alerts-features.md#uploads-are-behind
      - alert: SluiceBackupStale
        # A broker that knows no restore point reports +Inf. last_over_time keeps the alert firing while brokers restart.
        # The second condition covers brokers that disagree, with a margin for their clocks.
        expr: |
          min(last_over_time(sluice_backup_restore_point_age_seconds[5m]))
            > 3 * max(last_over_time(sluice_backup_interval_seconds[5m]))
          or max(sluice_backup_restore_point_age_seconds < Inf) > 3 * max(sluice_backup_interval_seconds) + 10 * 60
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The newest restore point is older than three backup intervals, or none is known.
          action: Run sluice doctor for the reason; sluice backup status shows the newest restore point.
          runbook_url: docs/operate/alerts-features.md#backups-are-stale
      - alert: SluiceBackupFailing
        expr: max(sluice_health_problems{duty="backups",condition="failing"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Attempts to take a restore point keep failing.
          action: Run sluice doctor for the reason.
          runbook_url: docs/operate/alerts-features.md#backups-are-stale
      - alert: SluiceBackupUnusable
        expr: max(sluice_health_problems{duty="backups",condition=~"empty|corrupt"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The newest restore point is corrupt, or backup.topics matches no topic.
          action: Run sluice doctor to see which; sluice backup verify checks the store.
          runbook_url: docs/operate/alerts-features.md#a-restore-point-is-unusable-or-partial
      - alert: SluiceBackupPartial
        expr: max(sluice_health_problems{duty="backups",condition="partial"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The newest restore point lacks topics or state that it should have.
          action: Run sluice doctor to see what is missing.
          runbook_url: docs/operate/alerts-features.md#a-restore-point-is-unusable-or-partial
      - alert: SluiceRestoreUnfinished
        expr: max(sluice_health_problems{duty="restores",condition="unfinished"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: A restore has not finished, and its topics reject writes.
          action: If sluice backup restore is no longer running, repeat the command to resume it.
          runbook_url: docs/operate/alerts-features.md#a-restore-is-unfinished
      - alert: SluiceMirrorStopped
        expr: max without (instance, pod, process, partition) (sluice_mirror_stopped) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Mirroring of {{ $labels.topic }} has stopped and will not resume automatically.
          action: Restart or promote the topic; sluice mirror status shows the reason.
          runbook_url: docs/operate/alerts-features.md#a-mirror-has-stopped
      - alert: SluiceMirrorWaiting
        expr: max without (instance, pod, process, partition) (sluice_mirror_waiting) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Mirroring of {{ $labels.topic }} cannot read from the source or write to this cluster.
          action: Check the source and its credentials; sluice mirror status shows the reason.
          runbook_url: docs/operate/alerts-features.md#a-mirror-is-waiting
      - alert: SluiceMirrorLag
        expr: max without (instance, pod, process, partition) (sluice_mirror_lag_seconds) > 15 * 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The mirror of {{ $labels.topic }} is more than 15 minutes behind its source.
          action: Raise the throttle or add bandwidth; sluice mirror status shows the lag of each topic.
          runbook_url: docs/operate/alerts-features.md#a-mirror-is-behind
      - alert: SluiceMirrorPartial
        expr: max(sluice_health_problems{duty="mirrors",condition="partial"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A mirror fails to copy some of its topics or committed offsets.
          action: Run sluice mirror status for the reason.
          runbook_url: docs/operate/alerts-features.md#a-mirror-is-partial
      - alert: SluiceScheduleBlocked
        expr: max(sluice_health_problems{duty="schedules",condition="blocked"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Schedules cannot deliver their records.
          action: Fix the cause, or pause or remove them; sluice schedule list shows the reason.
          runbook_url: docs/operate/alerts.md#schedules-do-not-deliver
      - alert: SluiceScheduleSkipped
        # Skips usually follow a restart, and increase() of a counter would miss the first one.
        expr: max(sluice_health_problems{duty="schedules",condition="skipped"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Schedules have skipped occurrences in the last hour.
          action: Look for schedule-occurrences-skipped in the brokers' logs, and run the missed jobs if they matter.
          runbook_url: docs/operate/alerts.md#schedules-do-not-deliver
      - alert: SluiceScheduledDeadLetters
        expr: sum without (instance, pod, process) (sluice_scheduled_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Scheduled records for {{ $labels.topic }} could not be delivered.
          action: Retry or delete them; sluice dlq list shows the reason.
          runbook_url: docs/operate/alerts.md#schedules-do-not-deliver
      - alert: SluiceScheduledLate
        expr: max(sluice_scheduled_late_seconds) > 1 * 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Scheduled records are more than a minute overdue.
          action: Check that their partitions accept writes; sluice doctor names the topics.
          runbook_url: docs/operate/alerts.md#schedules-do-not-deliver
      - alert: SluiceQueuePastRetention
        expr: max(sluice_health_problems{duty="queues",condition=~"past-retention|retention-blocked"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Unfinished jobs keep a log beyond retention.ms.
          action: Start or resume the workers, purge the queue, or delete its group; sluice doctor names the topics and the cause.
          runbook_url: docs/operate/alerts.md#retention-and-unfinished-jobs
      - alert: SluiceQueueNearSizeLimit
        expr: max(sluice_health_problems{duty="queues",condition="near-size-limit"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A queue is more than half full, and may reject jobs.
          action: Raise retention.bytes, or add workers; sluice doctor names the topics.
          runbook_url: docs/operate/alerts.md#retention-and-unfinished-jobs
      - alert: SluiceQueueLookaheadFull
        expr: max(sluice_health_problems{duty="queues",condition=~"lookahead-full|lookahead-paused"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: In a queue that is ordered by key, blocked keys hold up all others.
          action: Let the blocking jobs finish, cancel them, or raise sluice.share.key.lookahead; sluice doctor names the topics.
          runbook_url: docs/operate/alerts.md#a-key-holds-up-its-queue
      - alert: SluiceTableFailing
        expr: max(sluice_health_problems{duty="tables",condition=~"failing|offline"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An Iceberg table cannot read its topic or write to the warehouse.
          action: Run sluice table list for the reason.
          runbook_url: docs/operate/alerts-features.md#a-table-is-failing
      - alert: SluiceTablePaused
        expr: max(sluice_health_problems{duty="tables",condition="paused"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: An Iceberg table is paused and will not resume automatically.
          action: Resume or rebuild it; sluice table list shows the reason.
          runbook_url: docs/operate/alerts-features.md#a-table-is-paused
      - alert: SluiceTableLag
        expr: max(sluice_health_problems{duty="tables",condition="behind"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An Iceberg table is more than 15 minutes and three commit intervals behind its topic.
          action: Check whether the lag falls; sluice table list shows it for each table.
          runbook_url: docs/operate/alerts-features.md#a-table-is-behind
      - alert: SluiceTableInvalidRows
        expr: max without (instance, pod, process) (delta(sluice_table_invalid_rows[30m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Records of {{ $labels.topic }} could not be converted to rows in the last 30 minutes.
          action: Query the column _kafka_error for the reason; sluice table describe shows how to connect.
          runbook_url: docs/operate/alerts-features.md#a-table-has-invalid-rows
