/**
 * Knows how far this process's stores are in their changelogs, also the stores on its disk whose tasks run
 * elsewhere. The coordinator hears it and gives tasks to the processes that have their stores.
 */
import { type TaskOffset } from '../../core/api/streams-groups.ts'
import { partitionIndex } from '../../base/id.ts'
import { type KeyValueStores } from '../ports/key-value-store.ts'
import { mapBounded } from '../runtime/gate.ts'
import { storedOffset } from './disk-state.ts'
import { type ChangelogEnds, type StoreProgress } from './store-copy.ts'
import { type PlannedTask } from './planned-tasks.ts'

/** Databases that are looked at together when the process starts. */
const openCountMax = 8

/** The offsets that a heartbeat tells. */
export interface ToldOffsets {
  readonly taskOffsets: readonly TaskOffset[]
  readonly taskEndOffsets: readonly TaskOffset[]
}

/** Tasks are known by their place in the plan. */
export class StorePositions {
  readonly #tasks: readonly PlannedTask[]
  /** How far the stores of each task are, as the sum of the offsets in its changelogs. */
  readonly #offsets = new Map<number, number>()

  constructor(tasks: readonly PlannedTask[]) {
    this.#tasks = tasks
  }

  /** Looks which stores are on the disk from the last time. To be called before any task begins. */
  async load(
    { open, folder }: { readonly open: KeyValueStores['open']; readonly folder: string },
    wallMs: () => number,
  ): Promise<void> {
    await mapBounded(openCountMax, this.#tasks, async ({ id, changelogs }, index) => {
      if (changelogs.size === 0) return
      const topics = new Map(Array.from(changelogs, ([store, { id: topicId }]) => [store, topicId]))
      const offset = await storedOffset({ open }, `${folder}/${id}`, { changelogs: topics, wallMs })
      if (offset !== undefined) this.#offsets.set(index, offset)
    })
  }

  /** The stores of a task include its changelogs up to these offsets. */
  reached(task: number, ends: Iterable<number>): void {
    if ((this.#tasks[task]?.changelogs.size ?? 0) > 0) this.#offsets.set(task, sumOf(ends))
  }

  /** True when the changelogs of a task end elsewhere than its stores are known to reach. False without `ends`. */
  isBehind(task: number, ends: ChangelogEnds | undefined): boolean {
    if (ends === undefined || ends.size === 0) return false
    return sumOf(ends.values()) !== (this.#offsets.get(task) ?? 0)
  }

  /** The stores of a task are gone from here. */
  forget(task: number): void {
    this.#offsets.delete(task)
  }

  /** With the copies that are being filled. */
  told(copies: ReadonlyMap<number, StoreProgress | undefined>): ToldOffsets {
    const offsets = new Map(this.#offsets)
    const ends = new Map<number, number>()
    for (const [task, progress] of copies) {
      if (progress === undefined) continue
      offsets.set(task, progress.offset)
      ends.set(task, progress.end)
    }
    return { taskOffsets: this.#listed(offsets), taskEndOffsets: this.#listed(ends) }
  }

  #listed(offsets: ReadonlyMap<number, number>): readonly TaskOffset[] {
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
