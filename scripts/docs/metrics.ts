/** Builds the metrics reference from the metric catalog. */
import { metricCatalog } from '../../src/ports/metric-catalog.ts'
import { code, escaped, type Page, referencePage, table, undescribed } from './page.ts'

/** A metric is listed in the first section that matches its name. */
const sections: readonly (readonly [string, RegExp])[] = [
  ['Controller', /^kafka_controller_|^sluice_broker_demoted/],
  ['Metadata quorum', /raftmetrics|snapshotemitter|metadata_log|metadata_version/],
  ['State that clients create', /produceridcount|^sluice_(producer|coordinator)_/],
  ['Replication', /replicamanager|^sluice_log_(corrupt|repaired)_/],
  ['Topics', /brokertopicmetrics|^kafka_topic_/],
  ['Requests', /^kafka_network_|^sluice_request_|^sluice_quota_/],
  ['Connections and security', /socketservermetrics|_connections_|_acl_|_certificate_/],
  ['Consumer groups', /_consumergroup_|^sluice_fetch_out_of_range_/],
  ['Disks', /^kafka_log_|^sluice_(log_directory|metadata_directory|directory|disk|erasure)_/],
  ['Tiered storage', /^sluice_object_store_/],
  ['Health', /^sluice_(health|clock)_/],
  ['Backups', /^sluice_backup_/],
  ['Scheduled records', /^sluice_(share_group_)?schedule[ds]?_/],
  ['Queues', /^sluice_(flow|share_group_(blocked|lookahead|waiting|jobs?))_/],
  ['Mirrors', /^sluice_mirror_/],
  ['Iceberg tables', /^sluice_table_/],
  ['Process', /^(process|nodejs|sluice_(broker_process|build|event_loop))_/],
]

const introduction = `Every node serves these metrics in Prometheus format at \`/metrics\` on its HTTP port. [Monitoring](../operate/monitoring.md) says which to alert on.

Names that start with \`kafka_\` are those that the Prometheus JMX exporter and \`kafka_exporter\` give to Kafka's metrics. An existing dashboard needs changes where it uses [latency quantiles or labels that differ](../operate/monitoring.md#dashboards-for-kafka).
A metric is absent while it has no samples, for example on a node without an object store.
With \`broker.processes\` above 1, the samples of each additional broker have a \`process\` label with its broker ID.`

export function metricsPage(): Page {
  const metrics = Object.entries(metricCatalog)
  const sectionOf = (name: string): string | undefined =>
    sections.find(([, pattern]) => pattern.test(name))?.[0]
  const blocks = sections.flatMap(([title]) => [
    `## ${title}`,
    table(
      ['Metric', 'Type', 'Labels', 'Description'],
      metrics
        .filter(([name]) => sectionOf(name) === title)
        .map(([name, { type, labels, help }]) => [
          code(name),
          type,
          labels.map(code).join(', '),
          escaped(help),
        ]),
    ),
  ])
  const problems = [
    ...undescribed(metrics.map(([name, { help }]) => [name, help])),
    ...metrics
      .filter(([name]) => sectionOf(name) === undefined)
      .map(([name]) => `${name} has no section in scripts/docs/metrics.ts`),
  ]
  return referencePage('metrics', ['# Metrics reference', introduction, ...blocks], problems)
}
