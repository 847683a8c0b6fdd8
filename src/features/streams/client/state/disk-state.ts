/**
 * Persists a task's stores in a database. The database receives only committed rows, so it is never ahead of the
 * changelogs. A checkpoint records the changelog offset from which restoration resumes. Replaying records twice is
 * harmless, because each one holds a complete row. A row in the database is useful only once a checkpoint covers it, so
 * rows stay in memory until the next checkpoint, unless memory runs low.
 *
 * Invariants:
 * - A checkpoint is written after all rows that were committed before it.
 * - Rows are evicted from memory only when all of them are written.
 * - After a failed write, nothing more is written.
 *
 * Database keys:
 * - Checkpoint: the byte 0, the store name.
 * - Row: the byte 1, the store name, the byte 0, the row's key.
 * - Batch number: the byte 2, the number (`withNumberedBatches`).
 */
import { present } from '../../../../base/assert.ts'
import { concatBytes, textOf, utf8 } from '../../../../base/bytes.ts'
import { type TopicId } from '../../../../base/id.ts'
import { incompleteMsMax } from '../../core/catch-up.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import {
  type KeyRange,
  type KeyValueOperation,
  type KeyValueStore,
  type KeyValueStores,
} from '../../../../ports/key-value-store.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { DiskRows, type UnwrittenRows } from './disk-rows.ts'
import { type FoundKeys, type RowVisitor, type TaskState } from './task-state.ts'
import { int64At, setInt64 } from '../../../../base/big-endian.ts'

/** The memory budget for cached rows, divided equally among the active tasks of a thread. */
export interface MemoryBudget {
  readonly bytesMax: number
  taskCount: number
}

/** A store's changelog topic and its current end offset. */
export interface ChangelogEnd {
  readonly topicId: TopicId
  readonly endOffset: number
}

interface Checkpoint {
  readonly topicId: string
  readonly offset: number
  readonly savedAtMs: number
  /** The store's data format. Absent in checkpoints from older versions. */
  readonly holds?: string
}

/** Rows written per commit for a pending checkpoint. A million rows fit in the 30 commits before the next one. */
const commitRowCount = 32_768
/**
 * Above this share of its budget, a task writes two rows for each newly cached row, so that few are pending when the
 * memory is full.
 */
const lowMemoryRatio = 1 / 2
/** Above this share, a commit clears the cache. The remainder is headroom for the changes until the next commit. */
const fullRatio = 7 / 8

interface DiskStateContext {
  readonly changelogs: ReadonlyMap<StoreSpec, ChangelogEnd>
  readonly memory: MemoryBudget
  readonly clock: Clock
  readonly telemetry: Telemetry
}

/** A batch that has not been written to the database yet. */
type PendingBatch =
  | ({ readonly type: 'rows'; readonly rows: DiskRows } & UnwrittenRows)
  | { readonly type: 'checkpoint'; readonly operations: readonly KeyValueOperation[] }

const prefix = 2
const value = new Uint8Array(0)

/**
 * Opens or creates a task's database. Drops the rows of a store whose changelog was recreated or whose checkpoint is
 * too old, and all rows if the database is corrupt.
 */
export async function openDiskState(
  stores: Pick<KeyValueStores, 'open'>,
  path: string,
  context: DiskStateContext,
): Promise<TaskState> {
  const database = await openOrReplace(stores, path, context.telemetry)
  const checkpoints = new Map<StoreSpec, Checkpoint>()
  try {
    for (const [store, changelog] of context.changelogs) {
      const saved = await readCheckpoint(database, store)
      const isValid =
        saved?.topicId === changelog.topicId &&
        saved.offset <= changelog.endOffset &&
        isRecent(saved, context.clock.wallMs())
      if (isValid) {
        checkpoints.set(store, saved)
        continue
      }
      // Delete the checkpoint first. It could look valid again later, once the changelog has grown.
      if (saved !== undefined)
        await database.batch([{ type: 'delete', key: checkpointKey(store) }], { sync: true })
      await new DiskRows(database, store.name).clear()
    }
  } catch (cause) {
    await database.close()
    throw cause
  }
  return new DiskState(database, checkpoints, context)
}

class DiskState implements TaskState {
  readonly #database: KeyValueStore
  readonly #checkpoints: ReadonlyMap<StoreSpec, Checkpoint>
  readonly #context: DiskStateContext
  readonly #rowsByStore: ReadonlyMap<StoreSpec, DiskRows>
  /**
   * Serializes the writes of commits and queries. The queue is limited in practice: at most one commit waits here, and
   * each query has a waiting caller.
   */
  readonly #writing = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  /** In commit order. */
  readonly #pending: PendingBatch[] = []
  #pendingCheckpointCount = 0
  /** In the `copy` phase (restoring or standby), no rows are kept in memory. */
  #phase: 'copy' | 'running' | 'closed' = 'copy'
  /** The number of rows in memory after the last commit. */
  #cachedCount = 0
  #failure: { readonly cause: unknown } | undefined

