/** Handles the requests about tables on any broker. It reads the warehouse itself, and passes commands to the writer. */
import { isUuid, type NodeId, topicId, type TopicId } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import {
  isRetriable,
  type Outcome,
  outcomeOf,
  reject,
  type Rejection,
} from '../../../protocol/core/api/error-code.ts'
import {
  type TableApi,
  type TableDescription,
  type TableName,
  type WriterStatus,
} from '../core/api/tables.ts'
import { rejectFilter } from '../core/rows/row-filter.ts'
import { describeTable, tableNameOf } from '../core/table/description.ts'
import { hasTable, topicsWithTables } from '../core/table/table-policy.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { reasonOf, type TableDeps } from './table-deps.ts'
import { type TableManager } from './table-manager.ts'
import {
  missingTable,
  type StoredTable,
  newTableUuid,
  type TableHead,
  type TableStore,
} from './table-store.ts'
import { readEnds } from './topic-offsets.ts'
import { type Warehouse } from './warehouse.ts'
import { firstTimes } from '../core/table/commit-times.ts'
import { pointerPath } from '../core/table/layout.ts'
import { findGarbage } from '../core/table/maintenance.ts'
import { emptyTable } from '../core/table/table-metadata.ts'
import { storeMarkKey, unsetMarkCommand } from '../../tiered-storage/core/index.ts'

type Handlers = {
  readonly [A in TableApi]: (
    request: Apis[A]['request'],
    deadlineAtMs: number,
  ) => Promise<Outcome<Apis[A]['response']>>
}
type WriterCall = Apis['call-table-writer']

/** What the warehouse holds for a topic ID. */
interface Found {
  readonly stored?: StoredTable | undefined
  /** Why it cannot be read. */
  readonly problem?: string
}

const readConcurrency = 8
const reportTimeoutMs = 3000
/** How long a broker waits for its metadata to show a config change that another broker has already acknowledged. */
const configWaitMs = 1000
/** Time reserved at each hop to send the caller an error before its deadline. */
const responseMarginMs = 200

interface Deletion {
  readonly store: TableStore
  readonly head: StoredTable | TableHead
  readonly table: TableName
  readonly deadlineAtMs: number
}

const removeConcurrency = 16

export class TableRequests {
  readonly #deps: TableDeps
  readonly #warehouse: Warehouse
  readonly #manager: TableManager
  readonly #handlers: Handlers

  constructor(deps: TableDeps, warehouse: Warehouse, manager: TableManager) {
    this.#deps = deps
    this.#warehouse = warehouse
    this.#manager = manager
    this.#handlers = {
      'list-tables': async (_, deadlineAtMs) => ({
        ok: true,
        value: { tables: await this.#list(deadlineAtMs) },
      }),
      'describe-tables': async ({ name }, deadlineAtMs) =>
        name === undefined
          ? this.#describeAll(deadlineAtMs)
          : this.#describeOne(name, deadlineAtMs),
      'load-table': async ({ name }, deadlineAtMs) => this.#load(name, deadlineAtMs),
      'alter-table': async (request, deadlineAtMs) => this.#alter(request, deadlineAtMs),
      'call-table-writer': async (request, deadlineAtMs) => manager.call(request, deadlineAtMs),
    }
  }

  async handle<A extends TableApi>(
    api: A,
    request: Apis[A]['request'],
    deadlineAtMs: number,
  ): Promise<Outcome<Apis[A]['response']>> {
    // An older image would take a live topic for a deleted one.
    if (!this.#deps.hasUpToDateImage())
      return reject('NOT_READY', 'This broker is still loading the metadata.')
    try {
      const handler: Handlers[A] = this.#handlers[api]
      return await handler(request, deadlineAtMs - responseMarginMs)
    } catch (cause) {
      return reject('KAFKA_STORAGE_ERROR', `${reasonOf(cause)}.`)
    }
  }

  async #list(deadlineAtMs: number): Promise<readonly TableName[]> {
    const names = await mapBounded(
      readConcurrency,
      await this.#warehouse.topicIds(),
      async (id) => {
        // One corrupt table must not hide the others.
        const stored = await this.#read(id, deadlineAtMs).catch((cause: unknown) => {
          if (cause instanceof ObjectStoreFault && cause.code === 'damaged') return undefined
          throw cause
        })
        return stored === undefined
          ? []
          : [tableNameOf(this.#deps.metadata.current(), id, stored.metadata)]
      },
    )
    return byName(names.flat())
  }

