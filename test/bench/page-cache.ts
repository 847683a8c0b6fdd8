/**
 * Fills the page cache before a write-heavy measurement.
 *
 * A virtual machine pays for each memory page that it touches for the first time, or after returning it to the host.
 * The measured cost is 2.5 CPU seconds per GB, which slowed writes to new files from 1,150 to 480 MB/s once the
 * resident pages were used up. That looks like a gradual slowdown of the run. With a full cache the kernel reuses
 * pages, as it does on a host with a long uptime.
 */
import { open, readFile } from 'node:fs/promises'

const leftFreeBytes = 512 * 1024 * 1024
const readBytes = 4 * 1024 * 1024

/** Creates and reads a sparse file as large as the free memory. Keep the file until the measurement is finished. */
export async function fillPageCache(path: string): Promise<void> {
  const left = (await freeBytes()) - leftFreeBytes
  if (left <= 0) return
  const file = await open(path, 'wx+')
  try {
    await file.truncate(left)
    const buffer = Buffer.alloc(readBytes)
    for (let at = 0; at < left; at += readBytes) await file.read(buffer, 0, readBytes, at)
  } finally {
    await file.close()
  }
}

/** Memory that is unused, even by the page cache. Returns 0 if the system does not report it. */
async function freeBytes(): Promise<number> {
  const text = await readFile('/proc/meminfo', 'utf8').catch(() => '')
  return Number(/^MemFree: +(\d+) kB$/m.exec(text)?.[1] ?? 0) * 1024
}
