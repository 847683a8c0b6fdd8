/** Makes the disk of one process hang, sync slowly or run out of space, with the preloaded library `faulty-disk.c`. */
import { execFile, spawnSync } from 'node:child_process'
import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

export type DiskFault =
  | { readonly type: 'hung' | 'full' }
  | { readonly type: 'slow'; readonly syncMs: number }

const source = fileURLToPath(new URL('faulty-disk.c', import.meta.url))
const faultCodes = { hung: 1, slow: 2, full: 3 }

export function canFaultDisks(): boolean {
  return process.platform === 'linux' && spawnSync('gcc', ['--version']).status === 0
}

/** Creates a directory with the library and the state of one disk. */
export async function prepareFaultyDisk(directory: string): Promise<void> {
  await mkdir(directory, { recursive: true, mode: 0o755 })
  await promisify(execFile)('gcc', [
    '-std=gnu23',
    '-shared',
    '-fPIC',
    '-o',
    join(directory, 'disk.so'),
    source,
    '-ldl',
  ])
  await writeFile(join(directory, 'state'), new Int32Array(3))
  await chmod(join(directory, 'state'), 0o666) // A container runs as another user.
}

/** Adds the library to the environment of a process, which sees that directory at this path. */
export function withFaultyDisk(
  directory: string,
  variables: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const libraries = `${variables['LD_PRELOAD'] ?? ''} ${join(directory, 'disk.so')}`
  return { ...variables, LD_PRELOAD: libraries.trim(), FAULTY_DISK: join(directory, 'state') }
}

/** Returns a function that ends the fault, and resolves with the number of calls that it has hit. */
export async function injectDiskFault(
  directory: string,
  fault: DiskFault,
): Promise<() => Promise<number>> {
  const path = join(directory, 'state')
  const syncMs = fault.type === 'slow' ? fault.syncMs : 0
  await writeFile(path, Int32Array.of(faultCodes[fault.type], syncMs, 0), { flag: 'r+' })
  return async () => {
    await writeFile(path, Int32Array.of(0), { flag: 'r+' })
    return (await readFile(path)).readInt32LE(8)
  }
}
