/** Measures what a cluster stores, and reports what has grown between two measurements. */
import { segmentFileName } from '../../../../src/log/storage/files/segment-files.ts'
import { idOf } from '../../../../src/log/storage/table/keys.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type SimDisk } from '../../../../src/testkit/sim/disk/sim-disk.ts'
import { type SimInode } from '../../../../src/testkit/sim/disk/sim-inode.ts'
import { type SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { allowanceOf } from './allowances.ts'
import { type Sizes } from './heap-census.ts'

/** Returns the files, bytes and database rows of each node, and the objects and bytes in the bucket. */
export function storedSizes(nodes: readonly ClusterNode[], objectStore: SimObjectStore): Sizes {
  const sizes = new Map<string, number>()
  const add = (
    place: string,
    path: string,
    unit: string,
    sizesOfItems: readonly number[],
  ): void => {
    // IDs, offsets and sequence numbers differ between the measurements.
    const kind = `${place} ${path.replaceAll(/[\w-]{22,}|[\da-f]{8}|\d+/g, '*')}`
    const bytes = sizesOfItems.reduce((sum, size) => sum + size, 0)
    sizes.set(`${kind} ${unit}`, (sizes.get(`${kind} ${unit}`) ?? 0) + sizesOfItems.length)
    sizes.set(`${kind} bytes`, (sizes.get(`${kind} bytes`) ?? 0) + bytes)
  }
  for (const { host, machine } of nodes) {
    const paths = pathsBelow(machine.disk, '')
    for (const path of paths) {
      const entry = machine.disk.find(path)
      const rows = entry?.type === 'database' ? entry.database.rows : []
      for (const { entry: row } of rows.filter((each) => !listsExistingFile(each.entry.key, paths)))
        add(host, `${path} (${kindOf(row.key)})`, 'rows', [row.key.length + row.value.length])
      add(host, path, 'files', [entry?.type === 'file' ? usedBytes(path, entry.inode) : 0])
    }
  }
  for (const { host, node } of nodes)
    for (const { topicName, log } of node?.internals().hosted() ?? [])
      add(
        host,
        `${topicName} log`,
        'segments',
        log.segments().map(({ bytes }) => bytes),
      )
  for (const [key, bytes] of objectStore.objects) add('bucket', key, 'objects', [bytes.length])
  return sizes
}

/** A checkpoint is one line that is overwritten in place, so its file keeps the size of the longest one. */
function usedBytes(path: string, inode: SimInode): number {
  if (!/(replica-checkpoint|append-times)\.[01]$/.test(path)) return inode.size
  return inode.read(0, inode.size).indexOf(0x0a) + 1
}

/** The rows that list a shared file's contents grow with the file, which is measured. They leak only if they outlive it. */
function listsExistingFile(key: Uint8Array, paths: readonly string[]): boolean {
  return kindOf(key) === 'h' && paths.some((path) => path.endsWith(segmentFileName(idOf(key))))
}

/** The first byte of a key is the kind of its row. */
function kindOf([first = 0]: Uint8Array): string {
  return first >= 97 ? String.fromCodePoint(first) : String.fromCodePoint(65 + first)
}

function pathsBelow(disk: SimDisk, directory: string): readonly string[] {
  const paths = disk.list(directory).map((name) => `${directory}/${name}`)
  return paths.flatMap((path) => [path, ...pathsBelow(disk, path)])
}

/** Compares each size with the largest that any node had before, because the nodes may have swapped roles. */
export function findGrowth(before: Sizes, after: Sizes): readonly Violation[] {
  const withoutNode = (name: string): string => name.replace(/^node-\d+/, '')
  const largest = new Map<string, number>()
  for (const [name, size] of before)
    largest.set(withoutNode(name), Math.max(size, largest.get(withoutNode(name)) ?? 0))
  return [...after].flatMap(([name, size]) => {
    const start = largest.get(withoutNode(name)) ?? 0
    if (size <= start + allowanceOf(name, start)) return []
    return [{ rule: 'leak', message: `${name} has grown from ${start} to ${size}` }]
  })
}
