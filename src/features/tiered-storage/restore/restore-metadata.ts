/**
 * Restores the configuration, users, ACLs and quotas of a restore point. Every function is idempotent, removes
 * nothing, and rejects with `SluiceError`.
 */
import { type AlterConfigsRequest } from '../../../protocol/core/api/cluster-admin.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { type CredentialsDocument, type PointDocument } from '../core/backup/restore-point.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../client/errors.ts'

export interface RestoreTarget {
  readonly cluster: ClusterView
  /** Returns the deadline for one request. */
  readonly deadline: () => Deadline
  /** Nothing is written to such a target. */
  readonly isDryRun: boolean
}

export function targetOf(
  client: { readonly connection: () => ClusterView },
  { timeoutMs, isDryRun = false }: { readonly timeoutMs: number; readonly isDryRun?: boolean },
): RestoreTarget {
  const cluster = client.connection()
  return { cluster, isDryRun, deadline: () => ({ atMs: cluster.ports.clock.nowMs() + timeoutMs }) }
}

/** Below the limit on the entries of a request. */
const chunkCount = 2000

export async function alterConfigs(
  { cluster, deadline, isDryRun }: RestoreTarget,
  changes: AlterConfigsRequest['resources'],
): Promise<void> {
  if (isDryRun) return
  for (const resources of chunksOf(changes)) {
    const request = { resources, validateOnly: false }
    const response = await requestAnyBroker(cluster, 'alter-configs', request, {
      deadline: deadline(),
    })
    for (const { resource, error } of response.resources)
      throwIfSet(error, `The configuration of ${`${resource.type} ${resource.name}`.trim()}`)
  }
}

export async function restoreConfigs(
  target: RestoreTarget,
  configs: PointDocument['configs'],
): Promise<void> {
  const resources = configs.map(({ resource, values }) => ({
    resource,
    changes: Object.entries(values).map(([key, value]) => ({ key, value })),
  }))
  await alterConfigs(
    target,
    resources.filter(({ changes }) => changes.length > 0),
  )
}

export async function restoreAcls(
  { cluster, deadline, isDryRun }: RestoreTarget,
  all: PointDocument['acls'],
): Promise<void> {
  if (isDryRun) return
  for (const acls of chunksOf(all)) {
    const request = { acls, takesAnyOperation: true } as const
    const response = await requestAnyBroker(cluster, 'create-acls', request, {
      deadline: deadline(),
    })
    for (const { error } of response.results) throwIfSet(error, 'An ACL')
  }
}

async function existingUsers({ cluster, deadline }: RestoreTarget): Promise<ReadonlySet<string>> {
  const { users } = await requestAnyBroker(cluster, 'describe-users', {}, { deadline: deadline() })
  return new Set(users.map(({ name }) => name))
}

/** A user of the target keeps its password, because it may be the one that runs the restore. */
export async function restoreMissingUsers(
  target: RestoreTarget,
  { changes }: CredentialsDocument,
): Promise<{ readonly restored: readonly string[]; readonly kept: readonly string[] }> {
  const existing = await existingUsers(target)
  await restoreUsers(
    target,
    changes.filter(({ name }) => !existing.has(name)),
  )
  const names = [...new Set(changes.map(({ name }) => name))].toSorted()
  return {
    restored: names.filter((name) => !existing.has(name)),
    kept: names.filter((name) => existing.has(name)),
  }
}

/** The credentials of one user go into one request, so that no user is left with only some of its mechanisms. */
async function restoreUsers(
  { cluster, deadline, isDryRun }: RestoreTarget,
  credentials: CredentialsDocument['changes'],
): Promise<void> {
  if (isDryRun) return
  for (const users of chunksOf([...Map.groupBy(credentials, ({ name }) => name).values()])) {
    const request = { changes: users.flat() }
    const response = await requestAnyBroker(cluster, 'alter-users', request, {
      deadline: deadline(),
    })
    for (const { name, error } of response.users) throwIfSet(error, `User ${name}`)
  }
}

export function throwIfSet(error: ItemError | undefined, what: string): void {
  if (error !== undefined)
    throw new SluiceError(error.code, `${what} cannot be restored: ${error.message}`)
}

function chunksOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / chunkCount) }, (_, index) =>
    items.slice(index * chunkCount, (index + 1) * chunkCount),
  )
}
