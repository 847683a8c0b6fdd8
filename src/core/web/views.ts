/**
 * The response schemas of the JSON API, and their TypeScript types. Keys match the CLI's `--json` output where the CLI
 * has the same resource. Null means that a value is unknown or that the caller is not authorized to see it.
 */
import { operationNames, patternTypes, permissions, resourceTypes } from '../security/acl.ts'
import {
  anything,
  dictionary,
  either,
  flag,
  type Json,
  list,
  nullable,
  object,
  real,
  said,
  text,
  whole,
  word,
} from './json-schema.ts'

const ids = list(whole)
const rate = said('Recent rate, in records per second.', nullable(real))

export const nodeView = object({
  nodeId: whole,
  clusterId: text,
  roles: list(text),
  principal: said('The caller.', text),
  hasLogins: flag,
  showsRecords: said('The setting http.records.enable.', flag),
  allowsChanges: said('The setting http.changes.enable.', flag),
  hasController: said(
    'False while no controller is active. Other responses then show the last known state.',
    flag,
  ),
  unheardBrokers: said(
    'Brokers whose groups the last status poll missed. Those groups are missing from lists or have the state Unknown.',
    ids,
  ),
  brokerHosts: said('On a controller-only node: the hosts of the brokers.', list(text)),
})
export type NodeView = Json<typeof nodeView>

export const doctorView = object({
  ok: flag,
  findings: list(object({ check: text, ok: flag, message: text })),
})

export const brokerView = object({
  id: whole,
  state: word(['running', 'draining', 'fenced', 'stopping']),
  epoch: whole,
  rack: nullable(text),
  endpoints: list(object({ listener: text, host: text, port: whole })),
  isController: flag,
  leaderCount: whole,
  replicaCount: whole,
  directories: said(
    'Null if the broker does not respond, or the caller may not describe the cluster.',
    nullable(
      list(
        object({
          path: text,
          state: text,
          bytes: said('Total size of the logs in this directory.', whole),
          freeBytes: nullable(whole),
          totalBytes: nullable(whole),
        }),
      ),
    ),
  ),
})
export type BrokerView = Json<typeof brokerView>

const topicFacts = {
  name: text,
  id: text,
  isInternal: flag,
  replicationFactor: whole,
  recordCount: said('End offset minus start offset, summed over all partitions.', nullable(whole)),
  bytes: said('Size on disk of one replica of each partition.', nullable(whole)),
  rate,
  readers: list(object({ group: text, lag: whole })),
}

export const topicRow = object({
  ...topicFacts,
  partitions: whole,
  trend: said('The rate over the last 15 minutes.', list(real)),
  leaderlessCount: whole,
  outOfSyncCount: said('Number of under-replicated partitions.', whole),
})
export type TopicRow = Json<typeof topicRow>

export const topicView = object({
  ...topicFacts,
  partitions: list(
    object({
      partition: whole,
      leader: nullable(whole),
      leaderEpoch: whole,
      replicas: ids,
      isr: ids,
      elr: ids,
      addingReplicas: ids,
      removingReplicas: ids,
      startOffset: nullable(whole),
      highWatermark: nullable(whole),
      lastStableOffset: said(
        'read_committed consumers read only up to this offset.',
        nullable(whole),
      ),
      bytes: nullable(whole),
    }),
  ),
})
export type TopicView = Json<typeof topicView>

export const settingView = object({
  key: text,
  value: text,
  source: said('topic, broker, cluster, static (the settings of a node) or default.', text),
  isReadOnly: flag,
  doc: text,
})

export const jsonBytes = said(
  'A string if the bytes are valid UTF-8, otherwise base64; null if absent.',
  nullable(either(text, object({ base64: text }))),
)
export type JsonBytes = Json<typeof jsonBytes>

export const headersView = said(
  'Headers by name. A repeated name has an array of values.',
  dictionary(either(jsonBytes, list(jsonBytes))),
)

const readableView = said(
  'The decoded JSON as a string, if a registered schema decodes the bytes.',
  object({ schemaId: whole, json: text }, { message: text }),
)

export const recordView = object(
  {
    topic: text,
    partition: whole,
    offset: whole,
    timestampMs: whole,
    key: jsonBytes,
    value: jsonBytes,
    headers: headersView,
  },
  {
    readableKey: readableView,
    readableValue: readableView,
    headerOrder: said(
      'Present only if the headers object does not preserve their order.',
      list(text),
    ),
    truncated: said(
      'Present only if the record is too large to show in full: its original sizes. The key, value and headers are then truncated. Use a consumer to read the entire record.',
      object({ keyBytes: whole, valueBytes: whole, headerCount: whole }),
    ),
  },
)
export type RecordView = Json<typeof recordView>

const problemsView = said(
  'Partitions that could not be read, and why.',
  list(object({ partition: whole, message: text })),
)

export const stepView = object({
  records: list(recordView),
  cursor: said('Resumes after these records; null at the end.', nullable(text)),
  passedCount: said('Number of offsets that this step scanned.', whole),
  leftCount: said('Number of offsets that remain to be read.', whole),
  problems: problemsView,
})
export type StepView = Json<typeof stepView>

const standstillView = said(
  'Why the group is stuck despite having lag; null if it is making progress.',
  nullable(
    object({
      cause: word(['no-leader', 'no-members', 'rebalance', 'no-owner', 'transaction', 'record']),
      message: text,
      topic: text,
      partition: whole,
      offset: said('Offset of the next record that the group must process.', whole),
    }),
  ),
)
export type Standstill = NonNullable<Json<typeof standstillView>>

