/**
 * Names the clients that overload a broker, each with the command that limits it. High traffic alone is no finding: the
 * rules look for behavior that a correct client does not show. Like quotas, they apply to each broker.
 */
import { commandLine } from '../../base/command-line.ts'
import { churnProducerIdCount, clientIdPattern } from '../../cluster/access/core/client-usage.ts'
import { type BrokerClients, type ClientLoad } from '../../protocol/core/api/clients.ts'
import { type ClientsView } from '../../protocol/http/core/client-views.ts'
import {
  type ClientReports,
  LoadGroup,
  rankClients,
  type Ranking,
} from '../operations/client-load.ts'
import { abbreviatedList } from './check-cluster.ts'
import { bad, type Finding, note, ok } from './finding.ts'

interface Overload {
  readonly measure: (client: LoadGroup) => number
  readonly applies: (client: LoadGroup, broker: BrokerClients) => boolean
  /** The symptom, the cure, and the command that limits the client meanwhile. */
  readonly describe: (client: LoadGroup, broker: BrokerClients) => readonly [string, string, string]
}

const overloads: Readonly<Record<string, Overload>> = {
  'producer-ids': {
    measure: (client) => client.total('producerIdCount'),
    // A fleet that starts takes an ID at each address.
    applies: (client) =>
      client.total('producerIdCount') >
      Math.max(churnProducerIdCount, 5 * client.names('address').length),
    describe: (client) => [
      `creates ${Math.round(client.perSecond('producerIdCount'))} producers per second`,
      'It should reuse one producer',
      clientQuota(client, 'producer_ids_rate=1'),
    ],
  },
  commits: {
    measure: (client) => client.total('commitCount'),
    applies: (client) =>
      client.perSecond('commitCount') >= Math.max(200, 12 * client.total('connectionCount')),
    describe: (client) => [
      `commits offsets ${Math.round(client.perSecond('commitCount'))} times per second`,
      'It should commit at an interval',
      clientQuota(client, 'offset_commits_rate=50'),
    ],
  },
  stalled: {
    measure: (client) => client.total('stalledCount'),
    applies: (client) => client.total('stalledCount') >= 50 || client.total('stalledBytes') >= 32e6,
    describe: (client) => [
      `has ${client.total('stalledCount')} connections that stalled after a large fetch`,
      'Unread responses take the memory of the broker, so check whether the client hangs',
      clientQuota(client, 'consumer_byte_rate=262144'),
    ],
  },
  connections: {
    measure: (client) => client.total('connectionCount'),
    applies: (client, { rejectedCount }) =>
      connectionsPerAddress(client) >= (rejectedCount > 0 ? 1 : 500),
    describe: (client, { rejectedCount }) => [
      `holds ${client.total('connectionCount')} connections`,
      rejectedCount > 0
        ? 'A connection limit is reached, and new connections are rejected. Restart the client if it leaks connections, or raise the limit'
        : 'Restart it if it leaks connections',
      connectionLimit(client),
    ],
  },
  authentication: {
    measure: (client) => client.total('failedAuthenticationCount'),
    applies: (client) => client.total('failedAuthenticationCount') >= 20,
    describe: (client) => [
      `failed to authenticate ${client.total('failedAuthenticationCount')} times within 30 s`,
      'Correct its credentials',
      addressQuota(client),
    ],
  },
  reconnects: {
    measure: (client) => client.total('openedCount'),
    applies: (client) => client.total('openedCount') - client.total('connectionCount') >= 300,
    describe: (client) => [
      `opens ${Math.round(client.perSecond('openedCount'))} connections per second`,
      'It should keep its connections, and back off after a failure',
      addressQuota(client),
    ],
  },
}

/** From the most specific name to the least, because one application may have many addresses and client IDs. */
const groupings: readonly ((load: ClientLoad) => unknown)[] = [
  ({ user, clientId, address }) => [user, clientId, address],
  ({ user, clientId }) => [user, clientId],
  ({ user, clientId }) => [user, clientIdPattern(clientId)],
]

export function checkClients({ reports, failures }: ClientReports): readonly Finding[] {
  const unknown = Array.from(failures, ([id, { message }]) =>
    note('clients', `The clients of broker ${id} are not checked: ${message}`),
  )
  const findings = [...findOverloads(reports), ...unknown]
  return findings.length > 0 ? findings : [ok('clients', 'No client overloads a broker.')]
}

export function clientsViewOf(gathered: ClientReports, ranking: Ranking): ClientsView {
  return {
    clients: rankClients(gathered, ranking),
    overloads: findOverloads(gathered.reports).map(({ message }) => message),
    missingBrokers: [...gathered.failures.keys()],
  }
}

/** Reports the worst client of each kind of overload. */
function findOverloads(reports: ClientReports['reports']): readonly Finding[] {
  const candidates = groupings.flatMap((keyOf) =>
    [...reports].flatMap(([id, broker]) => {
      const loads = broker.clients.filter(({ isBroker }) => !isBroker)
      return LoadGroup.by(loads, keyOf).map((client) => ({ id, broker, client }))
    }),
  )
  return Object.entries(overloads).flatMap(([condition, { applies, measure, describe }]) => {
    const matching = candidates.filter(({ client, broker }) => applies(client, broker))
    const most = matching.reduce((max, { client }) => Math.max(max, measure(client)), 0)
    const worst = matching.find(({ client }) => measure(client) >= 0.8 * most)
    if (worst === undefined) return []
    const [symptom, cure, command] = describe(worst.client, worst.broker)
    const message = `${nameOf(worst.client)} ${symptom} on broker ${worst.id}. ${cure}. ${command}`
    return [{ ...bad('clients', message), condition }]
  })
}

function nameOf(client: LoadGroup): string {
  const id = client.only('clientId') ?? clientIdPattern(client.names('clientId')[0] ?? '')
  const name = id === '' ? 'A client without an ID' : `Client ${JSON.stringify(id)}`
  return `${name} (user ${JSON.stringify(client.only('user'))}, from ${abbreviatedList(client.names('address'))})`
}

function connectionsPerAddress(client: LoadGroup): number {
  return client.total('connectionCount') / client.names('address').length
}

/** A quota needs an exact client ID. Without one, it must apply to the whole user. */
function clientQuota(client: LoadGroup, quota: string): string {
  const [user, id] = [client.only('user') ?? '', client.only('clientId') ?? '']
  if (id === '' || id.includes('*'))
    return `To limit all clients of its user: ${commandLine('quota set', ['user', user, quota])}`
  const owner = user === 'ANONYMOUS' ? ['client', id] : ['user', user, 'client', id]
  return `To limit it: ${commandLine('quota set', [...owner, quota])}`
}

function addressQuota(client: LoadGroup): string {
  const address = client.only('address')
  const owner = address === null ? ['ips'] : ['ip', address]
  return `To limit ${address === null ? 'each' : 'its'} address: ${commandLine('quota set', [...owner, 'connection_creation_rate=5'])}`
}

function connectionLimit(client: LoadGroup): string {
  const address = client.only('address')
  const count = Math.max(20, Math.floor(connectionsPerAddress(client) / 4))
  const set = (setting: string): string => commandLine('config set', ['cluster', setting])
  return address === null
    ? `To limit each address: ${set(`max.connections.per.ip=${count}`)}`
    : `To limit its address, replacing any other overrides: ${set(`max.connections.per.ip.overrides=${address}:${count}`)}`
}
