/**
 * Manages this process's standby tasks. A standby keeps a replica of the stores of a task that runs elsewhere, so that
 * failover needs almost no restoration.
 */
import { Notifier } from '../../../../runtime/notifier.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type StoreRestorer, type RestoreProgress } from '../state/store-restorer.ts'

/**
 * Phases: `reading` follows the changelogs, `ending` has been asked to stop, and `over` has stopped, so that the caller
 * can take the restorer.
 */
interface Standby {
  phase: 'reading' | 'ending' | 'over'
  readonly abort: AbortController
  copy: StoreRestorer | undefined
}

/** Tasks are identified by their index in the plan. */
export class StandbyTasks {
  readonly #lifecycle: Lifecycle
  readonly #open: (task: number, signal: AbortSignal) => Promise<StoreRestorer>
  readonly #standbys = new Map<number, Standby>()
  readonly #changed = new Notifier()

  constructor(
    lifecycle: Lifecycle,
    open: (task: number, signal: AbortSignal) => Promise<StoreRestorer>,
  ) {
    this.#lifecycle = lifecycle
    this.#open = open
  }

  /** Returns the restoration progress of each standby task. It is undefined until the end offsets are known. */
  progress(): ReadonlyMap<number, RestoreProgress | undefined> {
    return new Map(
      Array.from(this.#standbys, ([task, { copy: restorer }]) => [task, restorer?.progress]),
    )
  }

  /** Starts standbys for `tasks` and stops all others, except those that are about to become active. */
  reconcile(tasks: ReadonlySet<number>, aboutToRun: ReadonlySet<number>): void {
    for (const [task, standby] of this.#standbys) {
      if (tasks.has(task) || aboutToRun.has(task) || standby.phase !== 'reading') continue
      this.#lifecycle.spawn('end-standby', async () => {
        await (await this.#stop(standby))?.close()
        this.#remove(task)
      })
    }
    for (const task of tasks) {
      if (!this.#standbys.has(task) && !aboutToRun.has(task)) this.#start(task)
    }
  }

  /** Stops a standby and returns its restorer, which the caller must finish or close. Undefined if there is none. */
  async take(task: number): Promise<StoreRestorer | undefined> {
    const standby = this.#standbys.get(task)
    if (standby === undefined) return undefined
    if (standby.phase !== 'reading') {
      await this.#changed.until(() => this.#standbys.get(task) !== standby) // its files are closed by then
      return undefined
    }
    const restorer = await this.#stop(standby)
    this.#remove(task)
    return restorer
  }

  /** Closes all standbys. */
  async close(): Promise<void> {
    for (const task of [...this.#standbys.keys()]) await (await this.take(task))?.close()
  }

  #start(task: number): void {
    const abort = new AbortController()
    const standby: Standby = { phase: 'reading', abort, copy: undefined }
    this.#standbys.set(task, standby)
    this.#lifecycle.spawn('standby', async () => {
      try {
        do {
          const restorer = await this.#open(task, abort.signal)
          standby.copy = restorer
          await restorer.follow(abort.signal)
          if (!restorer.isOutdated) return
          standby.copy = undefined
          await restorer.close()
        } while (!abort.signal.aborted)
      } catch (cause) {
        if (abort.signal.aborted) return
        await standby.copy?.close()
        this.#remove(task)
        throw cause
      } finally {
        standby.phase = 'over'
        this.#changed.notify()
      }
    })
  }

  async #stop(standby: Standby): Promise<StoreRestorer | undefined> {
    standby.phase = 'ending'
    standby.abort.abort()
    await this.#changed.until(() => standby.phase === 'over')
    return standby.copy
  }

  #remove(task: number): void {
    this.#standbys.delete(task)
    this.#changed.notify()
  }
}
