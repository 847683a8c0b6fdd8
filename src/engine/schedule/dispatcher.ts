/**
 * Runs the rounds of `core/schedule` while this broker leads a partition of `__scheduled`, and sends the
 * shipments that are committed. The replica's loop calls `step` between replays, so no row changes under a round.
 *
 *   due ─▶ shipment in the log ─▶ committed ─▶ sent until the target has it ─▶ its entries deleted in the log
 *
 * Invariant: a round begins only when the index has replayed all earlier rounds, of this leader and of others.
 */
import { assert } from '../../base/assert.ts'
import { offset, type Epoch, type Offset } from '../../base/id.ts'
import { refuse, type Outcome, type Refusal } from '../../core/api/error-code.ts'
import {
  scheduledCountMax,
  type ChangeScheduledRequest,
  type ChangeScheduledResponse,
  type ScheduledChange,
} from '../../core/api/scheduled.ts'
import { type Sender } from '../../core/schedule/entry.ts'
import { scheduleCodec, type Shipment, type Stamp } from '../../core/schedule/records.ts'
import { Round, shipmentCountMax, type Kept } from '../../core/schedule/round.ts'
import { stepMsMax, timeFor } from '../../core/schedule/schedule-clock.ts'
import { StorageFault } from '../ports/fault.ts'
import { type LedLog } from '../term/led-log.ts'
import { deliver, type ShipmentEnd } from './deliver.ts'
import { type ScheduleIndex } from './schedule-index.ts'
import { newJudge, type ScheduleLog, type ScheduleParts } from './schedule-parts.ts'

export interface DispatcherOptions {
  readonly parts: ScheduleParts
  readonly log: ScheduleLog
  /** Has replayed the whole log. */
  readonly index: ScheduleIndex
  readonly epoch: Epoch
  readonly now: () => Stamp
  readonly stamp: () => Stamp
  /** Asks for the next `step`. */
  readonly wake: () => void
}

/** A request to cancel or retry entries. */
interface Change extends ChangeScheduledRequest {
  readonly caller: Sender
  readonly deadlineAtMs: number
  readonly answer: (outcome: Outcome<ChangeScheduledResponse>) => void
}

/** A shipment that this dispatcher sends, or has sent. */
interface Sending {
  readonly shipment: Shipment
  readonly entries: readonly Kept[]
  end?: ShipmentEnd | undefined
}

/** While delays run, followers get a stamp so often: after 1, 2, 4 … s when the ISR has changed, for those that are new in it. */
const stampMsMin = 500
const stampMsMax = 60_000
/** The pause while the log takes no records, or there is no producer id. */
const pauseMs = 100
const changeCountMax = 10_000
const producerEpochMax = 32_000

export class Dispatcher {
  readonly epoch: Epoch
  readonly index: ScheduleIndex
  readonly #options: DispatcherOptions
  readonly #abort = new AbortController()
  readonly #inherited: ReadonlySet<Shipment>
  readonly #sendings = new Map<string, Sending>()
  /** Most entries in the next shipment to a target that has refused one: halved until the bad record is alone, then doubled. */
  readonly #countsMax = new Map<string, number>()
  #changes: Change[] = []
  /** The changes of the round that is being decided, with their answers. */
  #decided = new Map<Change, ScheduledChange[]>()
  /** The end of the last round in the log. */
  #roundEnd = offset(0)
  #stamp: Stamp | undefined
  /** The partition epoch, and the elapsed time at which it was first seen. */
  #replicas = { epoch: -1, sinceMs: 0 }
  #producer: { readonly producerId: number; producerEpoch: number } | 'asked' | undefined

  constructor(options: DispatcherOptions) {
    this.epoch = options.epoch
    this.index = options.index
    this.#options = options
    this.#inherited = new Set(options.index.schedule.shipments.values())
  }

  /** Whether entries may be appended: they need a stamp of this leader before them. */
  isOpen(): boolean {
    return this.#stamp !== undefined && !this.isEnded()
  }

  isEnded(): boolean {
    return this.#abort.signal.aborted
  }

  end(): void {
    this.#abort.abort()
    this.#refuseChanges(this.#notLed())
  }

