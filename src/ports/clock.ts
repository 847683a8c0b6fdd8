/**
 * The port for time. Monotonic time drives all deadlines and leases. Wall-clock time may jump, and is used only for
 * timestamps in records and logs.
 */

/** A pending timer. Cancelling it twice, or after it has fired, does nothing. */
export interface Timer {
  readonly cancel: () => void
}

/** The only source of time and timers for portable code. */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin. May be fractional. */
  readonly nowMs: () => number
  /** Integer milliseconds since the Unix epoch. May jump. In a node, the cluster time replaces a wrong host clock. */
  readonly wallMs: () => number
  /**
   * Present only in a node. Returns undefined while `wallMs` is unconfirmed (`cluster/clock/core`), and is fit only for
   * timestamps. Otherwise returns the offset that `wallMs` had from the long-term clock when it was confirmed. Earlier
   * readings are void.
   */
  readonly confirmedOffsetMs?: () => number | undefined
  /** Present only in a node: the host's wall clock, even if it is wrong. */
  readonly hostMs?: () => number
  /** Runs `work` once after `delayMs`. With 0 it runs after the I/O that is ready now, and never synchronously. */
  readonly after: (delayMs: number, work: () => void) => Timer
  /**
   * The same clock with timers that do not keep the process alive. Absent where process exit does not apply, as in the
   * simulator.
   */
  readonly background?: Clock
  /** Present only in the testkit, which can skip idle time. See `runtime/skipped-time.ts`. */
  readonly skips?: {
    /** The long-term clock, whose `nowMs` and timers count skipped time. */
    readonly clock: Clock
    /** Until cancelled, `msMax` is called before each skip and returns how much time may be skipped. */
    readonly limit: (msMax: () => number) => Timer
  }
  /** Present only for clients on the testkit's virtual clock, where application code still uses the host's. */
  readonly virtual?: {
    /** Runs an attempt of a handler. The clock slows down while the handler waits for real timers or I/O. */
    readonly runHandler: <T>(attempt: () => Promise<T>, hasTimeLimit: boolean) => Promise<T>
    /** Text to append to the rejection of a time, if the host's date may be the cause. Otherwise empty. */
    readonly adviceFor: (timeMs: number) => string
    /** Called with the `deliverAtMs` of each scheduled record. */
    readonly observeDueTime: (timeMs: number) => void
  }
}
