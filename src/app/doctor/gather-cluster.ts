/**
 * Collects the input of `check-cluster.ts` from a cluster. Nodes that do not respond are recorded instead of causing an
 * error.
 */
import { connectorOfTopic } from '../../cluster/ownership/core/names.ts'
import { type Admin } from '../../client/admin/admin.ts'
import { SluiceError } from '../../client/errors.ts'
import { type ClusterInfo } from './check-cluster.ts'

/** The timeout of each diagnostic request. */
export const probeTimeoutMs = 3000
/** A transaction that is open for longer than this is reported as hanging. */
export const hangingMs = 60_000

export async function gatherCluster(admin: Admin): Promise<ClusterInfo> {
  const metadata = await admin.describeCluster({ topics: 'all' })
  const live = metadata.brokers.filter(({ isFenced }) => !isFenced)
  const unresponsive: number[] = []
  const [quorum, hanging, security, health, ...directories] = await Promise.all([
    gatherQuorum(admin),
    admin.transactions
      .list({ states: ['ongoing'], runsLongerThanMs: hangingMs })
      .catch(() => undefined),
    gatherSecurity(admin, live),
    gatherHealth(admin, live),
    ...live.map(async ({ id }) => {
      const found = await admin
        .describeLogDirs(id, { topics: [], timeoutMs: probeTimeoutMs })
        .catch(() => {
          unresponsive.push(id)
          return []
        })
      return found.map((directory) => ({ ...directory, broker: id }))
    }),
  ])
  // A dead broker costs the whole timeout, so fenced ones are queried only if TLS may be why they are fenced.
  const isPlain = health.values().some((each) => typeof each !== 'string' && !each.certificate)
  const fenced = metadata.brokers.filter(({ isFenced }) => isFenced && !isPlain)
  const healthOfFenced = await gatherHealth(admin, fenced)
  // A source's snapshot is one long transaction. The `connectors` check reports a source that hangs.
  const ids = hanging
    ?.map(({ transactionalId }) => transactionalId)
    .filter((id) => connectorOfTopic(id) === undefined)
  return {
    metadata,
    ...quorum,
    hanging: ids,
    directories: directories.flat(),
    unresponsive,
    health,
    healthOfFenced,
    ...security,
  }
}

/** A failed request proves nothing. The quorum counts as lost only if a broker then says that it knows no controller. */
async function gatherQuorum(admin: Admin): Promise<Pick<ClusterInfo, 'quorum' | 'quorumFailure'>> {
  try {
    return { quorum: await admin.describeQuorum({ timeoutMs: probeTimeoutMs }) }
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    const after = await admin.describeCluster().catch(() => undefined)
    if (after !== undefined && after.controllerId === undefined) return { quorum: undefined }
    const active =
      after?.controllerId === undefined ? '' : `controller ${after.controllerId} is active, but `
    const isLate = ['TIMED_OUT', 'REQUEST_TIMED_OUT', 'NOT_CONTROLLER'].includes(cause.code)
    const why = isLate ? `got no response within ${probeTimeoutMs} ms` : `failed (${cause.message})`
    return { quorum: undefined, quorumFailure: `${active}the request for its status ${why}` }
  }
}

async function gatherHealth(
  admin: Admin,
  brokers: ClusterInfo['metadata']['brokers'],
): Promise<ClusterInfo['health']> {
  const reports = brokers.map(async ({ id }) => {
    const report = await admin
      .describeHealth(id, { timeoutMs: probeTimeoutMs })
      .catch(() => 'unresponsive' as const)
    return [id, report] as const
  })
  return new Map(await Promise.all(reports))
}

/** A broker that does not return its configuration has no findings. */
async function gatherSecurity(
  admin: Admin,
  brokers: ClusterInfo['metadata']['brokers'],
): Promise<Pick<ClusterInfo, 'superUsers' | 'exceptions'>> {
  const all = await Promise.all(
    brokers.map(async ({ id }) => {
      const entries = await admin
        .describeConfig({ type: 'broker', name: String(id) }, { timeoutMs: probeTimeoutMs })
        .catch(() => [])
      const valueOf = (name: string): string => entries.find(({ key }) => key === name)?.value ?? ''
      return { id, valueOf }
    }),
  )
  const authorizing = all.filter(({ valueOf }) => valueOf('authorizer.class.name') !== '')
  const exceptionsOf = (valueOf: (name: string) => string): readonly string[] => [
    ...(valueOf('security.exceptions').match(/[^,\s]+/g) ?? []),
    ...(valueOf('http.anonymous.enable') === 'true' ? ['http.anonymous.enable'] : []),
  ]
  return {
    superUsers: new Map(authorizing.map(({ id, valueOf }) => [id, valueOf('super.users')])),
    exceptions: new Map(all.map(({ id, valueOf }) => [id, exceptionsOf(valueOf)])),
  }
}
