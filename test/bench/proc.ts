/** Reads the CPU time and the memory of a process from Linux's /proc. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'

const clockTicksPerSecond = 100

/** Total CPU seconds that the processes have used, across all threads. */
export function cpuSeconds(pids: readonly (number | string)[]): number {
  return pids.reduce<number>((total, pid) => total + statSeconds(pid, 11), 0)
}

/** Total CPU seconds of this process's children that have exited, and of their children. */
export function exitedChildrenSeconds(): number {
  return statSeconds('self', 13)
}

/** Total CPU seconds of a process's children, whether they run or have exited. */
export function childrenSeconds(pid: number): number {
  try {
    return cpuSeconds(childrenOf(pid)) + statSeconds(pid, 13)
  } catch (error) {
    // A child that has exited meanwhile is in the second term of the next attempt.
    if (!existsSync(`/proc/${pid}`)) throw error
    return childrenSeconds(pid)
  }
}

/** The sum of a user time in `stat` and the system time that follows it. */
function statSeconds(pid: number | string, field: number): number {
  const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[field]) + Number(fields[field + 1])) / clockTicksPerSecond
}

/**
 * Total bytes that the host has written to its disks. The counter of a process would be misleading, because it counts
 * a whole large page for every small write.
 */
export function writtenBytes(): number {
  return Number(/^pgpgout (\d+)/m.exec(readFileSync('/proc/vmstat', 'utf8'))?.[1]) * 1024
}

/** CPU seconds of the JIT compiler threads of JVMs. Other processes have none. */
export function compilerSeconds(pids: readonly number[]): number {
  const threads = pids.flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((id) => `${pid}/task/${id}`),
  )
  return cpuSeconds(
    threads.filter((thread) => {
      try {
        return /^C[12] Compiler/.test(readFileSync(`/proc/${thread}/comm`, 'utf8'))
      } catch {
        return false // The thread has ended.
      }
    }),
  )
}

/** CPU seconds that the main thread of a process has used. */
export function mainThreadSeconds(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8')) / 1e9
}

/** The resident set size (RSS) of a process. */
export function residentMiB(pid: number): number {
  const text = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+) kB/.exec(text)?.[1]) / 1024
}

/** Resets the peak RSS of the processes. The returned function reads the highest peak since then. */
export function peakResidentMiB(pids: readonly number[]): () => number {
  for (const pid of pids) writeFileSync(`/proc/${pid}/clear_refs`, '5')
  const peakOf = (pid: number): number =>
    Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024
  return () => Math.max(...pids.map(peakOf))
}

/** The RSS of a process without mapped files, whose pages the kernel can reclaim at any time. */
export function anonymousMiB(pid: number): number {
  const text = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(/RssAnon:\s+(\d+) kB/.exec(text)?.[1]) / 1024
}

/** The child processes started by the main thread of a process, oldest first. */
export function childrenOf(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
  return (text.match(/\d+/g) ?? []).map(Number)
}
