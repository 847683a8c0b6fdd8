/** Collects the load of clients from all brokers and ranks it, for `sluice top`, the console and `sluice doctor`. */
import { type BrokerClients, type ClientLoad } from '../../protocol/core/api/clients.ts'
import {
  type ClientGrouping,
  type ClientMeasure,
  type ClientRow,
} from '../../protocol/http/core/client-views.ts'
import { deadlineOf } from '../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../client/errors.ts'
import { type Client } from '../sdk/client.ts'

export interface ClientReports {
  readonly reports: ReadonlyMap<number, BrokerClients>
  readonly failures: ReadonlyMap<number, SluiceError>
}

/** Queries one broker, or all that are running. */
export async function gatherClients(
  client: Client,
  timeoutMs: number,
  broker?: number,
): Promise<ClientReports> {
  const cluster = client.connection()
  const live = (await client.admin.describeCluster()).brokers.filter(({ isFenced }) => !isFenced)
  const deadline = deadlineOf(cluster.ports.clock, {}, timeoutMs)
  const reports = new Map<number, BrokerClients>()
  const failures = new Map<number, SluiceError>()
  const query = async (to: number): Promise<void> => {
    try {
      reports.set(to, await requestAnyBroker(cluster, 'describe-clients', {}, { deadline, to }))
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      failures.set(to, cause)
    }
  }
  await Promise.all((broker === undefined ? live.map(({ id }) => id) : [broker]).map(query))
  return { reports, failures }
}

type CountName = Extract<keyof ClientLoad, `${string}Count` | `${string}Bytes`>
type NamePart = 'user' | 'clientId' | 'address'

/** The combined load of several clients, or of one client on several brokers. */
export class LoadGroup {
  readonly #loads: readonly ClientLoad[]

  constructor(loads: readonly ClientLoad[]) {
    this.#loads = loads
  }

  static by(
    loads: readonly ClientLoad[],
    keyOf: (load: ClientLoad) => unknown,
  ): readonly LoadGroup[] {
    const groups = Map.groupBy(loads, (load) => JSON.stringify(keyOf(load)))
    return Array.from(groups.values(), (group) => new LoadGroup(group))
  }

  total(name: CountName): number {
    return this.#loads.reduce((sum, load) => sum + load[name], 0)
  }

  /** A client that has just appeared is averaged over a second. */
  perSecond(name: CountName): number {
    const ms = this.#loads.reduce((most, { durationMs }) => Math.max(most, durationMs), 1000)
    return Math.round((100_000 * this.total(name)) / ms) / 100
  }

  names(part: NamePart): readonly string[] {
    return [...new Set(this.#loads.map((load) => load[part]))]
  }

  /** Null if the clients differ in this part. */
  only(part: NamePart): string | null {
    const [first = null, second] = this.names(part)
    return second === undefined ? first : null
  }
}

const keys: Readonly<Record<ClientGrouping, (load: ClientLoad) => unknown>> = {
  client: ({ user, clientId, address }) => [user, clientId, address],
  user: ({ user }) => user,
  'client-id': ({ clientId }) => clientId,
  address: ({ address }) => address,
}

const measures: Readonly<Record<ClientMeasure, (row: ClientRow) => number>> = {
  requests: (row) => row.requestsPerSecond,
  bytes: (row) => row.bytesInPerSecond + row.bytesOutPerSecond,
  connections: (row) => row.connectionCount,
  'producer-ids': (row) => row.producerIdsPerSecond,
  commits: (row) => row.commitsPerSecond,
  errors: (row) => row.errorsPerSecond,
}

export interface Ranking {
  readonly by: ClientGrouping
  readonly sort: ClientMeasure
  readonly limit: number
  /** Whether the traffic between brokers is listed too. */
  readonly internal?: boolean
  readonly isOmitted?: (load: ClientLoad) => boolean
}

export function rankClients(
  { reports }: ClientReports,
  { by, sort, limit, internal = false, isOmitted }: Ranking,
): readonly ClientRow[] {
  const loads = [...reports.values()].flatMap(({ clients }) =>
    clients.filter((load) => (internal || !load.isBroker) && isOmitted?.(load) !== true),
  )
  const rows = LoadGroup.by(loads, keys[by]).map((group) => ({
    user: group.only('user'),
    clientId: group.only('clientId'),
    address: group.only('address'),
    requestsPerSecond: group.perSecond('requestCount'),
    bytesInPerSecond: group.perSecond('receivedBytes'),
    bytesOutPerSecond: group.perSecond('sentBytes'),
    connectionCount: group.total('connectionCount'),
    newConnectionsPerSecond: group.perSecond('openedCount'),
    producerIdsPerSecond: group.perSecond('producerIdCount'),
    commitsPerSecond: group.perSecond('commitCount'),
    errorsPerSecond: group.perSecond('errorCount'),
  }))
  return rows.sort((one, other) => measures[sort](other) - measures[sort](one)).slice(0, limit)
}
