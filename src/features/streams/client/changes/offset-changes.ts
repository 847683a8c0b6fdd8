/**
 * Applies `features/streams/core/topology/changes` to the committed offsets of an application, and adds what only the cluster knows: whether
 * an input topic still holds the records for a fill, and which stores an older release had.
 */
import { changelogTopic } from '../../../../cluster/ownership/core/names.ts'
import { type Dataflow, type Target } from '../../core/topology/changes/dataflow.ts'
import {
  distinctChanges,
  type InputChanges,
  newStoreChange,
  planInputChanges,
  type TopologyChange,
} from '../../core/topology/changes/input-changes.ts'
import { decodeLineage } from '../../core/topology/changes/lineage.ts'
import { type InputOffset, listsChangelog } from '../../core/topology/offset-metadata.ts'
import { decodePosition } from '../../core/topology/time/input-report.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { startOf } from '../state/changelog-checks.ts'
import { heldRecordChanges } from '../../core/topology/changes/buffer-changes.ts'

export interface ChangeDeps {
  readonly flow: Dataflow
  readonly admin: Admin
  readonly applicationId: string
  readonly acceptChanges: readonly string[]
  readonly signal: AbortSignal
}

/** True if the application has processed records of the offset's partition. */
export function hasProgress({ offset, metadata }: InputOffset): boolean {
  return offset > 0 || decodePosition(metadata).end > 0
}

/** `input` is the topic's name in the topology. A partition without progress has no changes. */
export async function changesAt(
  input: string,
  committed: InputOffset | undefined,
  deps: ChangeDeps,
): Promise<InputChanges> {
  const { flow, applicationId, acceptChanges: accepted } = deps
  if (committed === undefined || !hasProgress(committed))
    return planInputChanges(flow, { input, lineage: decodeLineage(''), accepted })
  const isNewStore = (store: Target): boolean =>
    isListedByTask(flow, input, store) &&
    listsChangelog(committed, changelogTopic(applicationId, store)) === false
  const lineage = decodeLineage(committed.metadata)
  const planned = planInputChanges(flow, { input, lineage, accepted, isNewStore })
  const held = heldRecordChanges(flow, committed.metadata, planned.replayed.size > 0 ? [input] : [])
  return {
    ...planned,
    changes: [
      ...planned.changes,
      ...held.filter(({ name }) => !accepted.includes(name)),
      ...(await lostHistory(input, committed, planned, deps)),
    ],
  }
}

/**
 * True if an offset without a lineage would list the store's changelog. It lists those of the task that committed it, and
 * older releases gave each source of a topic a separate task.
 */
export function isListedByTask(flow: Dataflow, input: string, store: Target): boolean {
  return (
    flow.sourcesOf(input).length === 1 &&
    store.nodes.some((node) => flow.nodesBeside(input).includes(node))
  )
}

async function lostHistory(
  topic: string,
  { partition }: InputOffset,
  { replayed, during: { fill } }: InputChanges,
  { admin, signal }: ChangeDeps,
): Promise<readonly TopologyChange[]> {
  // The replay is the first step.
  if (replayed.size === 0 || fill.step > 0) return []
  const start = await startOf(admin, topic, partition, signal)
  const config = await admin.describeConfig({ type: 'topic', name: topic })
  const policy = config.find(({ key }) => key === 'cleanup.policy')?.value ?? ''
  return [...replayed].flatMap(([store, needed]) => {
    if (policy.includes('compact') && needed === 'all')
      return newStoreChange(store, `${topic} is compacted`)
    if (start <= fill.position || policy === 'compact') return []
    return newStoreChange(store, `${topic}-${partition} has lost its records below offset ${start}`)
  })
}

/** Throws one error for all refused changes. */
export function throwIfRefused(changes: readonly TopologyChange[], applicationId: string): void {
  const refused = distinctChanges(changes).filter(({ action }) => action === 'refuse')
  if (refused.length === 0) return
  const names = refused.map(({ name }) => `'${name}'`).join(', ')
  throw new TopologyError(
    `Application ${applicationId} cannot resume with this topology. ${refused.map(({ message }) => message).join(' ')} To continue with the state as it is, set acceptChanges: [${names}]. To recompute all results, use another application ID, or run: sluice streams reset ${applicationId}`,
  )
}
