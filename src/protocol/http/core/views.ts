/**
 * The response schemas of the JSON API, and their TypeScript types. Keys match the CLI's `--json` output where the CLI
 * has the same resource. Null means that a value is unknown or that the caller is not authorized to see it.
 */
import {
  operationNames,
  patternTypes,
  permissions,
  resourceTypes,
} from '../../core/security/acl.ts'
import {
  anything,
  between,
  dictionary,
  either,
  flag,
  type Json,
  list,
  nullable,
  object,
  real,
  described,
  text,
  integer,
  enumOf,
} from './json-schema.ts'

const ids = list(integer)
const schemaId = between(0, 0x7fffffff)
const rate = described('Recent rate, in records per second.', nullable(real))

export const nodeView = object({
  nodeId: integer,
  clusterId: text,
  roles: list(text),
  principal: described('The caller.', text),
  requiresCredentials: described('Whether callers must authenticate.', flag),
  showsRecords: described('The setting http.records.enable.', flag),
  allowsChanges: described('The setting http.changes.enable.', flag),
  hasController: described(
    'False while no controller is active. Other responses then show the last known state.',
    flag,
  ),
  unresponsiveBrokers: described(
    'Brokers whose groups the last status poll missed. Those groups are missing from lists or have the state Unknown.',
    ids,
  ),
  unreachableBrokers: described(
    'Brokers that are not fenced, but did not respond to the last status poll.',
    ids,
  ),
  brokerHosts: described('On a controller-only node: the hosts of the brokers.', list(text)),
  consoles: described(
    'The HTTP ports of the running nodes that are brokers, as of the last status poll.',
    list(object({ nodeId: integer, address: text })),
  ),
})
export type NodeView = Json<typeof nodeView>

export const doctorView = object({
  ok: flag,
  findings: list(
    object({
      check: text,
      ok: flag,
      message: text,
      isOutage: described('The check fails only because nodes are down or unresponsive.', flag),
      isNote: described(
        'The check does not fail, but its subject is off or cannot be checked.',
        flag,
      ),
      condition: described('How a background duty fails, such as stale.', nullable(text)),
    }),
  ),
})
export type DoctorView = Json<typeof doctorView>

export const brokerView = object({
  id: integer,
  state: enumOf(['running', 'draining', 'demoted', 'fenced', 'stopping']),
  epoch: integer,
  rack: nullable(text),
  endpoints: list(object({ listener: text, host: text, port: integer })),
  isController: flag,
  leaderCount: integer,
  replicaCount: integer,
  directories: described(
    'Null if the broker does not respond, or the caller may not describe the cluster.',
    nullable(
      list(
        object({
          path: text,
          state: text,
          bytes: described('Total size of the logs in this directory.', integer),
          freeBytes: nullable(integer),
          totalBytes: nullable(integer),
        }),
      ),
    ),
  ),
})
export type BrokerView = Json<typeof brokerView>

const directoryView = object({
  path: text,
  state: described('online, low, full or offline.', text),
  bytes: described('Total size of the logs in this directory.', integer),
  logCount: integer,
  freeBytes: nullable(integer),
  totalBytes: nullable(integer),
  scrubbedShare: described('Completed fraction of the current scrubber pass.', nullable(real)),
  lastScrubAtMs: nullable(integer),
  corruptRangeCount: nullable(integer),
})

export const brokerDetailView = object({
  broker: brokerView,
  directories: described('Null if the broker does not respond.', nullable(list(directoryView))),
  partitions: described(
    'The replicas on this broker, of the topics that the caller may describe.',
    list(
      object({
        topic: text,
        partition: integer,
        isInternal: flag,
        isLeader: flag,
        isInSync: flag,
        isDemoted: described('It is in the ISR only if the partition needs it.', flag),
        path: nullable(text),
        movingTo: described('The target directory of a move in progress.', nullable(text)),
        bytes: nullable(integer),
        endOffset: nullable(integer),
        offsetLag: nullable(integer),
      }),
    ),
  ),
})
export type BrokerDetailView = Json<typeof brokerDetailView>

