/** Reads how much memory this process may use, for `config/memory-plan.ts`. */
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { type MemoryLimits } from '../../../config/memory-plan.ts'
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

/** Without a limit, `containerBytes` is 0 or beyond any host's memory. */
export function memoryLimits(containerBytes = containerLimitBytes()): MemoryLimits {
  const totalBytes = containerBytes > 0 ? Math.min(containerBytes, totalmem()) : totalmem()
  const heapBytes = Math.min(getHeapStatistics().heap_size_limit, oldGenerationBytes())
  return { totalBytes, heapBytes }
}

/** Node's figure also covers the soft limit of cgroup v1. It is 0 if there is none. */
function containerLimitBytes(): number {
  return Math.min(cgroupLimitBytes(), ...[process.constrainedMemory()].filter((bytes) => bytes > 0))
}

/**
 * The value of `--max-old-space-size`, or infinity. V8's own figure adds the young generation, which is 192 MiB on a large host
 * however small the flag is, and which cannot keep a request.
 */
function oldGenerationBytes(): number {
  const flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ')
  const mib = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1] ?? 0)
  return mib > 0 ? mib * 1024 * 1024 : Infinity
}

// Finds the lowest memory limit on this process's cgroup and its ancestors. Node reads only the process's own cgroup,
// which misses a limit on a systemd slice or on a pod.

/** Returns infinity without a limit. `root` is prepended to every path. */
export function cgroupLimitBytes(root = ''): number {
  const read = (path: string): string => {
    try {
      return readFileSync(root + path, 'utf8')
    } catch {
      return '' // Not Linux, or a cgroup without this file.
    }
  }
  const groups = read('/proc/self/cgroup')
  const limits = read('/proc/self/mountinfo')
    .split('\n')
    .flatMap((mount) => limitFilesOf(mount, groups))
    // `max` and an empty file give no match. In v1, `memory.stat` has the limit of ancestors that are not mounted.
    .map((path) => /^(?:hierarchical_memory_limit )?(\d+)$/m.exec(read(path))?.[1])
    .map(Number)
  return Math.min(...limits.filter((bytes) => bytes > 0))
}

/** The files with limits in one line of `mountinfo`, from the mount point down to this process's cgroup. */
function limitFilesOf(mount: string, groups: string): readonly string[] {
  const [, top = '', mountPoint = '', type, options = ''] =
    /^\S+ \S+ \S+ (\S+) (\S+) .*- (cgroup2?) \S+ (\S+)$/.exec(mount) ?? []
  const isV2 = type === 'cgroup2'
  if (!isV2 && !options.split(',').includes('memory')) return []
  const [, own] =
    (isV2 ? /^0::(.*)$/m : /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m).exec(groups) ?? []
  if (own === undefined) return []
  // A container often has only its own part of the hierarchy mounted.
  const names = posix.relative(unescaped(top), own).split('/').filter(Boolean)
  if (names[0] === '..') return []
  const files = isV2 ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes', 'memory.stat']
  return Array.from({ length: names.length + 1 }, (_, depth) => names.slice(0, depth)).flatMap(
    (path) => files.map((file) => posix.join(unescaped(mountPoint), ...path, file)),
  )
}

/** `mountinfo` writes spaces and backslashes as octal escapes. */
function unescaped(path: string): string {
  return path.replaceAll(/\\([0-7]{3})/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 8)),
  )
}
