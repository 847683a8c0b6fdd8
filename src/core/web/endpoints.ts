/**
 * The JSON API as one table: a row says what an endpoint takes and gives. From it follow the checks of requests, the types of the
 * handlers (`app/web/api`) and of the pages, and the OpenAPI document. Paths are below `/api/v1`.
 */
import {
  anything,
  between,
  dictionary,
  flag,
  type Json,
  list,
  nullable,
  object,
  real,
  said,
  type Schema,
  text,
  whole,
  word,
} from './json-schema.ts'
import * as views from './views.ts'

export interface Endpoint {
  readonly summary: string
  /** The parameters of the URL for GET, else the body. */
  readonly takes: Schema
  readonly gives: Schema
  /** `records`: it shows what records hold; `change`: it changes something, or with `?dryRun=true` says what it would. */
  readonly kind: 'plain' | 'records' | 'change'
}

const nothing = object({})
const index = between(0, 0x7fffffff)

function plain<T, G>(summary: string, takes: Schema<T>, gives: Schema<G>): Row<T, G, 'plain'> {
  return { summary, takes, gives, kind: 'plain' }
}

function shows<T, G>(summary: string, takes: Schema<T>, gives: Schema<G>): Row<T, G, 'records'> {
  return { summary, takes, gives, kind: 'records' }
}

function change<T>(summary: string, takes: Schema<T>): Row<T, views.ChangeView, 'change'> {
  return { summary, takes, gives: views.changeView, kind: 'change' }
}

interface Row<T, G, K> {
  readonly summary: string
  readonly takes: Schema<T>
  readonly gives: Schema<G>
  readonly kind: K
}

const position = 'earliest, latest, an offset, -10 for ten before the end, or a time in ISO 8601'

const reading = {
  from: said(`Where to begin: ${position}. Default: earliest; latest with follow.`, text),
  until: said('Where to end, in the same words. Default: latest.', text),
  partition: said('Default: all.', index),
  order: said('Which records come first. Default: oldest.', word(['oldest', 'newest'])),
  max: said(
    'Most records in the answer, with follow in a second. Default 100.',
    between(1, 10_000),
  ),
  where: said(
    'Terms that must all hold: tea key=ann value.total>100 header.trace:ab -is:json',
    text,
  ),
  isolation: said('Default: committed.', word(['committed', 'uncommitted'])),
  cursor: said('Of the answer before; it takes the place of from, until and partition.', text),
}

const following = {
  follow: said(
    'Answers with server-sent events, without end: `record`, and `progress` with leftOutCount and problems.',
    flag,
  ),
  sample: said(
    'With follow: leave records out rather than fall behind. Default: true without from.',
    flag,
  ),
}

const newRecord = object(
  { value: views.jsonBytes },
  {
    key: views.jsonBytes,
    headers: views.headersView,
    headerOrder: list(text),
    partition: said('Default: by the key, as Kafka chooses.', index),
    timestampMs: said('Default: now.', whole),
    topic: said('Ignored, so that a record can be sent as it was read.', text),
    offset: said('Ignored too.', whole),
    readableKey: said('Ignored too.', anything),
    readableValue: said('Ignored too.', anything),
  },
)

const history = {
  range: said(
    'The last day by minutes, or the last 15 minutes by 5 s. Default: day.',
    word(['day', 'recent']),
  ),
  topic: text,
  group: text,
}

const snapshot = said(
  'The `snapshot` of a dry run. The change then affects what the dry run showed, and no records that arrived since.',
  text,
)

const letters = object(
  {},
  {
    id: said('One dead letter, or one record that waits.', text),
    reason: said('Or the dead letters whose reason contains this.', text),
    exactReason: said('Or the dead-letter records with exactly this reason.', text),
    all: said('Or all dead letters.', flag),
    snapshot,
  },
)

