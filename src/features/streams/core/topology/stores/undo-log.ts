/**
 * Lets an operator read a table as it was before its latest changes. A store reports what each write replaces, and a
 * reorder buffer keeps that until the operator's time reaches the write (`reorder/README.md`).
 */

/** What one write replaced. */
export interface Undo {
  readonly rowId: string
  /** Undefined if there was no row. */
  readonly row: Uint8Array | undefined
  /** In a versioned table, the timestamps for which the new version is valid: `[fromMs, toMs)`. Default: all. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
}

/** The writes to one store that an operator must not see yet. */
export interface PastRows {
  /** The time that the operator has reached, or Infinity if it sees all writes. */
  readonly timeMs: () => number
  /** Returns what the oldest of them replaced in a row, or in the row's version at `atMs`. */
  readonly find: (rowId: string, atMs?: number) => Undo | undefined
}

export class UndoLog {
  /** They are called before each write. Most writes need no undo, so it is serialized on demand. */
  readonly listeners: ((undo: () => Undo) => void)[] = []
  readonly readers: PastRows[] = []

  get isUsed(): boolean {
    return this.listeners.length > 0
  }

  /** The time of the slowest reader. Rows expire by this time at most. */
  get readerMs(): number {
    let ms = Infinity
    for (const reader of this.readers) ms = Math.min(ms, reader.timeMs())
    return ms
  }

  add(undo: () => Undo): void {
    for (const listener of this.listeners) listener(undo)
  }
}
