/**
 * Tracks the live bytes of each shared segment file. The count is a table row that changes in the same batch as the
 * extents, so it is correct after any crash. The batch that removes a file's last live byte also marks the file
 * obsolete.
 *
 * Invariant: a file is never deleted while it is open for writing or has bytes whose rows are pending.
 */
import { present } from '../../../base/assert.ts'
import { type KeyValueOperation } from '../../../ports/key-value-store.ts'
import { idKey } from '../table/keys.ts'
import { put, remove, type TablePlan } from '../table/log-table.ts'
import { obsoleteFileRow, sharedRow, type SharedUsage } from '../table/rows.ts'
import { type SharedTally } from './shared-tally.ts'

interface SharedFile {
  /** Bytes that extent rows reference. */
  live: number
  /** Bytes that are written but whose rows are pending. */
  pending: number
  written: number
  /** See `SharedUsage.erased`. */
  erased?: number | undefined
  isOpen: boolean
  /** Live bytes that an evacuation left behind because they are unreadable, or below their log's start offset. */
  stuck: number
}

/** A writer abandons a file that is at least half dead once its waste reaches 1/16 of `wasteMax` (4 MiB of 64 MiB). */
const openFileWasteFraction = 1 / 16

export class SharedSpace {
  readonly #wasteMax: number
  #last: number | undefined
  readonly #files = new Map<number, SharedFile>()
  /** The files that were at least half dead at their last change. */
  readonly #wasteful = new Map<number, SharedFile>()
  /**
   * Files that the next table batch must check because they may be empty: those closed since the last batch, and those
   * recovered with no live bytes.
   */
  readonly #closed = new Set<number>()
  /** True if bytes may have become dead since the last call of `filesToEvacuate`. */
  #mayWaste = true
  /** True if `filesToEvacuate` has run for a full disk and no file has changed since. */
  #isCheckedWhileFull = false
  /** No file is deleted during replay, because the journal may reference bytes that have no row yet. */
  #isReplaying = true

  /**
   * `found` holds the table's counts by file ID. `wasteMax` is the total of dead bytes tolerated in files that are at
   * least half dead.
   */
  constructor(found: ReadonlyMap<number, SharedUsage>, wasteMax: number) {
    this.#wasteMax = wasteMax
    this.#last = [...found.keys()].sort((left, right) => right - left)[0]
    for (const [fileId, use] of found) {
      this.#files.set(fileId, { ...use, pending: 0, isOpen: false, stuck: 0 })
      if (use.live === 0) this.#closed.add(fileId)
      if (isMostlyDead(use)) this.#wasteful.set(fileId, this.#file(fileId))
    }
  }

  /**
   * Returns the newest shared file of the previous incarnation, for a writer to continue. Returns undefined if that
   * file is mostly dead, or if its row says that `written` is final.
   */
  resumableFile(): number | undefined {
    const file = this.#last === undefined ? undefined : this.#files.get(this.#last)
    return file === undefined || isMostlyDead(file) || file.erased !== undefined
      ? undefined
      : this.#last
  }

  /** Counts bytes that replay found in a file and whose rows are pending. */
  recordReplayed(fileId: number, bytes: number): void {
    const file = this.#getOrAdd(fileId)
    file.pending += bytes
    file.erased = undefined
    file.written = Math.max(file.written, file.live + file.pending)
  }

  /** Allows unreferenced files to be deleted from now on. */
  endReplay(): void {
    this.#isReplaying = false
  }

  /** Marks a file as open for writing. */
  open(fileId: number): void {
    this.#getOrAdd(fileId).isOpen = true
  }

  liveBytesOf(fileId: number): number {
    return this.#files.get(fileId)?.live ?? 0
  }

