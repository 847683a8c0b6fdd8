/**
 * Runs the rounds of `features/queues/core/schedule` while this broker leads a `__scheduled` partition, and sends the committed
 * delivery batches. The replica's loop calls `step` between replays, so the index never changes during a round.
 *
 * ```
 * due ─▶ batch appended ─▶ committed ─▶ sent until accepted ─▶ entry tombstones appended
 * ```
 *
 * Invariant: a round starts only after the index has replayed all earlier rounds, from this leader and its
 * predecessors.
 */
import { assert } from '../../../../base/assert.ts'
import { offset, partitionKey, type Epoch, type Offset } from '../../../../base/id.ts'
import {
  type ItemError,
  reject,
  type Outcome,
  type Rejection,
} from '../../../../protocol/core/api/error-code.ts'
import { ResolvedTime } from '../../core/schedule/deduplication.ts'
import { hasShare } from '../../../../base/fair-share.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { isRetired } from '../../core/schedule/repeating/declared-schedules.ts'
import {
  scheduleCodec,
  scheduleKey,
  type DeliveryBatch,
  type ClockStamp,
} from '../../core/schedule/records.ts'
import {
  occurrenceCountMax,
  produceOccurrences,
  type ChargeOccurrence,
} from '../../core/schedule/repeating/repeating.ts'
import { Round, deliveryEntryCountMax, type StoredEntry } from '../../core/schedule/round.ts'
import {
  type ClockReading,
  stepMsMax,
  dueUpTo,
  usesElapsedTime,
} from '../../core/schedule/schedule-clock.ts'
import { isQueueFull } from '../../core/partition/backlog-retention.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type LeaderLog } from '../../../../log/state-machine/leader-log.ts'
import { FlowLeader } from '../flow/flow-leader.ts'
import { type Change } from './changes.ts'
import { deliver, type DeliveryResult } from './deliver.ts'
import { type ScheduleIndex } from './schedule-index.ts'
import { newEntryValidator, type ScheduleLog, type ScheduleDeps } from './schedule-deps.ts'
import { SchemaIds } from './schema-ids.ts'
import { ExpiryChecks, UniqueChecks, OverlapChecks } from './job-checks.ts'

export interface DispatcherOptions {
  readonly deps: ScheduleDeps
  readonly log: ScheduleLog
  /** Must have replayed the entire log. */
  readonly index: ScheduleIndex
  readonly epoch: Epoch
  readonly now: () => ClockReading
  readonly stamp: () => ClockStamp
  /** Requests another call to `step`. */
  readonly wake: () => void
  readonly occurrences: OccurrenceHooks
}

/** The accounting of occurrences, which all partitions on a broker share. */
export interface OccurrenceHooks {
  readonly charge: ChargeOccurrence
  readonly onSkipped: (topic: string) => void
}

/** A change that waits for a round. */
interface QueuedChange {
  readonly principal: string
  readonly deadlineAtMs: number
  readonly isBlocked: (round: Round) => boolean
  /** Adds the change to the round, and resolves with the function that sends its result. */
  readonly decide: (round: Round) => Promise<() => void>
  readonly refuse: (rejection: Rejection) => void
}

/** A delivery batch that this dispatcher is sending or has sent. */
interface InFlightDelivery {
  readonly delivery: DeliveryBatch
  readonly entries: readonly StoredEntry[]
  end?: DeliveryResult | undefined
  /** Set while the target is a full queue. */
  full?: ItemError | undefined
}

/**
 * The limits of the interval between stamps while delayed entries exist. After an ISR change it restarts at the minimum
 * and doubles, so that new ISR members get a stamp soon.
 */
const stampMsMin = 500
const stampMsMax = 60_000
/** The retry delay while the log rejects appends or no producer ID is available. */
const retryDelayMs = 100
/** One principal gets half of the queue. */
const changeCountMax = 20_000
/** The share of a round that incoming entries may take, and likewise expired receipts, so that they do not crowd out deliveries. */
const incomingMax = { count: 1000, bytes: 1024 * 1024 }
const producerEpochMax = 32_000

