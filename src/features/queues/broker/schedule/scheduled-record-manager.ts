/**
 * Manages the `__scheduled` replicas on this broker. Request handlers use it to admit produced records and to list
 * and change entries and schedules. In a cluster without that topic, it only tracks the wall clock.
 */
import { type Moment } from '../../../../base/ages.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { type PartitionIndex } from '../../../../base/id.ts'
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import {
  nameProblem,
  scheduledCountMax,
  type ChangeScheduledRequest,
  type ChangeScheduledResponse,
  type DescribeScheduledRequest,
  type DescribeScheduledResponse,
  type ListScheduledRequest,
  type ListScheduledResponse,
} from '../../core/api/scheduled.ts'
import {
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
  type ListSchedulesRequest,
  type ListSchedulesResponse,
  unregisteredSchemaId,
} from '../../core/api/schedules.ts'
import { type SchedulesState } from '../../core/health.ts'
import { currentQueueOf } from '../../core/flow/queue-incarnations.ts'
import { admit } from '../../core/schedule/admit.ts'
import { decodeEntry, type Sender } from '../../core/schedule/entry.ts'
import { OccurrenceQuotas } from '../../core/schedule/repeating/occurrence-quotas.ts'
import {
  validateScheduleChange,
  decideScheduleChange,
} from '../../core/schedule/repeating/schedule-change.ts'
import {
  AcceptedWallClock,
  ScheduleClock,
  dueUpTo,
  type ClockReading,
} from '../../core/schedule/schedule-clock.ts'
import { problemOf } from '../../core/schedule/repeating/schedule-state.ts'
import { type Lane, Schedule } from '../../core/schedule/schedule.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type Metric, metric } from '../../../../ports/telemetry.ts'
import { type DiskHang, tryUnlessHung } from '../../../../runtime/disk-hang.ts'
import {
  type ChangeFlowsRequest,
  type ChangeFlowsResponse,
  type DescribeFlowsRequest,
  type DescribeFlowsResponse,
} from '../../core/api/flows.ts'
import { describeFlows, needsConfirmation } from '../flow/describe-flows.ts'
import { entryChange, noChange, scheduleChange, windowRelease } from './changes.ts'
import { notLeader, type Dispatcher, type OccurrenceHooks } from './dispatcher.ts'
import {
  countsOf,
  describeEntries,
  listEntries,
  listSchedules,
  windowsIn,
  describeNamed,
} from './listing.ts'
import { newEntryValidator, type ScheduleLog, type ScheduleDeps } from './schedule-deps.ts'
import { ignoreFault, indexDirectoryName, ScheduleReplica } from './schedule-replica.ts'
import { SchemaIds } from './schema-ids.ts'
import { momentOf } from '../../../../runtime/skipped-time.ts'
import { Round, type NameIndex } from '../../core/schedule/round.ts'

/**
 * Producers wait while the index lags the log by more than this many records, because rounds are replayed after that
 * backlog.
 */
const backlogCountMax = 2000

/** A schedule that this broker runs. One that is paused has no problem. */
interface LedSchedule {
  readonly topic: string
  readonly schedule: string
  readonly problem: string | undefined
}

interface DryRunState {
  readonly deps: ScheduleDeps
  readonly schemaIds: SchemaIds
  readonly now: ClockReading
  /** Undefined if `__scheduled` does not exist. */
  readonly index: (NameIndex & { readonly schedule: Schedule }) | undefined
}

