/**
 * The writes that one attempt of a handler has started and may not have awaited. Its record counts as processed only
 * once they are acknowledged, because `sendMany` resolves before that, and a `send` need not be awaited at all.
 *
 * Invariant: each failed write is reported either to the handler while it runs, or by `close`.
 */
import { type CallOrigins } from '../../ports/call-origins.ts'
import { type SluiceError, sluiceErrorOf } from '../errors.ts'

/** Resolves when no write is pending, with the first failure that the handler has not seen. It never rejects. */
export type WritesOutcome = Promise<SluiceError | undefined>

/** A promise that knows whether the application has awaited it. */
// eslint-disable-next-line sluice/restricted-syntax -- only a subclass makes `await` call `then` and is still a promise
class WatchedPromise<T> extends Promise<T> {
  isObserved = false

  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  // eslint-disable-next-line @typescript-eslint/promise-function-async -- it overrides a synchronous method
  override then<A = T, B = never>(
    onFulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isObserved = true
    return super.then(onFulfilled, onRejected)
  }

  /** Keeps a rejection from being reported as unhandled. */
  markHandled(): void {
    super.then(undefined, () => undefined).catch(() => undefined)
  }
}

export class PendingWrites {
  #count = 0
  #failure: SluiceError | undefined
  /** The calls that failed while the handler was running, which may still await them. */
  #rejected: { readonly call: WatchedPromise<unknown>; readonly error: SluiceError }[] | undefined
  #isClosed = false
  #outcome: WritesOutcome | undefined
  #resolve: ((failure: SluiceError | undefined) => void) | undefined

  /** The writes of the handler that makes the current call. Undefined once that handler has returned. */
  static current({ origins }: { readonly origins?: CallOrigins }): PendingWrites | undefined {
    const writes = origins?.current().writes
    return writes instanceof PendingWrites && !writes.#isClosed ? writes : undefined
  }

  /** True if a write is pending or has failed. */
  get isUnsettled(): boolean {
    return this.#count > 0 || this.#failure !== undefined
  }

  /** Whether `close` could still report a failure of the writes so far. */
  get mayFail(): boolean {
    return this.isUnsettled || this.#rejected?.some(({ call }) => !call.isObserved) === true
  }

  begin(): void {
    this.#count += 1
  }

  end(failure?: SluiceError): void {
    this.#failure ??= failure
    this.#count -= 1
    if (this.#count === 0) this.#resolve?.(this.#failure)
  }

  /** Returns a failure for the handler to deal with, so that `close` does not report it. */
  takeFailure(): SluiceError | undefined {
    const failure = this.#failure
    this.#failure = undefined
    return failure
  }

  /** Tracks a call whose promise the application may ignore, and returns the promise to give to it. */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- async would hide whether the caller awaits it
  watch<T>(write: Promise<T>): Promise<T> {
    this.begin()
    const call = new WatchedPromise<T>((resolve, reject) => {
      const onWritten = (result: T): void => {
        this.end()
        resolve(result)
      }
      const onFailed = async (cause: unknown): Promise<void> => {
        await Promise.resolve() // A handler that has returned by now is closed first.
        const error = sluiceErrorOf(cause, 'the send')
        if (!this.#isClosed) (this.#rejected ??= []).push({ call, error })
        this.end(this.#isClosed ? error : undefined)
        call.markHandled()
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- a transaction rethrows what its work threw
        reject(cause)
      }
      write.then(onWritten, onFailed).catch(reject)
    })
    return call
  }

  /** Called when the handler has returned. Returns undefined if all writes have succeeded already. */
  close(): WritesOutcome | undefined {
    if (this.#isClosed) return this.#outcome
    this.#isClosed = true
    this.#failure ??= this.#rejected?.find(({ call }) => !call.isObserved)?.error
    if (!this.isUnsettled) return undefined
    this.#outcome = new Promise((resolve) => {
      if (this.#count === 0) resolve(this.#failure)
      else this.#resolve = resolve
    })
    return this.#outcome
  }
}
