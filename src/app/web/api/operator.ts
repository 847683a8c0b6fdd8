/** The endpoints for clients, one broker, mirrors, tiered storage and backups. They need permissions on the cluster. */
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type DescribedLogDir } from '../../../protocol/core/api/log-directories.ts'
import { type BrokerDescription } from '../../../protocol/core/api/metadata.ts'
import {
  type BackupsView,
  type BrokerDetailView,
} from '../../../protocol/http/core/operator-views.ts'
import { SluiceError } from '../../../client/errors.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { checkObjectStore } from '../../doctor/check-object-store.ts'
import { parseInteger } from '../../operations/integers.ts'
import { mirrorNotes, mirrorProgress } from '../../../features/mirrors/admin/mirror-status.ts'
import { logDirDetailOf } from '../../../client/admin/cluster-details.ts'
import { corruptRangeCount } from '../../operations/node-status.ts'
import {
  pointStatusOf,
  type PointSummaries,
} from '../../../features/tiered-storage/admin/restore-point-status.ts'
import { BackupLister } from '../../../features/tiered-storage/web/backup-lister.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { brokerTimeoutMs } from '../partition-offsets.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { clusterOf, type VisibleTopic } from '../visible-topics.ts'
import { type Handlers } from './handlers.ts'
import { clientsViewOf } from '../../doctor/check-clients.ts'
import { gatherClients } from '../../operations/client-load.ts'

export const operatorHandlers = {
  'GET /clients': async ({ access, input: { by = 'client', sort = 'requests' } }) => {
    await requirePermission(access, 'describe', 'cluster')
    const gathered = await gatherClients(access.client(), brokerTimeoutMs)
    return clientsViewOf(gathered, { by, sort, limit: 200 })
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

  'GET /mirrors': async ({ access }) =>
    (await access.client().admin.mirrors.list()).map((mirror) => ({
      sourceId: mirror.sourceId,
      from: mirror.from,
      pattern: mirror.pattern,
      phase: mirror.phase,
      notes: mirrorNotes(mirror),
      topics: mirror.topics
        .filter(({ name }) => access.canDescribe('topic', name))
        .map(({ name, partitions }) => ({
          name,
          partitionCount: partitions.length,
          ...mirrorProgress(partitions),
        })),
    })),

  'GET /tiered-storage': async ({ access }) => {
    await requirePermission(access, 'describe', 'cluster')
    const directories = (await VisibleStatus.of(access)).directories()
    const brokers = [...new Set(directories.map(({ broker }) => broker))].flatMap((id) => {
      const states = directories.flatMap((one) => (one.broker === id && one.objectStore) || [])
      const [first] = states
      if (first === undefined) return []
      return {
        id,
        url: first.url,
        storedBytes: states.reduce((sum, { storedBytes }) => sum + storedBytes, 0),
        waitingBytes: states.reduce((sum, { waitingBytes }) => sum + waitingBytes, 0),
        problem: states.find(({ problem }) => problem !== undefined)?.problem ?? null,
      }
    })
    const findings = checkObjectStore(directories).map(({ isOk: ok, message }) => ({ ok, message }))
    return { findings, brokers }
  },

  'GET /backups': async ({ access }) => {
    await requirePermission(access, 'describe', 'cluster')
    const { backups, problems, restorePoints, ...listing } = await access.shared
      .service(BackupLister)
      .recent()
    const ownId = access.shared.started.node.status().clusterId
    // The store is read with the node's credentials, and this cluster's ACLs say nothing about the topics of other clusters.
    const isVisible = (one: { readonly clusterId: string; readonly name?: string }): boolean =>
      access.isUnrestricted() ||
      (one.clusterId === ownId && one.name !== undefined && access.canDescribe('topic', one.name))
    return {
      ...listing,
      backups: backups.filter(isVisible),
      problems: problems.filter(isVisible).map(({ message }) => message),
      ...visibleRestorePoints(access, restorePoints),
    }
  },
} satisfies Partial<Handlers>

/** A caller with ACLs sees only this cluster's restore points. Their problems name no topic. */
function visibleRestorePoints(
  access: ClusterAccess,
  listed: PointSummaries | ObjectStoreFault,
): Pick<BackupsView, 'restorePoints' | 'restorePointProblems'> {
  if (listed instanceof ObjectStoreFault) {
    // The reason may name an object of another cluster.
    const reason = access.isUnrestricted() ? listed.message : 'the object store failed a request.'
    return {
      restorePoints: [],
      restorePointProblems: [`Cannot list the restore points: ${reason}`],
    }
  }
  const { node, ports } = access.shared.started
  const isVisible = ({ clusterId }: { readonly clusterId: string }): boolean =>
    access.isUnrestricted() || clusterId === node.status().clusterId
  const nowMs = ports.clock.wallMs()
  const canDescribe = access.isUnrestricted()
    ? undefined
    : (name: string): boolean => access.canDescribe('topic', name)
  return {
    restorePoints: listed.points
      .filter(isVisible)
      .map((point) => pointStatusOf(point, nowMs, canDescribe)),
    restorePointProblems: listed.problems.filter(isVisible).map(({ message }) => message),
  }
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
