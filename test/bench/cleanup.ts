/**
 * A registry of cleanup actions for clusters, child processes and directories. They run in reverse order when the
 * benchmark finishes or is interrupted.
 */

const cleanups = new Set<() => Promise<void>>()
let isInterrupted = false

/** Registers a cleanup action and returns a function that runs it at most once. Later calls wait for the first one. */
export function registerCleanup(remove: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | undefined
  const once = async (): Promise<void> => {
    running ??= remove().finally(() => cleanups.delete(once))
    await running
  }
  cleanups.add(once)
  return once
}

/** Runs all cleanup actions that are still registered. */
export async function runCleanups(): Promise<void> {
  for (const remove of [...cleanups].reverse()) {
    await remove().catch((cause: unknown) => {
      process.stderr.write(`bench: cleanup failed: ${String(cause)}\n`)
    })
  }
}

/** Installs signal handlers that clean up before the process exits. */
export function cleanUpOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (isInterrupted) return
      isInterrupted = true
      runCleanups().then(
        () => process.exit(130),
        () => process.exit(1),
      )
    })
  }
}
