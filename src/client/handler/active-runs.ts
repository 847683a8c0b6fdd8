/**
 * The calls of `run` that are in progress on one client. A handler that closes the client cannot wait for the result,
 * because closing waits for that handler. Its `run` waits instead, so that a failure reaches the application.
 */

interface RunOwner {
  readonly isCalledByHandler: () => boolean
}

interface ActiveRun {
  readonly owner: RunOwner
  closing?: Promise<void>
}

export class ActiveRuns {
  readonly #active = new Set<ActiveRun>()

  /** Calls `run`, and then waits for a `close` of the client that one of its handlers has started. */
  async track(owner: RunOwner, run: () => Promise<void>): Promise<void> {
    const active: ActiveRun = { owner }
    this.#active.add(active)
    try {
      await run()
    } finally {
      this.#active.delete(active)
    }
    // Inside the handler of another run, waiting would deadlock. That run waits instead.
    if (!this.isCalledByHandler()) await active.closing
  }

  isCalledByHandler(): boolean {
    return this.#callers().length > 0
  }

  /** Leaves the result of `closing` to the runs whose handler makes this call. */
  adopt(closing: Promise<void>): void {
    closing.catch(() => undefined) // `track` reports it, unless its run has an error of its own
    for (const active of this.#callers()) active.closing ??= closing
  }

  #callers(): readonly ActiveRun[] {
    return [...this.#active].filter(({ owner }) => owner.isCalledByHandler())
  }
}
