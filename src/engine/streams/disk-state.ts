/**
 * Keeps the stores of a task in a database, which is never ahead of the changelogs: it gets only committed rows.
 * A checkpoint has the offset from which a changelog is to be read again. Reading some of it twice does no harm,
 * since rows are put whole. A row is of use in the database only with a checkpoint, so rows wait in memory for the
 * next one, unless memory is short.
 *
 * Invariants: a checkpoint is written after all rows that were committed before it; rows leave the memory only when
 * all are written; after a failed write nothing more is written.
 *
 * Keys: 0, the store's name: its checkpoint. 1, the store's name, 0, the row's key: a row.
 */
import { present } from '../../base/assert.ts'
import { concatBytes, textOf, utf8 } from '../../base/bytes.ts'
import { type TopicId } from '../../base/id.ts'
import { incompleteMsMax } from '../../core/client/catch-up.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type Clock } from '../ports/clock.ts'
import { StorageFault } from '../ports/fault.ts'
import {
  type KeyValueOperation,
  type KeyValueStore,
  type KeyValueStores,
} from '../ports/key-value-store.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { Gate } from '../runtime/gate.ts'
import { Turns } from '../runtime/turns.ts'
import { DiskRows, type UnwrittenRows } from './disk-rows.ts'
import { type RowVisitor, type TaskState } from './task-state.ts'

/** The memory for rows of databases, of which the running tasks of a thread get equal shares. */
export interface RowMemory {
  readonly bytesMax: number
  taskCount: number
}

/** The changelog of a store, and its present end. */
export interface ChangelogEnd {
  readonly topicId: TopicId
  readonly endOffset: number
}

interface Checkpoint {
  readonly topicId: string
  readonly offset: number
  readonly savedAtMs: number
  /** Absent in older ones. */
  readonly holds?: string
}

/** Rows that one commit writes for a checkpoint: a million are written within the 30 commits until the next. */
const commitRowCount = 32_768
/** From this part of its memory on, a task writes two rows for each one that comes into memory: so few are left when it is full. */
const shortPart = 1 / 2
/** From this part on, a commit frees the memory. The rest is for the changes until the next commit. */
const fullPart = 7 / 8

interface DiskStateContext {
  readonly changelogs: ReadonlyMap<StoreSpec, ChangelogEnd>
  readonly memory: RowMemory
  readonly clock: Clock
  readonly telemetry: Telemetry
}

/** One batch that the database is still to get. */
type Unwritten =
  | ({ readonly type: 'rows'; readonly rows: DiskRows } & UnwrittenRows)
  | { readonly type: 'checkpoint'; readonly operations: readonly KeyValueOperation[] }