export const repairsView = object({
  problems: list(
    object({
      broker: integer,
      condition: described(
        'corrupt: the repair is in progress, or waits for a replica. lost: no replica has an intact copy. diverged: the leader lacks committed records.',
        text,
      ),
      topics: list(text),
      detail: described('The partition and the offsets.', nullable(text)),
    }),
  ),
  repaired: described(
    'The brokers that have repaired corrupt ranges since they started.',
    list(object({ broker: integer, rangeCount: integer })),
  ),
  missingBrokers: described('Running brokers that did not report their repairs.', ids),
})
export type RepairsView = Json<typeof repairsView>

const lagFields = {
  lag: described(
    'Unless isLagKnown, it includes the last known lag of some partitions, or nothing for them.',
    integer,
  ),
  isLagKnown: described(
    'False while the leader of a partition or the coordinator of the group is unavailable.',
    flag,
  ),
}

const topicFields = {
  name: text,
  id: text,
  isInternal: flag,
  replicationFactor: integer,
  recordCount: described(
    'End offset minus start offset, summed over all partitions.',
    nullable(integer),
  ),
  bytes: described('Size on disk of one replica of each partition.', nullable(integer)),
  rate,
  readers: list(object({ group: text, ...lagFields })),
  retention: described(
    'Null if the caller may not describe the configuration of the topic. -1 means no limit.',
    nullable(object({ cleanupPolicy: text, ms: real, bytes: real, isTiered: flag })),
  ),
  isProtected: described('Whether deletion protection is on. Null like retention.', nullable(flag)),
}

export const topicRow = object({
  ...topicFields,
  partitions: integer,
  trend: described('The rate over the last 15 minutes.', list(real)),
  leaderlessCount: integer,
  outOfSyncCount: described('Number of under-replicated partitions.', integer),
})
export type TopicRow = Json<typeof topicRow>

export const topicView = object({
  ...topicFields,
  owner: described(
    'What the topic is to the feature that owns it, such as "a retry topic of jobs". Null for an ordinary topic.',
    nullable(text),
  ),
  partitions: list(
    object({
      partition: integer,
      leader: nullable(integer),
      leaderEpoch: integer,
      replicas: ids,
      isr: ids,
      elr: ids,
      demotedReplicas: described('They are in the ISR only where it needs them.', ids),
      addingReplicas: ids,
      removingReplicas: ids,
      startOffset: nullable(integer),
      highWatermark: nullable(integer),
      lastStableOffset: described(
        'read_committed consumers read only up to this offset.',
        nullable(integer),
      ),
      bytes: nullable(integer),
    }),
  ),
})
export type TopicView = Json<typeof topicView>

export const settingView = object({
  key: text,
  value: text,
  source: described('topic, broker, cluster, static (the settings of a node) or default.', text),
  isReadOnly: flag,
  doc: text,
})
export type SettingView = Json<typeof settingView>

export const jsonBytes = described(
  'A string if the bytes are valid UTF-8, otherwise base64; null if absent.',
  nullable(either(text, object({ base64: text }))),
)
export type JsonBytes = Json<typeof jsonBytes>

export const headersView = described(
  'Headers by name. A repeated name has an array of values.',
  dictionary(either(jsonBytes, list(jsonBytes))),
)

/** The fields of a request that select the schemas of a key and a value. */
export const schemaFields = {
  keySchemaId: described('Like valueSchemaId.', schemaId),
  keyMessage: described('Like valueMessage.', text),
  valueSchemaId: described(
    'Encodes the value, a string that contains JSON, with this schema.',
    schemaId,
  ),
  valueMessage: described('The Protobuf message. Default: the first in the schema.', text),
}

export const logicalTypes = described(
  'Represents Avro decimals, dates, times and timestamps as readable strings. Default: false.',
  flag,
)

const readableView = described(
  'The decoded JSON as a string, if a registered schema decodes the bytes.',
  object(
    { schemaId: integer, json: text },
    { message: text, rawDecimals: described('The bytes of a decimal look like a number.', flag) },
  ),
)

