/** Maintains a table that has no writer, because it is disabled or its topic is deleted. Its rows still expire, and its garbage is deleted. */
import { epoch, type TopicId } from '../../../base/id.ts'
import { dynamicSetting } from '../../../config/effective-config.ts'
import { type RowFilter } from '../core/rows/requests.ts'
import { hasRowsToDelete, idlePolicy } from '../core/table/idle-tables.ts'
import { markedRetentionMs } from '../core/table/table-mark.ts'
import { type TablePolicy } from '../core/table/table-policy.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { offAbort, onAbort } from '../../../runtime/on-abort.ts'
import { type CommandOutcome, eraseRows } from './erase-rows.ts'
import { OwnedTable } from './owned-table.ts'
import { reasonOf, TableFault } from './table-deps.ts'
import { TableMaintenance } from './table-maintenance.ts'
import { type WriterDeps } from './table-writer.ts'
import { storeMarkKey } from '../../tiered-storage/core/index.ts'

const intervalMsMax = 60_000

/** An instance either runs or erases. Like any two writers, the instances of one table are ordered by its pointer. */
export class IdleTable {
  readonly #deps: WriterDeps
  readonly #topicId: TopicId
  readonly #abort = new AbortController()
  readonly #woken = new Notifier()
  #table: OwnedTable | undefined
  #maintenance: TableMaintenance | undefined
  #isDue = false
  #failure: string | undefined

  constructor(deps: WriterDeps, topicId: TopicId) {
    this.#deps = deps
    this.#topicId = topicId
  }

  /** Runs until `stop` is called or `closing` aborts. */
  async run(closing: AbortSignal): Promise<void> {
    const { ports, metadata, nodeConfig } = this.#deps
    const { signal } = this.#abort
    const stop = (): void => {
      this.stop()
    }
    onAbort(closing, stop)
    while (!signal.aborted) {
      this.#isDue = false
      const hasMore = await this.#maintain(signal)
      const delayMs = dynamicSetting(metadata.current(), nodeConfig, 'iceberg.file.delete.delay.ms')
      const ms = hasMore ? 1 : Math.min(intervalMsMax, delayMs / 2)
      await this.#woken.until(() => this.#isDue, { signal, timeout: { clock: ports.clock, ms } })
    }
    offAbort(closing, stop)
  }

  stop(): void {
    this.#abort.abort()
  }

  wake(): void {
    this.#isDue = true
    this.#woken.notify()
  }

  async erase(rows: RowFilter, deadlineAtMs: number): Promise<CommandOutcome> {
    return eraseRows(this.#deps, {
      rows,
      deadlineAtMs,
      inTurn: async (step) => {
        const isDone = await this.#inTurn(this.#deps.background.signal, step)
        if (isDone === undefined) throw new TableFault('The table no longer exists')
        return isDone
      },
    })
  }

  async #maintain(signal: AbortSignal): Promise<boolean> {
    try {
      const progress = { isFinished: true }
      const hasMore = await this.#inTurn(signal, async (table, policy) => {
        this.#maintenance ??= new TableMaintenance(this.#deps, table)
        const mayContinue = await this.#maintenance.step(policy, { merges: false })
        progress.isFinished =
          !this.#maintenance.hasGarbage() && !hasRowsToDelete(table.current().metadata, policy)
        return mayContinue
      })
      if (progress.isFinished) await this.#releaseIfDeleted()
      this.#failure = undefined
      return hasMore ?? false
    } catch (cause) {
      const reason = `Rows and files of a table without a writer cannot be expired: ${reasonOf(cause)}`
      if (reason !== this.#failure && !signal.aborted)
        this.#deps.ports.telemetry.log('warn', 'table-failed', { topic: this.#name(), reason })
      this.#failure = reason
      return false
    }
  }

  /** The mark of a deleted topic's table without a retention exists only until its last deletion is done. */
  async #releaseIfDeleted(): Promise<void> {
    const { marks } = this.#deps
    const key = storeMarkKey('table', this.#topicId)
    if (markedRetentionMs(marks.get(key)) === -1) await marks.remove(key)
  }

  /** Returns undefined if there is no table. */
  async #inTurn(
    signal: AbortSignal,
    work: (table: OwnedTable, policy: TablePolicy) => Promise<boolean>,
  ): Promise<boolean | undefined> {
    const { warehouse, metadata, rounds } = this.#deps
    const term = { topicId: this.#topicId, topic: this.#name(), epoch: epoch(0) }
    const table = (this.#table ??= new OwnedTable(
      this.#deps,
      term,
      await warehouse.table(this.#topicId, signal),
    ))
    return rounds.run(async () => {
      if (!(await table.adopt())) return undefined
      const policy = idlePolicy(metadata.current(), table.current().metadata)
      await table.updateIfOutdated(policy)
      return work(table, policy)
    })
  }

  #name(): string {
    return this.#deps.metadata.current().topics.get(this.#topicId)?.name ?? this.#topicId
  }
}