  /** Keeps writers from resuming a file. Returns true if it is *sealed*: no extent will ever be added to it. */
  seal(fileId: number): boolean {
    if (this.#last === fileId) this.#last = undefined
    const file = this.#files.get(fileId)
    return file === undefined || isSealed(file)
  }

  /** See `SharedUsage.erased`. */
  unverifiedFiles(): readonly number[] {
    return [...this.#files].flatMap(([fileId, { erased }]) => (erased === undefined ? fileId : []))
  }

  /** Returns the files that may hold deleted records. */
  filesToErase(): readonly number[] {
    return [...this.#files].flatMap(([fileId, file]) =>
      file.erased === undefined || unerasedBytesOf(file) > 0 ? fileId : [],
    )
  }

  unerasedBytes(): number {
    return [...this.#files.values()].reduce((sum, file) => sum + unerasedBytesOf(file), 0)
  }

  /** Records that all but `liveBytes` of a sealed file are zeros. The next table batch writes its row. */
  recordErasure(fileId: number, liveBytes: number): void {
    const file = this.#files.get(fileId)
    if (file === undefined) return
    file.erased = file.written - liveBytes
    this.#closed.add(fileId)
  }

  /** Counts space that a writer has reserved in the file. */
  recordReservation(fileId: number, bytes: number): void {
    const file = this.#file(fileId)
    file.pending += bytes
    file.written += bytes
  }

  /** Marks a file as no longer written to. */
  close(fileId: number): void {
    this.#file(fileId).isOpen = false
    this.#closed.add(fileId)
    this.#isCheckedWhileFull = false
  }

  /**
   * True if a writer should stop using this file, because it has no live bytes or is half dead with enough waste to be
   * worth reclaiming.
   */
  shouldAbandon(fileId: number): boolean {
    const file = this.#file(fileId)
    const { live, pending, written } = file
    if (pending > 0 || written === 0) return false
    return (
      live === 0 || (isMostlyDead(file) && written - live >= this.#wasteMax * openFileWasteFraction)
    )
  }

  /**
   * Returns the files that are at least half dead, once their combined waste reaches `wasteMax`, or regardless of the
   * amount if the disk is full. Files are returned again only after a change. An evacuation may find nothing to move,
   * for example while the rows of deleted records await removal, and must then wait instead of spinning.
   */
  filesToEvacuate(isDiskFull: boolean): ReadonlySet<number> {
    const found = new Set<number>()
    const isDue = isDiskFull ? !this.#isCheckedWhileFull : this.#mayWaste
    if (this.#isReplaying || !isDue) return found
    this.#mayWaste = false
    this.#isCheckedWhileFull = isDiskFull
    let waste = 0
    for (const [fileId, file] of this.#wasteful) {
      if (file.isOpen || file.pending > 0 || !isMostlyDead(file) || file.live <= file.stuck)
        continue
      found.add(fileId)
      waste += file.written - file.live
    }
    return waste >= this.#wasteMax || isDiskFull ? found : new Set()
  }

  /** Records a finished evacuation. `unreadable` holds the live bytes that it had to leave behind, by file ID. */
  recordEvacuation(fileIds: ReadonlySet<number>, unreadable: ReadonlyMap<number, number>): void {
    for (const fileId of fileIds) {
      const file = this.#files.get(fileId)
      if (file !== undefined) file.stuck = unreadable.get(fileId) ?? 0
    }
  }

  /**
   * Applies the changes of one table batch. Returns the rows to write with that batch, and the files that became
   * obsolete.
   */
  plan({ added, removed }: SharedTally): TablePlan {
    const operations: KeyValueOperation[] = []
    const obsolete: number[] = []
    if (this.#isReplaying) for (const fileId of removed.keys()) this.#closed.add(fileId)
    const closed = this.#isReplaying ? [] : this.#closed
    for (const fileId of new Set([...added.keys(), ...removed.keys(), ...closed])) {
      const file = this.#file(fileId)
      const addedBytes = added.get(fileId) ?? 0
      const removedBytes = removed.get(fileId) ?? 0
      file.pending -= addedBytes
      file.live += addedBytes - removedBytes
      const isNeeded = file.live > 0 || file.pending > 0 || file.isOpen || this.#isReplaying
      if (isNeeded && isMostlyDead(file)) this.#wasteful.set(fileId, file)
      else this.#wasteful.delete(fileId)

      const erased = isSealed(file) ? file.erased : undefined
      if (isNeeded) operations.push(put(sharedRow(fileId, { ...file, erased })))
      else {
        operations.push(remove({ key: idKey('shared', fileId) }), put(obsoleteFileRow(fileId)))
        obsolete.push(fileId)
        this.#files.delete(fileId)
      }
    }
    this.#mayWaste ||= removed.size > 0 || this.#closed.size > 0
    this.#isCheckedWhileFull = false
    if (!this.#isReplaying) this.#closed.clear()
    return { operations, obsolete }
  }

  #file(fileId: number): SharedFile {
    return present(this.#files.get(fileId), `shared file ${fileId}`)
  }

  /** Returns a file's entry, adding an empty one if necessary. */
  #getOrAdd(fileId: number): SharedFile {
    const fresh = { live: 0, pending: 0, written: 0, erased: 0, isOpen: false, stuck: 0 }
    return this.#files.getOrInsert(fileId, fresh)
  }
}

function isSealed({ isOpen, pending }: SharedFile): boolean {
  return !isOpen && pending === 0
}

function unerasedBytesOf({ written, live, pending, erased = 0 }: SharedFile): number {
  return written - live - pending - erased
}

function isMostlyDead({ live, written }: SharedUsage): boolean {
  return written > 0 && live * 2 <= written
}
