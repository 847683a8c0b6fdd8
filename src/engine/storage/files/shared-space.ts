/**
 * Counts the bytes that are still needed of each file that logs share. The count is a table row that changes
 * in the same batch as the extents, so it is right after any crash. The batch that takes the last needed byte
 * of a file also dooms the file.
 *
 * Invariant: a file that is written to, or has bytes whose rows are still to come, never goes.
 */
import { present } from '../../../base/assert.ts'
import { type KeyValueOperation } from '../../ports/key-value-store.ts'
import { idKey } from '../table/keys.ts'
import { put, remove, type TablePlan } from '../table/log-table.ts'
import { doomedRow, sharedRow, type SharedUse } from '../table/rows.ts'
import { type SharedTally } from './shared-tally.ts'

interface SharedFile {
  /** Bytes that rows name. */
  live: number
  /** Bytes written whose rows are still to come. */
  pending: number
  written: number
  isOpen: boolean
  /** Needed bytes that an evacuation had to leave here, since they cannot be read. */
  stuck: number
}

/** A writer leaves a file that is at least half dead once its waste is 1/16 of `wasteMax`: 4 MiB of 64. */
const openShare = 1 / 16

export class SharedSpace {
  readonly #wasteMax: number
  readonly #last: number | undefined
  readonly #files = new Map<number, SharedFile>()
  /**
   * Files that may be empty, for the next batch to look at: closed since the last one, or found without a
   * needed byte.
   */
  readonly #closed = new Set<number>()
  /** True when bytes have died since `wasteful` was last asked. */
  #mayWaste = true
  /** True when `wasteful` has answered for a full disk, and no file has changed since. */
  #isFullAnswered = false
  /** During a replay the journal may name bytes that have no row yet: no file is removed. */
  #isReplaying = true

  /**
   * `found`: the counts in the table, by file. `wasteMax`: dead bytes that may stay in files that are at
   * least half dead.
   */
  constructor(found: ReadonlyMap<number, SharedUse>, wasteMax: number) {
    this.#wasteMax = wasteMax
    this.#last = [...found.keys()].sort((left, right) => right - left)[0]
    for (const [fileId, use] of found) {
      this.#files.set(fileId, { ...use, pending: 0, isOpen: false, stuck: 0 })
      if (use.live === 0) this.#closed.add(fileId)
    }
  }

  /**
   * The newest shared file that the last process left, for a writer to go on with; undefined when it is
   * mostly dead.
   */
  lastFound(): number | undefined {
    const file = this.#last === undefined ? undefined : this.#files.get(this.#last)
    return file === undefined || isMostlyDead(file) ? undefined : this.#last
  }

  /** Replay found bytes in a file whose rows are still to come. */
  replayed(fileId: number, bytes: number): void {
    const file = this.#made(fileId)
    file.pending += bytes
    file.written = Math.max(file.written, file.live + file.pending)
  }

  /** Replay is over: files that nothing names may go. */
  replayIsOver(): void {
    this.#isReplaying = false
  }

  /** A file is written to from now on. */
  open(fileId: number): void {
    this.#made(fileId).isOpen = true
  }

  /** A writer has reserved room in the file. */
  take(fileId: number, bytes: number): void {
    const file = this.#of(fileId)
    file.pending += bytes
    file.written += bytes
  }

  /** Nothing more is written to it. */
  close(fileId: number): void {
    this.#of(fileId).isOpen = false
    this.#closed.add(fileId)
    this.#isFullAnswered = false
  }

  /**
   * Whether a writer should leave this file: nothing in it is needed any more, or half of it is dead and the
   * waste is worth getting back.
   */
  isWorthLeaving(fileId: number): boolean {
    const file = this.#of(fileId)
    const { live, pending, written } = file
    if (pending > 0 || written === 0) return false
    return live === 0 || (isMostlyDead(file) && written - live >= this.#wasteMax * openShare)
  }

  /**
   * The files to evacuate: those that are at least half dead, once they waste a whole file together, or any
   * waste when the disk is full. They are named again only after a change: an evacuation may find nothing to
   * move, as when the rows of deleted records are still to go, and must then wait.
   */
  wasteful(isDiskFull: boolean): ReadonlySet<number> {
    const found = new Set<number>()
    const isDue = isDiskFull ? !this.#isFullAnswered : this.#mayWaste
    if (this.#isReplaying || !isDue) return found
    this.#mayWaste = false
    this.#isFullAnswered = isDiskFull
    let waste = 0
    for (const [fileId, file] of this.#files) {
      if (file.isOpen || file.pending > 0 || !isMostlyDead(file) || file.live <= file.stuck)
        continue
      found.add(fileId)
      waste += file.written - file.live
    }
    return waste >= this.#wasteMax || isDiskFull ? found : new Set()
  }

  /** Evacuation went through these files; `unreadable`: the needed bytes that it had to leave, by file. */
  evacuated(fileIds: ReadonlySet<number>, unreadable: ReadonlyMap<number, number>): void {
    for (const fileId of fileIds) {
      const file = this.#files.get(fileId)
      if (file !== undefined) file.stuck = unreadable.get(fileId) ?? 0
    }
  }

  /**
   * Counts what a table batch changes; returns the rows to write with it, and the files that nothing names
   * any more.
   */
  plan({ added, removed }: SharedTally): TablePlan {
    const operations: KeyValueOperation[] = []
    const doomed: number[] = []
    if (this.#isReplaying) for (const fileId of removed.keys()) this.#closed.add(fileId)
    const closed = this.#isReplaying ? [] : this.#closed
    for (const fileId of new Set([...added.keys(), ...removed.keys(), ...closed])) {
      const file = this.#of(fileId)
      const more = added.get(fileId) ?? 0
      const less = removed.get(fileId) ?? 0
      file.pending -= more
      file.live += more - less
      const isNeeded = file.live > 0 || file.pending > 0 || file.isOpen || this.#isReplaying
      if (isNeeded) operations.push(put(sharedRow(fileId, file)))
      else {
        operations.push(remove({ key: idKey('shared', fileId) }), put(doomedRow(fileId)))
        doomed.push(fileId)
        this.#files.delete(fileId)
      }
    }
    this.#mayWaste ||= removed.size > 0 || this.#closed.size > 0
    this.#isFullAnswered = false
    if (!this.#isReplaying) this.#closed.clear()
    return { operations, doomed }
  }

  #of(fileId: number): SharedFile {
    return present(this.#files.get(fileId), `shared file ${fileId}`)
  }

  /** A file that may be new. */
  #made(fileId: number): SharedFile {
    const fresh = { live: 0, pending: 0, written: 0, isOpen: false, stuck: 0 }
    const file = this.#files.get(fileId) ?? fresh
    this.#files.set(fileId, file)
    return file
  }
}

function isMostlyDead({ live, written }: SharedUse): boolean {
  return written > 0 && live * 2 <= written
}
