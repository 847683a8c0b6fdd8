/** Copies directories of a simulated disk at one instant, and puts them back later, like a volume snapshot. */
import {
  type DiskEntry,
  parentOf,
  type SimDisk,
} from '../../../../src/testkit/sim/disk/sim-disk.ts'

export class DirectoryCopy {
  readonly #disk: SimDisk
  readonly #directories: readonly string[]
  readonly #entries = new Map<string, DiskEntry>()

  /** Copies what a process would read now. */
  constructor(disk: SimDisk, directories: readonly string[]) {
    this.#disk = disk
    this.#directories = directories
    for (const directory of directories) this.#add(directory)
  }

  /** Durably replaces the directories. No process may be running on the disk. */
  restore(): void {
    const disk = this.#disk
    const parents = this.#directories.map(parentOf)
    disk.syncNames()
    for (const directory of this.#directories) disk.wipe(directory)
    disk.change(parents, (names) => {
      for (const [path, entry] of this.#entries) names.set(path, entry)
    })
    disk.syncNames()
  }

  #add(path: string): void {
    const entry = this.#disk.find(path)
    if (entry?.type === 'file')
      this.#entries.set(path, { type: 'file', inode: entry.inode.copyTo(this.#disk.newInode()) })
    else if (entry?.type === 'database')
      this.#entries.set(path, { type: 'database', database: entry.database.copy() })
    else if (entry !== undefined) {
      this.#entries.set(path, entry)
      for (const name of this.#disk.list(path)) this.#add(`${path}/${name}`)
    }
  }
}
