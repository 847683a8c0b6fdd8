/** Reads the process's limit on open files and sockets (`ulimit -n`). */
import { readFileSync } from 'node:fs'

/** Returns undefined on systems other than Linux. */
export function openFileCountMax(): number | undefined {
  try {
    const [, count] =
      /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return count === undefined ? undefined : Number(count)
  } catch {
    return undefined
  }
}
