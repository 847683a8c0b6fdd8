/** Reads the CPU time and the memory of a process from Linux's /proc. */
import { readFileSync } from 'node:fs'

const clockTicksPerSecond = 100

/** CPU seconds of some processes since their start, all threads. */
export function cpuSeconds(pids: readonly number[]): number {
  return pids.reduce((total, pid) => {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    return total + (Number(fields[11]) + Number(fields[12])) / clockTicksPerSecond
  }, 0)
}

/** CPU seconds of the main thread of a process since its start. */
export function mainThreadSeconds(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8')) / 1e9
}

/** Resident memory of a process. */
export function residentMiB(pid: number): number {
  const text = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+) kB/.exec(text)?.[1]) / 1024
}

/** Resident memory of a process without the files that it has mapped, whose pages the system takes back as it needs them. */
export function anonymousMiB(pid: number): number {
  const text = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(/RssAnon:\s+(\d+) kB/.exec(text)?.[1]) / 1024
}

/** The processes that a process has started from its main thread, oldest first. */
export function childrenOf(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
  return (text.match(/\d+/g) ?? []).map(Number)
}
