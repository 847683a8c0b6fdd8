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
  const [quorum, hanging, ...directories] = await Promise.all([
    admin.describeQuorum({ timeoutMs: askMs }).catch(() => undefined),
    admin.transactions
      .list({ states: ['ongoing'], runsLongerThanMs: hangingMs })
      .catch(() => undefined),
    ...live.map(async ({ id }) => {
      const found = await admin.describeLogDirs(id, { topics: [], timeoutMs: askMs }).catch(() => {
        silent.push(id)
        return []
      })
      return found.map((directory) => ({ ...directory, broker: id }))
    }),
  ])
  const ids = hanging?.map(({ transactionalId }) => transactionalId)
  return { metadata, quorum, hanging: ids, directories: directories.flat(), silent }
}
