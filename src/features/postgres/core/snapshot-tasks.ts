/** The transitions of a table's stored snapshot tasks: planned, started, finished. */
import { type CapturedTable, type SnapshotTask } from './tables.ts'

/** Whether a snapshot of the whole table is planned, and has yet to start. */
export function isAwaitingSnapshot({ tasks: [first] }: CapturedTable): boolean {
  return first?.scope === null && first.startOffsets === undefined
}

/** Replaces all tasks with a snapshot of the whole table. */
export function withSnapshot(table: CapturedTable): CapturedTable {
  const isFirst = isAwaitingSnapshot(table) && table.tasks[0]?.sweeps === false
  return { ...table, tasks: [{ scope: null, leafIds: table.leafIds, sweeps: !isFirst }] }
}

/** For a table without a key in Debezium's envelope, whose earlier records a truncation will supersede. */
export function withRefill(table: CapturedTable): CapturedTable {
  return { ...table, tasks: [{ scope: null, leafIds: table.leafIds, sweeps: false }] }
}

/** Adds a snapshot of some partitions. Without `leafSpans`, the topic does not say which rows were in them. */
export function withPartitionSnapshot(
  table: CapturedTable,
  scope: readonly number[],
  movedFrom: readonly number[],
): CapturedTable {
  if (scope.length === 0 || isAwaitingSnapshot(table)) return table
  if (table.leafSpans === undefined) return withSnapshot(table)
  const leafIds = scope.filter((id) => table.leafIds.includes(id))
  return { ...table, tasks: [...table.tasks, { scope, leafIds, sweeps: true, movedFrom }] }
}

/**
 * `ends` are those of the topic. With a key, the records from there on supersede the earlier ones. Without one they
 * cannot, so a task covers all records that its relations have.
 */
export function withStartedTasks(table: CapturedTable, ends: readonly number[]): CapturedTable {
  const isKeyless = table.key.length === 0
  const startOf = ({ scope, sweeps }: SnapshotTask): readonly number[] => {
    if (!isKeyless || !sweeps) return ends
    if (scope === null) return table.startOffsets
    return [Math.min(...ends, ...scope.flatMap((id) => table.leafSpans?.[id]?.from ?? []))]
  }
  const tasks = table.tasks.map((task) => ({
    ...task,
    startOffsets: task.startOffsets ?? startOf(task),
  }))
  const isNewGeneration =
    isAwaitingSnapshot(table) && !(isKeyless && table.tasks[0]?.sweeps === true)
  return isNewGeneration
    ? { ...table, tasks, generation: table.generation + 1, startOffsets: ends, leafSpans: {} }
    : { ...table, tasks }
}

/** After the last task, the topic has no rows of partitions that are gone. */
export function withoutFirstTask(table: CapturedTable): CapturedTable {
  const tasks = table.tasks.slice(1)
  if (tasks.length > 0) return { ...table, tasks }
  return {
    ...withoutSpans(
      table,
      table.retiredLeafIds.filter((id) => !table.leafIds.includes(id)),
    ),
    tasks,
    retiredLeafIds: [],
  }
}

/** For relations of which the topic has no more rows. */
export function withoutSpans(table: CapturedTable, leafIds: readonly number[]): CapturedTable {
  if (table.leafSpans === undefined) return table
  const spans = Object.entries(table.leafSpans).filter(([id]) => !leafIds.includes(Number(id)))
  return { ...table, leafSpans: Object.fromEntries(spans) }
}
