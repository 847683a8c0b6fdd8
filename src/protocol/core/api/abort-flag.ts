/** An abort flag with listeners, without the event objects and option checks of an `AbortSignal`. */
import { type AbortSource } from './request-context.ts'

export class AbortFlag implements AbortSource {
  aborted = false
  /** Most requests have one listener, which needs no set. If present, it is older than those in `#listeners`. */
  #first: (() => void) | undefined
  /** A request may add one listener for each of its partitions. */
  #listeners: Set<() => void> | undefined

  addEventListener(_: 'abort', listener: () => void): void {
    if (this.#first === undefined && this.#listeners === undefined) this.#first = listener
    else if (listener !== this.#first) (this.#listeners ??= new Set()).add(listener)
  }

  removeEventListener(_: 'abort', listener: () => void): void {
    if (listener === this.#first) this.#first = undefined
    else this.#listeners?.delete(listener)
  }

  abort(): void {
    if (this.aborted) return
    this.aborted = true
    this.#first?.()
    for (const listener of this.#listeners ?? []) listener()
  }
}

/** Converts a source to a real signal. Do not use it on a long-lived flag, which would keep each result alive. */
export function signalOf(source: AbortSource): AbortSignal {
  if (isSignal(source)) return source
  const controller = new AbortController()
  if (source.aborted) controller.abort()
  else source.addEventListener('abort', controller.abort.bind(controller))
  return controller.signal
}

function isSignal(source: AbortSource): source is AbortSignal {
  return 'throwIfAborted' in source
}
