/** The operator of the `recovery` scenario, who follows the runbooks for lost disks and for a lost quorum. */
import { present } from '../../../../src/base/assert.ts'
import { nodeId } from '../../../../src/base/id.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { formatNode } from '../../../../src/node/format-node.ts'
import { type SurvivingLog, recoverQuorum } from '../../../../src/node/recover-quorum.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

const timeoutMs = 3000

/**
 * Finds out where each surviving controller's metadata log ends, and recovers the quorum on the most up-to-date one.
 */
export async function recoverOnBest(
  survivors: readonly ClusterNode[],
  lostBrokers: readonly number[] | undefined,
): Promise<SurvivingLog> {
  const run = async (
    { machine, settings }: ClusterNode,
    confirms: boolean,
  ): Promise<SurvivingLog> => {
    let found: SurvivingLog | undefined
    await recoverQuorum({
      ports: machine.start().ports,
      settings,
      ...(lostBrokers !== undefined && { lostBrokers }),
      confirm: async (copy) => {
        found = copy
        return Promise.resolve(confirms)
      },
    })
    machine.kill()
    return present(found, 'a copy of the metadata')
  }
  const copies: { readonly node: ClusterNode; readonly copy: SurvivingLog }[] = []
  for (const node of survivors) copies.push({ node, copy: await run(node, false) })
  copies.sort((a, b) =>
    a.copy.epoch === b.copy.epoch
      ? b.copy.endOffset - a.copy.endOffset
      : b.copy.epoch - a.copy.epoch,
  )
  return run(present(copies[0], 'a surviving controller').node, true)
}

/** Formats the directories that a node has lost. */
export async function formatLost(cluster: SimCluster, node: ClusterNode): Promise<void> {
  await formatNode({
    ports: node.machine.start().ports,
    settings: node.settings,
    clusterId: cluster.clusterId,
    nodeId: nodeId(node.planned.id),
    initialControllers: [],
    ignoreFormatted: true,
  })
  node.machine.kill()
}

/**
 * Takes one step toward a quorum of all controllers with their current directories. Returns true when no step is left.
 */
export async function restoreVoter(
  { admin }: PortableClient,
  controllers: readonly number[],
): Promise<boolean> {
  const step = async (): Promise<boolean> => {
    const { voters, observers } = await admin.describeQuorum({ timeoutMs })
    const isVoter = (id: number): boolean => voters.some((voter) => voter.nodeId === id)
    const missing = controllers.find((id) => !isVoter(id))
    const replaced = observers.find((observer) =>
      voters.some(
        (one) => one.nodeId === observer.nodeId && one.directoryId !== observer.directoryId,
      ),
    )
    if (missing !== undefined) await admin.addVoter(missing, { timeoutMs })
    else if (replaced !== undefined) await admin.removeVoter(replaced.nodeId, { timeoutMs })
    return missing === undefined && replaced === undefined
  }
  return (await orUndefined(step)) ?? false
}

/** Requests unclean leader elections, by default for every partition without a leader. */
export async function electUnclean(
  { admin }: PortableClient,
  partitions?: readonly { readonly topic: string; readonly partition: number }[],
): Promise<void> {
  await orUndefined(async () => admin.electLeaders(partitions, { unclean: true, timeoutMs }))
}

/** Commands fail while nodes are down; the operator repeats them. */
export async function orUndefined<T>(command: () => Promise<T>): Promise<T | undefined> {
  try {
    return await command()
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return undefined
  }
}
