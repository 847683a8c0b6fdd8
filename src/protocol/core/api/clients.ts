/** The operation that reports which clients cause a broker's load. `cluster/access/core/client-usage.ts` keeps the counts. */
import { count, flag, list, shape, text, type Value } from './shape.ts'
import { describesCluster } from './guards.ts'
import { defineOperation } from './operation.ts'

/** The client ID of the commands that an operator needs during an overload. They may connect at a connection limit. */
export const diagnosticClientId = 'sluice-diagnostics'

const clientLoad = shape({
  /** The user name, or ANONYMOUS. */
  user: text,
  /** The client ID. If an address uses many, `*` stands for the parts that differ. */
  clientId: text,
  /** The IP address, which behind a proxy is that of the proxy. */
  address: text,
  /** Whether the client identifies itself as a broker. */
  isBroker: flag,
  /** The time that the counts cover: at most the last 30 s. */
  durationMs: count,
  /** Requests. */
  requestCount: count,
  /** Bytes of requests. */
  receivedBytes: count,
  /** Bytes of responses. */
  sentBytes: count,
  /** Requests for a producer ID. */
  producerIdCount: count,
  /** Requests that commit offsets. */
  commitCount: count,
  /** Responses with an error, also for a single partition, and failed authentications. */
  errorCount: count,
  /** Failed SASL authentications. The user is the name that the client claimed. */
  failedAuthenticationCount: count,
  /** New connections. */
  openedCount: count,
  /** Connections that are open now. */
  connectionCount: count,
  /** Open connections that have sent no request for 5 s after a large response. */
  stalledCount: count,
  /** Bytes that the broker buffers for the stalled connections. */
  stalledBytes: count,
})
export type ClientLoad = Value<typeof clientLoad>

export const describeClients = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  request: shape({}),
  response: shape({
    /** The busiest clients, in no particular order. */
    clients: list(clientLoad),
    /** Connections that arrived beyond a connection limit in the last 30 s. */
    rejectedCount: count,
  }),
  permission: describesCluster,
})
export type BrokerClients = Value<typeof describeClients.response>