  constructor(
    database: KeyValueStore,
    checkpoints: ReadonlyMap<StoreSpec, Checkpoint>,
    context: DiskStateContext,
  ) {
    this.#database = database
    this.#checkpoints = checkpoints
    this.#context = context
    const stores = [...context.changelogs.keys()]
    this.#rowsByStore = new Map(stores.map((store) => [store, new DiskRows(database, store.name)]))
  }

  rows(store: StoreSpec): DiskRows {
    return present(this.#rowsByStore.get(store), `the rows of ${store.name}`)
  }

  async findKeys(store: StoreSpec, range: KeyRange, countMax: number): Promise<FoundKeys> {
    return this.#exclusively(async () => this.rows(store).findKeys(range, countMax))
  }

  checkpoint(store: StoreSpec): number | undefined {
    return this.#checkpoints.get(store)?.offset
  }

  get checkpointAtMs(): number {
    return Math.min(...Array.from(this.#checkpoints.values(), ({ savedAtMs }) => savedAtMs))
  }

  storedFormat(store: StoreSpec): string | undefined {
    return this.#checkpoints.get(store)?.holds
  }

  isFull(): boolean {
    return this.#usedRatio() > 1
  }

  async save(ends?: ReadonlyMap<StoreSpec, number>, completeAtMs?: number): Promise<void> {
    const savedAtMs = completeAtMs ?? this.#context.clock.wallMs() // read now, because the process may stall before the write
    await this.#exclusively(async () => {
      const turns = new TimeSlicer(this.#context.clock)
      for (const rows of this.#rowsByStore.values()) {
        for (const part of await turns.run(rows.commit()))
          this.#pending.push({ type: 'rows', rows, ...part })
      }
      if (ends !== undefined) this.#addCheckpoint(ends, savedAtMs)
      await this.#writeDue()
      this.#cachedCount = this.#sum((rows) => rows.cachedCount)
    })
  }

  async prepare(): Promise<void> {
    for (const [store, rows] of this.#rowsByStore) {
      await rows.checkEmpty()
      if (store.isOrdered) await rows.loadPageKeys()
      if (store.listsBuckets === true) await rows.loadBucketStarts()
    }
    this.#phase = 'running'
    this.#context.memory.taskCount += 1
  }

  async visit(store: StoreSpec, visitor: RowVisitor): Promise<void> {
    if (this.#phase === 'closed') throw new StorageFault('closed', `${store.name} is closed`)
    const rows = this.rows(store)
    const cursor = await this.#exclusively(async () => {
      await this.#writeWhile(() => true)
      return rows.snapshot()
    })
    await rows.visit(cursor, visitor)
  }

  /** Writes the pending checkpoints before closing, so that the next start need not restore their rows. */
  async close(): Promise<void> {
    if (this.#phase === 'running') this.#context.memory.taskCount -= 1
    this.#phase = 'closed'
    try {
      await this.#exclusively(async () => this.#writeWhile(() => this.#pendingCheckpointCount > 0))
    } catch (cause) {
      // No data is lost: the database has an older checkpoint, and the changelogs have the rest.
      this.#context.telemetry.log('warn', 'streams-checkpoint-not-written', { cause })
    }
    await this.#database.close()
  }

  #addCheckpoint(ends: ReadonlyMap<StoreSpec, number>, savedAtMs: number): void {
    const { changelogs } = this.#context
    const operations = Array.from(ends, ([store, offset]) => {
      const topicId = changelogs.get(store)?.topicId
      const checkpoint = { topicId, offset, savedAtMs, holds: store.holds }
      const value = utf8(JSON.stringify(checkpoint))
      return { type: 'put' as const, key: checkpointKey(store), value }
    })
    this.#pending.push({ type: 'checkpoint', operations })
    this.#pendingCheckpointCount += 1
  }

  /** Writes this commit's share of the pending batches, and clears the cache if memory is full. */
  async #writeDue(): Promise<void> {
    const usedRatio = this.#usedRatio()
    if (this.#phase !== 'running' || usedRatio > fullRatio) {
      await this.#writeWhile(() => true)
      for (const rows of this.#rowsByStore.values()) rows.clearCache()
      return
    }
    const addedCount = this.#sum((rows) => rows.cachedCount) - this.#cachedCount
    await this.#writeWhile(
      (rowCount) =>
        this.#pendingCheckpointCount > (rowCount < commitRowCount ? 0 : 1) ||
        (usedRatio > lowMemoryRatio && rowCount < 2 * addedCount),
    )
  }

  /** Writes pending batches, oldest first, while `isDue` returns true for the number of rows written so far. */
  async #writeWhile(isDue: (rowCount: number) => boolean): Promise<void> {
    for (let rowCount = 0; isDue(rowCount);) {
      const next = this.#pending.shift()
      if (next === undefined) return
      if (next.type === 'rows') {
        await next.rows.write(next)
        rowCount += next.count
      } else {
        await this.#database.batch(next.operations, { sync: false })
        this.#pendingCheckpointCount -= 1
      }
    }
  }

  async #exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.#writing.run(async () => {
      if (this.#failure !== undefined) throw this.#failure.cause
      try {
        return await work()
      } catch (cause) {
        this.#failure = { cause }
        throw cause
      }
    })
  }

  /** The fraction of this task's memory budget that is in use. */
  #usedRatio(): number {
    const { bytesMax, taskCount } = this.#context.memory
    return (this.#sum((rows) => rows.bytes) * taskCount) / bytesMax
  }

  #sum(of: (rows: DiskRows) => number): number {
    let sum = 0
    for (const rows of this.#rowsByStore.values()) sum += of(rows)
    return sum
  }
}