export class Dispatcher {
  readonly epoch: Epoch
  readonly index: ScheduleIndex
  readonly schemaIds: SchemaIds
  readonly flows: FlowLeader
  readonly #options: DispatcherOptions
  readonly #abort = new AbortController()
  readonly #inherited: ReadonlySet<DeliveryBatch>
  readonly #inFlight = new Map<string, InFlightDelivery>()
  /**
   * The entry limit of the next batch to a target that rejected one. It halves until the bad record is isolated, then
   * doubles again.
   */
  readonly #entryLimits = new Map<string, number>()
  readonly #resolvedTime = new ResolvedTime()
  readonly #overlapChecks: OverlapChecks
  readonly #uniqueChecks: UniqueChecks
  readonly #expiryChecks: ExpiryChecks
  #changes: QueuedChange[] = []
  /** The change requests in the current round, with the functions that send their results. */
  #decided = new Map<QueuedChange, () => void>()
  /** The end offset of the last round in the log. */
  #roundEnd = offset(0)
  #stamp: ClockStamp | undefined
  /** The configs under which no schedule was left to retire. Under those, none can be added either. */
  #configsWithoutRetired: MetadataImage['configs'] | undefined
  /** The partition epoch, and the elapsed time at which it was first seen. */
  #replicas = { epoch: -1, sinceMs: 0 }
  #producer: { readonly producerId: number; producerEpoch: number } | 'asked' | undefined

