/** Faults of the network between nodes. Clients can always reach every node. */
import { type Impairment, type Link } from '../cluster/network.ts'
import { type ChaosCluster } from '../cluster/chaos-cluster.ts'
import { type Fault, assertEffect } from './fault.ts'

const lossShare = 0.3
const delayMsMax = 150
const slowBytesPerS = 16_000

/** Partitions the target nodes from the others in both directions. */
export const cut: Fault = impaired({ type: 'drop' }, { isSilencing: true }, (cluster, ids) => [
  ...linksInto(cluster, ids),
  ...linksOutOf(cluster, ids),
])

/** Drops only the packets sent to the target nodes. */
export const cutIn: Fault = impaired({ type: 'drop' }, { isSilencing: false }, linksInto)

/** Drops only the packets sent by the target nodes. */
export const cutOut: Fault = impaired({ type: 'drop' }, { isSilencing: false }, linksOutOf)

/** Lets each node reach only its two neighbors. With three nodes, the first and the last cannot reach each other. */
export const ring: Fault = impaired({ type: 'drop' }, { isSilencing: false }, (cluster) => {
  const ids = cluster.nodes.map(({ id }) => id)
  const areNeighbours = (left: number, right: number): boolean => {
    const distance = Math.abs(ids.indexOf(left) - ids.indexOf(right))
    return distance === 1 || (ids.length > 3 && distance === ids.length - 1)
  }
  return linksBetween(ids, ids).filter(({ from, to }) => !areNeighbours(from, to))
})

/** Drops 30 % of the packets. */
export const loss: Fault = impaired(
  { type: 'loss', share: lossShare },
  { isSilencing: false },
  (cluster, ids) => [...linksInto(cluster, ids), ...linksOutOf(cluster, ids)],
)

/** Resets existing and new connections. */
export const reset: Fault = impaired({ type: 'reset' }, { isSilencing: false }, (cluster, ids) => [
  ...linksInto(cluster, ids),
  ...linksOutOf(cluster, ids),
])

/** Delays each chunk of data by a random time. */
export const delay: Fault = impaired(
  { type: 'delay', ms: delayMsMax / 2 },
  { isSilencing: false },
  (cluster, ids) => [...linksInto(cluster, ids), ...linksOutOf(cluster, ids)],
)

/** Limits the outgoing bandwidth of the target nodes. */
export const slow: Fault = impaired(
  { type: 'slow', bytesPerS: slowBytesPerS },
  { isSilencing: false },
  linksOutOf,
)

function impaired(
  impairment: Impairment,
  { isSilencing: forcesFailover }: { readonly isSilencing: boolean },
  linksOf: (cluster: ChaosCluster, ids: readonly number[]) => readonly Link[],
): Fault {
  return async (cluster, { ids }) => {
    const undo = await cluster.network.impair(linksOf(cluster, ids), impairment)
    return {
      forcesFailover,
      heal: async () => {
        const hitCount = await undo()
        assertEffect(hitCount > 0, `${impairment.type} affects at least one packet`)
        return `${impairment.type} affected ${hitCount} packets`
      },
    }
  }
}

/** The links from all other nodes to these nodes. If all nodes are targets, the links between every pair. */
function linksInto(cluster: ChaosCluster, ids: readonly number[]): readonly Link[] {
  return linksBetween(othersThan(cluster, ids), ids)
}

function linksOutOf(cluster: ChaosCluster, ids: readonly number[]): readonly Link[] {
  return linksBetween(ids, othersThan(cluster, ids))
}

function othersThan(cluster: ChaosCluster, ids: readonly number[]): readonly number[] {
  const all = cluster.nodes.map(({ id }) => id)
  return ids.length === all.length ? all : all.filter((id) => !ids.includes(id))
}

function linksBetween(from: readonly number[], to: readonly number[]): readonly Link[] {
  return from.flatMap((one) =>
    to.filter((other) => other !== one).map((other) => ({ from: one, to: other })),
  )
}
