/**
 * How much room a directory's disk has, looked at every second, also while nothing is written, and
 * again after every 16 MiB. Two lines: below the reserve producers are refused, so that what is left
 * is for followers, retention and compaction; below an eighth of it nothing is appended at all, so
 * that the disk does not fill up in the middle of a write.
 *
 * The ballast is a file to be thrown overboard: should the disk fill up all the same, removing it
 * makes the room in which the directory is recovered, and then records can be deleted.
 */
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type FileStore } from '../../ports/file-store.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Bell } from '../../runtime/bell.ts'
import { type StorageSettings } from '../storage-settings.ts'

/** `low`: below the reserve; `full`: nothing may be appended. */
export type SpaceLevel = 'roomy' | 'low' | 'full'

/** The disk of a directory. */
export interface DiskSpace {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Below this many free bytes producers are refused. */
  readonly reserveBytes: number
}

export interface DirectorySpaceParts {
  readonly files: FileStore
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly path: string
  readonly settings: StorageSettings
  readonly changed: Bell
}

const lookMs = 1000
const lookBytes = 16 * 1024 * 1024
const autoReserveBytesMin = 1024 * 1024 * 1024
const autoReserveShare = 0.05
const ballastName = 'ballast'

/** The bytes that `log.dir.reserve.bytes` means on a disk of this size: below 0, 5 % of it, and at least 1 GiB. */
export function reserveBytesOf(setting: number, totalBytes: number): number {
  if (setting >= 0) return setting
  return Math.max(autoReserveBytesMin, Math.floor(totalBytes * autoReserveShare))
}

/**
 * Removes the ballast of a directory that is not open, if its disk is too full to open it. True when it was removed. A
 * fault is ignored, because opening the directory reports it.
 */
export async function releaseBallastIfFull(
  parts: Pick<DirectorySpaceParts, 'files' | 'telemetry' | 'path' | 'settings'>,
): Promise<boolean> {
  const { files, telemetry, path, settings } = parts
  if (settings.ballastBytes === 0) return false
  try {
    if ((await files.space(path)).freeBytes > bytesToOpen(settings)) return false
    if (!(await files.exists(`${path}/${ballastName}`))) return false
    await files.remove(`${path}/${ballastName}`)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return false
  }
  telemetry.log('warn', 'ballast-released', { path })
  return true
}

/** Recovery takes a journal file for each flush mode, and about as much for the table. */
function bytesToOpen(settings: StorageSettings): number {
  return 3 * settings.journalFirstBytes
}

export class DirectorySpace {
  /** Rings when the level changes. */
  readonly changed: Bell
  readonly #parts: DirectorySpaceParts
  readonly #due = new Bell()
  #unseenBytes = 0
  #level: SpaceLevel = 'roomy'
  #hasBallast = false
  /** Space that a ballast gave up so that the directory could open. It serves reads and deletions, not appends. */
  #borrowedBytes = 0

  constructor(parts: DirectorySpaceParts) {
    this.changed = parts.changed
    this.#parts = parts
  }

  /** How much room there was at the last look. */
  level(): SpaceLevel {
    return this.#level
  }

  /** Looks from time to time until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, files, path } = this.#parts
    if (!this.#isWatched()) return
    this.#hasBallast = await files.exists(`${path}/${ballastName}`)
    while (!signal.aborted) {
      await this.look()
      await this.#due.wait({ signal, timeout: { clock, ms: lookMs } })
    }
  }

  /** Counts written bytes: the disk is looked at again after every 16 MiB. */
  wrote(bytes: number): void {
    this.#unseenBytes += bytes
    if (this.#unseenBytes < lookBytes) return
    this.#unseenBytes = 0
    this.#due.ring()
  }

  /** Looks now. */
  async look(): Promise<void> {
    const { settings, telemetry, path } = this.#parts
    const space = await this.#spaceIfKnown()
    if (space === undefined) return
    const level = this.#levelOf({ ...space, freeBytes: space.freeBytes - this.#borrowedBytes })
    if (level === 'roomy') this.#borrowedBytes = 0
    if (level !== this.#level) {
      this.#level = level
      telemetry.log(level === 'roomy' ? 'info' : 'warn', 'directory-space', {
        path,
        level,
        ...space,
      })
      this.changed.ring()
    }
    const isAmple = space.freeBytes > space.reserveBytes + 4 * settings.ballastBytes
    if (level === 'roomy' && isAmple) await this.#takeBallast()
  }

  /** The disk as it is now. */
  async space(): Promise<DiskSpace> {
    const { files, path, settings } = this.#parts
    const space = await files.space(path)
    return { ...space, reserveBytes: reserveBytesOf(settings.reserveBytes, space.totalBytes) }
  }

  /** Called before the directory is opened, whose disk another program may have filled meanwhile. */
  async makeRoomToOpen(): Promise<void> {
    if (await releaseBallastIfFull(this.#parts))
      this.#borrowedBytes = this.#parts.settings.ballastBytes
  }

  /** Whether a directory can be recovered in the free space. An attempt that fails leaves nothing open for readers. */
  async hasRoomToOpen(): Promise<boolean> {
    const space = await this.#spaceIfKnown()
    return space !== undefined && space.freeBytes > bytesToOpen(this.#parts.settings)
  }

  /** Throws the ballast overboard; true when there was some. */
  async releaseBallast(): Promise<boolean> {
    if (!this.#hasBallast) return false
    const { files, path, telemetry } = this.#parts
    this.#hasBallast = false
    await files.remove(`${path}/${ballastName}`)
    telemetry.log('warn', 'ballast-released', { path })
    return true
  }

  /** Undefined when the disk does not say: all callers ask again later. */
  async #spaceIfKnown(): Promise<DiskSpace | undefined> {
    try {
      return await this.space()
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      return undefined
    }
  }

  /** False without a reserve and a ballast: then a directory is full only when a write fails. */
  #isWatched(): boolean {
    const { reserveBytes, ballastBytes } = this.#parts.settings
    return reserveBytes !== 0 || ballastBytes !== 0
  }

  #levelOf({ freeBytes, reserveBytes }: DiskSpace): SpaceLevel {
    if (!this.#isWatched()) return 'roomy'
    const floorBytes = Math.max(reserveBytes / 8, this.#parts.settings.journalFirstBytes)
    if (freeBytes <= floorBytes) return 'full'
    return freeBytes <= reserveBytes ? 'low' : 'roomy'
  }

  async #takeBallast(): Promise<void> {
    const { files, path, settings, telemetry } = this.#parts
    if (this.#hasBallast || settings.ballastBytes === 0) return
    this.#hasBallast = true
    try {
      const file = await files.open(`${path}/${ballastName}`, { mode: 'create' })
      await file.allocate(settings.ballastBytes)
      await file.close()
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      telemetry.log('warn', 'no-ballast', { path, cause })
    }
  }
}
