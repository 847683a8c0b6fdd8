/**
 * Monitors the free space on a directory's disk, every second and after every 16 MiB written. There are two thresholds.
 * Below the reserve, produce requests are rejected, which leaves the remaining space to followers, retention and
 * compaction. Below an eighth of the reserve, all appends are rejected, so that the disk does not fill up in the middle
 * of a write.
 *
 * The ballast is a preallocated file that is deleted if the disk fills up anyway. That frees enough space to recover
 * the directory, after which records can be deleted.
 */
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type FileStore } from '../../ports/file-store.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type StorageSettings } from '../storage-settings.ts'
import { closeOnFailure } from './close-on-failure.ts'

/** `roomy`: above the reserve. `low`: below the reserve. `full`: nothing may be appended. */
export type SpaceLevel = 'roomy' | 'low' | 'full'

export interface DiskSpace {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Produce requests are rejected below this many free bytes. */
  readonly reserveBytes: number
}

export interface DirectorySpaceDeps {
  readonly files: FileStore
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly path: string
  readonly settings: StorageSettings
  readonly changed: Notifier
}

const pollIntervalMs = 1000
const pollBytes = 16 * 1024 * 1024
const autoReserveBytesMin = 1024 * 1024 * 1024
const autoReserveShare = 0.05
const ballastName = 'ballast'

/**
 * Resolves `log.dir.reserve.bytes` for a disk of the given size. A negative value means 5% of the disk, but at least 1
 * GiB.
 */
export function reserveBytesOf(setting: number, totalBytes: number): number {
  if (setting >= 0) return setting
  return Math.max(autoReserveBytesMin, Math.floor(totalBytes * autoReserveShare))
}

/**
 * Deletes the ballast file of an unopened directory if its disk is too full to open it, and returns true if it did.
 * Storage faults are ignored, because opening the directory reports them.
 */
export async function releaseBallastIfFull(
  deps: Pick<DirectorySpaceDeps, 'files' | 'telemetry' | 'path' | 'settings'>,
): Promise<boolean> {
  const { files, telemetry, path, settings } = deps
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

/** Recovery needs one journal file per flush mode, and about one more file's worth of space for the table. */
function bytesToOpen(settings: StorageSettings): number {
  return 3 * settings.journalFirstBytes
}

export class DirectorySpace {
  /** Notified when the level changes. */
  readonly changed: Notifier
  readonly #deps: DirectorySpaceDeps
  readonly #due = new Notifier()
  #bytesSincePoll = 0
  #level: SpaceLevel = 'roomy'
  #hasBallast = false
  /**
   * Space freed by deleting the ballast so that the directory could open. It is for reads and deletions, not appends.
   */
  #borrowedBytes = 0

  constructor(deps: DirectorySpaceDeps) {
    this.changed = deps.changed
    this.#deps = deps
  }

  /** Returns the level at the last poll. */
  level(): SpaceLevel {
    return this.#level
  }

  /** Polls the free space until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, files, path } = this.#deps
    if (!this.#isMonitored()) return
    this.#hasBallast = await files.exists(`${path}/${ballastName}`)
    while (!signal.aborted) {
      await this.poll()
      await this.#due.wait({ signal, timeout: { clock, ms: pollIntervalMs } })
    }
  }

  /** Counts written bytes, and triggers a poll after every 16 MiB. */
  recordWrite(bytes: number): void {
    this.#bytesSincePoll += bytes
    if (this.#bytesSincePoll < pollBytes) return
    this.#bytesSincePoll = 0
    this.#due.notify()
  }

  /** Reads the free space and updates the level. Creates the ballast file once there is ample space. */
  async poll(): Promise<void> {
    const { settings, telemetry, path } = this.#deps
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
      this.changed.notify()
    }
    const isAmple = space.freeBytes > space.reserveBytes + 4 * settings.ballastBytes
    if (level === 'roomy' && isAmple) await this.#createBallast()
  }

  /** Returns the disk's current free, total and reserved bytes. */
  async space(): Promise<DiskSpace> {
    const { files, path, settings } = this.#deps
    const space = await files.space(path)
    return { ...space, reserveBytes: reserveBytesOf(settings.reserveBytes, space.totalBytes) }
  }

  /** Called before the directory is opened, because another program may have filled the disk meanwhile. */
  async freeSpaceToOpen(): Promise<void> {
    if (await releaseBallastIfFull(this.#deps))
      this.#borrowedBytes = this.#deps.settings.ballastBytes
  }

  /**
   * True if there is enough free space for recovery. Checking first matters, because a failed attempt leaves no files
   * open for readers.
   */
  async hasSpaceToOpen(): Promise<boolean> {
    const space = await this.#spaceIfKnown()
    return space !== undefined && space.freeBytes > bytesToOpen(this.#deps.settings)
  }

  /** Deletes the ballast file. Returns true if there was one. */
  async releaseBallast(): Promise<boolean> {
    if (!this.#hasBallast) return false
    const { files, path, telemetry } = this.#deps
    this.#hasBallast = false
    await files.remove(`${path}/${ballastName}`)
    telemetry.log('warn', 'ballast-released', { path })
    return true
  }

  /** Returns undefined if the query fails. All callers retry later. */
  async #spaceIfKnown(): Promise<DiskSpace | undefined> {
    try {
      return await this.space()
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      return undefined
    }
  }

  /** False if there is neither a reserve nor a ballast. The directory then counts as full only when a write fails. */
  #isMonitored(): boolean {
    const { reserveBytes, ballastBytes } = this.#deps.settings
    return reserveBytes !== 0 || ballastBytes !== 0
  }

  #levelOf({ freeBytes, reserveBytes }: DiskSpace): SpaceLevel {
    if (!this.#isMonitored()) return 'roomy'
    const floorBytes = Math.max(reserveBytes / 8, this.#deps.settings.journalFirstBytes)
    if (freeBytes <= floorBytes) return 'full'
    return freeBytes <= reserveBytes ? 'low' : 'roomy'
  }

  async #createBallast(): Promise<void> {
    const { files, path, settings, telemetry } = this.#deps
    if (this.#hasBallast || settings.ballastBytes === 0) return
    this.#hasBallast = true
    try {
      const file = await files.open(`${path}/${ballastName}`, { mode: 'create' })
      await closeOnFailure(file, async () => file.allocate(settings.ballastBytes))
      await file.close()
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      telemetry.log('warn', 'no-ballast', { path, cause })
    }
  }
}
