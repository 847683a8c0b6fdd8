/**
 * Compares a topology with the lineage of one committed offset. The check at startup, each starting task and
 * `compareTopologies` all decide here.
 */
import { hashOf } from '../offset-metadata.ts'
import { type Dataflow, type Target } from './dataflow.ts'
import {
  type FillContext,
  fillObstacle,
  type FillStep,
  historyNeeded,
  planFill,
} from './fill-plan.ts'
import {
  type FillProgress,
  isStoreId,
  type Lineage,
  type Path,
  pathsFrom,
  targetId,
} from './lineage.ts'

/** A difference between two versions of a topology that concerns stored data. */
export interface TopologyChange {
  /** The store or topic that is affected. `acceptChanges` takes this name. */
  readonly name: string
  /**
   * What the new version does when it starts. `fill`: it computes the new store from earlier records. `drain`: it starts
   * only if the previous version has processed all of a repartition topic or reorder buffer. `refuse`: it does not start.
   */
  readonly action: 'fill' | 'drain' | 'refuse'
  /** Describes the change. */
  readonly message: string
}

export interface InputHistory {
  readonly input: string
  readonly lineage: Lineage
  /** The names in `acceptChanges`. */
  readonly accepted: readonly string[]
  /** Decides for a store that an incomplete lineage does not list. Default: it is not new. */
  readonly isNewStore?: (store: Target) => boolean
}

export interface InputChanges {
  readonly changes: readonly TopologyChange[]
  /** The stores that are filled from the input topic, and the records that each needs. */
  readonly replayed: ReadonlyMap<string, 'all' | 'latest'>
  readonly steps: readonly FillStep[]
  /** The lineage to commit until the steps are done, with the progress from which to resume them. */
  readonly during: Lineage & { readonly fill: FillProgress }
  readonly after: Lineage
}

export function planInputChanges(flow: Dataflow, history: InputHistory): InputChanges {
  const { input, lineage, accepted } = history
  const paths = pathsFrom(flow, input)
  const version = hashOf(JSON.stringify([[...paths], accepted]))
  const resumed = lineage.fill?.version === version ? lineage.fill : undefined
  const abandonedIds = resumed === undefined ? (lineage.fill?.targetIds ?? []) : []
  const droppedIds = [...lineage.paths.keys()].filter((id) => !paths.has(id))
  const retiredIds = [...new Set([...droppedIds, ...abandonedIds, ...lineage.retiredIds])]
  const missing = flow.targets.filter(
    (target) => paths.has(targetId(target)) && isMissing(target, history),
  )
  const context: FillContext = {
    flow,
    input,
    missing: new Set(missing),
    retired: new Set(missing.filter((target) => retiredIds.includes(targetId(target)))),
    dropsStore: !lineage.isComplete || droppedIds.some(isStoreId),
  }
  const stores = missing.filter(({ type }) => type === 'store')
  const changes = [
    ...stores.map((store) => newStoreChange(store.name, fillObstacle(context, store))),
    ...flow.targets.flatMap((target) => {
      const before = lineage.paths.get(targetId(target))
      return (before && pathChange(target, input, before, paths.get(targetId(target)))) ?? []
    }),
  ].filter(({ name }) => !accepted.includes(name))
  const filled = changes.some(({ action }) => action === 'refuse') ? [] : stores
  const targetIds = missing.map(targetId)
  return {
    changes,
    replayed: new Map(
      filled.flatMap((store) => {
        const needed = historyNeeded(context, store)
        return needed === 'none' ? [] : [[store.name, needed] as const]
      }),
    ),
    steps: planFill(context, filled),
    during: {
      paths: new Map([...paths].filter(([id]) => !targetIds.includes(id))),
      retiredIds,
      isComplete: true,
      fill: resumed ?? { version, step: 0, position: 0, targetIds },
    },
    after: { paths, retiredIds: retiredIds.filter((id) => !paths.has(id)), isComplete: true },
  }
}

function isMissing(target: Target, { lineage, accepted, isNewStore }: InputHistory): boolean {
  const id = targetId(target)
  const isStore = target.type === 'store'
  if (lineage.paths.has(id) || (isStore && accepted.includes(target.name))) return false
  if (lineage.isComplete || lineage.fill?.targetIds.includes(id) === true) return true
  return isStore && isNewStore?.(target) === true
}

/** The change for a store that lacks processed records. Without an obstacle, it is filled. */
export function newStoreChange(name: string, obstacle: string | undefined): TopologyChange {
  const subject = `The store ${name} lacks records that were already processed`
  return obstacle === undefined
    ? { name, action: 'fill', message: `${subject}, and is filled before its tasks start.` }
    : { name, action: 'refuse', message: `${subject}, and cannot be filled because ${obstacle}.` }
}

export function removedRepartitionChange(name: string): TopologyChange {
  return { name, action: 'drain', message: `The repartition topic ${name} is no longer read.` }
}

function pathChange(
  { type, name }: Target,
  input: string,
  before: Path,
  after: Path | undefined,
): TopologyChange | undefined {
  const change = (action: TopologyChange['action'], message: string): TopologyChange => ({
    name,
    action,
    message,
  })
  if (after === undefined)
    return type === 'store'
      ? change('refuse', `The store ${name} holds records of ${input}, which no longer feeds it.`)
      : undefined
  if (before.shape === after.shape)
    return before.operators === after.operators && before.inputs === after.inputs
      ? undefined
      : change(
          'refuse',
          `The operators or topics before the store ${name} have changed, and its existing rows would not reflect that.`,
        )
  if (type === 'store')
    return change(
      'refuse',
      `The store ${name} was computed with other keys, or by other stateful or table operators.`,
    )
  if (type === 'repartition')
    return change('drain', `The repartition topic ${name} has other serdes.`)
  if (before.shape === '') return undefined
  return change(
    'refuse',
    `The operators that hold back results for ${name} have changed, so the pending results would be lost.`,
  )
}

/** Keeps one change for each name and action. A store that is refused is not also filled. */
export function distinctChanges(changes: readonly TopologyChange[]): readonly TopologyChange[] {
  const has = (name: string, action: string) => (change: TopologyChange) =>
    change.name === name && change.action === action
  return changes.filter(
    ({ name, action }, at) =>
      changes.findIndex(has(name, action)) === at &&
      (action === 'refuse' || !changes.some(has(name, 'refuse'))),
  )
}