  async #load(
    name: string,
    deadlineAtMs: number,
  ): Promise<Outcome<Apis['load-table']['response']>> {
    const id = this.#idOf(name)
    const stored = id === undefined ? undefined : await this.#read(id, deadlineAtMs)
    if (id === undefined || stored === undefined || !this.#isNamed(name, id, stored))
      return notFound(name)
    return {
      ok: true,
      value: {
        metadataLocation: `${stored.metadata.location}/${stored.path}`,
        metadata: stored.text,
      },
    }
  }

  async #describeAll(deadlineAtMs: number): Promise<Outcome<Apis['describe-tables']['response']>> {
    const enabled = topicsWithTables(this.#deps.metadata.current()).map(({ id }) => id)
    const marked = [...this.#deps.metadata.current().topicIds.values()].filter((id) =>
      this.#isMarked(id),
    )
    // The enabled tables each report why the warehouse fails.
    const stored = await this.#warehouse.topicIds().catch((cause: unknown) => {
      if (enabled.length > 0 && cause instanceof ObjectStoreFault) return []
      throw cause
    })
    const tables = await mapBounded(
      readConcurrency,
      [...new Set([...enabled, ...marked, ...stored])],
      async (id) => this.#describe(id, deadlineAtMs),
    )
    return { ok: true, value: { tables: byName(tables.filter((table) => table !== undefined)) } }
  }

  async #describeOne(
    name: string,
    deadlineAtMs: number,
  ): Promise<Outcome<Apis['describe-tables']['response']>> {
    const id = this.#idOf(name)
    const table = id === undefined ? undefined : await this.#describe(id, deadlineAtMs)
    return table?.name === name ? { ok: true, value: { tables: [table] } } : notFound(name)
  }

  async #describe(id: TopicId, deadlineAtMs: number): Promise<TableDescription | undefined> {
    const { metadata, background } = this.#deps
    const image = metadata.current()
    const topic = image.topics.get(id)
    const isEnabled = topic !== undefined && hasTable(image, topic.name)
    const reading = this.#read(id, deadlineAtMs).then(
      (stored): Found => ({ stored }),
      (cause: unknown): Found => ({ problem: reasonOf(cause) }),
    )
    const [{ stored, problem }, status, ends] = await Promise.all([
      reading,
      isEnabled ? this.#statusOf(id) : undefined,
      topic && readEnds({ ...this.#deps, topic, signal: background.signal }),
    ])
    if (!isEnabled && stored === undefined && problem === undefined) return undefined
    const endOffsets = [...(ends ?? [])].flatMap(([at, end]) =>
      'code' in end ? [] : [[at, end.lastStableOffset] as const],
    )
    const hasOpenTransaction = [...(ends?.values() ?? [])].some(
      (end) => !('code' in end) && end.lastStableOffset < end.highWatermark,
    )
    return describeTable(image, id, {
      stored,
      problem,
      status,
      endOffsets: new Map(endOffsets),
      hasOpenTransaction,
    })
  }

  async #statusOf(id: TopicId): Promise<WriterStatus | undefined> {
    const { leaderCalls, ports } = this.#deps
    if (this.#writerOf(id) === undefined) return undefined
    const call = { api: 'call-table-writer', request: { topicId: id, action: 'report' } } as const
    const deadlineAtMs = ports.clock.nowMs() + reportTimeoutMs
    const outcome = await leaderCalls.call(
      () => this.#writerOf(id),
      () => call,
      { deadlineAtMs },
    )
    return outcome?.ok === true ? outcome.value.status : undefined
  }

  async #alter(
    { name, action, ...rest }: Apis['alter-table']['request'],
    deadlineAtMs: number,
  ): Promise<Outcome<Apis['alter-table']['response']>> {
    const image = this.#deps.metadata.current()
    const { rows, resetsColumns = false } = rest
    if ((rows !== undefined) !== (action === 'erase') || (resetsColumns && action !== 'rebuild'))
      return reject(
        'INVALID_REQUEST',
        'Only an erasure takes rows, and it needs them. Only a rebuild resets columns.',
      )
    if (action === 'delete') return this.#delete(name, deadlineAtMs)
    const rejection = rows && rejectFilter(rows)
    if (rejection !== undefined) return rejection
    if (rows === undefined || hasTable(image, name))
      return this.#command(name, { action, ...rest }, deadlineAtMs)
    const id = this.#idOf(name)
    const stored = id === undefined ? undefined : await this.#read(id, deadlineAtMs)
    if (id === undefined || stored === undefined || !this.#isNamed(name, id, stored))
      return notFound(name)
    return this.#manager.eraseIdle(id, rows, deadlineAtMs)
  }

  async #command(
    name: string,
    command: Omit<WriterCall['request'], 'topicId'>,
    deadlineAtMs: number,
  ): Promise<Outcome<Apis['alter-table']['response']>> {
    const { leaderCalls, metadata, ports } = this.#deps
    await this.#awaitConfig(() => hasTable(metadata.current(), name))
    const id = metadata.current().topicIds.get(name)
    if (id === undefined) return notFound(name)
    const writer = (): NodeId | undefined => this.#writerOf(id)
    const retries = leaderCalls.retries(writer, { deadlineAtMs })
    const call = { api: 'call-table-writer', request: { topicId: id, ...command } } as const
    let last = reject(
      'LEADER_NOT_AVAILABLE',
      `Table ${name} has no writer, because ${name}-0 has no available leader.`,
    )
    do {
      if (!hasTable(metadata.current(), name)) return notEnabled(name)
      if (writer() === undefined) continue
      const timeoutMs = Math.max(1, Math.ceil(deadlineAtMs - ports.clock.nowMs()))
      const outcome = await leaderCalls.attempt(writer, call, { timeoutMs })
      if (outcome?.ok === true) {
        const { isChanged, erasedRowCount } = outcome.value
        return {
          ok: true,
          value: { isChanged, ...(erasedRowCount !== undefined && { erasedRowCount }) },
        }
      }
      last =
        outcome ??
        reject(
          'UNKNOWN_OUTCOME',
          `The writer of table ${name} did not respond. Check the table, then try again.`,
        )
      // A second resume could accept another invalid record.
      const mayRepeat =
        outcomeOf(last.code) === 'refused' || (command.action === 'flush' && outcome === undefined)
      if (!isRetriable(last.code) || !mayRepeat) break
    } while (await retries.backOff())
    return last
  }

  async #delete(
    name: string,
    deadlineAtMs: number,
  ): Promise<Outcome<Apis['alter-table']['response']>> {
    const { metadata } = this.#deps
    if (!(await this.#awaitConfig(() => !hasTable(metadata.current(), name)))) {
      const message = `Topic ${name} would write its table again. Set sluice.iceberg.mode=disabled on the topic first.`
      return reject('POLICY_VIOLATION', message)
    }
    const id = this.#idOf(name)
    if (id === undefined || !this.#warehouse.isConfigured()) return notFound(name)
    const store = await this.#warehouse.table(id)
    const head = await store.currentOrHead()
    const table = tableNameOf(
      metadata.current(),
      id,
      'metadata' in head ? head.metadata : undefined,
    )
    if (table.name !== name) return notFound(name)
    const outcome = await deleteTable(this.#deps, { store, head, table, deadlineAtMs })
    if (!outcome.ok) return outcome
    const markKey = storeMarkKey('table', id)
    if (head.version === 0 && !outcome.value && this.#isMarked(id))
      return reject(
        'POLICY_VIOLATION',
        `${missingTable(store)}. Nothing was deleted. To forget the table: ${unsetMarkCommand(markKey)}`,
      )
    await this.#deps.marks.remove(markKey)
    return outcome.value ? { ok: true, value: { isChanged: true } } : notFound(name)
  }

  async #awaitConfig(condition: () => boolean): Promise<boolean> {
    const { metadata, ports, background } = this.#deps
    return metadata.published.until(condition, {
      signal: background.signal,
      timeout: { clock: ports.clock, ms: configWaitMs },
    })
  }

  /** Returns undefined if the topic has no table, or it is deleted. */
  async #read(id: TopicId, deadlineAtMs: number): Promise<StoredTable | undefined> {
    const image = this.#deps.metadata.current()
    if (!this.#warehouse.isConfigured() && !hasTable(image, image.topics.get(id)?.name ?? ''))
      return undefined
    const { clock } = this.#deps.ports
    const isMarked = this.#isMarked(id)
    const store = await this.#warehouse.table(id)
    // The store's own retries would outlast the caller, who would then learn no reason.
    const { promise: late, reject: fail } = Promise.withResolvers<never>()
    const timer = clock.after(Math.max(0, deadlineAtMs - clock.nowMs()), () => {
      fail(new ObjectStoreFault(`Reading ${store.location} timed out`))
    })
    const stored = await Promise.race([store.current(), late]).finally(() => {
      timer.cancel()
    })
    if (stored === undefined && isMarked) throw new ObjectStoreFault(missingTable(store), 'damaged')
    return stored?.metadata.isDeleted === true ? undefined : stored
  }

  #isMarked(id: TopicId): boolean {
    return this.#deps.marks.get(storeMarkKey('table', id)) !== undefined
  }

  /** The caller's ACLs were checked for the name, so a table must be verified to have that name before it is used. */
  #idOf(name: string): TopicId | undefined {
    const [, id] = name.split('@')
    if (id === undefined) return this.#deps.metadata.current().topicIds.get(name)
    return isUuid(id) ? topicId(id) : undefined
  }

  #isNamed(name: string, id: TopicId, { metadata }: StoredTable): boolean {
    return tableNameOf(this.#deps.metadata.current(), id, metadata).name === name
  }

  #writerOf(id: TopicId): NodeId | undefined {
    return this.#deps.metadata.current().topics.get(id)?.partitions[0]?.leader
  }
}

