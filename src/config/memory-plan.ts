/**
 * Sizes all buffers and caches of a broker process from the available memory. The settings' defaults suit 2 GiB or more
 * per process, and are scaled down proportionally below that. An explicitly configured value is never changed.
 */
import { requestItemCountMax } from '../protocol/core/api/request-limits.ts'
import { type Settings, settings as table } from './settings.ts'

const mib = 1024 * 1024

/** With at least this much memory per process, the defaults apply unchanged. */
const fullBytes = 2048 * mib

/** The settings that size a buffer or cache outside the JavaScript heap. */
const bufferSettings = [
  'socket.memory.max.bytes',
  'queued.max.bytes',
  'log.tail.cache.bytes',
  'log.cleaner.dedupe.buffer.size',
  'remote.log.cache.bytes',
] as const

const jobStatusKey = 'share.coordinator.job.status.max.bytes'
/** The share of the heap for job statuses, if one broker has a replica of every partition of `__share_group_state`. */
const jobStatusHeapRatio = 3 / 16

/** The budgets for state that clients create. Their defaults suit `fullHeapBytes`, and scale with the heap. */
const stateSettings = ['producer.state.max.bytes', 'coordinator.state.max.bytes'] as const
const fullHeapBytes = 4096 * mib
/** The heap of a node without clients. */
const idleHeapBytes = 48 * mib

/** Every setting that the plan may lower. */
export const sizedSettings = [...bufferSettings, jobStatusKey, ...stateSettings] as const

/**
 * Heap budget for each item of a request. The most expensive items use 1 to 2 KiB while they are handled, including the
 * response. A replica uses three times as much memory, so a request can still name every partition that the process can
 * host.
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
  /** The memory available to each of the node's broker processes. */
  readonly processBytes: number
  /**
   * The heap limit of each additional broker process, in MiB. Without it, V8 would size each heap as if it were the
   * only process.
   */
  readonly brokerHeapMib: number
}

/** `isConfigured` returns whether a flag, an environment variable or the config file sets a key. */
export function planMemory(
  configured: Settings,
  isConfigured: (key: (typeof sizedSettings)[number]) => boolean,
  { totalBytes, heapBytes }: MemoryLimits,
): MemoryPlan {
  const processCount = configured['process.roles'].includes('broker')
    ? configured['broker.processes']
    : 1
  const processBytes = Math.floor(totalBytes / processCount)
  const scale = Math.min(1, processBytes / fullBytes)
  const brokerHeapMib = Math.floor(Math.min(heapBytes, Math.max(128 * mib, processBytes / 2)) / mib)
  const statusBytes =
    (jobStatusHeapRatio * brokerHeapMib * mib) /
    configured['share.coordinator.state.topic.num.partitions']
  const heapScale = Math.min(
    1,
    (brokerHeapMib * mib - idleHeapBytes) / (fullHeapBytes - idleHeapBytes),
  )
  const sized = sizedSettings
    .filter((key) => !isConfigured(key))
    .map((key) => {
      const ratio = stateSettings.some((each) => each === key) ? heapScale : scale
      const bytes =
        key === jobStatusKey ? Math.min(configured[key], statusBytes) : configured[key] * ratio
      return [key, Math.max(table[key].min, Math.floor(bytes))] as const
    })
  return { settings: { ...configured, ...Object.fromEntries(sized) }, processBytes, brokerHeapMib }
}

export interface ItemLimits {
  /** Maximum number of items in one request. */
  readonly requestCountMax: number
  /**
   * Number of items in flight at which further large requests wait. The request that reaches the limit is still
   * admitted in full.
   */
  readonly inFlightCountMax: number
}

/** The item limits of a process with this heap limit. */
export function itemLimitsOf(heapBytes: number): ItemLimits {
  const count = Math.floor(heapBytes / heapBytesPerItem)
  const requestCountMax = Math.min(requestItemCountMax, count)
  const inFlightCountMax = Math.max(count - requestCountMax, Math.floor(count / 4))
  return { requestCountMax, inFlightCountMax }
}
