/**
 * The table of JSON API endpoints, with the request and response schema of each. Request validation, the types of the
 * handlers (`app/web/api`) and the console, and the OpenAPI document are derived from it. Features add their
 * rows. Paths are relative to `/api/v1`.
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
  described,
  text,
  integer,
  enumOf,
} from './json-schema.ts'
import { featureEndpoints } from '../../../features/endpoints.ts'
import * as views from './views.ts'
import { clientsEndpointInput, clientsView } from './client-views.ts'
import {
  changeEndpoint,
  emptyObject,
  plainEndpoint,
  recordsEndpoint,
  type Endpoint,
} from './endpoint.ts'

const index = between(0, 0x7fffffff)

const position = 'earliest, latest, an offset, -10 for ten before the end, or a time in ISO 8601'

const readParameters = {
  logicalTypes: views.logicalTypes,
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
    isAborted: described('Ignored, like topic.', flag),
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

const coreEndpoints = {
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
    views.brokerDetailView,
  ),
  'GET /brokers/{broker}/config': plainEndpoint(
    'The broker configuration, with the source of each value; secrets are hidden',
    emptyObject,
    list(views.settingView),
  ),
  'GET /repairs': plainEndpoint(
    'Corrupt and diverged replicas, and completed repairs, of all running brokers or of one',
    object({}, { broker: index }),
    views.repairsView,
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
  'POST /topics/{topic}/records': {
    ...changeEndpoint(
      'Writes records with acks=all',
      object({ records: list(newRecord) }, { logicalTypes: views.logicalTypes }),
    ),
    // Records grow when they are encoded as base64 or escaped in JSON.
    bodyBytesMax: 8 * 1024 * 1024,
  },

  'GET /groups': plainEndpoint('All groups with their lag', emptyObject, list(views.groupRow)),
  'GET /groups/{group}': plainEndpoint(
    'A group: members, and lag by partition',
    emptyObject,
    views.groupView,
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
        snapshot: views.snapshot,
      },
    ),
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
}

export const endpoints = { ...coreEndpoints, ...featureEndpoints } satisfies Readonly<
  Record<string, Endpoint>
>

/** An HTTP method and a path, such as `GET /topics`. */
export type EndpointName = keyof typeof endpoints
export type CoreEndpointName = keyof typeof coreEndpoints
export type EndpointRequest<E extends EndpointName> = Json<(typeof endpoints)[E]['takes']>
export type EndpointResponse<E extends EndpointName> = Json<(typeof endpoints)[E]['gives']>

/** The endpoints that mutate state. */
export type ChangeName = {
  [E in EndpointName]: (typeof endpoints)[E]['kind'] extends 'change' ? E : never
}[EndpointName]
