/**
 * Lets any number of waits share one listener on an `AbortSignal`. Node 20 warns of a leak at the eleventh listener,
 * and a consumer has one wait per partition and per record that awaits a retry.
 */

interface SharedListener {
  readonly listener: () => void
  readonly works: Set<() => void>
}

const shared = new WeakMap<AbortSignal, SharedListener>()

/**
 * Calls `callback` when `signal` aborts, unless `offAbort` is called first. As with a listener, nothing happens if it
 * has already aborted.
 */
export function onAbort(signal: AbortSignal | undefined, work: () => void): void {
  if (signal === undefined || signal.aborted) return
  const { listener, works } = shared.get(signal) ?? share(signal)
  if (works.size === 0) signal.addEventListener('abort', listener, { once: true })
  works.add(work)
}

/** Undoes `onAbort`. Removing the last callback also removes the listener, so nothing is left on a caller's signal. */
export function offAbort(signal: AbortSignal | undefined, work: () => void): void {
  const found = signal && shared.get(signal)
  if (found?.works.delete(work) === true && found.works.size === 0)
    signal?.removeEventListener('abort', found.listener)
}

function share(signal: AbortSignal): SharedListener {
  const works = new Set<() => void>()
  const listener = (): void => {
    for (const work of works) work()
    works.clear()
  }
  const made = { listener, works }
  shared.set(signal, made)
  return made
}
