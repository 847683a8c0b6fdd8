/** `sluice topic alter --replication-factor`: reassigns each partition of a topic to more or fewer replicas. */
import { type Client } from '../../../sdk/client.ts'
import { CommandError } from '../../../operations/failure.ts'
import { type Shell } from '../../shell.ts'
import { noteBlockingBrokers } from '../../unavailable-nodes.ts'
import { planFactor } from '../cluster/reassign-plan.ts'
import { startPlannedReassignments, waitForReassignments } from '../cluster/reassign.ts'

/** Resolves once every partition has that many replicas. An interrupted change continues in the background. */
export async function changeReplicationFactor(
  shell: Shell,
  client: Client,
  { topic, factor }: { readonly topic: string; readonly factor: number },
): Promise<void> {
  const cluster = await client.admin.describeCluster({ topics: 'all' })
  const moves = planFactor(cluster, topic, factor)
  const [rejected] = await startPlannedReassignments(client, moves)
  if (rejected !== undefined) throw new CommandError('FAILED', rejected.message)
  noteBlockingBrokers(shell, cluster, moves)
  const partitions = cluster.topics.find(({ name }) => name === topic)?.partitions ?? []
  await waitForReassignments(
    shell,
    client,
    partitions.map(({ partition }) => ({ topic, partition })),
  )
}
