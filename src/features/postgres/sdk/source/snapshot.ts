/**
 * Runs the snapshot tasks of a source beside its stream, one at a time. Steps are prepared in the background, but only
 * the follower's loop commits them, so they never interleave with a batch of changes. All progress is in the stored
 * tasks, so a run can be discarded at any time.
 */
import { present } from '../../../../base/assert.ts'
import { type Position } from '../../core/change-batcher.ts'
import { ChangeEncoder, type ChangeRecord } from '../../core/change-records.ts'
import { withStartedTasks, withoutFirstTask } from '../../core/snapshot-tasks.ts'
import { type CapturedTable, type SnapshotTask } from '../../core/tables.ts'
import { type Visibility } from '../../core/visibility.ts'
import { clock } from '../connector.ts'
import { type Database } from '../database.ts'
import { insufficientPrivilege, sqlStateOf } from '../errors.ts'
import { openReplication } from './slot.ts'
import { isAltered, type Step, stepsOf, type TaskContext, writersOf } from './snapshot-steps.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'
import { isOversized, oversizedError, problemOf } from './tables/table-problems.ts'
import { readVisibility, type WalProgress } from './wal-progress.ts'
import { WrittenKeys, WrittenMultiset } from './written-rows.ts'

interface Run {
  readonly context: TaskContext
  readonly steps: AsyncGenerator<Step, boolean>
  /** For a table without a key, the snapshot of the database that is copied. */
  readonly isVisible: Visibility | undefined
  outcome?: IteratorResult<Step, boolean> | { readonly error: unknown } | undefined
}

/** A task that cannot run yet. */
interface Wait {
  readonly sinceMs: number
  readonly retryAtMs: number
  /** The transactions that it waits for. */
  readonly writers?: Awaited<ReturnType<typeof writersOf>>
}

const retryMs = 100

/** How long a snapshot may be blocked before its table is reported. */
export function waitLimitMsOf({ options }: SourceSession): number {
  return options.snapshotTimeoutMs ?? 60_000
}

export class Snapshots implements AsyncDisposable {
  readonly #session: SourceSession
  readonly #log: SourceLog
  readonly #progress: WalProgress
  /** By topic. */
  readonly #waits = new Map<string, Wait>()
  #scanner: Database | undefined
  #run: Run | undefined
  #wake: AbortController | undefined

  constructor(session: SourceSession, log: SourceLog, progress: WalProgress) {
    this.#session = session
    this.#log = log
    this.#progress = progress
  }

  /** Whether `advance` has something to commit at this position. */
  isReady({ lsn }: Position): boolean {
    const outcome = this.#run?.outcome
    return (
      outcome !== undefined &&
      ('error' in outcome || outcome.done === true || outcome.value.lsn <= lsn)
    )
  }