  /** Answers once the changes are committed. */
  async change(request: Omit<Change, 'answer'>): Promise<Outcome<ChangeScheduledResponse>> {
    if (this.isEnded()) return this.#notLed()
    if (this.#changes.length >= changeCountMax)
      return refuse('THROTTLED', 'too many changes are pending on this broker: try again shortly')
    return new Promise((answer) => {
      this.#changes.push({ ...request, answer })
      this.#options.wake()
    })
  }

  /** Does what can be done now; resolves with the ms after which there may be more. Rejects with `StorageFault`. */
  async step(): Promise<number> {
    const replayedEnd = this.index.position().end
    if (replayedEnd < this.#roundEnd) return Infinity
    // Until a round of this leader is committed, the last one may come back with an end of the shipments in its log.
    if (this.#stamp !== undefined) await this.#send()
    const refusal = this.#refusal(this.#log())
    if (refusal !== undefined) {
      this.#refuseChanges(refusal)
      return pauseMs
    }
    const now = this.#options.now()
    const round = new Round(this.index.schedule, newJudge(this.#options.parts), now)
    for (const { shipment, entries, end } of this.#sendings.values()) {
      if (end === undefined || round.isFull()) continue
      // The entries of a divisible shipment stay in their lane, and go again in smaller ones.
      round.end(shipment, end.isDivisible === true ? [] : entries, end.reason)
    }
    await this.#decideChanges(round)
    const mayShip = await this.#ship(round, now)
    // A round for changes is never empty: only its commit proves that this broker still leads and knew all.
    const stamp = this.#options.stamp()
    const isStamped = this.#isStampDue(stamp) || this.#decided.size > 0
    if (isStamped) round.records.push({ type: 'stamp', stamp })
    if (round.records.length === 0) return Math.max(mayShip ? 0 : pauseMs, round.nextDueInMs())
    assert(this.index.position().end === replayedEnd, 'the index changed during a round')
    if (!this.#append(round)) return pauseMs
    if (isStamped) this.#stamp = stamp
    return Infinity
  }

  /** Begins to send the shipments that the index has, and forgets those that it has no more. */
  async #send(): Promise<void> {
    const { parts, now, wake } = this.#options
    const { shipments } = this.index.schedule
    for (const [key, { shipment }] of this.#sendings)
      if (shipments.get(key) !== shipment) this.#sendings.delete(key)
    for (const [key, shipment] of shipments) {
      if (this.#sendings.has(key)) continue
      const sending: Sending = { shipment, entries: await this.index.entries(shipment.ids) }
      this.#sendings.set(key, sending)
      const isInherited = this.#inherited.has(shipment)
      const cargo = { ...sending, isInherited, timeOfDayMs: () => now().timeOfDayMs }
      parts.background.spawn('shipment', async () => {
        sending.end = await deliver(parts, cargo, this.#abort.signal)
        if (sending.end !== undefined) this.#resize(key, shipment.ids.length, sending.end)
        wake()
      })
    }
  }

  #resize(key: string, count: number, { reason, isDivisible }: ShipmentEnd): void {
    const doubled = 2 * (this.#countsMax.get(key) ?? shipmentCountMax)
    if (isDivisible === true) this.#countsMax.set(key, Math.ceil(count / 2))
    else if (doubled >= shipmentCountMax) this.#countsMax.delete(key)
    else if (reason === undefined) this.#countsMax.set(key, doubled)
  }

  async #decideChanges(round: Round): Promise<void> {
    const { clock } = this.#options.parts.ports
    for (;;) {
      const [change] = this.#changes
      const isBlocked = (id: Offset | undefined): boolean =>
        round.isFull() || (id !== undefined && round.hasChanged(id))
      if (change === undefined || isBlocked(change.ids[0])) return
      this.#changes.shift()
      if (clock.nowMs() >= change.deadlineAtMs) {
        change.answer(refuse('THROTTLED', 'the change timed out in the queue of this broker'))
        continue
      }
      const answers: ScheduledChange[] = []
      this.#decided.set(change, answers)
      for (const id of change.ids.slice(0, scheduledCountMax)) {
        if (isBlocked(id)) break
        answers.push(round.change(change, id, await this.index.entryBytes(id)))
      }
    }
  }

  /** Adds shipments of the entries that are due. False while there is no producer id for them. */
  async #ship(round: Round, now: Stamp): Promise<boolean> {
    if (this.index.schedule.lanes.size === 0) return true
    const producer = this.#nextProducer()
    if (producer === undefined) return false
    for (const lane of round.dueLanes()) {
      if (round.isFull()) break
      const countMax = this.#countsMax.get(lane.targetKey) ?? shipmentCountMax
      const rows = await this.index.dueRows(lane, timeFor(lane.kind, now), countMax)
      const ids = round.pick(lane, rows)
      const entries = await this.index.entries(ids)
      if (entries.length < ids.length)
        throw new StorageFault('corrupt', `${this.index.path} lacks entries`)
      round.ship(lane, entries, producer)
    }
    return true
  }

  /** The producer and epoch of this round's shipments. Each dispatcher has producer ids of its own. */
  #nextProducer(): Pick<Shipment, 'producerId' | 'producerEpoch'> | undefined {
    const producer = this.#producer
    if (producer === 'asked') return undefined
    if (producer !== undefined && producer.producerEpoch < producerEpochMax) return producer
    const { parts, wake } = this.#options
    this.#producer = 'asked'
    parts.background.spawn('schedule-producer', async () => {
      const taken = await parts.newProducerId(this.#abort.signal)
      this.#producer = taken.ok ? { producerId: taken.value, producerEpoch: 0 } : undefined
      wake()
    })
    return undefined
  }

  #isStampDue(now: Stamp): boolean {
    const epoch = this.#options.log.partitionEpoch()
    if (epoch !== this.#replicas.epoch) this.#replicas = { epoch, sinceMs: now.elapsedMs }
    const last = this.#stamp
    if (last === undefined) return true
    const sinceMs = now.elapsedMs - last.elapsedMs
    if (Math.abs(now.timeOfDayMs - last.timeOfDayMs - sinceMs) > stepMsMax) return true
    const steadyMs = last.elapsedMs - this.#replicas.sinceMs
    if (sinceMs < Math.min(Math.max(steadyMs, stampMsMin), stampMsMax)) return false
    return [...this.index.schedule.lanes.values()].some(({ kind }) => kind === 'delay')
  }

  /** False when the log does not take the round: nothing of it happens then. */
  #append(round: Round): boolean {
    const { parts, log: replica } = this.#options
    const records = round.records.map(scheduleCodec.encode)
    const proposed = this.#log()?.propose({ records }) ?? this.#notLed()
    if (!proposed.ok) {
      this.#refuseChanges(proposed)
      return false
    }
    this.#roundEnd = offset(proposed.baseOffset + records.length)
    if (typeof this.#producer === 'object' && round.records.some(({ type }) => type === 'shipment'))
      this.#producer.producerEpoch += 1
    const decided = this.#decided
    this.#decided = new Map()
    parts.background.spawn('schedule-round', async (signal) => {
      const isCommitted = await unlessAborted(proposed.committed, signal)
      for (const [{ answer }, changes] of decided)
        answer(isCommitted ? { ok: true, value: { changes } } : unknownOutcome(replica))
      if (!isCommitted) {
        this.end()
        this.#options.wake()
        return
      }
      for (const [reason, deaths] of round.deaths)
        parts.ports.telemetry.log('warn', 'scheduled-records-dead', { ...deaths, reason })
    })
    return true
  }

  /** The log is asked for anew each time, since producers append to it between rounds. */
  #log(): LedLog | undefined {
    const log = this.#options.log.leadership()
    return log?.epoch === this.epoch && !this.isEnded() ? log : undefined
  }

  #refusal(log: LedLog | undefined): Refusal | undefined {
    return log === undefined ? this.#notLed() : log.refusal()
  }

  #refuseChanges(refusal: Refusal): void {
    for (const { answer } of [...this.#decided.keys(), ...this.#changes]) answer(refusal)
    this.#decided = new Map()
    this.#changes = []
  }

  #notLed(): Refusal {
    return notLed(this.#options.log.partition)
  }
}

/** The answer of a broker that does not lead a partition of `__scheduled`. */
export function notLed(partition: number): Refusal {
  return refuse('NOT_LEADER_OR_FOLLOWER', `__scheduled-${partition} is not led by this broker`)
}

function unknownOutcome({ partition }: ScheduleLog): Refusal {
  const message = `the leader of __scheduled-${partition} changed before the change was committed: it may have happened`
  return refuse('UNKNOWN_OUTCOME', message)
}

/** False when the broker stops before the commit is known. */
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
