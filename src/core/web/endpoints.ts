/**
 * The table of JSON API endpoints, with the request and response schema of each. Request validation, the types of the
 * handlers (`app/web/api`) and the console, and the OpenAPI document are derived from it. Paths are relative to
 * `/api/v1`.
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
  /** The query parameters for GET, and the body for other methods. */
  readonly takes: Schema
  readonly gives: Schema
  /**
   * A `records` endpoint exposes record contents. A `change` endpoint mutates state, and previews the change with
   * `?dryRun=true`.
   */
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
  from: said(`Start position: ${position}. Default: earliest; latest with follow.`, text),
  until: said('End position, in the same format as from. Default: latest.', text),
  partition: said('Default: all.', index),
  order: said('Sort order. Default: oldest first.', word(['oldest', 'newest'])),
  max: said(
    'Maximum number of records per response, or per second with follow. Default: 100.',
    between(1, 10_000),
  ),
  where: said(
    'Search terms, all of which must match: tea key=ann value.total>100 header.trace:ab -is:json',
    text,
  ),
  isolation: said('Default: committed.', word(['committed', 'uncommitted'])),
  cursor: said('The cursor of the previous response. It replaces from, until and partition.', text),
}

const following = {
  follow: said(
    'Streams server-sent events indefinitely: `record`, and `progress` with leftOutCount and problems.',
    flag,
  ),
  sample: said(
    'With follow: skip records instead of falling behind. Default: true without from.',
    flag,
  ),
}

const newRecord = object(
  { value: views.jsonBytes },
  {
    key: views.jsonBytes,
    headers: views.headersView,
    headerOrder: list(text),
    partition: said('Default: chosen by key, as in Kafka.', index),
    timestampMs: said('Default: now.', whole),
    topic: said('Ignored, so that a record can be sent as it was read.', text),
    offset: said('Ignored, like topic.', whole),
    readableKey: said('Ignored, like topic.', anything),
    readableValue: said('Ignored, like topic.', anything),
  },
)

const history = {
  range: said(
    'The last day at 1-minute resolution, or the last 15 minutes at 5 s. Default: day.',
    word(['day', 'recent']),
  ),
  topic: text,
  group: text,
}

const snapshot = said(
  'The `snapshot` of a dry run. The change then affects what the dry run showed, and no records that arrived since.',
  text,
)

const deadLetterSelector = object(
  {},
  {
    id: said('The ID of one dead-letter record or scheduled record.', text),
    reason: said('Selects the dead-letter records whose reason contains this string.', text),
    exactReason: said('Selects the dead-letter records with exactly this reason.', text),
    all: said('Selects all dead-letter records.', flag),
    snapshot,
  },
)

export const endpoints = {
  'GET /openapi.json': plain('This API as an OpenAPI document', nothing, anything),
  'GET /node': plain('This node and the principal of the caller', nothing, views.nodeView),
  'POST /session': plain(
    'Exchanges credentials or the printed key for a token: send it as `Authorization: Session TOKEN`',
    nothing,
    object({ token: text }),
  ),
  'DELETE /session': plain('Ends the session', nothing, nothing),

  'GET /doctor': plain('The findings of the cluster health checks', nothing, views.doctorView),
  'GET /brokers': plain('Brokers with their disks', nothing, list(views.brokerView)),
  'GET /history': plain(
    'Rate and lag over time, of the cluster, a topic or a group',
    object({}, history),
    views.historyView,
  ),
  'GET /quorum': plain('The metadata quorum', nothing, views.quorumView),
  'GET /metadata': plain(
    'One path of the metadata tree',
    object({}, { path: text }),
    views.treeView,
  ),
  'GET /why': plain(
    'Recent events and their causes, oldest first, for one resource or the entire cluster',
    object({}, { type: views.subjectType, name: text }),
    object({
      events: list(views.eventView),
      leftOut: said('Messages that describe which events are omitted.', list(text)),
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
    'Increases the number of partitions',
    object({ partitions: index }),
  ),
  'POST /topics/{topic}/elect': change('Elects the preferred leaders', nothing),
  'GET /topics/{topic}/config': plain(
    'The topic configuration, with the source of each value',
    nothing,
    list(views.settingView),
  ),
  'PATCH /topics/{topic}/config': change(
    'Changes the topic configuration; null unsets a key',
    dictionary(nullable(text)),
  ),
  'GET /topics/{topic}/records': shows(
    'Reads or searches records in one step of at most 3 s and 64 MiB, or follows the topic',
    object({}, { ...reading, ...following }),
    views.stepView,
  ),
  'POST /topics/{topic}/search': shows(
    'Reads or searches records, for cursors that are too long for a URL',
    object({}, reading),
    views.stepView,
  ),
  'POST /topics/{topic}/records': change(
    'Writes records with acks=all',
    object({ records: list(newRecord) }),
  ),

  'GET /queues': plain('Topics with scheduled records', nothing, list(views.queueRow)),
  'GET /topics/{topic}/queue': shows(
    'Scheduled records, and dead-letter records by reason; scans all dead-letter records',
    object({}, { reason: text }),
    views.queueView,
  ),
  'POST /topics/{topic}/queue/retry': change(
    'Retries dead-letter records, or delivers a scheduled record now',
    deadLetterSelector,
  ),
  'POST /topics/{topic}/queue/delete': change(
    'Deletes dead-letter records, or cancels a scheduled record',
    deadLetterSelector,
  ),

  'GET /groups': plain('All groups with their lag', nothing, list(views.groupRow)),
  'GET /groups/{group}': plain('A group: members, and lag by partition', nothing, views.groupView),
  'DELETE /groups/{group}': change('Deletes an inactive group', nothing),
  'POST /groups/{group}/reset': change(
    'Resets the committed offsets of an inactive group',
    object(
      {},
      {
        to: said('earliest, latest, an offset or a time.', text),
        shift: said(
          'Instead of to: shifts the offsets by this many records; negative values rewind.',
          whole,
        ),
        topic: text,
        partition: index,
        snapshot,
      },
    ),
  ),
  'GET /streams': plain('Stream-processing applications', nothing, list(views.groupView)),

  'GET /transactions': plain(
    'Transactional IDs, those with an open transaction first',
    nothing,
    list(views.transactionView),
  ),
  'POST /transactions/{id}/abort': change('Aborts an open transaction', nothing),

  'GET /users': plain('All users', nothing, list(views.userView)),
  'PUT /users/{user}': change('Creates a user, or sets its password', object({ password: text })),
  'DELETE /users/{user}': change('Deletes a user', nothing),
  'GET /acls': plain('All ACLs', nothing, list(views.aclView)),
  'POST /acls': change('Adds an ACL', views.aclView),
  'POST /acls/remove': change('Removes an ACL', views.aclView),
  'GET /quotas': plain('All quotas, by entity', nothing, list(views.quotaView)),
  'PATCH /quotas': change(
    'Sets the quotas of one entity; null unsets a quota',
    object({ quotas: dictionary(nullable(real)) }, views.quotaOwner),
  ),
} as const satisfies Readonly<Record<string, Endpoint>>

/** An HTTP method and a path, such as `GET /topics`. */
export type EndpointName = keyof typeof endpoints
export type Takes<E extends EndpointName> = Json<(typeof endpoints)[E]['takes']>
export type Gives<E extends EndpointName> = Json<(typeof endpoints)[E]['gives']>

/** The endpoints that mutate state. */
export type ChangeName = {
  [E in EndpointName]: (typeof endpoints)[E]['kind'] extends 'change' ? E : never
}[EndpointName]
