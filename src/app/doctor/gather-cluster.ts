/** Asks a cluster for the facts that `check-cluster.ts` judges. What does not answer is a fact too. */
import { type Admin } from '../../engine/client/admin.ts'
import { type ClusterFacts } from './check-cluster.ts'

/** How long one address may take to answer. */
export const askMs = 3000
/** A transaction that is open for longer holds readers back. */
export const hangingMs = 60_000

export async function gatherCluster(admin: Admin): Promise<ClusterFacts> {
  const metadata = await admin.describeCluster({ topics: 'all' })
  const live = metadata.brokers.filter(({ isFenced }) => !isFenced)
  const silent: number[] = []
  const [quorum, hanging, superUsers, ...directories] = await Promise.all([
    admin.describeQuorum({ timeoutMs: askMs }).catch(() => undefined),
    admin.transactions
      .list({ states: ['ongoing'], runsLongerThanMs: hangingMs })
      .catch(() => undefined),
    gatherSuperUsers(admin, live),
    ...live.map(async ({ id }) => {
      const found = await admin.describeLogDirs(id, { topics: [], timeoutMs: askMs }).catch(() => {
        silent.push(id)
        return []
      })
      return found.map((directory) => ({ ...directory, broker: id }))
    }),
  ])
  const ids = hanging?.map(({ transactionalId }) => transactionalId)
  return { metadata, quorum, hanging: ids, directories: directories.flat(), silent, superUsers }
}

async function gatherSuperUsers(
  admin: Admin,
  brokers: ClusterFacts['metadata']['brokers'],
): Promise<ClusterFacts['superUsers']> {
  const all = await Promise.all(
    brokers.map(async ({ id }) => {
      const entries = await admin
        .describeConfig({ type: 'broker', name: String(id) }, { timeoutMs: askMs })
        .catch(() => [])
      const valueOf = (name: string): string => entries.find(({ key }) => key === name)?.value ?? ''
      return valueOf('authorizer.class.name') === '' ? [] : [[id, valueOf('super.users')] as const]
    }),
  )
  return new Map(all.flat())
}
