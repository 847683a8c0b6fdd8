/**
 * Lets any number of waits share one listener on a signal. Node 20 warns of a leak at the eleventh listener, and a consumer has a
 * wait for each partition and for each record that is to be tried again.
 */

interface SharedListener {
  readonly listener: () => void
  readonly works: Set<() => void>
}

const shared = new WeakMap<AbortSignal, SharedListener>()

/** Calls `work` when `signal` aborts, unless `offAbort` comes first. As with a listener, a signal that has aborted calls nothing. */
export function onAbort(signal: AbortSignal | undefined, work: () => void): void {
  if (signal === undefined || signal.aborted) return
  const { listener, works } = shared.get(signal) ?? share(signal)
  if (works.size === 0) signal.addEventListener('abort', listener, { once: true })
  works.add(work)
}

/** Undoes `onAbort`. The last wait takes the listener with it: a caller's signal keeps nothing after a call. */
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
