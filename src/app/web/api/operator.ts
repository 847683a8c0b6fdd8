/** The endpoints for clients, repairs and one broker. They need permissions on the cluster. */
import { addressOfPeer } from '../../../cluster/access/core/client-usage.ts'
import {
  clientQuotaKeys,
  connectionQuota,
  effectiveQuota,
  type QuotaLayer,
} from '../../../config/client-quotas.ts'
import { type ClientLoad } from '../../../protocol/core/api/clients.ts'
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type DescribedLogDir } from '../../../protocol/core/api/log-directories.ts'
import { type BrokerDescription } from '../../../protocol/core/api/metadata.ts'
import { clusterName } from '../../../protocol/core/security/acl.ts'
import { type ClientRow } from '../../../protocol/http/core/client-views.ts'
import { type BrokerDetailView } from '../../../protocol/http/core/views.ts'
import { type WebCaller } from '../../../protocol/http/routes.ts'
import { SluiceError } from '../../../client/errors.ts'
import { parseInteger } from '../../operations/integers.ts'
import { logDirDetailOf } from '../../../client/admin/admin-types.ts'
import { corruptRangeCount } from '../../operations/node-status.ts'
import { brokerTimeoutMs } from '../partition-offsets.ts'
import { forwardingClientId } from '../cluster-access.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { clusterOf, type VisibleTopic } from '../visible-topics.ts'
import { type Handlers } from './handlers.ts'
import { clientsViewOf } from '../../doctor/check-clients.ts'
import { gatherClients } from '../../operations/client-load.ts'

export const operatorHandlers = {
  'GET /clients': async ({ access, input, request: { caller } }) => {
    const { by = 'client', sort = 'requests', omitsOwn = false } = input
    await requirePermission(access, 'describe', 'cluster')
    const gathered = await gatherClients(access.client(), brokerTimeoutMs)
    const isOmitted = (load: ClientLoad): boolean =>
      omitsOwn && (load.clientId === forwardingClientId || isLoadOf(caller, load))
    const view = clientsViewOf(gathered, { by, sort, limit: 200, isOmitted })
    if (!access.canDescribe('cluster', clusterName, 'describe-configs')) return view
    const image = access.shared.started.node.internals().metadata.current()
    return {
      ...view,
      clients: view.clients.map((row) => ({ ...row, quotas: quotasFor(image, row) })),
    }
  },

  'GET /repairs': async ({ access, input }) => {
    await requirePermission(access, 'describe', 'cluster')
    const running = (await clusterOf(access)).brokers.filter(
      ({ id, isFenced }) => !isFenced && id === (input.broker ?? id),
    )
    const reports = await Promise.all(
      running.map(async ({ id: broker }) => {
        const call = { api: 'describe-health', request: {} } as const
        const outcome = await access.requestBroker(broker, call, brokerTimeoutMs)
        return { broker, health: outcome.ok ? outcome.value : undefined }
      }),
    )
    return {
      problems: reports.flatMap(({ broker, health }) =>
        (health?.duties.find(({ duty }) => duty === 'replication')?.problems ?? []).map(
          ({ condition, topics, detail = null }) => ({ broker, condition, topics, detail }),
        ),
      ),
      repaired: reports.flatMap(({ broker, health }) =>
        health?.repairedRangeCount === undefined
          ? []
          : { broker, rangeCount: health.repairedRangeCount },
      ),
      missingBrokers: reports.flatMap(({ broker, health }) => (health === undefined ? broker : [])),
    }
  },

  'GET /brokers/{broker}': async ({ access, name }) => {
    await requirePermission(access, 'describe', 'cluster')
    const status = await VisibleStatus.of(access)
    const broker = findBroker(status.cluster.brokers, name)
    const call = { api: 'describe-log-dirs', request: {} } as const
    const outcome = broker.isFenced
      ? undefined
      : await access.requestBroker(broker.id, call, brokerTimeoutMs)
    const directories = outcome?.ok === true ? outcome.value.directories : undefined
    return {
      broker: status.broker(broker),
      directories: directories?.map(directoryOf) ?? null,
      partitions: replicasOf(broker, status.cluster.topics, directories ?? []),
    }
  },

  'GET /brokers/{broker}/config': async ({ access, name }) => {
    await requirePermission(access, 'describe-configs', 'cluster')
    const { id, isFenced } = findBroker((await clusterOf(access)).brokers, name)
    if (isFenced)
      throw new SluiceError(
        'BROKER_NOT_AVAILABLE',
        `Broker ${id} is down, and only a running broker can report its configuration.`,
      )
    const entries = await access
      .client()
      .admin.describeConfig(
        { type: 'broker', name: String(id) },
        { timeoutMs: 2 * brokerTimeoutMs },
      )
    return entries.map(({ key, value, source, isReadOnly, doc }) => ({
      key,
      value,
      source,
      isReadOnly,
      doc,
    }))
  },
} satisfies Partial<Handlers>