export class ScheduledRecordManager {
  readonly #deps: ScheduleDeps
  readonly #wallClock: AcceptedWallClock
  readonly #replicas = new Map<PartitionIndex, ScheduleReplica>()
  /** Resolves when a partition's latest replica has closed its index. */
  readonly #runs = new Map<PartitionIndex, Promise<void>>()
  readonly #quotas = new OccurrenceQuotas()
  /** How often the schedules of each topic have skipped occurrences on this broker, and when they last did. */
  readonly #skips = new Map<string, { readonly count: number; readonly atMs: number }>()
  readonly #occurrences: OccurrenceHooks = {
    charge: (principal, bytes) =>
      this.#quotas.charge(this.#deps.metadata.current(), principal, bytes, this.#moment().nowMs),
    onSkipped: (topic) => {
      const { topicIds } = this.#deps.metadata.current()
      if (!this.#skips.has(topic))
        for (const name of this.#skips.keys()) if (!topicIds.has(name)) this.#skips.delete(name)
      const count = (this.#skips.get(topic)?.count ?? 0) + 1
      this.#skips.set(topic, { count, atMs: this.#moment().nowMs })
    },
  }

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
    const replica = new ScheduleReplica(this.#deps, log, this.#wallClock, this.#occurrences)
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
    const validator = newEntryValidator(this.#deps)
    const countMax = validator.pendingCountMax()
    const full = dispatcher.value.index.schedule.senders.rejectSender(sender.principal, countMax)
    if (full !== undefined) return full
    const logState = { now: replica.now(), endOffset: replica.log.endOffset() }
    const rejectIfFull = dispatcher.value.rejectIfFull.bind(dispatcher.value)
    return admit(batches, { validator, sender, rejectIfFull, ...logState })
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

  async describe(
    request: DescribeScheduledRequest,
    context: RequestContext,
  ): Promise<Outcome<DescribeScheduledResponse>> {
    const ids = request.ids.slice(0, scheduledCountMax)
    const found = await this.#upToDate(request.partition, context)
    if (!found.ok) return found
    const { replica, dispatcher } = found.value
    // A deposed leader may lack an acknowledged record, and must not report it as unknown.
    if (ids.some((id) => id >= dispatcher.index.resolvedEnd())) {
      const confirmed = await dispatcher.change(noChange(context), context.deadlineAtMs)
      if (!confirmed.ok) return confirmed
    }
    const validator = newEntryValidator(this.#deps)
    const caller = this.#clientOf(request, context)
    const query = { ...request, ids, caller, via: context.principal, validator }
    return readIndex(async () => ({
      outcomes:
        request.deduplicationId === undefined
          ? await describeEntries(replica, dispatcher.index, query)
          : [await describeNamed(replica, dispatcher.index, query, request.deduplicationId)],
    }))
  }

  async listSchedules(
    request: ListSchedulesRequest,
    context: RequestContext,
  ): Promise<Outcome<ListSchedulesResponse>> {
    const found = await this.#upToDate(request.partition, context)
    if (!found.ok) return found
    const { index, schemaIds } = found.value.dispatcher
    const topics = [...index.schedule.scheduleTopics()]
    // Without the registry, the listing goes by the IDs that were last seen.
    await schemaIds.lookUp(topics.filter((topic) => topic === (request.topic ?? topic)))
    const validator = newEntryValidator(this.#deps, schemaIds.of)
    return readIndex(async () => ({ schedules: await listSchedules(index, validator, request) }))
  }

  async change(
    request: ChangeScheduledRequest,
    context: RequestContext,
  ): Promise<Outcome<ChangeScheduledResponse>> {
    if (request.releases !== undefined) return this.#release(request, context)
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
    const { dispatcher } = found.value
    if (request.action === 'retry') {
      const topics = await readIndex(async () => topicsOf(dispatcher, request))
      const rejection = topics.ok ? await dispatcher.schemaIds.lookUp(topics.value) : topics
      if (rejection !== undefined) return rejection
    }
    const caller = this.#clientOf(request, context)
    return dispatcher.change(entryChange(request, caller), context.deadlineAtMs)
  }

  async changeFlows(
    request: ChangeFlowsRequest,
    context: RequestContext,
  ): Promise<Outcome<ChangeFlowsResponse>> {
    // A round begins only once the index has all earlier ones, and no producer writes to a flow.
    const found = await this.#replicas.get(request.partition)?.caughtUp(0, context.deadlineAtMs)
    if (found?.ok !== true) return found ?? notLeader(request.partition)
    const caller = this.#clientOf(request, context)
    return found.value.change(found.value.flows.changeOf(request, caller), context.deadlineAtMs)
  }

  async describeFlows(
    request: DescribeFlowsRequest,
    context: RequestContext,
  ): Promise<Outcome<DescribeFlowsResponse>> {
    // It must not wait for incoming entries to be deduplicated, because the check of a unique job can wait for it.
    const replica = this.#replicas.get(request.partition)
    const found = await replica?.caughtUp(
      replica.log.highWatermark(),
      context.deadlineAtMs,
      'replayed',
    )
    if (found?.ok !== true) return found ?? notLeader(request.partition)
    const dispatcher = found.value
    const reader = {
      validator: newEntryValidator(this.#deps),
      caller: this.#clientOf(request, context),
    }
    const read = await readIndex(async () => describeFlows(dispatcher, request, reader))
    if (!read.ok) return read
    if (!read.value.ok || !needsConfirmation(request, read.value.value)) return read.value
    const confirmed = await dispatcher.change(noChange(context), context.deadlineAtMs)
    return confirmed.ok ? read.value : confirmed
  }

  async #release(
    request: ChangeScheduledRequest,
    context: RequestContext,
  ): Promise<Outcome<ChangeScheduledResponse>> {
    const { partition, topic = '', releases = [], soleGroupId } = request
    if (releases.length > scheduledCountMax)
      return reject(
        'INVALID_REQUEST',
        `a request may release at most ${scheduledCountMax} ranges: send several`,
      )
    const validator = newEntryValidator(this.#deps)
    const caller = this.#clientOf(request, context)
    const denial = validator.authorize(caller, 'describe', topic)
    if (denial !== undefined) return denial
    const topicId = validator.image.topicIds.get(topic)
    if (topicId === undefined) return { ok: true, value: { changes: [] } }
    const found = await this.#upToDate(partition, context)
    if (!found.ok) return found
    const { replica, dispatcher } = found.value
    const ids = await readIndex(async () => windowsIn(replica, dispatcher.index, topicId, releases))
    if (!ids.ok) return ids
    if (ids.value === undefined) return reject('NOT_READY', `a delivery to ${topic} is in flight`)
    if (ids.value.length === 0) return { ok: true, value: { changes: [] } }
    const groupIds = soleGroupId === undefined ? [] : await this.#deps.shareGroupsOf(topicId)
    if (groupIds.some((id) => id !== soleGroupId)) return { ok: true, value: { changes: [] } }
    return dispatcher.change(windowRelease(ids.value, caller), context.deadlineAtMs)
  }

  async changeSchedule(
    request: ChangeScheduleRequest,
    context: RequestContext,
  ): Promise<Outcome<ChangeScheduleResponse>> {
    const deps = this.#deps
    // Any broker can validate the first schedule, so that a dry run need not create `__scheduled`.
    const isFirst = request.validateOnly && !deps.metadata.current().topicIds.has(scheduledTopic)
    const found = isFirst ? undefined : await this.#upToDate(request.partition, context)
    if (found?.ok === false) return found
    const { replica, dispatcher } = found?.value ?? {}
    const schemaIds = dispatcher?.schemaIds ?? new SchemaIds(deps)
    const rejection =
      validateScheduleChange(deps.metadata.current(), request) ??
      (request.action === 'upsert' ? await schemaIds.lookUp([request.topic]) : undefined)
    if (rejection !== undefined) return rejection
    if (dispatcher !== undefined && !request.validateOnly)
      return dispatcher.change(
        scheduleChange(request, context, this.#occurrences.charge),
        context.deadlineAtMs,
      )
    const moment = this.#moment()
    const now = replica?.now() ?? new ScheduleClock(this.#wallClock, moment).read(moment)
    const state = { deps, schemaIds, now, index: dispatcher?.index }
    const decided = await readIndex(() => decideDryRun(state, request, context))
    return decided.ok ? decided.value : decided
  }

  /** Erases delivered and cancelled records from all indexes. Returns why some may remain. */
  async purgeIndexes(directory: string): Promise<readonly string[]> {
    const problems: string[] = []
    for (const [partition, replica] of [...this.#replicas])
      if (replica.log.directory() === directory && !(await replica.purgeIndex()))
        problems.push(
          `the index of ${scheduledTopic}-${partition} is behind its log or is being rebuilt`,
        )
    return problems
  }

  /** Deletes the indexes of partitions that moved out of these log directories while the broker was down. */
  async removeStrays(
    directories: readonly { readonly path: string; readonly hang: DiskHang }[],
  ): Promise<void> {
    if (!this.#deps.metadata.current().topicIds.has(scheduledTopic)) return
    for (const each of directories)
      await tryUnlessHung([each], async () => this.#removeStraysIn(each.path))
  }

  async #removeStraysIn(directory: string): Promise<void> {
    const { files } = this.#deps.ports
    const indexRoot = `${directory}/${indexDirectoryName}`
    for (const name of await files.list(indexRoot)) {
      const isUsed = this.#replicas
        .values()
        .some(({ log }) => String(log.partition) === name && log.directory() === directory)
      if (!isUsed) await files.remove(`${indexRoot}/${name}`).catch(ignoreFault)
    }
  }

  /** Returns the metrics of the partitions that this broker leads. */
  metrics(): readonly Metric[] {
    const lanes = this.#ledLanes()
    const ofFlows = this.#flowMetrics()
    if (lanes.length === 0) return ofFlows
    const counts = countsOf(lanes)
    const byTopic = (field: 'waitingCount' | 'deadCount'): Metric['samples'] =>
      counts.map((each) => ({ labels: { topic: each.topic }, value: each[field] }))
    const lateMs = lanes.reduce((most, lane) => Math.max(most, lane.lateMs), 0)
    return [
      metric('sluice_scheduled_waiting_records', byTopic('waitingCount')),
      metric('sluice_scheduled_dead_letters', byTopic('deadCount')),
      metric('sluice_scheduled_late_seconds', lateMs / 1000),
      ...this.#scheduleMetrics(),
      ...ofFlows,
    ]
  }

  #flowMetrics(): readonly Metric[] {
    const image = this.#deps.metadata.current()
    const sums = new Map<string, number>()
    for (const replica of this.#replicas.values()) {
      const found = replica.dispatcher()
      for (const [name, count] of found.ok ? found.value.index.schedule.deadFlowJobs : []) {
        const queue = currentQueueOf(image, name)
        if (queue !== undefined) sums.set(queue, (sums.get(queue) ?? 0) + count)
      }
    }
    const samples = Array.from(sums, ([topic, value]) => ({ labels: { topic }, value }))
    return samples.length === 0 ? [] : [metric('sluice_flow_dead_jobs', samples)]
  }

  #ledSchedules(): readonly LedSchedule[] {
    return [...this.#replicas.values()].flatMap((replica) => {
      const found = replica.dispatcher()
      if (!found.ok) return []
      const { index, schemaIds } = found.value
      const validator = newEntryValidator(this.#deps, schemaIds.of)
      return Array.from(index.schedule.summaries.values(), (summary) => {
        const { topic, name = '', repeat } = summary.entry
        const problem = repeat?.nextAtMs === undefined ? undefined : problemOf(validator, summary)
        return { topic, schedule: name, problem }
      })
    })
  }

  /** Every topic with a schedule has both series, so that `increase` sees its first skip. */
  #scheduleMetrics(): readonly Metric[] {
    const blocked = new Map<string, number>()
    for (const { topic, problem } of this.#ledSchedules())
      blocked.set(topic, (blocked.get(topic) ?? 0) + (problem === undefined ? 0 : 1))
    if (blocked.size === 0) return []
    const byTopic = (countOf: (topic: string) => number | undefined): Metric['samples'] =>
      Array.from(blocked.keys(), (topic) => ({ labels: { topic }, value: countOf(topic) ?? 0 }))
    return [
      metric(
        'sluice_schedules_blocked',
        byTopic((topic) => blocked.get(topic)),
      ),
      metric(
        'sluice_schedule_skips_total',
        byTopic((topic) => this.#skips.get(topic)?.count),
      ),
    ]
  }

  /** Returns the state of the partitions that this broker leads, for `cluster/health/core`. */
  healthState(): SchedulesState {
    const lanes = this.#ledLanes().map(({ topic, kind, lateMs }) => ({
      topic,
      isDead: kind === 'dead',
      lateMs,
    }))
    const blocked = this.#ledSchedules().flatMap(({ topic, schedule, problem }) =>
      problem === undefined ? [] : { topic, schedule, problem },
    )
    const { nowMs } = this.#moment()
    const skips = Array.from(this.#skips, ([topic, { atMs }]) => ({ topic, agoMs: nowMs - atMs }))
    return { lanes, blocked, skips }
  }

  #ledLanes(): readonly (Lane & { readonly lateMs: number })[] {
    return [...this.#replicas.values()].flatMap((replica) => {
      const found = replica.dispatcher()
      if (!found.ok) return []
      const now = replica.now()
      return [...found.value.index.schedule.lanes.values()].map((lane) => {
        const hasDueTime = ['at', 'delay', 'repeat'].includes(lane.kind)
        const lateMs = hasDueTime ? dueUpTo(lane.kind, now) - lane.first.dueMs : 0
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

  /** The client whose ACLs apply to a request. */
  #clientOf({ onBehalfOf }: { readonly onBehalfOf?: Sender }, context: RequestContext): Sender {
    if (onBehalfOf === undefined) return context
    return newEntryValidator(this.#deps).clientOf(context, onBehalfOf)
  }

  #moment(): Moment {
    return momentOf(this.#deps.ports.clock)
  }
}

/** Returns the topics of the entries that a request selects. */
async function topicsOf(
  { index }: Dispatcher,
  { topic, ids }: ChangeScheduledRequest,
): Promise<readonly string[]> {
  if (topic !== undefined) return [topic]
  const topics: string[] = []
  for (const id of ids.slice(0, scheduledCountMax)) {
    const bytes = await index.entryBytes(id)
    if (bytes !== undefined) topics.push(decodeEntry(bytes).topic)
  }
  return topics
}

/** A read outside the replica's loop may find the index closed, or see it fail. */
async function readIndex<T>(read: () => T | Promise<T>): Promise<Outcome<T>> {
  try {
    return { ok: true, value: await read() }
  } catch (cause) {
    if (!(cause instanceof StorageFault || cause instanceof MalformedBytesError)) throw cause
    return reject('NOT_READY', `the index of ${scheduledTopic} cannot be read: ${cause.message}`)
  }
}

/**
 * Decides a change of a schedule with `validateOnly`. It uses a separate round that is never appended, so it writes
 * nothing, and works before `__scheduled` exists. Throws `StorageFault`.
 */
function decideDryRun(
  { deps, schemaIds, now, index }: DryRunState,
  request: ChangeScheduleRequest,
  caller: Sender,
): Outcome<ChangeScheduleResponse> {
  const validator = newEntryValidator(deps, (subject) => {
    const ids = schemaIds.of(subject)
    return ids && new Set([...ids, unregisteredSchemaId])
  })
  const names = index ?? { idOf: () => undefined, read: () => undefined }
  const round = new Round(index?.schedule ?? new Schedule(), validator, now, names)
  return decideScheduleChange(round, request, caller, () => 0)
}