export const readableFields = { readableKey: readableView, readableValue: readableView }

export const recordView = object(
  {
    topic: text,
    partition: integer,
    offset: integer,
    timestampMs: integer,
    key: jsonBytes,
    value: jsonBytes,
    headers: headersView,
  },
  {
    ...readableFields,
    isAborted: described('Present only if the transaction of the record was aborted.', flag),
    headerOrder: described(
      'Present only if the headers object does not preserve their order.',
      list(text),
    ),
    truncated: described(
      'Present only if the record is too large to show in full: its original sizes. The key, value and headers are then truncated. Use a consumer to read the entire record.',
      object({ keyBytes: integer, valueBytes: integer, headerCount: integer }),
    ),
  },
)
export type RecordView = Json<typeof recordView>

const problemsView = described(
  'Partitions that could not be read, and why.',
  list(object({ partition: integer, message: text })),
)

export const stepView = object(
  {
    records: list(recordView),
    cursor: described('Resumes after these records; null at the end.', nullable(text)),
    passedCount: described('Number of offsets that this step scanned.', integer),
    leftCount: described('Number of offsets that remain to be read.', integer),
    problems: problemsView,
  },
  {
    hints: described(
      'Present if nothing matched and a term probably cannot match, such as one with an unknown field.',
      list(object({ term: text, message: text })),
    ),
  },
)
export type StepView = Json<typeof stepView>

const stuckView = described(
  'Why the group is stuck despite having lag; null if it is making progress. In the state Unknown, the last diagnosis.',
  nullable(
    object({
      cause: enumOf([
        'no-leader',
        'no-members',
        'rebalance',
        'no-owner',
        'transaction',
        'watermark',
        'record',
      ]),
      message: text,
      topic: text,
      partition: integer,
      offset: described('Offset of the next record that the group must process.', integer),
    }),
  ),
)
export type StuckDiagnosis = NonNullable<Json<typeof stuckView>>

const sharedView = described(
  'For a share group: records in flight, awaiting a retry, and dead since the group was created.',
  nullable(object({ inFlight: integer, retrying: integer, dead: integer })),
)

const groupFields = {
  shared: sharedView,
  scheduled: described(
    'For a share group: delayed jobs and jobs in a long backoff by topic, which lag omits. Null if they cannot be counted.',
    nullable(list(object({ topic: text, count: integer }))),
  ),
  group: text,
  type: text,
  state: text,
  isPaused: described(
    'Whether it is a paused share group. Null if the caller may not describe its configuration.',
    nullable(flag),
  ),
  ...lagFields,
  stuck: stuckView,
}

export const groupRow = object({
  ...groupFields,
  protocolType: text,
  memberCount: integer,
  trend: described('The lag over the last 15 minutes.', list(real)),
  topics: list(text),
})
export type GroupRow = Json<typeof groupRow>

export const groupView = object({
  ...groupFields,
  protocol: text,
  members: list(
    object({
      id: text,
      clientId: text,
      host: text,
      assignment: list(object({ topic: text, partition: integer })),
      tasks: list(object({ task: text, role: text })),
    }),
  ),
  partitions: list(
    object({
      topic: text,
      partition: integer,
      committed: nullable(integer),
      end: nullable(integer),
      lag: nullable(integer),
      member: nullable(text),
      shared: sharedView,
      stuckMs: described(
        'Minimum time for which the offset has not advanced despite lag.',
        integer,
      ),
    }),
  ),
  topology: described(
    'The subtopologies of a stream-processing application; empty for other groups.',
    list(
      object({
        id: text,
        reads: list(text),
        writes: described('Repartition topics that feed other subtopologies.', list(text)),
        outputs: described(
          'Output topics. Only running Sluice Streams instances report them.',
          list(text),
        ),
        changelogs: list(text),
      }),
    ),
  ),
  watermarks: described(
    'The event time of each input topic of a Sluice Streams application that uses watermarks.',
    list(
      object({
        topic: text,
        watermarkMs: nullable(integer),
        heldBy: described(
          'The partition that must advance first. Null if the input is idle.',
          nullable(object({ topic: text, partition: integer })),
        ),
      }),
    ),
  ),
  operators: described(
    'The operators of a Sluice Streams application that have discarded records since its last reset.',
    list(
      object({
        operator: text,
        lateCount: integer,
        droppedCount: integer,
        unmatchedCount: integer,
        cause: described('Why results may be missing, such as `newer-table`.', nullable(text)),
        advice: nullable(text),
      }),
    ),
  ),
})
export type GroupView = Json<typeof groupView>

