/**
 * How the SDK treats the large Buffers of fetch responses: when V8 collects them, how glibc reuses their memory, and
 * that no transfer detaches them.
 */
import * as v8 from 'node:v8'
import { runInNewContext } from 'node:vm'
import { isMarkedAsUntransferable, markAsUntransferable } from 'node:worker_threads'

type Collect = (options: { readonly type: 'minor' }) => void

const collectAfterBytes = 8 * 1_048_576

const largestBytes = 32 * 1_048_576 - 65_536

const doNothing: Collect = () => undefined
let receivedBytes = 0
let collect: Collect | undefined

/**
 * Counts the bytes of a response, and runs a minor collection after every 8 MiB. Never throws.
 *
 * Each response is a Buffer of up to 1 MiB, and V8 marks the entire heap whenever 64 MiB of Buffers have accumulated. A
 * consumer that allocates few other objects reaches that point before any minor collection frees them. This took half
 * of its CPU time, and the cost grows with the program's heap.
 */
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

let isKept = false

/**
 * Makes glibc keep the memory of large freed Buffers instead of returning it to the OS. Otherwise every fetch response
 * lands in fresh pages, and faulting a page in costs more than filling it. When consuming 1 KiB records, this leaves a
 * third of the page faults and gives 10 to 20% more records per second.
 *
 * glibc keeps blocks up to the size of the largest one freed so far (`M_MMAP_THRESHOLD`), so this function allocates
 * such a block and frees it without touching its pages. The process retains up to 64 MiB. With other C libraries this
 * has no effect.
 */
export function keepFreedMemory(): void {
  if (isKept) return
  isKept = true
  new ArrayBuffer(largestBytes).transfer(0)
}

/**
 * Protects a buffer that many records share from being detached by a transfer to a worker thread.
 *
 * A buffer that a native package allocated, such as the output of lz4, is already marked. Marking it again stops Node
 * from detaching it at exit, which aborts the process.
 */
export function markUntransferable(buffer: ArrayBufferLike): void {
  if (!isMarkedAsUntransferable(buffer)) markAsUntransferable(buffer)
}
