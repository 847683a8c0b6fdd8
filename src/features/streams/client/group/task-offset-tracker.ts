/**
 * Tracks the changelog offsets of this process's stores, including stores on disk whose tasks run elsewhere. Heartbeats
 * report these task offsets (KIP-1071), so that the coordinator can assign each task to a process that already has its
 * state.
 */
import { type TaskOffset } from '../../../../protocol/core/api/streams-tasks.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { type KeyValueStores } from '../../../../ports/key-value-store.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { storedOffset } from '../state/disk-state.ts'
import { type ChangelogEnds, type RestoreProgress } from '../state/store-restorer.ts'
import { type PlannedTask } from '../plan/task-plan.ts'

/** The number of databases that are opened concurrently at startup. */
const openCountMax = 8

/** The offsets that a heartbeat reports. */
export interface ReportedOffsets {
  readonly taskOffsets: readonly TaskOffset[]
  readonly taskEndOffsets: readonly TaskOffset[]
}

/** Tasks are identified by their index in the plan. */
export class TaskOffsetTracker {
  readonly #tasks: readonly PlannedTask[]
  /** The sum of each task's changelog offsets. */
  readonly #offsets = new Map<number, number>()

  constructor(tasks: readonly PlannedTask[]) {
    this.#tasks = tasks
  }

  /** Reads the checkpoints that an earlier run left on disk. Call this before any task starts. */
  async load(
    { open, directory }: { readonly open: KeyValueStores['open']; readonly directory: string },
    wallMs: () => number,
  ): Promise<void> {
    await mapBounded(openCountMax, this.#tasks, async ({ id, changelogs }, index) => {
      if (changelogs.size === 0) return
      const topics = new Map(Array.from(changelogs, ([store, { id: topicId }]) => [store, topicId]))
      const offset = await storedOffset({ open }, `${directory}/${id}`, {
        changelogs: topics,
        wallMs,
      })
      if (offset !== undefined) this.#offsets.set(index, offset)
    })
  }

  /** Records that a task's stores are complete up to these changelog offsets. */
  update(task: number, ends: Iterable<number>): void {
    if ((this.#tasks[task]?.changelogs.size ?? 0) > 0) this.#offsets.set(task, sumOf(ends))
  }

  /** True if a task's changelog end offsets differ from its tracked offsets. False if `ends` is undefined. */
  isBehind(task: number, ends: ChangelogEnds | undefined): boolean {
    if (ends === undefined || ends.size === 0) return false
    return sumOf(ends.values()) !== (this.#offsets.get(task) ?? 0)
  }

  /** Forgets a task whose stores no longer exist in this process. */
  remove(task: number): void {
    this.#offsets.delete(task)
  }

  /** Returns the offsets for a heartbeat, including the progress of the standby tasks. */
  report(standbys: ReadonlyMap<number, RestoreProgress | undefined>): ReportedOffsets {
    const offsets = new Map(this.#offsets)
    const ends = new Map<number, number>()
    for (const [task, progress] of standbys) {
      if (progress === undefined) continue
      offsets.set(task, progress.offset)
      ends.set(task, progress.end)
    }
    return { taskOffsets: this.#toTaskOffsets(offsets), taskEndOffsets: this.#toTaskOffsets(ends) }
  }

  #toTaskOffsets(offsets: ReadonlyMap<number, number>): readonly TaskOffset[] {
    return [...offsets].flatMap(([index, offset]) => {
      const task = this.#tasks[index]
      if (task === undefined) return []
      const partition = partitionIndex(task.partition)
      return [{ subtopologyId: String(task.part.id), partition, offset }]
    })
  }
}

function sumOf(offsets: Iterable<number>): number {
  return [...offsets].reduce((total, offset) => total + offset, 0)
}
