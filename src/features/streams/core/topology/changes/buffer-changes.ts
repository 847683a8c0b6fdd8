/**
 * Records in a reorder buffer are below the committed offsets, so only a topology with the same buffer can process them.
 * An offset's metadata names the buffers in which records wait: `b=STORE,STORE...`.
 */
import { entryOf } from '../offset-metadata.ts'
import { markersEntry } from '../time/input-report.ts'
import { TimePlan } from '../time/time-plan.ts'
import { type Topology } from '../topology.ts'
import { type Dataflow } from './dataflow.ts'
import { type TopologyChange } from './input-changes.ts'

/** `markersEntry` keeps out the releases that have no reorder buffers. */
export function encodeHoldingStores(names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`b=${names.join(',')}`, markersEntry]
}

function holdingStoresOf(metadata: string): readonly string[] | undefined {
  return entryOf(metadata, 'b=')?.split(',')
}

/** Returns the refusals for one committed offset. `replayed` are the inputs from which new stores are filled. */
export function heldRecordChanges(
  flow: Dataflow,
  metadata: string,
  replayed: readonly string[],
): readonly TopologyChange[] {
  const names = holdingStoresOf(metadata)
  if (names === undefined) return []
  return drainChanges(names, flow, replayed).map(({ name, message }) => ({
    name,
    action: 'refuse',
    message: `${message} Records still wait in it: run the previous version with time: 'stream-time' until it has committed.`,
  }))
}

export function bufferChanges(
  previous: Topology,
  next: Dataflow,
  replayed: readonly string[],
): readonly TopologyChange[] {
  const names = new TimePlan(previous).reorder.buffers.map(({ store }) => store.name)
  return drainChanges(names, next, replayed)
}

function drainChanges(
  names: readonly string[],
  flow: Dataflow,
  replayed: readonly string[],
): readonly TopologyChange[] {
  const { buffers } = new TimePlan(flow.topology).reorder
  const sources = replayed.flatMap((input) => flow.sourcesOf(input))
  return names.flatMap((name) => {
    const buffer = buffers.find(({ store }) => store.name === name)
    if (buffer?.nodes.some((node) => sources.includes(node)) === false) return []
    const problem =
      buffer === undefined ? 'is no longer used' : 'would repeat records that fill a new store'
    return { name, action: 'drain', message: `The reorder buffer ${name} ${problem}.` }
  })
}
