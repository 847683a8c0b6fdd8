/** Finds out how many files and sockets this process may have open. */
import { readFileSync } from 'node:fs'

/** Undefined where the system does not tell: only Linux does. */
export function openFileCountMax(): number | undefined {
  try {
    const [, count] =
      /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return count === undefined ? undefined : Number(count)
  } catch {
    return undefined
  }
}
