# Prometheus alerting rules. `for` suppresses transient conditions, such as a restart or an election.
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
      - alert: SluiceNoController
        # If no node responds, the metric is absent, which counts as no active controller.
        expr: (sum(kafka_controller_kafkacontroller_activecontrollercount) or vector(0)) != 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The cluster has no active controller, so leader failover is not possible.
          action: Start controllers until a majority is running; sluice quorum status shows them.
      - alert: SluiceWritesRefused
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Partitions reject writes with acks=all, because their ISR is smaller than min.insync.replicas.
          action: Start the brokers that host the other replicas.
      - alert: SluiceUnderReplicated
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Partitions are under-replicated. One more failure may stop writes.
          action: Look for a broker that is down, slow or out of disk space; sluice topic describe --under-replicated lists the partitions.
      - alert: SluiceDiskFull
        expr: min(sluice_log_directory_takes_records) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A log directory rejects writes, because its disk is full or has failed.
          action: Shorten retention or add disk space; sluice logdirs shows the directories.
