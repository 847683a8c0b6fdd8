/** The ranking of clients, as `sluice top --json` prints it and the HTTP API returns it. */
import {
  described,
  dictionary,
  enumOf,
  flag,
  integer,
  type Json,
  list,
  nullable,
  object,
  real,
  text,
} from './json-schema.ts'

/** What one row stands for. `client` is a combination of the other three. */
export const clientGroupings = ['client', 'user', 'client-id', 'address'] as const
export type ClientGrouping = (typeof clientGroupings)[number]

export const clientMeasures = [
  'requests',
  'bytes',
  'connections',
  'producer-ids',
  'commits',
  'errors',
] as const
export type ClientMeasure = (typeof clientMeasures)[number]

export const clientsEndpointInput = object(
  {},
  {
    by: enumOf(clientGroupings),
    sort: enumOf(clientMeasures),
    omitsOwn: described(
      "Omits HTTP requests from the caller's user and address, and what HTTP ports send to other brokers. Default: false.",
      flag,
    ),
  },
)

const name = described('Null if the row combines several.', nullable(text))

const clientRow = object(
  {
    user: name,
    clientId: name,
    address: name,
    requestsPerSecond: real,
    bytesInPerSecond: real,
    bytesOutPerSecond: real,
    connectionCount: integer,
    newConnectionsPerSecond: real,
    producerIdsPerSecond: real,
    commitsPerSecond: real,
    errorsPerSecond: real,
  },
  {
    quotas: described(
      'The effective quotas, if the caller may describe the configuration of the cluster.',
      dictionary(real),
    ),
  },
)
export type ClientRow = Json<typeof clientRow>

export const clientsView = object({
  clients: described('The rates are averages over at most the last 30 s.', list(clientRow)),
  overloads: described(
    'The clients that overload a broker, each with the command that limits it.',
    list(text),
  ),
  missingBrokers: described('Running brokers that did not report their clients.', list(integer)),
})
export type ClientsView = Json<typeof clientsView>
