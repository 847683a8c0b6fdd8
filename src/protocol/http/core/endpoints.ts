/**
 * The table of JSON API endpoints, with the request and response schema of each. Request validation, the types of the
 * handlers (`app/web/api`) and the console, and the OpenAPI document are derived from it. Paths are relative to
 * `/api/v1`.
 */
import { connectorRow } from '../../../features/postgres/core/connector-views.ts'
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
  described,
  type Schema,
  text,
  integer,
  enumOf,
} from './json-schema.ts'
import {
  newSchedule,
  scheduleDetailView,
  scheduleQuery,
  scheduleSelector,
  scheduleView,
} from '../../../features/queues/core/views/schedule-views.ts'
import * as jobViews from '../../../features/queues/core/views/job-views.ts'
import { queueRow, queueView } from '../../../features/queues/core/views/queue-views.ts'
import * as schemaViews from '../../../features/schemas/core/views/schema-views.ts'
import * as operatorViews from './operator-views.ts'
import * as tableViews from '../../../features/tables/core/views/table-views.ts'
import * as views from './views.ts'
import { clientsEndpointInput, clientsView } from './client-views.ts'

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

const emptyObject = object({})
const index = between(0, 0x7fffffff)

function plainEndpoint<T, G>(
  summary: string,
  takes: Schema<T>,
  gives: Schema<G>,
): Row<T, G, 'plain'> {
  return { summary, takes, gives, kind: 'plain' }
}

function recordsEndpoint<T, G>(
  summary: string,
  takes: Schema<T>,
  gives: Schema<G>,
): Row<T, G, 'records'> {
  return { summary, takes, gives, kind: 'records' }
}

function changeEndpoint<T>(summary: string, takes: Schema<T>): Row<T, views.ChangeView, 'change'> {
  return { summary, takes, gives: views.changeView, kind: 'change' }
}

interface Row<T, G, K> {
  readonly summary: string
  readonly takes: Schema<T>
  readonly gives: Schema<G>
  readonly kind: K
}

const position = 'earliest, latest, an offset, -10 for ten before the end, or a time in ISO 8601'

const logicalTypes = described(
  'Represents Avro decimals, dates, times and timestamps as readable strings. Default: false.',
  flag,
)

const readParameters = {
  logicalTypes,
  from: described(`Start position: ${position}. Default: earliest; latest with follow.`, text),
  until: described('End position, in the same format as from. Default: latest.', text),
  partition: described('Default: all.', index),
  order: described('Sort order. Default: oldest first.', enumOf(['oldest', 'newest'])),
  max: described(
    'Maximum number of records per response, or per second with follow. Default: 100.',
    between(1, 10_000),
  ),
  where: described(
    'Search terms, all of which must match: tea key=ann value.total>100 header.trace:ab -is:json',
    text,
  ),
  isolation: described('Default: committed.', enumOf(['committed', 'uncommitted'])),
  cursor: described(
    'The cursor of the previous response. It replaces from, until and partition.',
    text,
  ),
}

const followParameters = {
  follow: described(
    'Streams server-sent events indefinitely: `record`, and `progress` with leftOutCount and problems.',
    flag,
  ),
  sample: described(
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
    partition: described('Default: chosen by key, as in Kafka.', index),
    timestampMs: described('Default: now.', integer),
    ...views.schemaFields,
    topic: described('Ignored, so that a record can be sent as it was read.', text),
    offset: described('Ignored, like topic.', integer),
    readableKey: described('Ignored, like topic.', anything),
    readableValue: described('Ignored, like topic.', anything),
  },
)

const history = {
  range: described(
    'The last day at 1-minute resolution, or the last 15 minutes at 5 s. Default: day.',
    enumOf(['day', 'recent']),
  ),
  topic: text,
  group: text,
}

const snapshot = described(
  'The `snapshot` of a dry run. The change then affects what the dry run showed, and no records that arrived since.',
  text,
)

const deadLetterSelector = {
  id: described('The ID of one dead-letter record or scheduled record.', text),
  reason: described('Selects the dead-letter records whose reason contains this string.', text),
  exactReason: described('Selects the dead-letter records with exactly this reason.', text),
  all: described('Selects all dead-letter records.', flag),
  snapshot,
}

