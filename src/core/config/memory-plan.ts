/**
 * Sizes the buffers and caches of a broker process by the memory that it may use. This is the only place that does. The defaults of
 * the settings suit 2 GiB a process and more; with less, they shrink in proportion. A setting that was given is never changed.
 */
import { type Settings, settings as table } from './settings.ts'

const mib = 1024 * 1024

/** From this much memory for each process on, the defaults apply unchanged. */
const fullBytes = 2048 * mib

/** The settings that size a buffer or cache outside the JavaScript heap. */
export const bufferSettings = [
  'socket.memory.max.bytes',
  'queued.max.bytes',
  'log.tail.cache.bytes',
  'log.cleaner.dedupe.buffer.size',
  'remote.log.cache.bytes',
] as const

/** Heap that an item of a request takes at most while the request is served, and the same again for everything else. */
const heapBytesPerItem = 2048

export interface MemoryLimits {
  /** The limit of the container (cgroup v1 or v2), or the memory of the host if that is less. */
  readonly totalBytes: number
  /** V8's heap limit in this process. */
  readonly heapBytes: number
}

export interface MemoryPlan {
  readonly settings: Settings
  /** The part of the memory for each of the node's broker processes. */
  readonly processBytes: number
  /** The heap limit for each additional broker process, in MiB. V8 would size each as if it were alone. */
  readonly brokerHeapMib: number
}

/** `isGiven` says whether a flag, a variable or the file has set a key. */
export function planMemory(
  given: Settings,
  isGiven: (key: (typeof bufferSettings)[number]) => boolean,
  { totalBytes, heapBytes }: MemoryLimits,
): MemoryPlan {
  const processCount = given['process.roles'].includes('broker') ? given['broker.processes'] : 1
  const processBytes = Math.floor(totalBytes / processCount)
  const scale = Math.min(1, processBytes / fullBytes)
  const sized = bufferSettings
    .filter((key) => !isGiven(key))
    .map((key) => [key, Math.max(table[key].min, Math.floor(given[key] * scale))] as const)
  const brokerHeapMib = Math.floor(Math.min(heapBytes, Math.max(128 * mib, processBytes / 2)) / mib)
  return { settings: { ...given, ...Object.fromEntries(sized) }, processBytes, brokerHeapMib }
}

/** The items that the requests of a process with this heap limit may have in flight. */
export function itemBudgetOf(heapBytes: number): number {
  return Math.floor(heapBytes / heapBytesPerItem)
}
