/** An abortable sleep on the `Clock` port. */
import { type Clock } from '../ports/clock.ts'
import { offAbort, onAbort } from './on-abort.ts'

/** Resolves after `ms`, or early when `signal` aborts. */
// eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every wait
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve()
  return new Promise<void>((resolve) => {
    const wake = (): void => {
      timer.cancel()
      offAbort(signal, wake)
      resolve()
    }
    const timer = clock.after(ms, wake)
    onAbort(signal, wake)
  })
}
