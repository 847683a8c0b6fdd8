/** The table of commands. A module is loaded only when its command is called, or described for a shell. */
import { type Command } from 'commander'

/** The exports of a command's module. */
interface CommandModule {
  readonly addCommand: (program: Command) => void
}

interface CommandEntry {
  readonly summary: string
  readonly load: () => Promise<CommandModule>
}

/** Every command but `completion`, which describes them all, in the order of the help. */
export const commands: Readonly<Record<string, CommandEntry>> = {
  dev: {
    summary: 'a cluster to play with, in this process',
    load: async () => import('./dev.ts'),
  },
  start: { summary: 'run one node', load: async () => import('./start.ts') },
  format: {
    summary: 'prepare the directories of a new node',
    load: async () => import('./format.ts'),
  },
  'random-uuid': {
    summary: 'print a fresh id for a cluster or directory',
    load: async () => import('./random-uuid.ts'),
  },
  config: {
    summary: 'show, read and change settings',
    load: async () => import('./config.ts'),
  },
  cluster: {
    summary: 'a local cluster of real processes',
    load: async () => import('./cluster.ts'),
  },
  console: {
    summary: 'open the console of a node in the browser',
    load: async () => import('./console.ts'),
  },
  topic: {
    summary: 'create, list, describe, alter, delete topics',
    load: async () => import('./topic.ts'),
  },
  produce: { summary: 'write lines to a topic', load: async () => import('./produce.ts') },
  consume: { summary: 'read records of a topic', load: async () => import('./consume.ts') },
  group: {
    summary: 'groups of consumers, their lag and offsets',
    load: async () => import('./group.ts'),
  },
  scheduled: {
    summary: 'List, cancel or deliver scheduled (delayed) records',
    load: async () => import('./scheduled.ts'),
  },
  dlq: {
    summary: 'List, retry or delete dead-letter records',
    load: async () => import('./dlq.ts'),
  },
  queue: {
    summary: 'Older name for scheduled and dlq together',
    load: async () => import('./queue.ts'),
  },
  schema: {
    summary: 'the schema registry: add, check and show schemas',
    load: async () => import('./schema.ts'),
  },
  user: { summary: 'users who can log in', load: async () => import('./user.ts') },
  acl: { summary: 'who may do what', load: async () => import('./acl.ts') },
  cert: {
    summary: 'certificates for trying out encryption',
    load: async () => import('./cert.ts'),
  },
  quota: {
    summary: 'how much users, clients and addresses may use',
    load: async () => import('./quota.ts'),
  },
  broker: { summary: 'list and describe brokers', load: async () => import('./broker.ts') },
  quorum: {
    summary: 'state of the metadata quorum',
    load: async () => import('./quorum.ts'),
  },
  features: {
    summary: 'features whose levels the cluster agrees on',
    load: async () => import('./features.ts'),
  },
  metadata: {
    summary: 'browse the cluster metadata as a tree',
    load: async () => import('./metadata.ts'),
  },
  transaction: {
    summary: 'transactions of producers: list, describe, abort',
    load: async () => import('./transaction.ts'),
  },
  streams: {
    summary: 'applications that process streams: describe, reset',
    load: async () => import('./streams.ts'),
  },
  elect: { summary: 'move leadership', load: async () => import('./elect.ts') },
  reassign: {
    summary: 'move partitions to other brokers',
    load: async () => import('./reassign.ts'),
  },
  mirror: {
    summary: 'topics of a Kafka cluster continue here',
    load: async () => import('./mirror.ts'),
  },
  logdirs: {
    summary: 'log directories of brokers, moves between them',
    load: async () => import('./logdirs.ts'),
  },
  backup: {
    summary: 'topics in an object store: list, restore',
    load: async () => import('./backup.ts'),
  },
  doctor: {
    summary: 'what is wrong, and which setting to change',
    load: async () => import('./doctor.ts'),
  },
  why: {
    summary: 'what happened to a topic, broker or group, and why',
    load: async () => import('./why.ts'),
  },
  log: { summary: 'look into log directories', load: async () => import('./log.ts') },
  bench: {
    summary: 'how much a cluster takes and gives, and how soon',
    load: async () => import('./bench.ts'),
  },
}
