/**
 * The response to a request that waits, such as a produce in the purgatory or a follower's long poll. Real and simulated
 * servers use `serveRequest`, and send it in the turn in which it is ready. Any other caller can `await` it.
 */
import { assert } from '../base/assert.ts'
import { type ApiName, type Apis } from '../protocol/core/api/apis.ts'
import { type Outcome } from '../protocol/core/api/error-code.ts'
import { type RequestContext } from '../protocol/core/api/request-context.ts'
import { type RequestHandler } from './request-handler.ts'
import { type ResponseListener } from './transport.ts'

/** The listeners that are running in the middle of the work that completed their requests. */
let runningListenerCount = 0

/**
 * Passes a request to a handler, and its result to `listener`, which may be before this function returns. The listener may
 * run while the broker is completing other requests, so it must not start another request synchronously.
 */
export function serveRequest<A extends ApiName>(
  handler: RequestHandler,
  call: { readonly api: A; readonly request: Apis[A]['request']; readonly context: RequestContext },
  listener: ResponseListener<Apis[A]['response']>,
): void {
  assert(runningListenerCount === 0, 'a request started in the listener of a pending response')
  const handled = handler.handle(call.api, call.request, call.context)
  if (handled instanceof PendingResponse) handled.listen(listener)
  else handled.then(listener.onOutcome, listener.onFault)
}

/** Like a promise, it ignores every result after the first. */
export class PendingResponse<T> implements PromiseLike<Outcome<T>> {
  #listener: ResponseListener<T> | undefined
  #outcome: Outcome<T> | undefined
  #fault: { readonly cause: unknown } | undefined
  #promise: Promise<Outcome<T>> | undefined

  respond(outcome: Outcome<T>): void {
    if (this.#outcome !== undefined || this.#fault !== undefined) return
    this.#outcome = outcome
    this.#notify()
  }

  /** Reports a fault of this node, like a rejected promise. */
  fail(cause: unknown): void {
    if (this.#outcome !== undefined || this.#fault !== undefined) return
    this.#fault = { cause }
    this.#notify()
  }

  /** Sets the only listener, and calls it at once if there is a result already. */
  listen(listener: ResponseListener<T>): void {
    assert(this.#listener === undefined, 'a pending response got a second listener')
    this.#listener = listener
    this.#notify()
  }

  #notify(): void {
    runningListenerCount += 1
    try {
      if (this.#outcome !== undefined) this.#listener?.onOutcome(this.#outcome)
      else if (this.#fault !== undefined) this.#listener?.onFault(this.#fault.cause)
    } finally {
      runningListenerCount -= 1
    }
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
