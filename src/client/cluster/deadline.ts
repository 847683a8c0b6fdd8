/** Deadlines and cancellation for SDK calls. Every wait ends at its deadline or when its signal aborts. */
import { type Clock } from '../../ports/clock.ts'
import { offAbort, onAbort } from '../../runtime/on-abort.ts'
import { SluiceError } from '../errors.ts'
import { type CallOptions } from '../records.ts'

/**
 * After application code has run for this long, the SDK yields to the event loop so that timers and sockets are served.
 */
export const handlerSliceMs = 20

/** The time and the signal that end a call, whatever its progress. */
export interface Deadline {
  /** On the monotonic clock. */
  readonly atMs: number
  readonly signal?: AbortSignal
}

/** The deadline of a call that starts now. */
export function deadlineOf(clock: Clock, options: CallOptions, defaultMs: number): Deadline {
  const atMs = clock.nowMs() + (options.timeoutMs ?? defaultMs)
  return options.signal === undefined ? { atMs } : { atMs, signal: options.signal }
}

/** A signal that aborts when either of two signals does. Call `release` when it is no longer needed. */
export interface CombinedSignal {
  readonly signal: AbortSignal
  readonly release: () => void
}

/** Combines an internal signal with the caller's optional signal. */
export function combineSignals(ours: AbortSignal, theirs: AbortSignal | undefined): CombinedSignal {
  if (theirs === undefined) return { signal: ours, release: () => undefined }
  const combined = new AbortController()
  const abort = (): void => {
    combined.abort()
  }
  if (ours.aborted || theirs.aborted) abort()
  onAbort(ours, abort)
  onAbort(theirs, abort)
  return {
    signal: combined.signal,
    release: () => {
      offAbort(ours, abort)
      offAbort(theirs, abort)
    },
  }
}

/** Milliseconds left, at least `minMs`. */
export function remainingMs(clock: Clock, deadline: Deadline, minMs = 0): number {
  return Math.max(minMs, deadline.atMs - clock.nowMs())
}

/** Throws `CANCELLED` or `TIMED_OUT` if the call has ended. `why` supplies the cause of a timeout. */
export function checkDeadline(
  clock: Clock,
  deadline: Deadline,
  { what, why }: { readonly what: string; readonly why?: () => unknown },
): void {
  if (deadline.signal?.aborted === true) throw cancelled(what, 'refused')
  if (clock.nowMs() >= deadline.atMs) throw timedOut(what, 'refused', why?.())
}

/**
 * Awaits `work`, but rejects at the deadline or on cancellation. The work itself continues. `outcome` is the outcome of
 * that error, and `why` is called at the deadline for the cause of the delay.
 */
export async function withDeadline<T>(
  work: Promise<T>,
  deadline: Deadline,
  ending: {
    readonly clock: Clock
    readonly what: string
    readonly outcome: 'refused' | 'unknown'
    readonly why?: () => unknown
  },
): Promise<T> {
  const { clock, what, outcome, why } = ending
  const { signal } = deadline
  return new Promise<T>((resolve, reject) => {
    const finish = (): void => {
      timer?.cancel()
      offAbort(signal, abort)
    }
    const abort = (): void => {
      finish()
      reject(cancelled(what, outcome))
    }
    const timer = Number.isFinite(deadline.atMs)
      ? clock.after(remainingMs(clock, deadline), () => {
          finish()
          reject(timedOut(what, outcome, why?.()))
        })
      : undefined
    onAbort(signal, abort)
    if (signal?.aborted === true) abort()
    work.then(
      (value) => {
        finish()
        resolve(value)
      },
      (cause: unknown) => {
        finish()
        reject(cause instanceof Error ? cause : new Error(String(cause)))
      },
    )
  })
}

/** The error of a call whose signal aborted. */
export function cancelled(what: string, outcome: 'refused' | 'unknown'): SluiceError {
  return new SluiceError('CANCELLED', `${what} was cancelled`, { outcome })
}

/** The error of a call that timed out. */
export function timedOut(
  what: string,
  outcome: 'refused' | 'unknown',
  cause?: unknown,
): SluiceError {
  const because = cause instanceof Error ? `: ${cause.message}` : ''
  return new SluiceError('TIMED_OUT', `${what} timed out${because}`, { outcome, cause })
}