/**
 * Opens the database of a task, or makes it. Drops the rows of a store whose changelog was made anew, or
 * whose checkpoint is too old, and all of a database that is damaged.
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
      const known = await readCheckpoint(database, store)
      const isGood =
        known?.topicId === changelog.topicId &&
        known.offset <= changelog.endOffset &&
        isRecent(known, context.clock.wallMs())
      if (isGood) {
        checkpoints.set(store, known)
        continue
      }
      // The checkpoint goes first: it may look good again later, when the changelog has grown.
      if (known !== undefined)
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
  readonly #all: ReadonlyMap<StoreSpec, DiskRows>
  /** Commits and queries write one after the other. Only one commit waits here, and each query has a caller that waits for it. */
  readonly #writing = new Gate({ widthMax: 1, queueCountMax: Infinity })
  /** In the order of the commits. */
  readonly #unwritten: Unwritten[] = []
  #unwrittenCheckpointCount = 0
  /** A copy that follows its changelogs keeps no rows in memory. */
  #phase: 'copy' | 'running' | 'closed' = 'copy'
  /** How many rows were in memory after the last commit. */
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
    this.#all = new Map(stores.map((store) => [store, new DiskRows(database, store.name)]))
  }

  rows(store: StoreSpec): DiskRows {
    return present(this.#all.get(store), `the rows of ${store.name}`)
  }

  checkpoint(store: StoreSpec): number | undefined {
    return this.#checkpoints.get(store)?.offset
  }

  get checkpointAtMs(): number {
    return Math.min(...Array.from(this.#checkpoints.values(), ({ savedAtMs }) => savedAtMs))
  }

  held(store: StoreSpec): string | undefined {
    return this.#checkpoints.get(store)?.holds
  }

  isFull(): boolean {
    return this.#usedPart() > 1
  }

  async save(ends?: ReadonlyMap<StoreSpec, number>, completeAtMs?: number): Promise<void> {
    const savedAtMs = completeAtMs ?? this.#context.clock.wallMs() // the process may stand still before it writes
    await this.#alone(async () => {
      const turns = new Turns(this.#context.clock)
      for (const rows of this.#all.values()) {
        await rows.deleteOldRows()
        for (const part of await turns.walk(rows.commit()))
          this.#unwritten.push({ type: 'rows', rows, ...part })
      }
      if (ends !== undefined) this.#addCheckpoint(ends, savedAtMs)
      await this.#writeDue()
      this.#cachedCount = this.#sum((rows) => rows.cachedCount)
    })
  }

  async prepare(): Promise<void> {
    for (const [store, rows] of this.#all) if (store.isOrdered) await rows.findPageKeys()
    this.#phase = 'running'
    this.#context.memory.taskCount += 1
  }

  async visit(store: StoreSpec, each: RowVisitor): Promise<void> {
    if (this.#phase === 'closed') throw new StorageFault('closed', `${store.name} is closed`)
    const rows = this.rows(store)
    const cursor = await this.#alone(async () => {
      await this.#writeWhile(() => true)
      return rows.snapshot()
    })
    await rows.visit(cursor, each)
  }

  /** Writes the last checkpoint first, so that the next start need not read its rows again. */
  async close(): Promise<void> {
    if (this.#phase === 'running') this.#context.memory.taskCount -= 1
    this.#phase = 'closed'
    try {
      await this.#alone(async () => this.#writeWhile(() => this.#unwrittenCheckpointCount > 0))
    } catch (cause) {
      // The database has an older checkpoint, and the changelogs have the rest.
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
    this.#unwritten.push({ type: 'checkpoint', operations })
    this.#unwrittenCheckpointCount += 1
  }

  /** Writes as much as this commit has to, and frees the memory when it is full. */
  async #writeDue(): Promise<void> {
    const usedPart = this.#usedPart()
    if (this.#phase !== 'running' || usedPart > fullPart) {
      await this.#writeWhile(() => true)
      for (const rows of this.#all.values()) rows.forget()
      return
    }
    const addedCount = this.#sum((rows) => rows.cachedCount) - this.#cachedCount
    await this.#writeWhile(
      (rowCount) =>
        this.#unwrittenCheckpointCount > (rowCount < commitRowCount ? 0 : 1) ||
        (usedPart > shortPart && rowCount < 2 * addedCount),
    )
  }

  /** Writes the oldest batches; `isDue` gets the number of rows that were written so far. */
  async #writeWhile(isDue: (rowCount: number) => boolean): Promise<void> {
    for (let rowCount = 0; isDue(rowCount);) {
      const next = this.#unwritten.shift()
      if (next === undefined) return
      if (next.type === 'rows') {
        await next.rows.write(next)
        rowCount += next.count
      } else {
        await this.#database.batch(next.operations, { sync: false })
        this.#unwrittenCheckpointCount -= 1
      }
    }
  }

  async #alone<T>(work: () => Promise<T>): Promise<T> {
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

  /** The part of this task's share of the memory that is in use. */
  #usedPart(): number {
    const { bytesMax, taskCount } = this.#context.memory
    return (this.#sum((rows) => rows.bytes) * taskCount) / bytesMax
  }

  #sum(of: (rows: DiskRows) => number): number {
    let sum = 0
    for (const rows of this.#all.values()) sum += of(rows)
    return sum
  }
}

/**
 * How far the stores on the disk are in the changelogs of a task: the sum of their offsets. Undefined when
 * there are none, or none that `openDiskState` would keep.
 */
export async function storedOffset(
  stores: Pick<KeyValueStores, 'open'>,
  path: string,
  context: { readonly changelogs: ReadonlyMap<StoreSpec, TopicId>; readonly wallMs: () => number },
): Promise<number | undefined> {
  const database = await openIfWhole(stores, path)
  if (database instanceof StorageFault) return undefined
  try {
    let sum: number | undefined
    for (const [store, topicId] of context.changelogs) {
      const known = await readCheckpoint(database, store)
      if (known?.topicId !== topicId) continue
      if (isRecent(known, context.wallMs())) sum = (sum ?? 0) + known.offset
    }
    return sum
  } finally {
    await database.close()
  }
}

/** Rows with an old checkpoint may have missed tombstones. The age of one that lies far ahead of the clock is unknown. */
function isRecent({ savedAtMs }: Checkpoint, wallMs: number): boolean {
  return Math.abs(wallMs - savedAtMs) < incompleteMsMax
}

async function readCheckpoint(
  database: KeyValueStore,
  store: StoreSpec,
): Promise<Checkpoint | undefined> {
  const bytes = await database.get(checkpointKey(store))
  return bytes === undefined ? undefined : (JSON.parse(textOf(bytes)) as Checkpoint) // `save` wrote it
}

function checkpointKey({ name }: StoreSpec): Uint8Array {
  return concatBytes([Uint8Array.of(0), utf8(name)])
}

/** Nothing of a damaged database is kept: LevelDB would take the checkpoint from an old log, and delete the tables. */
async function openOrReplace(
  stores: KeyValueStores,
  path: string,
  telemetry: Telemetry,
): Promise<KeyValueStore> {
  const found = await openIfWhole(stores, path)
  if (!(found instanceof StorageFault)) return found
  if (found.code === 'corrupt') {
    const reason = `The stores in ${path} are corrupt and will be restored from their changelogs: ${found.message}`
    telemetry.log('warn', 'streams-stores-damaged', { path, reason })
  }
  return stores.open(path, { create: true, replace: true })
}

/** Returns the fault when the database is missing or damaged. */
async function openIfWhole(
  stores: KeyValueStores,
  path: string,
): Promise<KeyValueStore | StorageFault> {
  try {
    return await stores.open(path, { create: false })
  } catch (cause) {
    if (cause instanceof StorageFault && ['not-found', 'corrupt'].includes(cause.code)) return cause
    throw cause
  }
}
