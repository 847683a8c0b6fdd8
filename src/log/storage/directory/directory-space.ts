/**
 * Monitors the free space on a directory's disk, every second and after every 16 MiB written. There are two thresholds.
 * Below the reserve, produce requests are rejected, which leaves the remaining space to followers, retention and
 * compaction. Below an eighth of the reserve, all appends are rejected, so that the disk does not fill up in the middle
 * of a write. Free inodes have two such thresholds as well. The ballast is kept whenever there is ample space.
 */
import { type Clock } from '../../../ports/clock.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type FileSystemSpace, type FileStore } from '../../../ports/file-store.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { type StorageSettings } from '../storage-settings.ts'
import { type Telemetry } from '../../../ports/telemetry.ts'
import { closeOnFailure } from './close-on-failure.ts'

/** `roomy`: above the reserve. `low`: below the reserve. `full`: nothing may be appended. */
export type SpaceLevel = 'roomy' | 'low' | 'full'

export interface DiskSpace {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Produce requests are rejected below this many free bytes. */
  readonly reserveBytes: number
}

export interface DirectorySpaceDeps extends BallastDeps {
  readonly clock: Clock
  readonly changed: Notifier
}

const pollIntervalMs = 1000
const pollBytes = 16 * 1024 * 1024
const autoReserveBytesMin = 1024 * 1024 * 1024
const autoReserveShare = 0.05
const ballastInodeCount = 24
/** Recovery creates the marker, journal files and LevelDB's files. */
const inodesToOpen = 8
/** More than the ballast has, so that producers cannot use what its release frees. */
const reserveInodeCount = ballastInodeCount + inodesToOpen
const ballastRetryMs = 60_000

const ballastBytesName = 'ballast'
const ballastInodesName = 'ballast-inodes'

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
export async function releaseBallastIfFull(deps: BallastDeps): Promise<boolean> {
  if (deps.settings.ballastBytes === 0) return false
  const space = await spaceIfKnown(deps)
  return space !== undefined && !isEnoughToOpen(space, deps.settings) && releaseBallast(deps)
}

/** Returns undefined if the query fails. All callers retry later. */
async function spaceIfKnown({ files, path }: BallastDeps): Promise<FileSystemSpace | undefined> {
  try {
    return await files.space(path)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return undefined
  }
}

/** Recovery needs one journal file per flush mode, and about one more file's worth of space for the table. */
function isEnoughToOpen(
  { freeBytes, freeInodeCount = Infinity }: FileSystemSpace,
  settings: StorageSettings,
): boolean {
  return freeBytes > 3 * settings.journalFirstBytes && freeInodeCount > inodesToOpen
}

export class DirectorySpace {
  /** Notified when the level changes. */
  readonly changed: Notifier
  readonly #deps: DirectorySpaceDeps
  readonly #due = new Notifier()
  #bytesSincePoll = 0
  #level: SpaceLevel = 'roomy'
  /** When to create the ballast. Infinity while it exists. */
  #ballastDueAtMs = -Infinity
  /** Some file systems always report zero free inodes. */
  #hasSeenFreeInodes = false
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
    const { clock } = this.#deps
    if (!this.#isMonitored()) return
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
    const isAmple =
      space.freeBytes > space.reserveBytes + 4 * settings.ballastBytes &&
      (space.freeInodeCount ?? Infinity) > reserveInodeCount + 2 * ballastInodeCount
    if (level === 'roomy' && isAmple) await this.#createBallast()
  }