export const endpoints = {
  'GET /openapi.json': plainEndpoint('This API as an OpenAPI document', emptyObject, anything),
  'GET /node': plainEndpoint(
    'This node and the principal of the caller',
    emptyObject,
    views.nodeView,
  ),
  'POST /session': plainEndpoint(
    'Exchanges credentials or the printed key for a token: send it as `Authorization: Session TOKEN`',
    emptyObject,
    object({ token: text }),
  ),
  'DELETE /session': plainEndpoint('Ends the session', emptyObject, emptyObject),

  'GET /doctor': plainEndpoint(
    'The findings of the cluster health checks',
    emptyObject,
    views.doctorView,
  ),
  'GET /clients': plainEndpoint('The 200 busiest clients', clientsEndpointInput, clientsView),
  'GET /brokers': plainEndpoint('Brokers with their disks', emptyObject, list(views.brokerView)),
  'GET /brokers/{broker}': plainEndpoint(
    'A broker with its log directories and replicas',
    emptyObject,
    operatorViews.brokerDetailView,
  ),
  'GET /brokers/{broker}/config': plainEndpoint(
    'The broker configuration, with the source of each value; secrets are hidden',
    emptyObject,
    list(views.settingView),
  ),
  'GET /mirrors': plainEndpoint(
    'Mirrors, with the state and lag of their topics',
    emptyObject,
    list(operatorViews.mirrorView),
  ),
  'GET /connectors': plainEndpoint('PostgreSQL connectors', emptyObject, list(connectorRow)),
  'GET /tables': plainEndpoint('Iceberg tables', emptyObject, list(tableViews.tableRow)),
  'GET /tables/{table}': plainEndpoint(
    'One Iceberg table, with its partitions and the lines that query it',
    tableViews.tableQuery,
    tableViews.tableView,
  ),
  'POST /tables/{table}/flush': changeEndpoint('Commits the acknowledged records', emptyObject),
  'POST /tables/{table}/resume': changeEndpoint('Resumes the paused partitions', emptyObject),
  'POST /tables/{table}/rebuild': changeEndpoint('Fills a table again', emptyObject),
  'DELETE /tables/{table}': changeEndpoint('Deletes a table that has no writer', emptyObject),
  'GET /tiered-storage': plainEndpoint(
    'The state of the object store on each broker',
    emptyObject,
    operatorViews.tieredStorageView,
  ),
  'GET /backups': plainEndpoint(
    'The newest restore points and the tiered topics in the object store of this node; a listing is reused for 10 s or more',
    emptyObject,
    operatorViews.backupsView,
  ),
  'GET /history': plainEndpoint(
    'Rate and lag over time, of the cluster, a topic or a group',
    object({}, history),
    views.historyView,
  ),
  'GET /quorum': plainEndpoint('The metadata quorum', emptyObject, views.quorumView),
  'GET /metadata': plainEndpoint(
    'One path of the metadata tree',
    object({}, { path: text }),
    views.treeView,
  ),
  'GET /why': plainEndpoint(
    'Recent events and their causes, oldest first, for one resource or the entire cluster',
    object({}, { type: views.subjectType, name: text }),
    object({
      events: list(views.eventView),
      leftOut: described('Messages that describe which events are omitted.', list(text)),
    }),
  ),

  'GET /topics': plainEndpoint('All topics', object({}, { internal: flag }), list(views.topicRow)),
  'POST /topics': changeEndpoint(
    'Creates a topic',
    object(
      { name: text },
      { partitions: index, replicationFactor: index, config: dictionary(text) },
    ),
  ),
  'GET /topics/{topic}': plainEndpoint('A topic with its partitions', emptyObject, views.topicView),
  'DELETE /topics/{topic}': changeEndpoint('Deletes a topic and its records', emptyObject),
  'POST /topics/{topic}/partitions': changeEndpoint(
    'Increases the number of partitions',
    object(
      { partitions: index },
      { force: described('Adds them although keys then miss their records, state or jobs.', flag) },
    ),
  ),
  'POST /topics/{topic}/elect': changeEndpoint('Elects the preferred leaders', emptyObject),
  'GET /topics/{topic}/config': plainEndpoint(
    'The topic configuration, with the source of each value',
    emptyObject,
    list(views.settingView),
  ),
  'PATCH /topics/{topic}/config': changeEndpoint(
    'Changes the topic configuration; null unsets a key',
    dictionary(nullable(text)),
  ),
  'GET /topics/{topic}/records': recordsEndpoint(
    'Reads or searches records in one step of at most 3 s and 64 MiB, or follows the topic',
    object({}, { ...readParameters, ...followParameters }),
    views.stepView,
  ),
  'POST /topics/{topic}/search': recordsEndpoint(
    'Reads or searches records, for cursors that are too long for a URL',
    object({}, readParameters),
    views.stepView,
  ),
  'POST /topics/{topic}/records': changeEndpoint(
    'Writes records with acks=all',
    object({ records: list(newRecord) }, { logicalTypes }),
  ),
  'GET /topics/{topic}/schemas': plainEndpoint(
    'The schema versions of the keys and values of a topic',
    emptyObject,
    schemaViews.topicSchemasView,
  ),

  'GET /subjects': plainEndpoint(
    'The latest version of each subject, or the versions with one schema ID',
    object({}, { id: index, deleted: described('Includes soft-deleted versions.', flag) }),
    schemaViews.subjectsView,
  ),
  'PATCH /subjects': changeEndpoint(
    'Sets the global compatibility level',
    schemaViews.compatibilityChange,
  ),
  'GET /subjects/{subject}': plainEndpoint(
    'A subject with its versions, and the schema and references of one version',
    object({}, { version: described('Default: the latest.', between(1, 0x7fffffff)) }),
    schemaViews.subjectView,
  ),
  'PATCH /subjects/{subject}': changeEndpoint(
    'Sets the compatibility level of a subject',
    schemaViews.compatibilityChange,
  ),
  'POST /subjects/{subject}/versions': changeEndpoint(
    'Registers a schema; a dry run checks its compatibility',
    schemaViews.newSchema,
  ),

  'GET /queues': plainEndpoint('Topics with scheduled records', emptyObject, list(queueRow)),
  'GET /topics/{topic}/queue': recordsEndpoint(
    'Scheduled records, and dead-letter records by reason; scans all dead-letter records',
    object({}, { reason: text, logicalTypes }),
    queueView,
  ),
  'POST /topics/{topic}/queue/retry': changeEndpoint(
    'Retries dead-letter records, or delivers a scheduled record now',
    object({}, { ...deadLetterSelector, allGroups: jobViews.allGroups }),
  ),
  'POST /topics/{topic}/queue/delete': changeEndpoint(
    'Deletes dead-letter records, or cancels a scheduled record',
    object({}, deadLetterSelector),
  ),

  'GET /topics/{topic}/jobs': recordsEndpoint(
    'The jobs of a queue that are in one state',
    jobViews.jobsQuery,
    list(jobViews.jobView),
  ),
  'GET /topics/{topic}/jobs/status': recordsEndpoint(
    'One job: its state, last error, progress and result',
    jobViews.jobSelector,
    jobViews.jobView,
  ),
  'GET /topics/{topic}/jobs/counts': plainEndpoint(
    'The number of jobs in each state',
    jobViews.queueSelector,
    jobViews.jobCountsView,
  ),
  'GET /jobs/counts': plainEndpoint(
    'The job counts of all queues',
    emptyObject,
    list(jobViews.queueCountsView),
  ),
  'POST /topics/{topic}/jobs/retry': changeEndpoint(
    'Runs a scheduled, retrying or dead job now',
    jobViews.jobRetry,
  ),
  'POST /topics/{topic}/jobs/cancel': changeEndpoint('Cancels a job', jobViews.jobSelector),

  'GET /schedules': plainEndpoint(
    'All schedules (repeating jobs)',
    emptyObject,
    list(scheduleView),
  ),
  'GET /topics/{topic}/schedules': recordsEndpoint(
    'The schedules of a topic, with their keys and values',
    emptyObject,
    list(scheduleView),
  ),
  'GET /topics/{topic}/schedules/definition': recordsEndpoint(
    'One schedule with its whole key, value and headers',
    scheduleQuery,
    scheduleDetailView,
  ),
  'PUT /topics/{topic}/schedules': changeEndpoint(
    'Creates a schedule, or replaces its definition',
    newSchedule,
  ),
  'POST /topics/{topic}/schedules/pause': changeEndpoint('Pauses a schedule', scheduleSelector),
  'POST /topics/{topic}/schedules/resume': changeEndpoint('Resumes a schedule', scheduleSelector),
  'POST /topics/{topic}/schedules/run': changeEndpoint(
    'Produces one record of a schedule now',
    scheduleSelector,
  ),
  'POST /topics/{topic}/schedules/remove': changeEndpoint('Removes a schedule', scheduleSelector),

  'GET /groups': plainEndpoint('All groups with their lag', emptyObject, list(views.groupRow)),
  'GET /groups/{group}': plainEndpoint(
    'A group: members, and lag by partition',
    emptyObject,
    views.groupView,
  ),
  'GET /groups/{group}/limits': plainEndpoint(
    'Whether a share group is paused, and its limits',
    emptyObject,
    jobViews.queueLimitsView,
  ),
  'PATCH /groups/{group}/limits': changeEndpoint(
    'Changes the given limits of a share group',
    jobViews.queueLimitChanges,
  ),
  'POST /groups/{group}/pause': changeEndpoint(
    'Stops delivering jobs to a share group',
    emptyObject,
  ),
  'POST /groups/{group}/resume': changeEndpoint(
    'Delivers jobs to a share group again',
    emptyObject,
  ),
  'DELETE /groups/{group}': changeEndpoint('Deletes an inactive group', emptyObject),
  'POST /groups/{group}/reset': changeEndpoint(
    'Resets the committed offsets of an inactive group',
    object(
      {},
      {
        to: described('earliest, latest, an offset or a time.', text),
        shift: described(
          'Instead of to: shifts the offsets by this many records; negative values rewind.',
          integer,
        ),
        topic: text,
        partition: index,
        snapshot,
      },
    ),
  ),
  'GET /streams': plainEndpoint(
    'Stream-processing applications',
    emptyObject,
    list(views.groupView),
  ),

  'GET /transactions': plainEndpoint(
    'Transactional IDs, those with an open transaction first',
    emptyObject,
    list(views.transactionView),
  ),
  'POST /transactions/{id}/abort': changeEndpoint('Aborts an open transaction', emptyObject),

  'GET /users': plainEndpoint('All users', emptyObject, list(views.userView)),
  'PUT /users/{user}': changeEndpoint(
    'Creates a user, or sets its password',
    object({ password: text }),
  ),
  'DELETE /users/{user}': changeEndpoint('Deletes a user', emptyObject),
  'GET /acls': plainEndpoint('All ACLs', emptyObject, list(views.aclView)),
  'POST /acls': changeEndpoint('Adds an ACL', views.aclView),
  'POST /acls/remove': changeEndpoint('Removes an ACL', views.aclView),
  'GET /quotas': plainEndpoint('All quotas, by entity', emptyObject, list(views.quotaView)),
  'PATCH /quotas': changeEndpoint(
    'Sets the quotas of one entity; null unsets a quota',
    object({ quotas: dictionary(nullable(real)) }, views.quotaEntity),
  ),
} as const satisfies Readonly<Record<string, Endpoint>>

/** An HTTP method and a path, such as `GET /topics`. */
export type EndpointName = keyof typeof endpoints
export type EndpointRequest<E extends EndpointName> = Json<(typeof endpoints)[E]['takes']>
export type EndpointResponse<E extends EndpointName> = Json<(typeof endpoints)[E]['gives']>

/** The endpoints that mutate state. */
export type ChangeName = {
  [E in EndpointName]: (typeof endpoints)[E]['kind'] extends 'change' ? E : never
}[EndpointName]