/**
 * Returns the sum of the checkpointed changelog offsets of a task's stores on disk. Undefined if there is no checkpoint
 * that `openDiskState` would accept.
 */
export async function storedOffset(
  stores: Pick<KeyValueStores, 'open'>,
  path: string,
  context: { readonly changelogs: ReadonlyMap<StoreSpec, TopicId>; readonly wallMs: () => number },
): Promise<number | undefined> {
  const database = await tryOpen(stores, path)
  if (database instanceof StorageFault) return undefined
  try {
    let sum: number | undefined
    for (const [store, topicId] of context.changelogs) {
      const saved = await readCheckpoint(database, store)
      if (saved?.topicId !== topicId) continue
      if (isRecent(saved, context.wallMs())) sum = (sum ?? 0) + saved.offset
    }
    return sum
  } finally {
    await database.close()
  }
}

/** Rows with an old checkpoint may have missed tombstones. A checkpoint far in the future has an unknown age. */
function isRecent({ savedAtMs }: Checkpoint, wallMs: number): boolean {
  return Math.abs(wallMs - savedAtMs) < incompleteMsMax
}

async function readCheckpoint(
  database: KeyValueStore,
  store: StoreSpec,
): Promise<Checkpoint | undefined> {
  const bytes = await database.get(checkpointKey(store))
  return bytes === undefined ? undefined : (JSON.parse(textOf(bytes)) as Checkpoint) // written by `save`
}

function checkpointKey({ name }: StoreSpec): Uint8Array {
  return concatBytes([Uint8Array.of(0), utf8(name)])
}

/**
 * A corrupt database is replaced, not repaired: LevelDB would recover the checkpoint from an old log file but delete
 * the tables.
 */
async function openOrReplace(
  stores: KeyValueStores,
  path: string,
  telemetry: Telemetry,
): Promise<KeyValueStore> {
  const found = await tryOpen(stores, path)
  if (!(found instanceof StorageFault)) return found
  if (found.code === 'corrupt') {
    const reason = `The stores in ${path} are corrupt and will be restored from their changelogs: ${found.message}`
    telemetry.log('warn', 'streams-stores-corrupt', { path, reason })
  }
  return withNumberedBatches(await stores.open(path, { create: true, replace: true }))
}

/** Returns the fault instead of throwing it if the database is missing or corrupt. */
async function tryOpen(
  stores: KeyValueStores,
  path: string,
): Promise<KeyValueStore | StorageFault> {
  try {
    return await withNumberedBatches(await stores.open(path, { create: false }))
  } catch (cause) {
    if (cause instanceof StorageFault && ['not-found', 'corrupt'].includes(cause.code)) return cause
    throw cause
  }
}

/**
 * Returns the database with numbered batches, which must not overlap. If it has a gap, closes it and throws `corrupt`.
 *
 * LevelDB opens a database without an error if a log file is missing or cut short, as after a failed write-back or a
 * file-by-file copy. Its checkpoint then covers rows that it does not have.
 *
 * Each batch writes a key with its number and deletes that of the previous batch. The first also writes the number 0,
 * which stays. An intact database therefore has two such keys, or none. Releases up to 0.4.0 ignore them.
 */
async function withNumberedBatches(database: KeyValueStore): Promise<KeyValueStore> {
  let last = await lastNumberOf(database).catch(async (cause: unknown) => {
    await database.close()
    throw cause
  })
  return {
    get: async (key) => database.get(key),
    getNow: (key) => database.getNow(key),
    scan: async (range, countMax) => database.scan(range, countMax),
    cursor: (range) => database.cursor(range),
    close: async () => database.close(),
    batch: async (operations, options) => {
      const key = keyOf(last)
      const previous =
        last === 0 ? ({ type: 'put', key, value } as const) : ({ type: 'delete', key } as const)
      await database.batch(
        [...operations, previous, { type: 'put', key: keyOf(++last), value }],
        options,
      )
    },
  }
}

async function lastNumberOf(database: KeyValueStore): Promise<number> {
  const entries = await database.scan(
    { from: Uint8Array.of(prefix), to: Uint8Array.of(prefix + 1) },
    3,
  )
  const [first, last = 0] = entries.map(({ key }) => int64At(key, 1))
  if (first === undefined || (first === 0 && entries.length === 2)) return last
  throw new StorageFault('corrupt', 'some of their writes are missing')
}

function keyOf(number: number): Uint8Array {
  const key = new Uint8Array(9)
  key[0] = prefix
  setInt64(key, 1, number)
  return key
}
