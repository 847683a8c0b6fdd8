/** The table of CLI commands. A command's module is loaded only when the command runs, or for shell completion. */
import type { CommandEntry } from './cli-feature.ts'
import { cliFeatures } from '../../features/cli.ts'

const ownCommands: Readonly<Record<string, CommandEntry>> = {
  dev: {
    group: 'local',
    summary: 'Run a development cluster in this process',
    load: async () => import('./commands/node/dev.ts'),
  },
  cluster: {
    group: 'local',
    summary: 'Run a local cluster of background processes',
    load: async () => import('./commands/node/cluster.ts'),
  },
  console: {
    group: 'local',
    summary: 'Open the web console in a browser',
    load: async () => import('./commands/cluster/console.ts'),
  },
  topic: {
    group: 'records',
    summary: 'Create, list, describe, alter or delete topics',
    load: async () => import('./commands/data/topic.ts'),
  },
  produce: {
    group: 'records',
    summary: 'Write lines or files to a topic',
    load: async () => import('./commands/data/produce.ts'),
  },
  consume: {
    group: 'records',
    summary: 'Print the records of a topic',
    load: async () => import('./commands/data/consume.ts'),
  },
  group: {
    group: 'records',
    summary: 'Manage consumer groups and share groups',
    load: async () => import('./commands/data/group.ts'),
  },
  transaction: {
    group: 'records',
    summary: 'List, describe or abort transactions',
    load: async () => import('./commands/data/transaction.ts'),
  },
  doctor: {
    group: 'diagnosis',
    summary: 'Diagnose problems and suggest fixes',
    load: async () => import('./commands/cluster/doctor.ts'),
  },
  why: {
    group: 'diagnosis',
    summary: 'Explain recent events of a topic, broker or group',
    load: async () => import('./commands/cluster/why.ts'),
  },
  top: {
    group: 'diagnosis',
    summary: 'Rank clients by the load that they cause',
    load: async () => import('./commands/cluster/top.ts'),
  },
  metadata: {
    group: 'diagnosis',
    summary: 'Browse the cluster metadata as a tree',
    load: async () => import('./commands/cluster/metadata.ts'),
  },
  log: {
    group: 'diagnosis',
    summary: 'Dump or verify a log directory',
    load: async () => import('./commands/node/log.ts'),
  },
  bench: {
    group: 'diagnosis',
    summary: 'Measure throughput and latency',
    load: async () => import('./commands/data/bench.ts'),
  },
  config: {
    group: 'configuration',
    summary: 'Show and change settings',
    load: async () => import('./commands/cluster/config.ts'),
  },
  apply: {
    group: 'configuration',
    summary: 'Make the cluster match a YAML file',
    load: async () => import('./commands/cluster/apply.ts'),
  },
  export: {
    group: 'configuration',
    summary: 'Print the YAML file that apply reads',
    load: async () => import('./commands/cluster/export.ts'),
  },
  quota: {
    group: 'configuration',
    summary: 'Manage quotas of users, client IDs and IP addresses',
    load: async () => import('./commands/security/quota.ts'),
  },
  user: {
    group: 'security',
    summary: 'Manage SASL/SCRAM users',
    load: async () => import('./commands/security/user.ts'),
  },
  acl: {
    group: 'security',
    summary: 'Manage access control lists (ACLs)',
    load: async () => import('./commands/security/acl.ts'),
  },
  cert: {
    group: 'security',
    summary: 'Create TLS certificates for development and tests',
    load: async () => import('./commands/security/cert.ts'),
  },
  start: {
    group: 'maintenance',
    summary: 'Run one node',
    load: async () => import('./commands/node/start.ts'),
  },
  format: {
    group: 'maintenance',
    summary: 'Format the storage directories of a new node',
    load: async () => import('./commands/node/format.ts'),
  },
  'random-uuid': {
    group: 'maintenance',
    summary: 'Print a random cluster ID or directory ID',
    load: async () => import('./commands/node/random-uuid.ts'),
  },
  broker: {
    group: 'maintenance',
    summary: 'Inspect, demote, drain or decommission brokers',
    load: async () => import('./commands/cluster/broker.ts'),
  },
  reassign: {
    group: 'maintenance',
    summary: 'Reassign partitions to other brokers',
    load: async () => import('./commands/cluster/reassign.ts'),
  },
  elect: {
    group: 'maintenance',
    summary: 'Elect partition leaders',
    load: async () => import('./commands/cluster/elect.ts'),
  },
  logdirs: {
    group: 'maintenance',
    summary: 'List log directories, move replicas, erase deleted records',
    load: async () => import('./commands/cluster/logdirs.ts'),
  },
  quorum: {
    group: 'maintenance',
    summary: 'Inspect, change or recover the metadata quorum',
    load: async () => import('./commands/cluster/quorum.ts'),
  },
  features: {
    group: 'maintenance',
    summary: 'Show, upgrade or downgrade feature levels',
    load: async () => import('./commands/cluster/features.ts'),
  },
}

/** All commands except `completion`, which depends on this table. A group lists its commands in this order. */
export const commands: Readonly<Record<string, CommandEntry>> = Object.fromEntries(
  [ownCommands, ...cliFeatures.map((feature) => feature.commands)].flatMap((some) =>
    Object.entries(some),
  ),
)
