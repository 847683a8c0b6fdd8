/** Faults of the network between nodes. Clients can always reach every node. */
import { type Impairment, type Link } from '../stage/network.ts'
import { type Stage } from '../stage/stage.ts'
import { type Fault, mustBe } from './fault.ts'

const lossShare = 0.3
const delayMsMax = 150
const slowBytesPerS = 16_000

/** Partitions the target nodes from the others in both directions. */
export const cut: Fault = impaired({ type: 'drop' }, { isSilencing: true }, (stage, ids) => [
  ...linksInto(stage, ids),
  ...linksOutOf(stage, ids),
])

/** Drops only the packets sent to the target nodes. */
export const cutIn: Fault = impaired({ type: 'drop' }, { isSilencing: false }, linksInto)

/** Drops only the packets sent by the target nodes. */
export const cutOut: Fault = impaired({ type: 'drop' }, { isSilencing: false }, linksOutOf)

/** Lets each node reach only its two neighbors. With three nodes, the first and the last cannot reach each other. */
export const ring: Fault = impaired({ type: 'drop' }, { isSilencing: false }, (stage) => {
  const ids = stage.nodes.map(({ id }) => id)
  const areNeighbours = (left: number, right: number): boolean => {
    const apart = Math.abs(ids.indexOf(left) - ids.indexOf(right))
    return apart === 1 || (ids.length > 3 && apart === ids.length - 1)
  }
  return linksBetween(ids, ids).filter(({ from, to }) => !areNeighbours(from, to))
})

/** Drops 30 % of the packets. */
export const loss: Fault = impaired(
  { type: 'loss', share: lossShare },
  { isSilencing: false },
  (stage, ids) => [...linksInto(stage, ids), ...linksOutOf(stage, ids)],
)

/** Resets existing and new connections. */
export const reset: Fault = impaired({ type: 'reset' }, { isSilencing: false }, (stage, ids) => [
  ...linksInto(stage, ids),
  ...linksOutOf(stage, ids),
])

/** Delays each chunk of data by a random time. */
export const delay: Fault = impaired(
  { type: 'delay', ms: delayMsMax / 2 },
  { isSilencing: false },
  (stage, ids) => [...linksInto(stage, ids), ...linksOutOf(stage, ids)],
)

/** Limits the outgoing bandwidth of the target nodes. */
export const slow: Fault = impaired(
  { type: 'slow', bytesPerS: slowBytesPerS },
  { isSilencing: false },
  linksOutOf,
)

function impaired(
  how: Impairment,
  { isSilencing }: { readonly isSilencing: boolean },
  linksOf: (stage: Stage, ids: readonly number[]) => readonly Link[],
): Fault {
  return async (stage, { ids }) => {
    const undo = await stage.network.impair(linksOf(stage, ids), how)
    return {
      isSilencing,
      heal: async () => {
        const hitCount = await undo()
        mustBe(hitCount > 0, `${how.type} affects at least one packet`)
        return `${how.type} affected ${hitCount} packets`
      },
    }
  }
}

/** The links from all other nodes to these nodes. If all nodes are targets, the links between every pair. */
function linksInto(stage: Stage, ids: readonly number[]): readonly Link[] {
  return linksBetween(othersThan(stage, ids), ids)
}

function linksOutOf(stage: Stage, ids: readonly number[]): readonly Link[] {
  return linksBetween(ids, othersThan(stage, ids))
}

function othersThan(stage: Stage, ids: readonly number[]): readonly number[] {
  const all = stage.nodes.map(({ id }) => id)
  return ids.length === all.length ? all : all.filter((id) => !ids.includes(id))
}

function linksBetween(from: readonly number[], to: readonly number[]): readonly Link[] {
  return from.flatMap((one) =>
    to.filter((other) => other !== one).map((other) => ({ from: one, to: other })),
  )
}
