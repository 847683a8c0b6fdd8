/**
 * Manages the `__scheduled` replicas on this broker. Request handlers use it to admit produced records and to list
 * and change entries and schedules. In a cluster without that topic, it only tracks the wall clock.
 */
import { type Moment } from '../../base/ages.ts'
import { MalformedBytesError } from '../../base/bytes.ts'
import { type PartitionIndex } from '../../base/id.ts'
import { reject, type Outcome } from '../../core/api/error-code.ts'
import { scheduledTopic } from '../../core/api/internal-topics.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import {
  nameProblem,
  type ChangeScheduledRequest,
  type ChangeScheduledResponse,
  type ListScheduledRequest,
  type ListScheduledResponse,
} from '../../core/api/scheduled.ts'
import {
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
  type ListSchedulesRequest,
  type ListSchedulesResponse,
} from '../../core/api/schedules.ts'
import { type SchedulesState } from '../../core/health/schedule-health.ts'
import { admit } from '../../core/schedule/admit.ts'
import { type Sender } from '../../core/schedule/entry.ts'
import { validateScheduleChange } from '../../core/schedule/schedule-change.ts'
import { AcceptedWallClock, timeFor } from '../../core/schedule/schedule-clock.ts'
import { type Lane } from '../../core/schedule/schedule.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Metric, metric } from '../ports/telemetry.ts'
import { entryChange, scheduleChange } from './changes.ts'
import { notLeader, type Dispatcher } from './dispatcher.ts'
import { countsOf, listEntries, listSchedules } from './listing.ts'
import { newEntryValidator, type ScheduleLog, type ScheduleDeps } from './schedule-deps.ts'
import { ignoreFault, indexDirectoryName, ScheduleReplica } from './schedule-replica.ts'
import { momentOf } from '../runtime/skipped-time.ts'

/**
 * Producers wait while the index lags the log by more than this many records, because rounds are replayed after that
 * backlog.
 */
const backlogCountMax = 2000

export class ScheduleManager {
  readonly #deps: ScheduleDeps
  readonly #wallClock: AcceptedWallClock
  readonly #replicas = new Map<PartitionIndex, ScheduleReplica>()
  /** Resolves when a partition's latest replica has closed its index. */
  readonly #runs = new Map<PartitionIndex, Promise<void>>()

  constructor(deps: ScheduleDeps) {
    this.#deps = deps
    this.#wallClock = new AcceptedWallClock(this.#moment())
  }

  /** Must be called every few seconds, so that a lasting clock jump is accepted even while no replica is hosted. */
  observeWallClock(): void {
    this.#wallClock.observe(this.#moment())
  }

  /** Starts maintaining an index for a replica that this broker now hosts. */
  host(log: ScheduleLog): void {
    const { partition } = log
    const replica = new ScheduleReplica(this.#deps, log, this.#wallClock)
    this.#replicas.set(partition, replica)
    this.#deps.background.spawn('schedule', async (signal) => {
      const before = this.#runs.get(partition) ?? Promise.resolve()
      const run = before.then(async () => replica.run(signal))
      this.#runs.set(partition, run)
      await run
      if (this.#replicas.get(partition) === replica) this.#replicas.delete(partition)
    })
  }

  /**
   * Applies backpressure. Resolves when the backlog is small enough, when `admit` would reject anyway, or at the
   * deadline.
   */
  async waitForCapacity(partition: PartitionIndex, deadlineAtMs: number): Promise<void> {
    const replica = this.#replicas.get(partition)
    await replica?.caughtUp(replica.log.endOffset() - backlogCountMax, deadlineAtMs)
  }

