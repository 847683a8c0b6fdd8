/**
 * The port that tracks whether an SDK call originates inside a user's handler. If a handler closes its own consumer,
 * the close must not wait for that handler, or the two would deadlock. And a record's commit waits for its handler's writes.
 */

export interface CallOrigin {
  /** The consumers whose handlers are on the call path. There are several when one handler runs another consumer. */
  readonly owners: ReadonlySet<object>
  /** Tracks the writes of the innermost handler. */
  readonly writes?: object
}

export interface CallOrigins {
  /** Runs `work` with this origin, which propagates across `await` to everything that it calls. */
  readonly within: <A extends readonly unknown[], R>(
    origin: CallOrigin,
    work: (...args: A) => R,
    ...args: A
  ) => R
  /** Returns the origin of the current call, which has no owners outside handlers. */
  readonly current: () => CallOrigin
}
