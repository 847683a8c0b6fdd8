/** Host-level support for faults: small tmpfs disks that can be filled, and wall clocks that libfaketime can shift. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, rm, statfs, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)
const diskSize = '400m'
const fillRoundsMax = 20
const isRoot = process.getuid?.() === 0

/** Whether this process can mount a tmpfs. */
export const canMount = isRoot && process.platform === 'linux'

/** Creates the directory and mounts a small tmpfs on it. */
export async function mountDisk(path: string): Promise<void> {
  await mkdir(path, { recursive: true })
  await run('mount', ['-t', 'tmpfs', '-o', `size=${diskSize},mode=777`, 'tmpfs', path])
}

/** Fills the disk with one file, including any space that the node frees meanwhile. Returns a function to remove it. */
export async function fill(path: string): Promise<() => Promise<void>> {
  const ballast = join(path, 'taken-by-the-test')
  for (let round = 1; ; round += 1) {
    // `dd` is expected to fail with ENOSPC.
    await run('dd', [
      ...['if=/dev/zero', `of=${ballast}`, 'bs=1M'],
      ...['oflag=append', 'conv=notrunc'],
    ]).catch(() => undefined)
    const { bavail } = await statfs(path)
    if (bavail <= 16) return async () => rm(ballast, { force: true })
    if (round === fillRoundsMax)
      throw new Error(`${path} should be full but has ${bavail} free blocks`)
  }
}

const clockLibrary = ['x86_64', 'aarch64']
  .map((architecture) => `/usr/lib/${architecture}-linux-gnu/faketime/libfaketimeMT.so.1`)
  .find((path) => existsSync(path))

/** The path of libfaketime (Debian package `faketime`), or undefined if it is not installed. */
export { clockLibrary }

/**
 * Environment variables that make a process read its wall clock offset from a file once per second. The monotonic clock
 * is not affected.
 */
export function clockVariables(library: string, file: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: library,
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_CACHE_DURATION: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  }
}

/** Writes a wall clock offset to a libfaketime file. */
export async function setClockFile(file: string, aheadMs: number): Promise<void> {
  const seconds = Math.round(aheadMs / 1000)
  await writeFile(file, `${seconds < 0 ? '' : '+'}${seconds}\n`)
  await utimes(file, new Date(), new Date())
}

/** Reads a node's wall clock from the `Date` header of an HTTP response. */
export async function clockOf(httpAddress: string): Promise<number> {
  const { headers } = await fetch(`http://${httpAddress}/livez`, {
    signal: AbortSignal.timeout(10_000),
  })
  return Date.parse(headers.get('date') ?? '')
}

/**
 * Returns the arguments of Node.js that flip a bit behind `marker` in the segment files of a log directory, in place.
 * The program prints the number of flips. It is inline, so that it also runs in a container.
 */
export function flipBitArguments(directory: string, marker: string): readonly string[] {
  const program = `
    const [directory, marker] = process.argv.slice(1)
    let count = 0
    for (const path of fs.globSync(directory + '/segments/*.segment')) {
      const file = fs.openSync(path, 'r+')
      const bytes = fs.readFileSync(file)
      for (let at = bytes.indexOf(marker); at >= 0; at = bytes.indexOf(marker, at + 1)) {
        const position = at + marker.length
        count += fs.writeSync(file, Uint8Array.of(bytes[position] ^ 1), 0, 1, position)
      }
    }
    process.stdout.write(String(count))`
  return ['-e', program, directory, marker]
}
