/**
 * Writes the state of the commit mark to its file: when a caller needs it to be durable, and otherwise within 100 ms of
 * a change. One write is in flight at a time, and the requests that arrive during it share the next one. A directory
 * that accepts appends writes ten times per second, so the background path runs on callbacks.
 */
import { type Clock, type Timer } from '../../../ports/clock.ts'
import { type WriteListener } from '../../../ports/file-store.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { type TwoSlotFile } from './two-slot-file.ts'
import { type WriteGuard } from './write-guard.ts'

const delayMs = 100

export interface MarkWriterDeps<S> {
  readonly file: TwoSlotFile
  readonly clock: Clock
  readonly guard: WriteGuard
  /** Returns the same object until the state changes. */
  readonly state: () => S
  readonly encode: (state: S) => Uint8Array
}

export class MarkWriter<S> {
  readonly #deps: MarkWriterDeps<S>
  /** Notified when a write has completed or failed. */
  readonly #ended = new Notifier()
  #written: S
  /** The requests for the next write. */
  #waiting: WriteListener[] = []
  #needsBothSlots = false
  #isWriting = false
  #isInBackground = false
  #timer: Timer | undefined

  constructor(written: S, deps: MarkWriterDeps<S>) {
    this.#written = written
    this.#deps = deps
  }

  /** The last state that is durable. */
  get written(): S {
    return this.#written
  }

  /** Makes the current state durable, in one slot or in both. */
  async write(slots: 'one' | 'both'): Promise<void> {
    this.#needsBothSlots ||= slots === 'both'
    const failure = await new Promise<unknown>(this.#request)
    if (failure !== undefined) throw failure as Error
  }

  /** Schedules a background write after a change of the state. */
  writeSoon(): void {
    if (this.#isInBackground && !this.#isWriting)
      this.#timer ??= this.#deps.clock.after(delayMs, this.#onTimer)
  }

  /** Allows background writes until `signal` aborts. Their failure is reported through the write guard. */
  async run(signal: AbortSignal): Promise<void> {
    this.#isInBackground = true
    if (this.#deps.state() !== this.#written) this.writeSoon()
    await new Notifier().wait({ signal })
    this.#isInBackground = false
    this.#timer?.cancel()
    await this.#ended.until(() => !this.#isWriting)
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined
    if (this.#deps.state() !== this.#written) this.#request(ignore)
  }

  readonly #request = (listener: WriteListener): void => {
    this.#waiting.push(listener)
    if (!this.#isWriting) this.#writeNext()
  }

  #writeNext(): void {
    const { file, guard, encode } = this.#deps
    const state = this.#deps.state()
    const onWritten = this.#onWritten.bind(this, state, this.#waiting)
    const isBoth = this.#needsBothSlots
    this.#waiting = []
    this.#needsBothSlots = false
    this.#isWriting = true
    if (guard.failure() !== undefined) onWritten(guard.failure())
    else if (isBoth) file.writeBoth(encode(state)).then(onWritten, onWritten)
    else file.submit(encode(state), onWritten)
  }

  #onWritten(state: S, listeners: readonly WriteListener[], failure?: unknown): void {
    if (failure === undefined) this.#written = state
    else this.#deps.guard.fail(failure)
    this.#isWriting = false
    for (const listener of listeners) listener(failure)
    if (this.#waiting.length > 0) this.#writeNext()
    else if (failure === undefined && this.#deps.state() !== state) this.writeSoon()
    this.#ended.notify()
  }
}

function ignore(): void {
  // A failed write fails the directory.
}
