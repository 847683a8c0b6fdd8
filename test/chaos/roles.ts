/** Finds the active controller and the partition leaders through the admin API. */
import { type Client } from '../../src/app/sdk/client.ts'
import { type Until } from './until.ts'

/** The topic that the producers write and whose leaders the faults target. */
export const workTopic = 'work'

/** A snapshot of the cluster's roles. */
export interface ClusterRoles {
  /** The active controller. */
  readonly controller: number | undefined
  /** Indexed by partition of the work topic. */
  readonly partitions: readonly {
    readonly leader?: number
    readonly leaderEpoch: number
    readonly replicas: readonly number[]
    readonly isr: readonly number[]
  }[]
}

const timeoutMs = 5000
const responseMsMax = 60_000

/** Retries until a broker responds. */
export async function describeRoles(client: Client, until: Until): Promise<ClusterRoles> {
  return until('a broker describes the cluster', responseMsMax, async () => {
    const { controllerId, topics } = await client.admin.describeCluster({
      topics: 'all',
      timeoutMs,
    })
    const partitions = topics.find(({ name }) => name === workTopic)?.partitions
    return partitions && { controller: controllerId, partitions }
  })
}
