/**
 * Makes `done` and `commit` in a `for await` loop wait for `sendMany`. The body of a loop cannot be told from other
 * code, so every `sendMany` of the client counts, except those of handlers.
 *
 * Invariant: marks take effect in call order, each after the writes that were started before it.
 */
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type SluiceError } from '../errors.ts'
import { PendingWrites, type WritesOutcome } from '../handler/pending-writes.ts'

export class LoopWrites {
  /** The writes since the last mark. */
  current = new PendingWrites()
  readonly #loops: ClusterView['loops']
  readonly #onFailure: (error: SluiceError) => void
  /** Resolves when the deferred marks have taken effect or were dropped. */
  #deferred: WritesOutcome | undefined

  /** `onFailure` must make the records of the dropped marks unfinished again. */
  constructor({ loops }: ClusterView, onFailure: (error: SluiceError) => void) {
    this.#loops = loops
    this.#onFailure = onFailure
  }

  /** Records may be marked after their loop has ended, so this lasts until `run` or `close`. */
  start(): void {
    this.#loops.add(this)
  }

  stop(): void {
    this.#loops.delete(this)
    this.current = new PendingWrites()
  }

  /** Returns false if the mark need not wait. */
  defer(mark: () => void): boolean {
    if (this.#deferred === undefined && !this.current.isUnsettled) return false
    const written = this.current.close()
    this.current = new PendingWrites()
    const deferred = this.#markAfter(this.#deferred, written, mark).finally(() => {
      if (this.#deferred === deferred) this.#deferred = undefined
    })
    this.#deferred = deferred
    return true
  }

  /** Waits for the deferred marks. Rejects if a write has failed. */
  async marked(): Promise<void> {
    const failure = await this.#deferred
    if (failure !== undefined) throw failure
  }

  async #markAfter(
    earlier: WritesOutcome | undefined,
    written: WritesOutcome | undefined,
    mark: () => void,
  ): WritesOutcome {
    const reported = await earlier
    if (reported !== undefined) return reported
    const failure = await written
    if (failure === undefined) mark()
    else this.#onFailure(failure)
    return failure
  }
}
