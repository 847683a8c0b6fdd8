/** The endpoints for tiered storage and backups. They need the describe permission on the cluster. */
import { type BackupsView } from '../endpoints.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { checkObjectStore } from '../../../app/doctor/check-object-store.ts'
import { pointStatusOf, type PointSummaries } from '../admin/restore-point-status.ts'
import { BackupLister } from './backup-lister.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { requirePermission, VisibleStatus } from '../../../app/web/status/visible-status.ts'
import { type Handlers } from '../../../app/web/api/handlers.ts'

export const storageHandlers = {
  'GET /tiered-storage': async ({ access }) => {
    await requirePermission(access, 'describe', 'cluster')
    const status = await VisibleStatus.of(access)
    const directories = status.directories()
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
    const missingBrokers = status
      .brokers()
      .flatMap(({ id, directories: own }) => (own === null ? id : []))
    return { findings, brokers, missingBrokers }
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
