/**
 * Lets any number of waits share one listener on an `AbortSignal`. Adding or removing a listener scans all the
 * others, and a consumer has one wait per partition and per record that awaits a retry.
 */

interface SharedListener {
  readonly listener: () => void
  readonly callbacks: Set<() => void>
}

const shared = new WeakMap<AbortSignal, SharedListener>()

/**
 * Calls `callback` when `signal` aborts, unless `offAbort` is called first. As with a listener, nothing happens if it
 * has already aborted.
 */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): void {
  if (signal === undefined || signal.aborted) return
  const { listener, callbacks } = shared.get(signal) ?? share(signal)
  if (callbacks.size === 0) signal.addEventListener('abort', listener, { once: true })
  callbacks.add(callback)
}

/** Undoes `onAbort`. Removing the last callback also removes the listener, so nothing is left on a caller's signal. */
export function offAbort(signal: AbortSignal | undefined, callback: () => void): void {
  const found = signal && shared.get(signal)
  if (found?.callbacks.delete(callback) === true && found.callbacks.size === 0)
    signal?.removeEventListener('abort', found.listener)
}

function share(signal: AbortSignal): SharedListener {
  const callbacks = new Set<() => void>()
  const listener = (): void => {
    for (const callback of callbacks) callback()
    callbacks.clear()
  }
  const created = { listener, callbacks }
  shared.set(signal, created)
  return created
}
