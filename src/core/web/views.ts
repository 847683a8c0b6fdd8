/**
 * The things that the JSON API tells of, each as a schema with its type. Keys are those of the command line's `--json` where it has the
 * thing; null stands for what is not known, or what the caller may not know.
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
const rate = said('Records a second, of late.', nullable(real))

export const nodeView = object({
  nodeId: whole,
  clusterId: text,
  roles: list(text),
  principal: said('The caller.', text),
  hasLogins: flag,
  showsRecords: said('The setting http.records.enable.', flag),
  allowsChanges: said('The setting http.changes.enable.', flag),
  hasController: said(
    'False while no controller is active: other answers are then the last that was heard.',
    flag,
  ),
  unheardBrokers: said(
    'Brokers of whose groups the last survey has not heard: lists lack those, or have them in the state Unknown.',
    ids,
  ),
  brokerHosts: said('Of a node that is only a controller: where brokers are.', list(text)),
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
    'Null when it does not answer, or the caller may not describe the cluster.',
    nullable(
      list(
        object({
          path: text,
          state: text,
          bytes: said('Of its logs.', whole),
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
  recordCount: said('Offsets between the starts and the ends of its partitions.', nullable(whole)),
  bytes: said('On disk, of one copy.', nullable(whole)),
  rate,
  readers: list(object({ group: text, lag: whole })),
}

export const topicRow = object({
  ...topicFacts,
  partitions: whole,
  trend: said('Its rate in the last quarter of an hour.', list(real)),
  leaderlessCount: whole,
  outOfSyncCount: said('Partitions with a replica that is not in sync.', whole),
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
      lastStableOffset: said('Readers of committed records go no further.', nullable(whole)),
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
  'A text where the bytes are UTF-8, else their base64; null for none.',
  nullable(either(text, object({ base64: text }))),
)
export type JsonBytes = Json<typeof jsonBytes>

export const headersView = said(
  'By name; a name that repeats has an array.',
  dictionary(either(jsonBytes, list(jsonBytes))),
)

const readableView = said(
  'Where a schema of the registry reads the bytes: their JSON, as a text.',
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
    headerOrder: said('Only where the object would lose the order.', list(text)),
    truncated: said(
      'Only on a record that is too large to show whole: its full sizes. Key, value and headers are then only the first part. Read the whole record with a consumer.',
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
  cursor: said('Goes on behind these records; null when all is read.', nullable(text)),
  passedCount: said('Offsets that this step has put behind it.', whole),
  leftCount: said('Offsets that are still to be read.', whole),
  problems: problemsView,
})
export type StepView = Json<typeof stepView>

const standstillView = said(
  'Why the group does not get on although records wait; null while it does.',
  nullable(
    object({
      cause: word(['no-leader', 'no-members', 'rebalance', 'no-owner', 'transaction', 'record']),
      message: text,
      topic: text,
      partition: whole,
      offset: said('The next record that it has to deal with.', whole),
    }),
  ),
)
export type Standstill = NonNullable<Json<typeof standstillView>>

const sharedView = said(
  'Of a share group: records that workers hold, that wait for another try, and that were given up since it began.',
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
  trend: said('Its lag in the last quarter of an hour.', list(real)),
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
      stillMs: said('For so long at least it has not moved while records waited.', whole),
    }),
  ),
  topology: said(
    'The parts of an application that processes streams; empty for other groups.',
    list(
      object({
        id: text,
        reads: list(text),
        writes: said('Its own topics that lead to other parts.', list(text)),
        changelogs: list(text),
      }),
    ),
  ),
})
export type GroupView = Json<typeof groupView>

export const queueRow = object({
  topic: text,
  waitingCount: said('Records that wait for their time.', whole),
  deadCount: said('Those that could not be delivered.', whole),
})

const glimpsed = {
  key: said('Key and value are cut after 1024 bytes.', jsonBytes),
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
    'Empty when no leader answers: the rest is what this node knows.',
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
  startMs: said('The time of the first point, since 1970.', real),
  stepMs: whole,
  rate: said('Records a second; null where this node did not look.', points),
  lag: said('Records that waited.', points),
  isKept: said('False when the node had no room left for this topic or group.', flag),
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

/** An empty text stands for all who have no quota of their own. */
export const quotaOwner = { user: text, clientId: text, ip: text }

export const quotaView = object({ quotas: dictionary(real) }, quotaOwner)

export const changeView = object(
  {
    isDone: said('False with dryRun.', flag),
    summary: said('What the change does.', text),
    command: said('The command that does the same.', text),
  },
  {
    offsets: said(
      'Of a reset.',
      list(object({ topic: text, partition: whole, from: nullable(whole), to: whole })),
    ),
    snapshot: said('Send it with the change to limit that to what this dry run showed.', text),
    records: said('Where records were written.', list(object({ partition: whole, offset: whole }))),
  },
)
export type ChangeView = Json<typeof changeView>

export const errorView = object({
  error: object({ code: text, message: text, isRetriable: flag }),
})
