/**
 * Has V8 collect its young objects while a program fetches much. Each answer is a Buffer of up to 1 MiB, and V8 marks the
 * whole heap whenever 64 MiB of Buffers have gathered. A consumer that makes few other objects gets there before any
 * collection of young objects has freed them: that was half of its processor time, and it grows with the program's heap.
 */
import * as v8 from 'node:v8'
import { runInNewContext } from 'node:vm'

type Collect = (options: { readonly type: 'minor' }) => void

const collectAfterBytes = 8 * 1_048_576
const doNothing: Collect = () => undefined
let receivedBytes = 0
let collect: Collect | undefined

/** Counts the bytes of an answer, and collects after every 8 MiB of them. Never throws. */
export function noteReceived(bytes: number): void {
  receivedBytes += bytes
  if (receivedBytes < collectAfterBytes) return
  receivedBytes = 0
  try {
    collect ??= collector()
    collect({ type: 'minor' })
  } catch {
    collect = doNothing // other runtimes than Node lack V8's flags, or refuse them
  }
}

/** V8 gives its collector to contexts that are made while a flag is set. The program's own context does not change. */
function collector(): Collect {
  const ofNewContext = (): Collect | undefined =>
    runInNewContext('globalThis.gc') as Collect | undefined // decoder: V8 defines it
  const exposed = ofNewContext()
  if (exposed !== undefined) return exposed
  v8.setFlagsFromString('--expose-gc')
  const found = ofNewContext()
  v8.setFlagsFromString('--no-expose-gc')
  return found ?? doNothing
}
