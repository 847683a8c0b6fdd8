/** The table of CLI commands. A command's module is loaded only when the command runs, or for shell completion. */
import { type Command } from 'commander'

/** The exports of a command's module. */
interface CommandModule {
  readonly addCommand: (program: Command) => void
}

interface CommandEntry {
  readonly summary: string
  readonly load: () => Promise<CommandModule>
}

/** All commands in help order, except `completion`, which depends on this table. */
export const commands: Readonly<Record<string, CommandEntry>> = {
  dev: {
    summary: 'Run a development cluster in this process',
    load: async () => import('./commands/node/dev.ts'),
  },
  start: { summary: 'Run one node', load: async () => import('./commands/node/start.ts') },
  format: {
    summary: 'Format the storage directories of a new node',
    load: async () => import('./commands/node/format.ts'),
  },
  'random-uuid': {
    summary: 'Print a random cluster ID or directory ID',
    load: async () => import('./commands/node/random-uuid.ts'),
  },
  config: {
    summary: 'Show and change settings',
    load: async () => import('./commands/cluster/config.ts'),
  },
  apply: {
    summary: 'Make the cluster match a YAML file',
    load: async () => import('./commands/cluster/apply.ts'),
  },
  export: {
    summary: 'Print the YAML file that apply reads',
    load: async () => import('./commands/cluster/export.ts'),
  },
  cluster: {
    summary: 'Run a local cluster of background processes',
    load: async () => import('./commands/node/cluster.ts'),
  },
  console: {
    summary: 'Open the web console in a browser',
    load: async () => import('./commands/cluster/console.ts'),
  },
  topic: {
    summary: 'Create, list, describe, alter or delete topics',
    load: async () => import('./commands/data/topic.ts'),
  },
  produce: {
    summary: 'Write lines or files to a topic',
    load: async () => import('./commands/data/produce.ts'),
  },
  consume: {
    summary: 'Print the records of a topic',
    load: async () => import('./commands/data/consume.ts'),
  },
  group: {
    summary: 'Manage consumer groups and share groups',
    load: async () => import('./commands/data/group.ts'),
  },
  schedule: {
    summary: 'Manage schedules (repeating jobs)',
    load: async () => import('../../features/queues/cli/schedule.ts'),
  },
  scheduled: {
    summary: 'List, cancel or deliver scheduled (delayed) records',
    load: async () => import('../../features/queues/cli/scheduled.ts'),
  },
  dlq: {
    summary: 'List, retry or delete dead-letter records',
    load: async () => import('../../features/queues/cli/dlq.ts'),
  },
  queue: {
    summary: 'Purge a job queue, or manage scheduled and dead-letter records',
    load: async () => import('../../features/queues/cli/queue.ts'),
  },
  job: {
    summary: 'Find, list or cancel the jobs of a queue',
    load: async () => import('../../features/queues/cli/job.ts'),
  },
  schema: {
    summary: 'Manage the schema registry',
    load: async () => import('../../features/schemas/cli/schema.ts'),
  },
  table: {
    summary: 'Inspect and manage the Iceberg tables of topics',
    load: async () => import('../../features/tables/cli/table.ts'),
  },
  connector: {
    summary: 'Move data between PostgreSQL tables and topics',
    load: async () => import('../../features/postgres/cli/connector.ts'),
  },
  user: {
    summary: 'Manage SASL/SCRAM users',
    load: async () => import('./commands/security/user.ts'),
  },
  acl: {
    summary: 'Manage access control lists (ACLs)',
    load: async () => import('./commands/security/acl.ts'),
  },
  cert: {
    summary: 'Create TLS certificates for development and tests',
    load: async () => import('./commands/security/cert.ts'),
  },
  quota: {
    summary: 'Manage quotas of users, client IDs and IP addresses',
    load: async () => import('./commands/security/quota.ts'),
  },
  broker: {
    summary: 'Inspect, demote, drain or decommission brokers',
    load: async () => import('./commands/cluster/broker.ts'),
  },
  quorum: {
    summary: 'Inspect, change or recover the metadata quorum',
    load: async () => import('./commands/cluster/quorum.ts'),
  },
  features: {
    summary: 'Show, upgrade or downgrade feature levels',
    load: async () => import('./commands/cluster/features.ts'),
  },
  metadata: {
    summary: 'Browse the cluster metadata as a tree',
    load: async () => import('./commands/cluster/metadata.ts'),
  },
  transaction: {
    summary: 'List, describe or abort transactions',
    load: async () => import('./commands/data/transaction.ts'),
  },
  streams: {
    summary: 'Describe, reset or replay stream-processing applications',
    load: async () => import('../../features/streams/cli/streams.ts'),
  },
  elect: {
    summary: 'Elect partition leaders',
    load: async () => import('./commands/cluster/elect.ts'),
  },
  reassign: {
    summary: 'Reassign partitions to other brokers',
    load: async () => import('./commands/cluster/reassign.ts'),
  },
  mirror: {
    summary: 'Mirror topics from a Kafka cluster, preserving offsets',
    load: async () => import('../../features/mirrors/cli/mirror.ts'),
  },
  logdirs: {
    summary: 'List log directories, move replicas, erase deleted records',
    load: async () => import('./commands/cluster/logdirs.ts'),
  },
  backup: {
    summary: 'Check and restore the backups in an object store',
    load: async () => import('../../features/tiered-storage/cli/backup.ts'),
  },
  top: {
    summary: 'Rank clients by the load that they cause',
    load: async () => import('./commands/cluster/top.ts'),
  },
  doctor: {
    summary: 'Diagnose problems and suggest fixes',
    load: async () => import('./commands/cluster/doctor.ts'),
  },
  why: {
    summary: 'Explain recent events of a topic, broker or group',
    load: async () => import('./commands/cluster/why.ts'),
  },
  log: {
    summary: 'Dump or verify a log directory',
    load: async () => import('./commands/node/log.ts'),
  },
  bench: {
    summary: 'Measure throughput and latency',
    load: async () => import('./commands/data/bench.ts'),
  },
}