function isLoadOf({ principal, clientId, peer }: WebCaller, load: ClientLoad): boolean {
  return (
    load.clientId === clientId &&
    load.address === addressOfPeer(peer) &&
    load.user === principal.replace(/^User:/, '')
  )
}

/** Where a row combines several names, only the default quotas are known to apply to all of them. */
function quotasFor(image: QuotaLayer, row: ClientRow): Readonly<Record<string, number>> {
  const caller = { user: row.user ?? '', clientId: row.clientId ?? '' }
  const quotas = [
    ...clientQuotaKeys.map((key) => [key, effectiveQuota(image, caller, key)?.value] as const),
    ['connection_creation_rate', connectionQuota(image, row.address ?? '')] as const,
  ]
  return Object.fromEntries(
    quotas.flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
  )
}

function findBroker(brokers: readonly BrokerDescription[], name: string): BrokerDescription {
  const id = parseInteger(name, { what: 'The broker ID', max: 0x7fffffff })
  const broker = brokers.find((each) => each.id === id)
  if (broker !== undefined) return broker
  throw new SluiceError('BROKER_ID_NOT_REGISTERED', `Broker ${id} does not exist.`)
}

function directoryOf(
  directory: DescribedLogDir,
): NonNullable<BrokerDetailView['directories']>[number] {
  const { path, state, logs, disk, scrub } = logDirDetailOf(directory)
  return {
    path,
    state,
    bytes: logs.reduce((sum, { bytes }) => sum + bytes, 0),
    logCount: logs.length,
    freeBytes: disk?.freeBytes ?? null,
    totalBytes: disk?.totalBytes ?? null,
    scrubbedShare: scrub?.share ?? null,
    lastScrubAtMs: scrub?.lastEndedAtMs ?? null,
    corruptRangeCount: (scrub && corruptRangeCount(scrub)) ?? null,
  }
}

/** The rows come from the metadata, so a broker that is down still has them, without sizes. */
function replicasOf(
  { id, isFenced, demotion }: BrokerDescription,
  topics: readonly VisibleTopic[],
  directories: readonly DescribedLogDir[],
): BrokerDetailView['partitions'] {
  const logs = new Map(
    directories.flatMap(({ path, logs: own }) =>
      own.map(
        (log) => [`${log.topic} ${log.partition} ${log.isFuture}`, { ...log, path }] as const,
      ),
    ),
  )
  const sorted = topics.toSorted((one, other) => (one.name < other.name ? -1 : 1))
  return sorted.flatMap(({ name: topic, partitions }) =>
    partitions
      .filter(({ replicas }) => replicas.includes(id))
      .map(({ partition, leader, isr }) => {
        const log = logs.get(`${topic} ${partition} false`)
        return {
          topic,
          partition,
          isInternal: isInternalTopic(topic),
          isLeader: leader === id,
          isInSync: isr.includes(id),
          isDemoted: !isFenced && demotion !== undefined,
          path: log?.path ?? null,
          movingTo: logs.get(`${topic} ${partition} true`)?.path ?? null,
          bytes: log?.bytes ?? null,
          endOffset: log?.endOffset ?? null,
          offsetLag: log?.offsetLag ?? null,
        }
      }),
  )
}