  /**
   * Returns the batches to append in place of the producer's, or a rejection. The caller must append them
   * synchronously.
   */
  admit(partition: PartitionIndex, batches: Uint8Array, sender: Sender): Outcome<Uint8Array> {
    const replica = this.#replicas.get(partition)
    if (replica === undefined) return notLeader(partition)
    const dispatcher = replica.dispatcher()
    if (!dispatcher.ok) return dispatcher
    const logState = { now: replica.now(), endOffset: replica.log.endOffset() }
    return admit(batches, { validator: newEntryValidator(this.#deps), sender, ...logState })
  }

  async list(
    request: ListScheduledRequest,
    context: RequestContext,
  ): Promise<Outcome<ListScheduledResponse>> {
    const found = await this.#upToDate(request.partition, context)
    if (!found.ok) return found
    const { index } = found.value.dispatcher
    const topics = countsOf(index.schedule.lanes.values())
    const now = found.value.replica.now()
    return readIndex(async () => ({ topics, entries: await listEntries(index, request, now) }))
  }

  async listSchedules(
    { partition, topic }: ListSchedulesRequest,
    context: RequestContext,
  ): Promise<Outcome<ListSchedulesResponse>> {
    const found = await this.#upToDate(partition, context)
    if (!found.ok) return found
    const { index } = found.value.dispatcher
    return readIndex(async () => ({ schedules: await listSchedules(index, topic) }))
  }

  async change(
    request: ChangeScheduledRequest,
    context: RequestContext,
  ): Promise<Outcome<ChangeScheduledResponse>> {
    const { deduplicationId, topic, ids } = request
    if (deduplicationId !== undefined) {
      const problem =
        topic === undefined || ids.length > 0
          ? 'a request with a deduplication ID needs a topic, and no other IDs'
          : nameProblem('deduplicationId', deduplicationId)
      if (problem !== undefined) return reject('INVALID_REQUEST', problem)
    }
    const found = await this.#upToDate(request.partition, context)
    if (!found.ok) return found
    return found.value.dispatcher.change(entryChange(request, context), context.deadlineAtMs)
  }

  async changeSchedule(
    request: ChangeScheduleRequest,
    context: RequestContext,
  ): Promise<Outcome<ChangeScheduleResponse>> {
    const found = await this.#upToDate(request.partition, context)
    if (!found.ok) return found
    return (
      validateScheduleChange(this.#deps.metadata.current(), request) ??
      found.value.dispatcher.change(scheduleChange(request, context), context.deadlineAtMs)
    )
  }

  /** Deletes the indexes of partitions that moved out of these log directories while the broker was down. */
  async removeStrays(directories: readonly string[]): Promise<void> {
    const { metadata, ports } = this.#deps
    if (!metadata.current().topicIds.has(scheduledTopic)) return
    for (const directory of directories) {
      const indexRoot = `${directory}/${indexDirectoryName}`
      for (const name of (await ports.files.list(indexRoot).catch(ignoreFault)) ?? []) {
        const isUsed = [...this.#replicas.values()].some(
          ({ log }) => String(log.partition) === name && log.directory() === directory,
        )
        if (!isUsed) await ports.files.remove(`${indexRoot}/${name}`).catch(ignoreFault)
      }
    }
  }

  /** Returns the metrics of the partitions that this broker leads. */
  metrics(): readonly Metric[] {
    const lanes = this.#ledLanes()
    if (lanes.length === 0) return []
    const counts = countsOf(lanes)
    const byTopic = (field: 'waitingCount' | 'deadCount'): Metric['samples'] =>
      counts.map((each) => ({ labels: { topic: each.topic }, value: each[field] }))
    const lateMs = lanes.reduce((most, lane) => Math.max(most, lane.lateMs), 0)
    return [
      metric('sluice_scheduled_waiting_records', byTopic('waitingCount')),
      metric('sluice_scheduled_dead_letters', byTopic('deadCount')),
      metric('sluice_scheduled_late_seconds', lateMs / 1000),
    ]
  }

  /** Returns the state of the partitions that this broker leads, for `core/health`. */
  async healthState(): Promise<SchedulesState> {
    const lanes = this.#ledLanes().map(({ topic, kind, lateMs }) => ({
      topic,
      isDead: kind === 'dead',
      lateMs,
    }))
    const blocked: SchedulesState['blocked'][number][] = []
    for (const replica of [...this.#replicas.values()]) {
      const found = replica.dispatcher()
      const listed = found.ok
        ? await listSchedules(found.value.index, undefined).catch(ignoreFault)
        : []
      for (const { topic, schedule, problem, isPaused } of listed ?? [])
        if (problem !== undefined && !isPaused) blocked.push({ topic, schedule, problem })
    }
    return { lanes, blocked, skips: [] }
  }

  #ledLanes(): readonly (Lane & { readonly lateMs: number })[] {
    return [...this.#replicas.values()].flatMap((replica) => {
      const found = replica.dispatcher()
      if (!found.ok) return []
      const now = replica.now()
      return [...found.value.index.schedule.lanes.values()].map((lane) => {
        const hasDueTime = lane.kind !== 'dead' && lane.kind !== 'incoming'
        const lateMs = hasDueTime ? timeFor(lane.kind, now) - lane.first.dueMs : 0
        return { ...lane, lateMs }
      })
    })
  }

  /** Returns the leader's replica and dispatcher, once the index contains everything acknowledged before this call. */
  async #upToDate(
    partition: PartitionIndex,
    { deadlineAtMs }: RequestContext,
  ): Promise<Outcome<{ readonly replica: ScheduleReplica; readonly dispatcher: Dispatcher }>> {
    const replica = this.#replicas.get(partition)
    if (replica === undefined) return notLeader(partition)
    const found = await replica.caughtUp(replica.log.highWatermark(), deadlineAtMs)
    return found.ok ? { ok: true, value: { replica, dispatcher: found.value } } : found
  }

  #moment(): Moment {
    return momentOf(this.#deps.ports.clock)
  }
}

/** A listing runs outside the replica's loop, so the index may be closed or fail under it. */
async function readIndex<T>(read: () => Promise<T>): Promise<Outcome<T>> {
  try {
    return { ok: true, value: await read() }
  } catch (cause) {
    if (!(cause instanceof StorageFault || cause instanceof MalformedBytesError)) throw cause
    return reject('NOT_READY', `the index of ${scheduledTopic} cannot be read: ${cause.message}`)
  }
}
