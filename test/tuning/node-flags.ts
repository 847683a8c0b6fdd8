/** Command-line flags that lower the CPU time of the processes that checks start. */

/**
 * For CPU-bound work. Both cores are busy, so V8's background threads take their time from other tests. Collect garbage
 * rarely and on the main thread, keep compiled code, and optimise only the hottest functions.
 */
export const computingFlags: readonly string[] = [
  '--min-semi-space-size=32',
  '--initial-old-space-size=512',
  '--external-memory-accounted-in-global-limit',
  '--single-threaded-gc',
  '--no-flush-bytecode',
  '--invocation-count-for-maglev=1000',
  '--invocation-count-for-turbofan=20000',
]

/** For a program that imports the sources. */
export const fastResolveFlag = `--import=${new URL('fast-resolve.ts', import.meta.url).href}`
