/** `compareTopologies`, which predicts without a cluster what a new version of an application does when it starts. */
import { isFormatCompatible } from '../stores/store-format.ts'
import { TopologyError } from '../topology-error.ts'
import { Topology } from '../topology.ts'
import { Dataflow } from './dataflow.ts'
import {
  distinctChanges,
  planInputChanges,
  removedRepartitionChange,
  type TopologyChange,
} from './input-changes.ts'
import { pathsFrom } from './lineage.ts'
import { bufferChanges } from './buffer-changes.ts'

/** The result of `compareTopologies`. */
export interface TopologyComparison {
  /** False if the new version refuses to start over the state of the previous one. */
  readonly isCompatible: boolean
  /** False if all processes of the previous version must stop first, or if the versions are incompatible. */
  readonly allowsRollingUpdate: boolean
  /** The changes that concern stored data. */
  readonly changes: readonly TopologyChange[]
}

/**
 * Reports what happens if `next` is deployed after `previous` has processed records. It compares operators, names and
 * serdes, but not functions. It assumes that the input topics still hold the records that a fill needs.
 *
 * @example
 * expect(compareTopologies(released, builder.build()).isCompatible).toBe(true)
 */
export function compareTopologies(previous: Topology, next: Topology): TopologyComparison {
  if (!(previous instanceof Topology && next instanceof Topology))
    throw new TopologyError(
      'compareTopologies takes two topologies: pass the results of builder.build()',
    )
  const [before, after] = [new Dataflow(previous), new Dataflow(next)]
  const replayed: string[] = []
  const changes = distinctChanges([
    ...storageChanges(before, after),
    ...before.inputs.flatMap((input) => {
      if (before.isInternal(input) && !after.isInternal(input))
        return removedRepartitionChange(input)
      const lineage = { paths: pathsFrom(before, input), retiredIds: [], isComplete: true }
      const planned = planInputChanges(after, { input, lineage, accepted: [] })
      if (planned.replayed.size > 0) replayed.push(input)
      return planned.changes
    }),
    ...bufferChanges(previous, after, replayed),
  ])
  const isCompatible = changes.every(({ action }) => action !== 'refuse')
  const needsDrain = changes.some(({ action }) => action === 'drain')
  return {
    isCompatible,
    allowsRollingUpdate: isCompatible && !needsDrain && tasksOf(previous) === tasksOf(next),
    changes,
  }
}

/** The changes that a starting application finds in its changelog headers and its topics, instead of in a lineage. */
function storageChanges(previous: Dataflow, next: Dataflow): readonly TopologyChange[] {
  const formats = next.stores.flatMap(({ name, holds }) => {
    const held = previous.stores.find((store) => store.name === name)?.holds
    if (held === undefined || holds === undefined || isFormatCompatible(held, holds)) return []
    return {
      name,
      message: `The store ${name} contains ${held}, but the new topology expects ${holds}.`,
    }
  })
  const counts = next.topology.internalTopics.flatMap(({ name, partitionCount }) => {
    const count = previous.topology.internalTopics.find(
      (topic) => topic.name === name,
    )?.partitionCount
    if (count === undefined || (partitionCount ?? count) === count) return []
    return {
      name,
      message: `The repartition topic ${name} has ${count} partitions, which cannot be changed.`,
    }
  })
  return [...formats, ...counts].map((change) => ({ ...change, action: 'refuse' }))
}

function tasksOf({ subtopologies }: Topology): string {
  return JSON.stringify(subtopologies.map(({ sourceTopics }) => [...sourceTopics].sort()))
}