  constructor(options: DispatcherOptions) {
    this.epoch = options.epoch
    this.index = options.index
    this.schemaIds = new SchemaIds(options.deps)
    this.#overlapChecks = new OverlapChecks(options.deps)
    this.#expiryChecks = new ExpiryChecks(options.deps, options.wake)
    this.#uniqueChecks = new UniqueChecks(
      options.deps,
      options.log.partition,
      options.wake,
      this.#abort.signal,
    )
    this.flows = new FlowLeader({
      deps: options.deps,
      index: options.index,
      partition: options.log.partition,
      signal: this.#abort.signal,
      change: async (change, deadlineAtMs) => this.change(change, deadlineAtMs),
    })
    this.#options = options
    this.#inherited = new Set(options.index.schedule.deliveries.values())
  }

  /** Whether entries may be appended. They must be preceded by a stamp from this leader. */
  isOpen(): boolean {
    return this.#stamp !== undefined && !this.isEnded()
  }

  /** Returns the error of a full queue for which a delivery waits. */
  rejectIfFull(target: PartitionId): Rejection | undefined {
    const { full, end } = this.#inFlight.get(partitionKey(target)) ?? {}
    return full === undefined || end !== undefined ? undefined : reject(full.code, full.message)
  }

  /** Whether a delivery is in flight, other than one that waits for a full queue. */
  isDelivering(): boolean {
    return this.index.schedule.deliveries
      .values()
      .some((one) => this.rejectIfFull(one) === undefined)
  }

  isEnded(): boolean {
    return this.#abort.signal.aborted
  }

  end(): void {
    this.#abort.abort()
    this.#refuseChanges(this.#notLeader())
  }

  /** Resolves once the changes are committed. */
  async change<T>(
    { principal, isBlocked, decide }: Change<T>,
    deadlineAtMs: number,
  ): Promise<Outcome<T>> {
    if (this.isEnded()) return this.#notLeader()
    if (!this.#mayQueue(principal))
      return reject('THROTTLED', 'too many changes are pending on this broker: try again shortly')
    return new Promise((respond) => {
      const decideAndHold = async (round: Round): Promise<() => void> => {
        const outcome = await decide(round, this.index)
        return () => {
          respond(outcome)
        }
      }
      this.#changes.push({
        principal,
        deadlineAtMs,
        isBlocked,
        decide: decideAndHold,
        refuse: respond,
      })
      this.#options.wake()
    })
  }

  /**
   * Runs at most one round, and resolves with the delay in ms until there may be more work. Rejects with
   * `StorageFault`.
   */
  async step(): Promise<number> {
    const replayedEnd = this.index.position().end
    if (replayedEnd < this.#roundEnd) return Infinity
    // Send nothing until this leader has committed a round. Before that, the previous leader could return with a log in
    // which these batches have already finished.
    if (this.#stamp !== undefined) await this.#send()
    const rejection = this.#refusal(this.#log())
    if (rejection !== undefined) {
      this.#refuseChanges(rejection)
      return retryDelayMs
    }
    const now = this.#options.now()
    this.schemaIds.refresh(() => this.index.schedule.scheduleTopics())
    const validator = newEntryValidator(this.#options.deps, this.schemaIds.of)
    const round = new Round(this.index.schedule, validator, now, this.index)
    const flows = this.flows.begin(round)
    for (const { delivery, entries, end } of this.#inFlight.values()) {
      if (end === undefined || round.isFull()) continue
      // The entries of a batch that can be split stay in their lane, and are resent in smaller batches.
      if (end.isStale === true) round.finishDelivery(delivery, [], end)
      else round.finishDelivery(delivery, end.canSplit === true ? [] : entries, end)
    }
    await this.#resolveIncoming(round)
    await this.#expireReceipts(round)
    await this.#produceOccurrences(round, this.#retireSchedules(round))
    await this.flows.advance(flows)
    await this.#decideChanges(round)
    const hasProducer = await this.#startDeliveries(round, now)
    const flowsDueInMs = this.flows.finish(flows)
    // A round with change requests always writes a record, because only a commit proves that this broker was still the
    // leader and had current state.
    const stamp = this.#options.stamp()
    const isStamped = this.#isStampDue(stamp) || this.#decided.size > 0
    if (isStamped) round.records.push({ type: 'stamp', stamp })
    const canProceed = hasProducer && !this.#uniqueChecks.isWaiting && !this.#expiryChecks.isWaiting
    const dueInMs = Math.min(round.nextDueInMs(), flowsDueInMs)
    if (round.isEmpty()) return Math.max(canProceed ? 0 : retryDelayMs, dueInMs)
    assert(this.index.position().end === replayedEnd, 'the index changed during a round')
    if (!this.#append(round)) return retryDelayMs
    if (isStamped) this.#stamp = stamp
    return Infinity
  }

  #mayQueue(principal: string): boolean {
    const { length } = this.#changes
    if (hasShare(length, length, changeCountMax)) return true
    const own = this.#changes.filter((change) => change.principal === principal)
    return hasShare(own.length, length, changeCountMax)
  }

  /** Starts sending the delivery batches in the index, and drops those that it no longer contains. */
  async #send(): Promise<void> {
    const { deps, log, now, wake } = this.#options
    const { deliveries } = this.index.schedule
    for (const [key, { delivery }] of this.#inFlight)
      if (deliveries.get(key) !== delivery) this.#inFlight.delete(key)
    for (const [key, delivery] of deliveries) {
      if (this.#inFlight.has(key)) continue
      const inFlight: InFlightDelivery = {
        delivery,
        entries: await this.index.entries(delivery.ids),
      }
      this.#inFlight.set(key, inFlight)
      const isInherited = this.#inherited.has(delivery)
      const job = {
        ...inFlight,
        isInherited,
        scheduledPartition: log.partition,
        timeOfDayMs: () => now().timeOfDayMs,
        elapsedMs: () => now().elapsedMs,
        onError: (error: ItemError) => {
          inFlight.full = isQueueFull(error) ? error : undefined
        },
      }
      deps.background.spawn('delivery', async () => {
        inFlight.end = await deliver(deps, job, this.#abort.signal)
        if (inFlight.end !== undefined) this.#resize(key, delivery.ids.length, inFlight.end)
        wake()
      })
    }
  }

  #resize(key: string, count: number, { reason, canSplit }: DeliveryResult): void {
    const doubled = 2 * (this.#entryLimits.get(key) ?? deliveryEntryCountMax)
    if (canSplit === true) this.#entryLimits.set(key, Math.ceil(count / 2))
    else if (doubled >= deliveryEntryCountMax) this.#entryLimits.delete(key)
    else if (reason === undefined) this.#entryLimits.set(key, doubled)
  }

  async #resolveIncoming(round: Round): Promise<void> {
    const lane = this.index.schedule.sharedLane('incoming')
    const rows =
      lane === undefined || this.#uniqueChecks.isWaiting
        ? []
        : await this.index.dueRows(lane, 0, incomingMax.count)
    const incoming: StoredEntry[] = []
    let bytes = 0
    for (const { id, entryBytes } of rows) {
      if (round.isFull() || bytes >= incomingMax.bytes) break
      bytes += entryBytes
      incoming.push(await this.index.laneEntry(id))
    }
    this.#uniqueChecks.resolve(round, incoming)
    this.#resolvedTime.advance(
      round.now,
      this.#options.log.highWatermark(),
      this.index.resolvedEnd(),
    )
  }

  async #expireReceipts(round: Round): Promise<void> {
    const lane = this.index.schedule.sharedLane('receipt')
    const nowMs = this.#resolvedTime.elapsedMs
    if (lane === undefined || nowMs === undefined || lane.first.dueMs > nowMs) return
    if (this.#expiryChecks.isWaiting) return
    const receipts: StoredEntry[] = []
    for (const { id } of await this.index.dueRows(lane, nowMs, incomingMax.count))
      // The retry of a dead job may have replaced its receipt in this round.
      if (!round.hasChanged(id)) receipts.push(await this.index.laneEntry(id))
    this.#expiryChecks.expire(round, receipts)
  }

  /** Removes the declared schedules that their queues no longer list, and returns their IDs. */
  #retireSchedules(round: Round): readonly Offset[] {
    const { image } = round.validator
    if (image.configs === this.#configsWithoutRetired) return []
    const retired: Offset[] = []
    for (const [id, { entry, declaredVersion }] of this.index.schedule.summaries) {
      if (!isRetired(image, entry, declaredVersion)) continue
      retired.push(id)
      if (round.isFull()) break
      round.write(id, undefined)
      round.assign(scheduleKey(entry.topic, entry.name ?? ''), undefined)
    }
    if (retired.length === 0) this.#configsWithoutRetired = image.configs
    return retired
  }

  async #produceOccurrences(round: Round, retired: readonly Offset[]): Promise<void> {
    const lane = this.index.schedule.sharedLane('repeat')
    const nowMs = round.now.timeOfDayMs
    if (lane === undefined || lane.first.dueMs > nowMs) return
    const { charge } = this.#options.occurrences
    let remainingCount = occurrenceCountMax
    for (const { id } of await this.index.dueRows(lane, nowMs, occurrenceCountMax)) {
      if (round.isFull() || remainingCount === 0) break
      if (retired.includes(id)) continue
      const stored = round.latest(await this.index.laneEntry(id))
      remainingCount -= produceOccurrences(round, stored, remainingCount, {
        charge,
        checkJob: (job, atMs) => this.#overlapChecks.check(id, job, { atMs, nowMs }),
      })
    }
  }

  async #decideChanges(round: Round): Promise<void> {
    const { clock } = this.#options.deps.ports
    for (;;) {
      const [change] = this.#changes
      if (change === undefined || round.isFull() || change.isBlocked(round)) return
      this.#changes.shift()
      if (clock.nowMs() >= change.deadlineAtMs) {
        change.refuse(reject('THROTTLED', 'the change timed out in the queue of this broker'))
        continue
      }
      // Registered first, so that it is rejected if the dispatcher ends or the index fails meanwhile.
      this.#decided.set(change, () => undefined)
      this.#decided.set(change, await change.decide(round))
    }
  }

  /** Adds delivery batches for the due entries. Returns false while no producer ID is available. */
  async #startDeliveries(round: Round, now: ClockStamp): Promise<boolean> {
    if (this.index.schedule.lanes.size === 0) return true
    const producer = this.#nextProducer()
    if (producer === undefined) return false
    for (const lane of round.dueLanes()) {
      if (round.isFull()) break
      const countMax = this.#entryLimits.get(lane.targetKey) ?? deliveryEntryCountMax
      const rows = await this.index.dueRows(lane, dueUpTo(lane.kind, now), countMax)
      const ids = round.pick(lane, rows)
      const entries = await this.index.entries(ids)
      if (entries.length < ids.length)
        throw new StorageFault('corrupt', `${this.index.path} lacks entries`)
      round.startDelivery(lane, this.#resolvedTime.deliverable(entries), producer)
    }
    return true
  }

  /** Returns the producer ID and epoch for this round's batches. Each dispatcher allocates its own producer IDs. */
  #nextProducer(): Pick<DeliveryBatch, 'producerId' | 'producerEpoch'> | undefined {
    const producer = this.#producer
    if (producer === 'asked') return undefined
    if (producer !== undefined && producer.producerEpoch < producerEpochMax) return producer
    const { deps, wake } = this.#options
    this.#producer = 'asked'
    deps.background.spawn('schedule-producer', async () => {
      const allocated = await deps.newProducerId(this.#abort.signal)
      this.#producer = allocated.ok ? { producerId: allocated.value, producerEpoch: 0 } : undefined
      wake()
    })
    return undefined
  }

  #isStampDue(now: ClockStamp): boolean {
    const epoch = this.#options.log.partitionEpoch()
    if (epoch !== this.#replicas.epoch) this.#replicas = { epoch, sinceMs: now.elapsedMs }
    const last = this.#stamp
    if (last === undefined || last.lacksOutage !== now.lacksOutage) return true
    const sinceMs = now.elapsedMs - last.elapsedMs
    if (Math.abs(now.timeOfDayMs - last.timeOfDayMs - sinceMs) > stepMsMax) return true
    const steadyMs = last.elapsedMs - this.#replicas.sinceMs
    if (sinceMs < Math.min(Math.max(steadyMs, stampMsMin), stampMsMax)) return false
    return this.index.schedule.lanes.values().some(({ kind }) => usesElapsedTime(kind))
  }

  /** Returns false if the log rejects the round, in which case none of it takes effect. */
  #append(round: Round): boolean {
    const { deps, log: replica } = this.#options
    const baseOffset = replica.endOffset()
    const records = round.recordsAt(baseOffset).map(scheduleCodec.encode)
    const proposed = this.#log()?.propose({ records }) ?? this.#notLeader()
    if (!proposed.ok) {
      this.flows.abandon()
      this.#refuseChanges(proposed)
      return false
    }
    assert(proposed.baseOffset === baseOffset, 'the IDs of new entries are not their offsets')
    this.#roundEnd = offset(proposed.baseOffset + records.length)
    if (typeof this.#producer === 'object' && round.records.some(({ type }) => type === 'delivery'))
      this.#producer.producerEpoch += 1
    const decided = this.#decided
    this.#decided = new Map()
    deps.background.spawn('schedule-round', async (signal) => {
      const isCommitted = await unlessAborted(proposed.committed, signal)
      for (const [{ refuse }, respond] of decided) {
        if (isCommitted) respond()
        else refuse(unknownOutcome(replica))
      }
      if (!isCommitted) {
        this.end()
        this.#options.wake()
        return
      }
      this.#report(round)
    })
    return true
  }

  /** Logs and counts what a committed round has dead-lettered, blocked or skipped. */
  #report({ deadLettered, warnings }: Round): void {
    const { deps, occurrences } = this.#options
    for (const [reason, tally] of deadLettered)
      deps.ports.telemetry.log('warn', 'scheduled-records-dead', { ...tally, reason })
    for (const { event, fields } of warnings) {
      deps.ports.telemetry.log('warn', event, fields)
      if (event === 'schedule-occurrences-skipped') occurrences.onSkipped(fields.topic)
    }
  }

  /** Fetches the leader's log handle on each use, because producers append between rounds. */
  #log(): LeaderLog | undefined {
    const log = this.#options.log.leadership()
    return log?.epoch === this.epoch && !this.isEnded() ? log : undefined
  }

  #refusal(log: LeaderLog | undefined): Rejection | undefined {
    return log === undefined ? this.#notLeader() : log.rejection()
  }

  #refuseChanges(rejection: Rejection): void {
    for (const { refuse } of [...this.#decided.keys(), ...this.#changes]) refuse(rejection)
    this.#decided = new Map()
    this.#changes = []
  }

  #notLeader(): Rejection {
    return notLeader(this.#options.log.partition)
  }
}

/** The error from a broker that does not lead this `__scheduled` partition. */
export function notLeader(partition: number): Rejection {
  return reject('NOT_LEADER_OR_FOLLOWER', `__scheduled-${partition} is not led by this broker`)
}

function unknownOutcome({ partition }: ScheduleLog): Rejection {
  const message = `the leader of __scheduled-${partition} changed before the change was committed: it may have happened`
  return reject('UNKNOWN_OUTCOME', message)
}

/** Resolves with false if the broker stops before the outcome of the commit is known. */
async function unlessAborted(committed: Promise<boolean>, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      resolve(false)
    }
    signal.addEventListener('abort', stop)
    committed
      .finally(() => {
        signal.removeEventListener('abort', stop)
      })
      .then(resolve, reject)
  })
}