export const endpoints = {
  'GET /openapi.json': plain('This API as an OpenAPI document', nothing, anything),
  'GET /node': plain('The node that answers, and who asks', nothing, views.nodeView),
  'POST /session': plain(
    'Trades a login or the printed key for a token: send it as `Authorization: Session TOKEN`',
    nothing,
    object({ token: text }),
  ),
  'DELETE /session': plain('Ends the session', nothing, nothing),

  'GET /doctor': plain('What is wrong, in sentences', nothing, views.doctorView),
  'GET /brokers': plain('Brokers with their disks', nothing, list(views.brokerView)),
  'GET /history': plain(
    'Rate and lag over time, of the cluster, a topic or a group',
    object({}, history),
    views.historyView,
  ),
  'GET /quorum': plain('The metadata quorum', nothing, views.quorumView),
  'GET /metadata': plain(
    'One place of the metadata tree',
    object({}, { path: text }),
    views.treeView,
  ),
  'GET /why': plain(
    'What happened lately and why, oldest first: to one thing, or to the cluster',
    object({}, { type: views.subjectType, name: text }),
    object({
      events: list(views.eventView),
      leftOut: said('What was not asked, in sentences.', list(text)),
    }),
  ),

  'GET /topics': plain('All topics', object({}, { internal: flag }), list(views.topicRow)),
  'POST /topics': change(
    'Creates a topic',
    object(
      { name: text },
      { partitions: index, replicationFactor: index, config: dictionary(text) },
    ),
  ),
  'GET /topics/{topic}': plain('A topic with its partitions', nothing, views.topicView),
  'DELETE /topics/{topic}': change('Deletes a topic and its records', nothing),
  'POST /topics/{topic}/partitions': change(
    'Raises the number of partitions',
    object({ partitions: index }),
  ),
  'POST /topics/{topic}/elect': change('Gives leadership back to the first replicas', nothing),
  'GET /topics/{topic}/config': plain(
    'Settings, each with where it comes from',
    nothing,
    list(views.settingView),
  ),
  'PATCH /topics/{topic}/config': change(
    'Sets settings, and unsets those that are null',
    dictionary(nullable(text)),
  ),
  'GET /topics/{topic}/records': shows(
    'Reads or searches for one step of at most 3 s and 64 MiB, or follows',
    object({}, { ...reading, ...following }),
    views.stepView,
  ),
  'POST /topics/{topic}/search': shows(
    'The same step, for cursors that are too long for a URL',
    object({}, reading),
    views.stepView,
  ),
  'POST /topics/{topic}/records': change(
    'Writes records with acks=all',
    object({ records: list(newRecord) }),
  ),

  'GET /queues': plain('The topics that have records for later', nothing, list(views.queueRow)),
  'GET /topics/{topic}/queue': shows(
    'Records that wait for their time, and dead letters by reason; it reads all letters',
    object({}, { reason: text }),
    views.queueView,
  ),
  'POST /topics/{topic}/queue/retry': change(
    'Puts dead letters back; a record that waits is due at once',
    letters,
  ),
  'POST /topics/{topic}/queue/delete': change(
    'Gives dead letters up; a record that waits is cancelled',
    letters,
  ),

  'GET /groups': plain('All groups with their lag', nothing, list(views.groupRow)),
  'GET /groups/{group}': plain('A group: members, and lag by partition', nothing, views.groupView),
  'DELETE /groups/{group}': change('Forgets a group without members', nothing),
  'POST /groups/{group}/reset': change(
    'Sets where a group without members goes on',
    object(
      {},
      {
        to: said('earliest, latest, an offset or a time.', text),
        shift: said('Instead: so many records further, or back.', whole),
        topic: text,
        partition: index,
        snapshot,
      },
    ),
  ),
  'GET /streams': plain('Applications that process streams', nothing, list(views.groupView)),

  'GET /transactions': plain(
    'Transactional ids, open ones first',
    nothing,
    list(views.transactionView),
  ),
  'POST /transactions/{id}/abort': change('Aborts an open transaction', nothing),

  'GET /users': plain('Users who can log in', nothing, list(views.userView)),
  'PUT /users/{user}': change('Makes a user, or sets its password', object({ password: text })),
  'DELETE /users/{user}': change('Takes a user away', nothing),
  'GET /acls': plain('Who may do what', nothing, list(views.aclView)),
  'POST /acls': change('Adds an entry', views.aclView),
  'POST /acls/remove': change('Removes an entry', views.aclView),
  'GET /quotas': plain('Everybody who has quotas', nothing, list(views.quotaView)),
  'PATCH /quotas': change(
    'Sets quotas of one owner, and unsets those that are null',
    object({ quotas: dictionary(nullable(real)) }, views.quotaOwner),
  ),
} as const satisfies Readonly<Record<string, Endpoint>>

/** Method and path. */
export type EndpointName = keyof typeof endpoints
export type Takes<E extends EndpointName> = Json<(typeof endpoints)[E]['takes']>
export type Gives<E extends EndpointName> = Json<(typeof endpoints)[E]['gives']>

/** The endpoints that change something. */
export type ChangeName = {
  [E in EndpointName]: (typeof endpoints)[E]['kind'] extends 'change' ? E : never
}[EndpointName]