  /** Returns the disk's current free, total and reserved bytes. */
  async space(): Promise<DiskSpace> {
    const { files, path, settings } = this.#deps
    const { freeBytes, totalBytes } = await files.space(path)
    return {
      freeBytes,
      totalBytes,
      reserveBytes: reserveBytesOf(settings.reserveBytes, totalBytes),
    }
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
    return space !== undefined && isEnoughToOpen(space, this.#deps.settings)
  }

  /** Deletes the ballast file. Returns true if there was one. */
  async releaseBallast(): Promise<boolean> {
    if (this.#deps.settings.ballastBytes === 0) return false
    const isReleased = await releaseBallast(this.#deps)
    this.#ballastDueAtMs = -Infinity
    return isReleased
  }

  async #spaceIfKnown(): Promise<(DiskSpace & FileSystemSpace) | undefined> {
    const space = await spaceIfKnown(this.#deps)
    if (space === undefined) return undefined
    const { freeBytes, totalBytes, freeInodeCount = 0 } = space
    const reserveBytes = reserveBytesOf(this.#deps.settings.reserveBytes, totalBytes)
    this.#hasSeenFreeInodes ||= freeInodeCount > 0
    return {
      freeBytes,
      totalBytes,
      reserveBytes,
      ...(this.#hasSeenFreeInodes && { freeInodeCount }),
    }
  }

  /** False if there is neither a reserve nor a ballast. The directory then counts as full only when a write fails. */
  #isMonitored(): boolean {
    const { reserveBytes, ballastBytes } = this.#deps.settings
    return reserveBytes !== 0 || ballastBytes !== 0
  }

  #levelOf({
    freeBytes,
    reserveBytes,
    freeInodeCount = Infinity,
  }: DiskSpace & FileSystemSpace): SpaceLevel {
    if (!this.#isMonitored()) return 'roomy'
    const floorBytes = Math.max(reserveBytes / 8, this.#deps.settings.journalFirstBytes)
    if (freeBytes <= floorBytes || freeInodeCount <= inodesToOpen) return 'full'
    return freeBytes <= reserveBytes || freeInodeCount <= reserveInodeCount ? 'low' : 'roomy'
  }

  async #createBallast(): Promise<void> {
    const { clock, path, settings, telemetry } = this.#deps
    if (clock.nowMs() < this.#ballastDueAtMs || settings.ballastBytes === 0) return
    this.#ballastDueAtMs = Infinity
    try {
      await ensureBallast(this.#deps)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      this.#ballastDueAtMs = clock.nowMs() + ballastRetryMs
      telemetry.log('warn', 'no-ballast', { path, cause })
    }
  }
}

interface BallastDeps {
  readonly files: FileStore
  readonly telemetry: Telemetry
  readonly path: string
  readonly settings: StorageSettings
}

/**
 * Creates the ballast unless it is complete. A crash or a full disk can interrupt its creation.
 *
 * The ballast holds disk space and inodes that are released when the disk fills up despite the reserve. That is enough
 * to recover the directory, after which records can be deleted. The space is a file of random bytes, which no file
 * system can compress. The inodes are empty files, which are created last.
 */
async function ensureBallast({ files, path, settings }: BallastDeps): Promise<void> {
  const [bytesPath, inodesPath] = [`${path}/${ballastBytesName}`, `${path}/${ballastInodesName}`]
  if ((await files.exists(bytesPath)) && (await files.exists(`${inodesPath}/${ballastInodeCount}`)))
    return
  await files.remove(inodesPath)
  await files.remove(bytesPath)
  const file = await files.open(bytesPath, { mode: 'create' })
  await closeOnFailure(file, async () => file.allocate(settings.ballastBytes, 'cached', 'random'))
  await file.close()
  await files.makeDirectory(inodesPath)
  for (let number = 1; number <= ballastInodeCount; number++)
    await (await files.open(`${inodesPath}/${number}`, { mode: 'create' })).close()
}

/** Deletes the ballast, and returns true if it did. Faults are ignored, because opening the directory reports them. */
async function releaseBallast({ files, path, telemetry }: BallastDeps): Promise<boolean> {
  try {
    if (!(await files.exists(`${path}/${ballastBytesName}`))) return false
    await files.remove(`${path}/${ballastBytesName}`)
    await files.remove(`${path}/${ballastInodesName}`)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return false
  }
  telemetry.log('warn', 'ballast-released', { path })
  return true
}
