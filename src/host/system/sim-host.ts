/**
 * Provides the two Node primitives that the simulator needs: a macrotask, and V8's microtask checkpoint, which runs all
 * pending microtasks synchronously. The checkpoint allows 7 to 11 million drains per second, compared with 59,000 for
 * one `setImmediate` per event. It does nothing when called from a microtask, hence the macrotask. `setImmediate` is
 * captured at load time, before a simulation traps the globals.
 */
import v8 from 'node:v8'

const immediate = setImmediate

/** Runs `instead` if given, and otherwise the checkpoint, when the generator is first resumed. */
type Checkpoint = (instead?: () => unknown) => Generator<never, void>

let compiled: Checkpoint | undefined

/**
 * Creates the host of `SimScheduler`. With `isFast: false` it has no checkpoint, which is slower but produces the same
 * trace hash.
 */
export function openSimHost(options: { readonly isFast: boolean } = { isFast: true }): {
  readonly immediate: (work: () => void) => void
  readonly drain?: () => void
  readonly heapSnapshot: () => string
} {
  const run = (work: () => void): void => {
    immediate(work)
  }
  if (!options.isFast) return { immediate: run, heapSnapshot }
  const checkpoint = (compiled ??= compileCheckpoint())
  return {
    immediate: run,
    heapSnapshot,
    drain: () => {
      checkpoint().next()
    },
  }
}

/** V8 serializes the snapshot synchronously when the stream is first read. */
function heapSnapshot(): string {
  const stream = v8.getHeapSnapshot()
  const chunks: Buffer[] = []
  for (let chunk: unknown = stream.read(); Buffer.isBuffer(chunk); chunk = stream.read())
    chunks.push(chunk)
  return Buffer.concat(chunks).toString()
}

/**
 * The checkpoint needs `--allow-natives-syntax`, which must not stay on in the process of a testkit user. So V8 must
 * never parse the function again. It is a generator, because V8 discards the bytecode of other functions when they are
 * idle. It takes one stack trace here, because V8 parses a function again the first time that it appears in one.
 */
function compileCheckpoint(): Checkpoint {
  const compile = (): Checkpoint => {
    const source =
      'return function* (instead) { instead ? instead() : %PerformMicrotaskCheckpoint() }'
    // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the only way to V8's checkpoint
    const checkpoint = Reflect.apply(new Function(source), undefined, []) as Checkpoint
    checkpoint(() => new Error('source positions').stack).next()
    return checkpoint
  }
  try {
    return compile() // This succeeds if the user has set the flag, which then stays set.
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause
  }
  v8.setFlagsFromString('--allow-natives-syntax')
  try {
    return compile()
  } finally {
    v8.setFlagsFromString('--no-allow-natives-syntax')
  }
}