function byName<T extends TableName>(tables: readonly T[]): readonly T[] {
  return tables.toSorted((left, right) => (left.name < right.name ? -1 : 1))
}

function notFound(name: string): Rejection {
  const shown = JSON.stringify(name.slice(0, 300))
  return reject(
    'RESOURCE_NOT_FOUND',
    `There is no table ${shown}. To create one, set sluice.iceberg.mode on a topic. To list them, run: sluice table list`,
  )
}

function notEnabled(name: string): Rejection {
  return reject(
    'RESOURCE_NOT_FOUND',
    `Topic ${name} does not write a table. Set sluice.iceberg.mode on the topic first.`,
  )
}

/**
 * Deletes a table that has no writer. A commit first marks it as deleted, which fences any writer that remains and
 * makes all files garbage. A deletion that was interrupted can be repeated. Returns false if there was nothing to
 * delete. Rejects with `ObjectStoreFault`.
 */
async function deleteTable(
  { ports, time, metadata }: TableDeps,
  { store, head, table, deadlineAtMs }: Deletion,
): Promise<Outcome<boolean>> {
  const { name, topic, topicId } = table
  const isTopicDeleted = name !== topic
  const wasMarked = 'metadata' in head && head.metadata.isDeleted
  const isEmpty = wasMarked
    ? !isTopicDeleted && (await store.list()).length <= 2
    : head.version === 0
  if (isEmpty && (wasMarked || head.pointerTag === undefined)) return { ok: true, value: false }
  const { version } = head
  const identity = {
    version: version + 1,
    uuid: newTableUuid(ports.entropy),
    location: store.location,
    topicId,
    topic,
    epoch: metadata.current().topics.get(topicId)?.partitions[0]?.leaderEpoch ?? 0,
    isDeleted: true,
    ...firstTimes(version + 1, time.now()),
  }
  const mark = await store.commit(
    head,
    emptyTable(identity, {
      mode: 'bytes',
      key: 'bytes',
      partitioning: 'none',
      retentionMs: -1,
    }),
  )
  if (mark === undefined)
    return reject('THROTTLED', `Table ${name} was still being written. Try again.`)
  const garbage = findGarbage(await store.list(), {
    version: mark.version,
    referenced: new Set([mark.path]),
  })
  const removed = await mapBounded(removeConcurrency, garbage, async (path) => {
    if (ports.clock.nowMs() >= deadlineAtMs) return false
    await store.remove(path)
    return true
  })
  const leftCount = removed.filter((isRemoved) => !isRemoved).length
  if (leftCount > 0)
    return reject(
      'REQUEST_TIMED_OUT',
      `Table ${name} is deleted, but ${leftCount} of its files remain. Delete it again.`,
    )
  // While the topic exists the mark stays, because a delayed removal could hit the pointer of its next table.
  if (isTopicDeleted) for (const path of [pointerPath, mark.path]) await store.remove(path)
  ports.telemetry.log('info', 'table-altered', { topic, action: 'delete' })
  return { ok: true, value: true }
}
