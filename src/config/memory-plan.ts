/**
 * Sizes all buffers and caches of a broker process from the available memory. The settings' defaults suit 2 GiB or more
 * per process, and are scaled down proportionally below that. An explicitly configured value is never changed.
 */
import { requestItemCountMax } from '../protocol/core/api/request-limits.ts'
import { type Settings, settings as table, type SettingKey } from './settings.ts'
import { type Setting } from './define.ts'
import { present } from '../base/assert.ts'
import { type ProcessMemory } from './setting-rules.ts'
import { isSettingKey } from './settings/topic-settings.ts'
import { featureSettingRules } from '../features/settings.ts'

const mib = 1024 * 1024

/** With at least this much memory per process, the defaults apply unchanged. */
const fullBytes = 2048 * mib

/** The budgets for state that clients create suit this heap, and scale with it. */
const fullHeapBytes = 4096 * mib
/** The heap of a node without clients. */
const idleHeapBytes = 48 * mib

type NumericKey = { [K in SettingKey]: Settings[K] extends number ? K : never }[SettingKey]
type Sizer = (configured: Settings, memory: ProcessMemory) => number

/** Sizes a buffer or cache outside the JavaScript heap. */
function buffer(key: NumericKey): readonly [string, Sizer] {
  return [key, (configured, { scale }) => configured[key] * scale]
}

/** Sizes a budget for state in the heap. */
function budget(key: NumericKey): readonly [string, Sizer] {
  return [
    key,
    (configured, { heapBytes }) =>
      configured[key] * Math.min(1, (heapBytes - idleHeapBytes) / (fullHeapBytes - idleHeapBytes)),
  ]
}

const sizers = new Map<string, Sizer>([
  buffer('socket.memory.max.bytes'),
  buffer('queued.max.bytes'),
  buffer('log.tail.cache.bytes'),
  buffer('log.cleaner.dedupe.buffer.size'),
  ...featureSettingRules.flatMap(({ sizes = {} }) => Object.entries(sizes)),
  budget('producer.state.max.bytes'),
  budget('coordinator.state.max.bytes'),
])

/** Every setting that the plan may lower. */
export const sizedSettings = [...sizers.keys()].filter(isSettingKey)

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
  isConfigured: (key: SettingKey) => boolean,
  { totalBytes, heapBytes }: MemoryLimits,
): MemoryPlan {
  const processCount = configured['process.roles'].includes('broker')
    ? configured['broker.processes']
    : 1
  const processBytes = Math.floor(totalBytes / processCount)
  const scale = Math.min(1, processBytes / fullBytes)
  const brokerHeapMib = Math.floor(Math.min(heapBytes, Math.max(128 * mib, processBytes / 2)) / mib)
  const memory = { scale, heapBytes: brokerHeapMib * mib }
  const sized = sizedSettings
    .filter((key) => !isConfigured(key))
    .map((key) => {
      const setting: Setting = table[key]
      const bytes = present(sizers.get(key), `the sizer of ${key}`)(configured, memory)
      return [key, Math.max(setting.type === 'int' ? setting.min : 0, Math.floor(bytes))] as const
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
