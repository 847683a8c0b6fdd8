/** The table of CLI commands. A command's module is loaded only when the command runs, or for shell completion. */
import type { CommandEntry } from './cli-feature.ts'
import { cliFeatures } from '../../features/cli.ts'

const ownCommands: Readonly<Record<string, CommandEntry>> = {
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
  elect: {
    summary: 'Elect partition leaders',
    load: async () => import('./commands/cluster/elect.ts'),
  },
  reassign: {
    summary: 'Reassign partitions to other brokers',
    load: async () => import('./commands/cluster/reassign.ts'),
  },
  logdirs: {
    summary: 'List log directories, move replicas, erase deleted records',
    load: async () => import('./commands/cluster/logdirs.ts'),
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

/** All commands in help order, except `completion`, which depends on this table. */
export const commands: Readonly<Record<string, CommandEntry>> = Object.fromEntries(
  Object.entries(ownCommands).flatMap(([name, entry]) => [
    [name, entry] as const,
    ...cliFeatures.flatMap((one) => (one.after === name ? Object.entries(one.commands) : [])),
  ]),
)
