/** Reads the number of the process's open files and sockets, and their limit (`ulimit -n`). */
import { readdirSync, readFileSync, statSync } from 'node:fs'

/** Returns undefined on systems other than Linux. */
export function openFileCount(): number | undefined {
  try {
    // Since Linux 6.2 the directory's size is the count, which saves listing an entry per connection.
    const { size } = statSync('/proc/self/fd')
    return size > 0 ? size : readdirSync('/proc/self/fd').length
  } catch {
    return undefined
  }
}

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