  /** Aborts when a step has been prepared. */
  wakeSignal(position: Position): AbortSignal | undefined {
    if (this.#run === undefined) return undefined
    this.#wake = new AbortController()
    if (this.isReady(position)) this.#wake.abort()
    return this.#wake.signal
  }

  /** Why the snapshot of a table has been waiting for at least this long. */
  waitOf({ topic, sqlName }: CapturedTable, limitMs: number): string | undefined {
    const { sinceMs = Infinity, writers = [] } = this.#waits.get(topic) ?? {}
    if (clock.nowMs() - sinceMs < limitMs) return undefined
    const pids = writers.map(({ pid }) => pid ?? 'a prepared transaction').join(', ')
    return writers.length === 0
      ? `the snapshot of ${sqlName} cannot read the table, because it is locked or keeps being altered`
      : `the snapshot of ${sqlName} is waiting for open transactions that have written or locked it (process IDs: ${pids}). Commit or end them`
  }

  /** Whether the stream writes a change. Otherwise a snapshot shows its result. */
  accepts(
    { topic, key, tasks, problem }: CapturedTable,
    leafId: number,
    transactionId: number,
  ): boolean {
    const [first] = tasks
    if (problem !== undefined || first === undefined) return problem === undefined
    if (key.length > 0)
      return first.scope !== null || first.sweeps || first.startOffsets !== undefined
    const last = tasks.findLast(({ scope }) => scope?.includes(leafId) !== false)
    const isRunning = last === first && this.#run?.context.table.topic === topic
    return last === undefined || (isRunning && this.#run?.isVisible?.(transactionId) === false)
  }

  /** Takes the stream's records just before they are written, and returns those to write. */
  changed(records: readonly ChangeRecord[]): readonly ChangeRecord[] {
    if (this.#run === undefined) return records
    const { table, written } = this.#run.context
    const isOwn = (record: ChangeRecord): boolean => record.table.topic === table.topic
    return [
      ...records.filter((record) => !isOwn(record)),
      ...written.changed(records.filter(isOwn)),
    ]
  }

  /** Discards what was read from a table. Its task resumes from the stored progress. */
  async reset(topic: string): Promise<void> {
    const run = this.#run
    if (run?.context.table.topic !== topic) return
    this.#run = undefined
    // The step that is being prepared may still use the written rows.
    run.steps
      .return(false)
      .finally(() => {
        run.context.written[Symbol.dispose]()
      })
      .catch(() => undefined)
    await this.#disconnect()
  }

  /** Commits at most one step. Call it between transactions, with all their records written. Returns whether a task has advanced. */
  async advance(position: Position): Promise<boolean> {
    const run = this.isReady(position) ? this.#run : undefined
    if (run !== undefined)
      await this.#isolated(run.context.table, async () => this.#commitStep(run, position))
    const due = [...this.#log.tables.values()].filter(
      ({ tasks, problem }) => tasks.length > 0 && problem === undefined,
    )
    const hasStarted = await this.#start(due, position)
    for (const { topic } of due) {
      if (this.#run !== undefined) break
      const table = present(this.#log.tables.get(topic), 'a table')
      if (await this.#isFree(table)) await this.#isolated(table, async () => this.#begin(table))
    }
    if (due.length === 0) await this.#disconnect()
    return run !== undefined || hasStarted
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.reset(this.#run?.context.table.topic ?? '')
    await this.#disconnect()
  }

  async #disconnect(): Promise<void> {
    const scanner = this.#scanner
    this.#scanner = undefined
    await scanner?.close()
  }

  /** A task starts once the stream has passed its cause, so that all later records have the new definition. */
  async #start(due: readonly CapturedTable[], position: Position): Promise<boolean> {
    const tables: CapturedTable[] = []
    for (const table of due) {
      const isDue = table.tasks.some(({ startOffsets }) => startOffsets === undefined)
      if (isDue && position.lsn >= this.#progress.heldUntil(table.topic))
        tables.push(withStartedTasks(table, await this.#log.endsOf(table)))
    }
    // A new task must also wait for the writers that began after the task that it replaces.
    for (const { topic } of tables) {
      const wait = this.#waits.get(topic)
      if (wait !== undefined) this.#waits.set(topic, { sinceMs: wait.sinceMs, retryAtMs: 0 })
    }
    const { context } = this.#session
    const origin = { commitLsn: position.lsn, timestampMs: Date.now(), transactionId: null }
    // Without a key, only a truncation supersedes the records of an earlier generation.
    const truncations = tables
      .filter(
        ({ key, startOffsets: [start = 0] }) =>
          key.length === 0 && start > 0 && context.format === 'debezium',
      )
      .filter(({ topic, generation }) => generation !== this.#log.tables.get(topic)?.generation)
      .map((table) => new ChangeEncoder(table, [], context).truncation(origin))
    if (tables.length > 0) await this.#log.commit({ position, tables }, truncations)
    return tables.length > 0
  }

  /**
   * A transaction that wrote to the table before the task started may be streamed or unpublished, and still not visible.
   * The scan therefore waits for those that hold locks on it now, and for no others.
   */
  async #isFree({ topic, tasks: [task] }: CapturedTable): Promise<boolean> {
    const wait = this.#waits.get(topic)
    if (task?.startOffsets === undefined || clock.nowMs() < (wait?.retryAtMs ?? 0)) return false
    const writers = (await writersOf(this.#session.database, task.leafIds)).filter(
      ({ id }) => wait?.writers?.some((earlier) => earlier.id === id) !== false,
    )
    const sinceMs = wait?.sinceMs ?? clock.nowMs()
    if (writers.length > 0)
      this.#waits.set(topic, { sinceMs, retryAtMs: clock.nowMs() + retryMs, writers })
    else if (wait !== undefined) this.#waits.set(topic, { sinceMs, retryAtMs: 0 })
    return writers.length === 0
  }

  async #begin(table: CapturedTable): Promise<void> {
    const session = this.#session
    const task = present(table.tasks[0], 'a task')
    const scanner = (this.#scanner ??= await openReplication(session))
    await scanner.query("SET lock_timeout = '1s'; SET max_parallel_workers_per_gather = 0")
    const written = new (table.key.length > 0 ? WrittenKeys : WrittenMultiset)(session, table, task)
    let isVisible: Visibility | undefined
    if (written instanceof WrittenMultiset) {
      await written.load()
      await this.#progress.awaitVisibility()
      await scanner.query('BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ')
      isVisible = await readVisibility(scanner)
    }
    const timestampMs = task.cursor?.timestampMs ?? Date.now()
    const context = {
      session,
      progress: this.#progress,
      scanner,
      table,
      task,
      written,
      timestampMs,
    }
    this.#run = { context, steps: stepsOf(context), isVisible }
    this.#prepare(this.#run)
  }

  #prepare(run: Run): void {
    const settle = (outcome: Run['outcome']): void => {
      run.outcome = outcome
      this.#wake?.abort()
    }
    run.outcome = undefined
    run.steps.next().then(settle, (error: unknown) => {
      settle({ error })
    })
  }

  async #commitStep(run: Run, position: Position): Promise<void> {
    const { context } = run
    const { topic } = context.table
    const table = present(this.#log.tables.get(topic), 'a table')
    const outcome = present(run.outcome, 'a prepared step')
    if ('error' in outcome) {
      const isLocked = sqlStateOf(outcome.error) === '55P03' // lock_not_available
      if (!isLocked && (sqlStateOf(outcome.error) === '' || !(await isAltered(context))))
        throw outcome.error
      return this.#postpone(topic)
    }
    if (outcome.done === true && !outcome.value) return this.#postpone(topic)
    this.#waits.delete(topic)
    if (outcome.done === true) {
      this.#run = undefined
      context.written[Symbol.dispose]()
      return this.#log.commit({ position, tables: [withoutFirstTask(table)] })
    }
    const step = outcome.value
    let count = 0
    function* missing(): Generator<ChangeRecord> {
      for (const record of step.records) {
        if (!context.written.isMissing(record)) continue
        count += 1
        yield record
      }
    }
    const task =
      step.next && progressed(context, table, { ...step.next, ends: await this.#log.endsOf(table) })
    const tables = task === undefined ? [] : [{ ...table, tasks: table.tasks.with(0, task) }]
    run.outcome = undefined
    if (step.isBarrier !== true) this.#prepare(run)
    const leafIds = step.leafId === undefined ? [] : [step.leafId]
    await this.#log
      .write({ position, tables }, [{ topic, leafIds, records: missing() }])
      .catch((error: unknown) => {
        throw isOversized(error) ? oversizedError(table, error) : error
      })
    if (step.isBarrier === true) this.#prepare(run)
    this.#session.status.wrote(count)
  }

  async #postpone(topic: string): Promise<void> {
    const sinceMs = this.#waits.get(topic)?.sinceMs ?? clock.nowMs()
    this.#waits.set(topic, { sinceMs, retryAtMs: clock.nowMs() + 5 * retryMs })
    await this.reset(topic)
  }

  /** An error that needs an operator stops only this table. */
  async #isolated({ topic }: CapturedTable, work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      const problem = problemOf(
        error,
        sqlStateOf(error) === insufficientPrivilege ? 'checks' : 'restart',
      )
      await this.reset(topic)
      await this.#log.commit({
        tables: [{ ...present(this.#log.tables.get(topic), 'a table'), problem }],
      })
    }
  }
}

function progressed(
  { written, timestampMs }: TaskContext,
  { tasks }: CapturedTable,
  { leafIds, page, ends }: NonNullable<Step['next']> & { readonly ends: readonly number[] },
): SnapshotTask {
  const task = present(tasks[0], 'a task')
  const hasChanges = written instanceof WrittenKeys && written.hasChanges
  const changesFrom = hasChanges ? (task.cursor?.changesFrom ?? task.startOffsets ?? []) : ends
  return { ...task, leafIds, cursor: { page, timestampMs, changesFrom, rowsFrom: ends } }
}
