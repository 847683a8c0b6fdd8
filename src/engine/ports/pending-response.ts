/**
 * The response to a request that waits, such as a produce in the purgatory or a follower's long poll. A server that
 * calls `listen` sends it in the turn in which it is ready, without a promise. Any other caller can `await` it.
 */
import { assert } from '../../base/assert.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type ResponseListener } from './transport.ts'

/** Like a promise, it ignores every result after the first. */
export class PendingResponse<T> implements PromiseLike<Outcome<T>> {
  #listener: ResponseListener<T> | undefined
  #outcome: Outcome<T> | undefined
  #fault: { readonly cause: unknown } | undefined
  #promise: Promise<Outcome<T>> | undefined

  respond(outcome: Outcome<T>): void {
    if (this.#outcome !== undefined || this.#fault !== undefined) return
    this.#outcome = outcome
    this.#listener?.onOutcome(outcome)
  }

  /** Reports a fault of this node, like a rejected promise. */
  fail(cause: unknown): void {
    if (this.#outcome !== undefined || this.#fault !== undefined) return
    this.#fault = { cause }
    this.#listener?.onFault(cause)
  }

  /**
   * Sets the only listener, and calls it at once if there is a result already. It runs in the middle of the work that
   * completes the request, so it must not start another request synchronously.
   */
  listen(listener: ResponseListener<T>): void {
    assert(this.#listener === undefined, 'a pending response got a second listener')
    this.#listener = listener
    if (this.#outcome !== undefined) listener.onOutcome(this.#outcome)
    else if (this.#fault !== undefined) listener.onFault(this.#fault.cause)
  }

  then<R = Outcome<T>, F = never>(
    onFulfilled?: ((outcome: Outcome<T>) => R | PromiseLike<R>) | null,
    onRejected?: ((cause: unknown) => F | PromiseLike<F>) | null,
  ): PromiseLike<R | F> {
    this.#promise ??= new Promise((onOutcome, onFault) => {
      this.listen({ onOutcome, onFault })
    })
    return this.#promise.then(onFulfilled, onRejected)
  }
}
