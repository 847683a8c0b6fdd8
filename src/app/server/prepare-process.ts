/** Tunes the Node.js runtime of a node. It is loaded before any other module, so it imports almost nothing. */
import { enableCompileCache } from 'node:module'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { isTestedNode } from '../../host/system/node-version.ts'

const delayMsMax = 2 ** 31 - 1

/**
 * Enables the compile cache, and makes the thread pool large enough for file I/O to run alongside compression. Call it
 * before loading the server's modules, because the pool's size is fixed at its first use.
 */
export function prepareProcess(): void {
  process.env['UV_THREADPOOL_SIZE'] ??= '16'
  enableCompileCache()
}

/**
 * Sets V8's heap and compiler flags. Call it after loading the server's modules: V8 rejects code that was cached under
 * other flags, which includes Node's built-in modules and everything that the CLI has cached.
 * - The heap may grow to 1.8 times the live memory. With 1 MiB frames passing through a small heap, V8's own factor runs
 *   a full collection every 40 MB. With a factor of 2.5, a broker with 200 busy partitions exceeds 450 MB resident.
 * - The young generation is collected when a quarter full. Under load it grows to 2 × 64 MiB, and the pages that are
 *   never touched do not become resident.
 * - V8's memory reducer waits for 24 days. After a period of load, it would discard the hidden classes of all short-lived
 *   objects, and with them the optimized code of the request path. Do not lower `--memory-reducer-gc-count` instead: V8
 *   aborts the process if the reducer is running then.
 * - An inline cache tracks ten hidden classes instead of four. Node's stream code sees more than four kinds of socket
 *   and HTTP/2 stream, and would look up each of their properties in a shared table.
 */
export function tuneV8(): void {
  if (!isTestedNode) return
  setFlagsFromString('--heap-growing-percent=80')
  setFlagsFromString('--minor-gc-task-trigger=25')
  setFlagsFromString(`--memory-reducer-delay-ms=${delayMsMax}`)
  setFlagsFromString(`--gc-memory-reducer-start-delay-ms=${delayMsMax}`)
  setFlagsFromString('--max-valid-polymorphic-map-count=10')
}

/**
 * Collects the garbage from startup. V8 does not collect while idle, so an idle node would keep it: 146 MB resident
 * instead of 117 MB, measured on three nodes 14 s after their start.
 */
export function releaseStartMemory(): void {
  if (!isTestedNode) return
  setFlagsFromString('--expose-gc')
  const collect: unknown = runInNewContext('gc')
  setFlagsFromString('--no-expose-gc')
  if (typeof collect !== 'function') return
  Reflect.apply(collect, undefined, [{ type: 'major', execution: 'sync', flavor: 'last-resort' }])
}
