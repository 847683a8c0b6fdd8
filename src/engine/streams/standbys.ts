/** The copies of stores that this process keeps for tasks of others, so that it can take them over at once. */
import { Bell } from '../runtime/bell.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { type StoreCopy, type StoreProgress } from './store-copy.ts'

/** `reading`: it follows the changelogs. `ending`: it is told to stop. `over`: whoever ended it may have the copy. */
interface Standby {
  phase: 'reading' | 'ending' | 'over'
  readonly abort: AbortController
  copy: StoreCopy | undefined
}

/** Tasks are known by their place in the plan. */
export class Standbys {
  readonly #lifecycle: Lifecycle
  readonly #open: (task: number, signal: AbortSignal) => Promise<StoreCopy>
  readonly #kept = new Map<number, Standby>()
  readonly #changed = new Bell()

  constructor(
    lifecycle: Lifecycle,
    open: (task: number, signal: AbortSignal) => Promise<StoreCopy>,
  ) {
    this.#lifecycle = lifecycle
    this.#open = open
  }

  /** The tasks whose stores are copied here, and how far each copy is; undefined until that is known. */
  progress(): ReadonlyMap<number, StoreProgress | undefined> {
    return new Map(Array.from(this.#kept, ([task, { copy }]) => [task, copy?.progress]))
  }

  /** Begins copies for `tasks`, and ends all others except those that are about to be taken. */
  keep(tasks: ReadonlySet<number>, aboutToRun: ReadonlySet<number>): void {
    for (const [task, standby] of this.#kept) {
      if (tasks.has(task) || aboutToRun.has(task) || standby.phase !== 'reading') continue
      this.#lifecycle.spawn('end-standby', async () => {
        await (await this.#end(standby))?.close()
        this.#forget(task)
      })
    }
    for (const task of tasks) {
      if (!this.#kept.has(task) && !aboutToRun.has(task)) this.#begin(task)
    }
  }

  /** The copy, which the caller goes on with or closes; undefined when there is none. */
  async take(task: number): Promise<StoreCopy | undefined> {
    const standby = this.#kept.get(task)
    if (standby === undefined) return undefined
    if (standby.phase !== 'reading') {
      await this.#changed.until(() => this.#kept.get(task) !== standby) // its files are closed then
      return undefined
    }
    const copy = await this.#end(standby)
    this.#forget(task)
    return copy
  }

  /** Closes every copy. */
  async close(): Promise<void> {
    for (const task of [...this.#kept.keys()]) await (await this.take(task))?.close()
  }

  #begin(task: number): void {
    const abort = new AbortController()
    const standby: Standby = { phase: 'reading', abort, copy: undefined }
    this.#kept.set(task, standby)
    this.#lifecycle.spawn('standby', async () => {
      try {
        do {
          const copy = await this.#open(task, abort.signal)
          standby.copy = copy
          await copy.follow(abort.signal)
          if (!copy.isOutdated) return
          standby.copy = undefined
          await copy.close()
        } while (!abort.signal.aborted)
      } catch (cause) {
        if (abort.signal.aborted) return
        await standby.copy?.close()
        this.#forget(task)
        throw cause
      } finally {
        standby.phase = 'over'
        this.#changed.ring()
      }
    })
  }

  async #end(standby: Standby): Promise<StoreCopy | undefined> {
    standby.phase = 'ending'
    standby.abort.abort()
    await this.#changed.until(() => standby.phase === 'over')
    return standby.copy
  }

  #forget(task: number): void {
    this.#kept.delete(task)
    this.#changed.ring()
  }
}
