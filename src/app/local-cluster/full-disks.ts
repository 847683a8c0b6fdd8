/** Finds running nodes that reject writes because a log directory has less free space than its reserve. */
import { readFile } from 'node:fs/promises'
import { readProperties } from '../../config/properties.ts'
import { systemFileStore } from '../../host/system/files/system-file-store.ts'
import { reserveBytesOf } from '../../log/storage/directory/directory-space.ts'
import { configFileOf } from './node-process.ts'

/** Returns one message for each such directory. The settings come from the node's generated configuration file. */
export async function fullDisks(
  nodes: readonly { readonly id: number; readonly dir: string }[],
): Promise<readonly string[]> {
  const files = systemFileStore()
  const messages = nodes.map(async ({ id, dir }) => {
    const text = await readFile(configFileOf(dir), 'utf8').catch(() => '')
    const values = readProperties(text)
    const paths = (values['log.dirs'] ?? '')
      .split(',')
      .map((path) => path.trim())
      .filter((path) => path !== '')
    const found = paths.map(async (path) => {
      const space = await files.space(path).catch(() => undefined)
      if (space === undefined) return []
      const configured = Number(values['log.dir.reserve.bytes'] ?? -1)
      const reserveBytes = reserveBytesOf(configured, space.totalBytes)
      if (space.freeBytes >= reserveBytes) return []
      return [
        `Node ${id} rejects writes: the disk of ${path} has ${megabytes(space.freeBytes)} free, and its reserve is ${megabytes(reserveBytes)} (log.dir.reserve.bytes).`,
      ]
    })
    return (await Promise.all(found)).flat()
  })
  return (await Promise.all(messages)).flat()
}

function megabytes(bytes: number): string {
  return `${Math.round(bytes / 1e6)} MB`
}
