/**
 * Sizes the buffers and caches of a broker process by the memory that it may use. This is the only place that does. The defaults of
 * the settings suit 2 GiB a process and more; with less, they shrink in proportion. A setting that was given is never changed.
 */
import { requestItemCountMax } from '../api/request-limits.ts'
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

/**
 * Heap for each item of a request. The costliest items take 1 to 2 KiB while they are served, response included. A replica
 * takes three times as much memory, so a request can still name every partition that the process can host.
 */
const heapBytesPerItem = 4096

export interface MemoryLimits {
  /** The limit of the container (cgroup v1 or v2), or the memory of the host if that is less. */
  readonly totalBytes: number
  /** V8's heap limit in this process: the size of the old generation, if a flag sets it. */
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

export interface ItemLimits {
  /** Items of one request. */
  readonly requestCountMax: number
  /** Items in flight from which further large requests wait. The request that reaches it is still admitted whole. */
  readonly inFlightCountMax: number
}

/** The item limits of a process with this heap limit. */
export function itemLimitsOf(heapBytes: number): ItemLimits {
  const count = Math.floor(heapBytes / heapBytesPerItem)
  const requestCountMax = Math.min(requestItemCountMax, count)
  const inFlightCountMax = Math.max(count - requestCountMax, Math.floor(count / 4))
  return { requestCountMax, inFlightCountMax }
}
