/**
 * Triggers V8's minor garbage collection while a program fetches at a high rate. Each response is a Buffer of up to 1
 * MiB, and V8 marks the entire heap whenever 64 MiB of Buffers have accumulated. A consumer that allocates few other
 * objects reaches that point before any minor collection frees them. This took half of its CPU time, and the cost grows
 * with the program's heap.
 */
import * as v8 from 'node:v8'
import { runInNewContext } from 'node:vm'

type Collect = (options: { readonly type: 'minor' }) => void

const collectAfterBytes = 8 * 1_048_576
const doNothing: Collect = () => undefined
let receivedBytes = 0
let collect: Collect | undefined

/** Counts the bytes of a response, and runs a minor collection after every 8 MiB. Never throws. */
export function countReceivedBytes(bytes: number): void {
  receivedBytes += bytes
  if (receivedBytes < collectAfterBytes) return
  receivedBytes = 0
  try {
    collect ??= collector()
    collect({ type: 'minor' })
  } catch {
    collect = doNothing // Runtimes other than Node lack or reject V8's flags.
  }
}

/**
 * V8 exposes `gc` to contexts that are created while `--expose-gc` is set. The program's own context is not changed.
 */
function collector(): Collect {
  const gcOfNewContext = (): Collect | undefined =>
    runInNewContext('globalThis.gc') as Collect | undefined // decoder: V8 defines it
  const exposed = gcOfNewContext()
  if (exposed !== undefined) return exposed
  v8.setFlagsFromString('--expose-gc')
  const found = gcOfNewContext()
  v8.setFlagsFromString('--no-expose-gc')
  return found ?? doNothing
}
