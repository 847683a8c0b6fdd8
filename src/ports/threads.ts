/**
 * The port that starts the worker threads of a Streams application, each of which runs part of it. Functions cannot be
 * sent to a thread, so each thread loads the topology module itself.
 */

export interface ThreadSpec {
  /** URL of the module whose default export is the topology. */
  readonly module: string
  /** The application's options, without functions. */
  readonly options: Readonly<Record<string, unknown>>
  readonly heard: (message: ThreadEvent) => void
}

/** Unsolicited messages from a thread. `ended` is sent exactly once, as the last message. */
export type ThreadEvent =
  | { readonly type: 'metrics'; readonly metrics: unknown }
  | { readonly type: 'event'; readonly event: unknown }
  | { readonly type: 'ended'; readonly failure: ThreadFailure | undefined }

/** An error in the form in which it is passed between threads. */
export interface ThreadFailure {
  readonly code: string
  readonly message: string
  /** `operator` and `phase` are set if the error occurred while handling a record. */
  readonly operator?: string
  readonly phase?: 'read' | 'process' | 'write'
}

/** A running thread. */
export interface Thread {
  /** Calls a method of the application in the thread. Rejects with a `ThreadFailure`. */
  readonly call: (method: string, ...args: readonly unknown[]) => Promise<unknown>
  /** Terminates the thread immediately. */
  readonly stop: () => Promise<void>
}

export interface Threads {
  readonly start: (spec: ThreadSpec) => Thread
}