const quorumReplica = object({
  id: integer,
  directoryId: text,
  logEndOffset: described(
    'Null until the replica has fetched from this leader.',
    nullable(integer),
  ),
  lag: described('Only an upper limit while logEndOffset is null.', integer),
  lagMs: real,
  lastFetchMs: real,
  endpoint: nullable(text),
})

export const quorumView = object({
  clusterId: text,
  leaderId: nullable(integer),
  epoch: integer,
  highWatermark: integer,
  logStartOffset: nullable(integer),
  snapshot: nullable(object({ endOffset: integer, epoch: integer })),
  voters: described(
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

export const subjectType = enumOf(['topic', 'broker', 'controller', 'group', 'transaction'])

export const eventView = object({
  at: described('ISO 8601.', text),
  what: text,
  why: nullable(text),
  type: subjectType,
  name: text,
})
export type EventView = Json<typeof eventView>

const points = list(nullable(real))

export const historyView = object({
  startMs: described('Time of the first point, in milliseconds since the Unix epoch.', real),
  stepMs: integer,
  rate: described('Records per second; null where this node has no sample.', points),
  lag: described('Lag, in records; also null where the lag of a partition was unknown.', points),
  isKept: described(
    'False if the history limit of the node left no capacity for this topic or group.',
    flag,
  ),
})
export type HistoryView = Json<typeof historyView>

export const transactionView = object({
  transactionalId: text,
  state: text,
  producerId: integer,
  producerEpoch: integer,
  startedAtMs: nullable(integer),
  timeoutMs: nullable(integer),
  isHanging: described('Open for over a minute.', flag),
  partitions: list(text),
})
export type TransactionView = Json<typeof transactionView>

export const userView = object({
  name: text,
  mechanisms: list(object({ mechanism: text, iterations: integer })),
})

export const aclView = object({
  principal: text,
  permission: enumOf(permissions),
  operation: enumOf(operationNames),
  resourceType: enumOf(resourceTypes),
  patternType: enumOf(patternTypes),
  name: text,
  host: text,
})

/** A quota entity. An empty string selects the default for entities without their own quota. */
export const quotaEntity = { user: text, clientId: text, ip: text }

export const quotaView = object({ quotas: dictionary(real) }, quotaEntity)

export const snapshot = described(
  'The `snapshot` of a dry run. The change then affects what the dry run showed, and no records that arrived since.',
  text,
)

export const changeView = object(
  {
    isDone: described('False with dryRun.', flag),
    summary: described('What the change does.', text),
    command: described('The equivalent CLI command.', text),
  },
  {
    previewId: described('For a dry run: send it in the query of the change.', text),
    warnings: described(
      'For a dry run: likely mistakes that do not prevent the change.',
      list(text),
    ),
    confirmText: described(
      'Set if a config change deletes records. The console makes the user type it.',
      text,
    ),
    offsets: described(
      'For an offset reset: the old and new offsets.',
      list(object({ topic: text, partition: integer, from: nullable(integer), to: integer })),
    ),
    snapshot: described(
      'Send it with the change to limit the change to what this dry run showed.',
      text,
    ),
    records: described(
      'Where records were written.',
      list(object({ partition: integer, offset: integer })),
    ),
  },
)
export type ChangeView = Json<typeof changeView>

export const errorView = object({
  error: object({ code: text, message: text, isRetriable: flag }),
})