const sharedView = said(
  'For a share group: records in flight, awaiting a retry, and dead since the group was created.',
  nullable(object({ inFlight: whole, retrying: whole, dead: whole })),
)

const groupFacts = {
  shared: sharedView,
  group: text,
  type: text,
  state: text,
  lag: whole,
  standstill: standstillView,
}

export const groupRow = object({
  ...groupFacts,
  protocolType: text,
  memberCount: whole,
  trend: said('The lag over the last 15 minutes.', list(real)),
  topics: list(text),
})
export type GroupRow = Json<typeof groupRow>

export const groupView = object({
  ...groupFacts,
  protocol: text,
  members: list(
    object({
      id: text,
      clientId: text,
      host: text,
      assignment: list(object({ topic: text, partition: whole })),
      tasks: list(object({ task: text, role: text })),
    }),
  ),
  partitions: list(
    object({
      topic: text,
      partition: whole,
      committed: nullable(whole),
      end: nullable(whole),
      lag: nullable(whole),
      member: nullable(text),
      shared: sharedView,
      stillMs: said('Minimum time for which the offset has not advanced despite lag.', whole),
    }),
  ),
  topology: said(
    'The subtopologies of a stream-processing application; empty for other groups.',
    list(
      object({
        id: text,
        reads: list(text),
        writes: said('Repartition topics that feed other subtopologies.', list(text)),
        changelogs: list(text),
      }),
    ),
  ),
})
export type GroupView = Json<typeof groupView>

export const queueRow = object({
  topic: text,
  waitingCount: said('Number of scheduled records.', whole),
  deadCount: said('Number of scheduled records that could not be delivered.', whole),
})

const glimpsed = {
  key: said('Key and value are truncated to 1024 bytes.', jsonBytes),
  value: jsonBytes,
  valueBytes: whole,
}

export const queueView = object({
  topic: text,
  waiting: object({
    count: whole,
    records: list(object({ scheduleId: text, deliverAtMs: whole, partition: whole, ...glimpsed })),
  }),
  dead: object({
    count: whole,
    reasons: list(object({ reason: text, count: whole })),
    letters: list(
      object({
        id: text,
        reason: text,
        atMs: whole,
        topic: text,
        group: nullable(text),
        ...glimpsed,
      }),
    ),
  }),
})
export type QueueView = Json<typeof queueView>

const quorumReplica = object({
  id: whole,
  directoryId: text,
  logEndOffset: whole,
  lag: whole,
  lagMs: real,
  lastFetchMs: real,
})

export const quorumView = object({
  clusterId: text,
  leaderId: nullable(whole),
  epoch: whole,
  highWatermark: whole,
  logStartOffset: nullable(whole),
  snapshot: nullable(object({ endOffset: whole, epoch: whole })),
  voters: said(
    'Empty if no leader responds. The other fields then show the local state of this node.',
    list(quorumReplica),
  ),
  observers: list(quorumReplica),
})
export type QuorumView = Json<typeof quorumView>

export const treeView = object({
  value: nullable(dictionary(anything)),
  children: list(text),
})

export const subjectType = word(['topic', 'broker', 'controller', 'group', 'transaction'])

export const eventView = object({
  at: said('ISO 8601.', text),
  what: text,
  why: nullable(text),
  type: subjectType,
  name: text,
})
export type EventView = Json<typeof eventView>

const points = list(nullable(real))

export const historyView = object({
  startMs: said('Time of the first point, in milliseconds since the Unix epoch.', real),
  stepMs: whole,
  rate: said('Records per second; null where this node has no sample.', points),
  lag: said('Lag, in records.', points),
  isKept: said(
    'False if the history limit of the node left no capacity for this topic or group.',
    flag,
  ),
})
export type HistoryView = Json<typeof historyView>

export const transactionView = object({
  transactionalId: text,
  state: text,
  producerId: whole,
  producerEpoch: whole,
  startedAtMs: nullable(whole),
  timeoutMs: nullable(whole),
  isHanging: said('Open for over a minute.', flag),
  partitions: list(text),
})
export type TransactionView = Json<typeof transactionView>

export const userView = object({
  name: text,
  mechanisms: list(object({ mechanism: text, iterations: whole })),
})

export const aclView = object({
  principal: text,
  permission: word(permissions),
  operation: word(operationNames),
  resourceType: word(resourceTypes),
  patternType: word(patternTypes),
  name: text,
  host: text,
})

/** A quota entity. An empty string selects the default for entities without their own quota. */
export const quotaOwner = { user: text, clientId: text, ip: text }

export const quotaView = object({ quotas: dictionary(real) }, quotaOwner)

export const changeView = object(
  {
    isDone: said('False with dryRun.', flag),
    summary: said('What the change does.', text),
    command: said('The equivalent CLI command.', text),
  },
  {
    offsets: said(
      'For an offset reset: the old and new offsets.',
      list(object({ topic: text, partition: whole, from: nullable(whole), to: whole })),
    ),
    snapshot: said(
      'Send it with the change to limit the change to what this dry run showed.',
      text,
    ),
    records: said('Where records were written.', list(object({ partition: whole, offset: whole }))),
  },
)
export type ChangeView = Json<typeof changeView>

export const errorView = object({
  error: object({ code: text, message: text, isRetriable: flag }),
})
