/**
 * Writes one table for as long as this broker leads partition 0 of its topic in one epoch. It works in rounds: confirm
 * ownership, append, maintain. It buffers no records between rounds, so a failed round is simply repeated.
 */
import { type Offset } from '../../../base/id.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type WriterStatus } from '../core/api/tables.ts'
import { topicResource } from '../../../config/effective-config.ts'
import { restoreKey } from '../../../config/record-origins.ts'
import { type RowFilter } from '../core/rows/requests.ts'
import { explainPause } from '../core/table/positions.ts'
import { hasRebuildCaughtUp, type TableMetadata } from '../core/table/table-metadata.ts'
import { type TablePolicy, tablePolicy } from '../core/table/table-policy.ts'
import { type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { Backoff } from '../../../runtime/backoff.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { offAbort, onAbort } from '../../../runtime/on-abort.ts'
import { Semaphore, SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { type CommandOutcome, eraseRows } from './erase-rows.ts'
import { OwnedTable, type WriterTerm } from './owned-table.ts'
import { type AppendResult, TableAppender } from './table-appender.ts'
import { isPermanent, reasonOf, type TableDeps, TableFault } from './table-deps.ts'
import { TableMaintenance } from './table-maintenance.ts'
import { partitionsOf, readEnds } from './topic-offsets.ts'
import { type Warehouse } from './warehouse.ts'

export interface WriterDeps extends TableDeps {
  readonly warehouse: Warehouse
  /** Limits the rounds of all tables that are in progress on this broker, because each holds records in memory. */
  readonly rounds: Semaphore
}

interface Parts {
  readonly table: OwnedTable
  readonly appender: TableAppender
  readonly maintenance: TableMaintenance
}

/** The parts, and the topic as the metadata now has it. */
interface Turn extends Parts {
  readonly topic: TopicImage
  readonly policy: TablePolicy
}

const backoffOptions = { initialMs: 200, maxMs: 30_000 }
/** The interval of rounds while a flush waits, such as for an open transaction. */
const flushIntervalMs = 200
/** A failover or a failed request is not reported unless it lasts. */
const failureGraceMs = 5000

export const notWriter = reject(
  'NOT_LEADER_OR_FOLLOWER',
  'This broker does not write the table now.',
)

export class TableWriter {
  readonly term: WriterTerm
  readonly #deps: WriterDeps
  readonly #abort = new AbortController()
  /** Rounds and commands take turns. */
  readonly #turns = new Semaphore({ concurrencyMax: 1, queueCountMax: 16 })
  readonly #woken = new Notifier()
  readonly #roundEnded = new Notifier()
  readonly #backoff: Backoff
  readonly #maintenanceBackoff: Backoff
  #parts: Parts | undefined
  #isRoundDue = true
  /** False once a round has read all committed records, so that only a transaction can delay a flush. */
  #hasBacklog = true
  #flushCount = 0
  #roundCount = 0
  /** The last metadata that this writer confirmed or wrote, and the round in which it did. */
  #known: { readonly metadata: TableMetadata; readonly round: number } | undefined
  /** The last round that failed in a way that only an operator can end. */
  #blocked: { readonly reason: string; readonly round: number } | undefined
  #caughtUpAtMs: number
  #failure:
    | { readonly reason: string; readonly sinceMs: number; readonly isLogged: boolean }
    | undefined
  #maintenanceFailure: { readonly reason: string; readonly retryAtMs: number } | undefined

  constructor(deps: WriterDeps, term: WriterTerm) {
    this.#deps = deps
    this.term = term
    this.#backoff = new Backoff(backoffOptions, deps.ports.entropy)
    this.#maintenanceBackoff = new Backoff({ initialMs: 1000, maxMs: 300_000 }, deps.ports.entropy)
    this.#caughtUpAtMs = deps.ports.clock.nowMs()
  }

  /** Runs until `stop` is called or `closing` aborts. */
  async run(closing: AbortSignal): Promise<void> {
    const { clock } = this.#deps.ports
    const { signal } = this.#abort
    const stop = (): void => {
      this.stop()
    }
    onAbort(closing, stop)
    while (!signal.aborted) {
      const startMs = clock.nowMs()
      this.#isRoundDue = false
      const retryMs = await this.#attemptRound()
      this.#roundEnded.notify()
      const leftMs = startMs + (this.policy()?.commitIntervalMs ?? 0) - clock.nowMs()
      const waitMs = Math.min(retryMs, this.#flushCount > 0 ? flushIntervalMs : leftMs)
      // A round without I/O would otherwise never yield to the event loop.
      await this.#woken.until(() => this.#isRoundDue, {
        signal,
        timeout: { clock, ms: Math.max(1, waitMs) },
      })
    }
    offAbort(closing, stop)
  }

  stop(): void {
    this.#abort.abort()
  }

  /** Starts a round without waiting for the commit interval. */
  wake(): void {
    this.#hasBacklog = true
    this.#isRoundDue = true
    this.#woken.notify()
  }

  policy(): TablePolicy | undefined {
    return tablePolicy(this.#deps.metadata.current(), this.term.topic)
  }

  metadata(): TableMetadata | undefined {
    return this.#known?.metadata
  }

  status(): WriterStatus & { readonly lagMs: number } {
    const lagMs = Math.round(this.#deps.ports.clock.nowMs() - this.#caughtUpAtMs)
    const isLasting = this.#maintenanceBackoff.failureCount > 2
    const [failure, pause] = [this.#lastingFailure(), this.#pause()]
    if (failure !== undefined) return { state: 'failing', reason: failure, lagMs }
    if (pause !== undefined) return { state: 'paused', reason: pause, lagMs }
    if (isLasting && this.#maintenanceFailure !== undefined)
      return { state: 'failing', reason: this.#maintenanceFailure.reason, lagMs }
    return { state: this.#known === undefined ? 'starting' : 'running', lagMs }
  }

  /** Waits until a round that began after this call finds the table at the present high watermarks. */
  async flush(deadlineAtMs: number): Promise<Rejection | undefined> {
    const { clock } = this.#deps.ports
    const { signal } = this.#abort
    const [targets, firstRound] = [new Map<number, Offset>(), this.#roundCount + 1]
    this.#flushCount += 1
    try {
      for (let missing = 'the writer has not finished a round'; !signal.aborted;) {
        const topic = await this.#findTargets(targets)
        if (this.#roundCount < firstRound) this.wake()
        const leftMs = deadlineAtMs - clock.nowMs()
        if (leftMs <= 0) return this.#flushTimedOut(missing)
        await this.#roundEnded.wait({ signal, timeout: { clock, ms: leftMs } })
        if (this.#blocked !== undefined && this.#blocked.round >= firstRound)
          return reject('POLICY_VIOLATION', this.#blocked.reason)
        if (topic === undefined || this.#known === undefined || this.#known.round < firstRound)
          continue
        const { positions, rebuild } = this.#known.metadata
        const pause = this.#pause({ mayRead: true })
        if (pause !== undefined) return reject('POLICY_VIOLATION', pause)
        const behind = partitionsOf(topic).find(
          (at) => (positions.get(at)?.next ?? 0) < (targets.get(at) ?? Infinity),
        )
        if (rebuild !== undefined) missing = 'its rebuild is in progress'
        else if (behind === undefined) return undefined
        else
          missing = `partition ${behind} has ${this.#hasBacklog ? 'a backlog' : 'an open transaction'}`
      }
      return notWriter
    } finally {
      this.#flushCount -= 1
    }
  }

  async command(
    action: 'resume' | 'rebuild',
    deadlineAtMs: number,
    resetsColumns?: boolean,
  ): Promise<CommandOutcome> {
    const { clock, telemetry } = this.#deps.ports
    const run = async ({ table, appender, topic, policy }: Turn): Promise<CommandOutcome> => {
      if (clock.nowMs() >= deadlineAtMs)
        return reject('THROTTLED', 'The table is busy with a commit. Try again.')
      if (action === 'rebuild') await table.rebuild(policy, resetsColumns)
      const wasOlder = action === 'resume' && (await table.ownEvenIfOlder(policy))
      const metadata = table.branch()
      if (metadata.key !== policy.key)
        return reject('POLICY_VIOLATION', explainPause(metadata, policy) ?? '')
      const isChanged = action === 'rebuild' || (await appender.resume(topic, policy)) || wasOlder
      if (isChanged) telemetry.log('info', 'table-altered', { topic: topic.name, action })
      return { ok: true, value: { isChanged } }
    }
    return this.#runCommand(async () => this.#inTurn(run))
  }

  /** Flushes first, or the records that the table lacks would become rows afterwards. A paused or failing table cannot be flushed. */
  async erase(rows: RowFilter, deadlineAtMs: number): Promise<CommandOutcome> {
    const unflushed =
      this.#lastingFailure() === undefined ? await this.flush(deadlineAtMs) : undefined
    if (unflushed !== undefined && unflushed.code !== 'POLICY_VIOLATION') return unflushed
    return this.#runCommand(async () =>
      eraseRows(this.#deps, {
        rows,
        deadlineAtMs,
        inTurn: async (step) =>
          this.#inTurn(async ({ table, policy }) => {
            await table.own(policy)
            return step(table, policy)
          }),
      }),
    )
  }

  async #runCommand(run: () => Promise<CommandOutcome>): Promise<CommandOutcome> {
    try {
      return await run()
    } catch (cause) {
      if (cause instanceof SemaphoreFullError)
        return reject('THROTTLED', 'The table has too many pending commands.')
      return reject('KAFKA_STORAGE_ERROR', `${reasonOf(cause)}. Check the table, then try again.`)
    } finally {
      this.wake()
    }
  }

  /** Returns the time after which the next round is due at the latest. */
  async #attemptRound(): Promise<number> {
    let problem: string | undefined
    let hasMore = false
    const round = ++this.#roundCount
    try {
      ;({ problem, hasMore } = await this.#inTurn(async (turn) => this.#round(turn, round)))
    } catch (cause) {
      if (cause instanceof SemaphoreFullError) return flushIntervalMs
      problem = reasonOf(cause)
      if (isPermanent(cause)) this.#blocked = { reason: problem, round }
    }
    this.#noteFailure(problem)
    if (problem === undefined) this.#backoff.reset()
    if (hasMore) return 0
    return problem === undefined ? Infinity : this.#backoff.nextMs()
  }

  async #round(
    turn: Turn,
    round: number,
  ): Promise<{ readonly problem: string | undefined; readonly hasMore: boolean }> {
    const { table, policy } = turn
    const startMs = this.#deps.ports.clock.nowMs()
    await table.own(policy)
    await table.updateIfOutdated(policy)
    const { key, snapshots } = table.branch()
    if (key !== policy.key && snapshots.length === 0) await table.rebuild(policy)
    this.#known = { metadata: table.current().metadata, round }
    const { problem, hasMore } = await this.#append(turn, startMs).catch(async (cause: unknown) => {
      // Rows also expire while the registry is unavailable.
      if (cause instanceof TableFault && table.owned() !== undefined) await this.#maintain(turn)
      throw cause
    })
    this.#known = { metadata: table.current().metadata, round }
    this.#roundEnded.notify()
    return { problem, hasMore: (await this.#maintain(turn)) || hasMore }
  }

  async #append({ table, appender, topic, policy }: Turn, startMs: number): Promise<AppendResult> {
    const { metadata: images } = this.#deps
    // A restore sets the log start offset last.
    const isRestoring =
      images.current().configs.get(topicResource(topic.name))?.[restoreKey] !== undefined
    if (isRestoring || table.branch().key !== policy.key)
      return { problem: undefined, hasMore: false }
    const { problem, hasMore } = await appender.append(topic, policy)
    const { metadata } = table.current()
    const isAtEnd =
      !hasMore && problem === undefined && explainPause(metadata, policy) === undefined
    if (metadata.rebuild !== undefined && (isAtEnd || hasRebuildCaughtUp(metadata)))
      await table.publishRebuild(policy)
    this.#hasBacklog = hasMore
    if (isAtEnd) this.#caughtUpAtMs = startMs
    return { problem, hasMore }
  }

  /** A file that cannot be merged or deleted must not delay new rows, so maintenance has its own backoff. */
  async #maintain({ maintenance, policy }: Turn): Promise<boolean> {
    const { clock, telemetry } = this.#deps.ports
    if (clock.nowMs() < (this.#maintenanceFailure?.retryAtMs ?? 0)) return false
    try {
      const hasMore = await maintenance.step(policy)
      this.#maintenanceFailure = undefined
      this.#maintenanceBackoff.reset()
      return hasMore
    } catch (cause) {
      const reason = `Maintenance fails, but rows are still added: ${reasonOf(cause)}`
      this.#maintenanceFailure = {
        reason,
        retryAtMs: clock.nowMs() + this.#maintenanceBackoff.nextMs(),
      }
      if (!this.#abort.signal.aborted)
        telemetry.log('warn', 'table-failed', { topic: this.term.topic, reason })
      return false
    }
  }

  async #inTurn<T>(work: (turn: Turn) => Promise<T>): Promise<T> {
    const run = async (): Promise<T> => {
      const [topic, policy] = [this.#topic(), this.policy()]
      if (topic === undefined || policy === undefined || this.#abort.signal.aborted)
        throw new TableFault('This broker no longer writes the table')
      const parts = (this.#parts ??= await this.#open())
      try {
        return await work({ ...parts, topic, policy })
      } finally {
        const metadata = parts.table.owned()?.metadata
        if (metadata !== undefined) this.#known = { metadata, round: this.#known?.round ?? 0 }
      }
    }
    return this.#turns.run(async () => this.#deps.rounds.run(run))
  }

  async #open(): Promise<Parts> {
    const { signal } = this.#abort
    const store = await this.#deps.warehouse.table(this.term.topicId, signal)
    const table = new OwnedTable(this.#deps, this.term, store)
    const appender = new TableAppender(this.#deps, table, this.term.topic, signal)
    return { table, appender, maintenance: new TableMaintenance(this.#deps, table) }
  }

  /** Adds the high watermarks that are still unknown. */
  async #findTargets(targets: Map<number, Offset>): Promise<TopicImage | undefined> {
    const topic = this.#topic()
    if (topic === undefined || targets.size === topic.partitions.length) return topic
    for (const [partition, end] of await readEnds({
      ...this.#deps,
      topic,
      signal: this.#abort.signal,
    }))
      if (!('code' in end) && !targets.has(partition)) targets.set(partition, end.highWatermark)
    return topic
  }

  #flushTimedOut(missing: string): Rejection {
    const reason = this.#failure?.reason ?? missing
    return reject(
      'REQUEST_TIMED_OUT',
      `Table ${this.term.topic} does not have all records yet: ${reason}.`,
    )
  }

  #noteFailure(reason: string | undefined): void {
    const { clock, telemetry } = this.#deps.ports
    const { sinceMs = clock.nowMs(), isLogged = false, reason: previous } = this.#failure ?? {}
    const { topic } = this.term
    if (this.#abort.signal.aborted) return
    if (reason === undefined) {
      if (isLogged) telemetry.log('info', 'table-recovered', { topic })
      this.#failure = undefined
      return
    }
    const isLasting = clock.nowMs() - sinceMs >= failureGraceMs
    if (isLasting && (!isLogged || reason !== previous))
      telemetry.log('error', 'table-failed', { topic, reason })
    this.#failure = { reason, sinceMs, isLogged: isLasting }
  }

  #lastingFailure(): string | undefined {
    const { reason, sinceMs = Infinity } = this.#failure ?? {}
    return this.#deps.ports.clock.nowMs() - sinceMs >= failureGraceMs ? reason : undefined
  }

  #pause(caller?: { readonly mayRead: boolean }): string | undefined {
    const policy = this.policy()
    return this.#known && policy && explainPause(this.#known.metadata, policy, caller)
  }

  #topic(): TopicImage | undefined {
    return this.#deps.metadata.current().topics.get(this.term.topicId)
  }
}
