/**
 * Runs a state machine while this node leads its log: decide, append, replay, then respond once the records are
 * committed. The first three steps run without an `await`, so requests are handled one at a time and the state always
 * matches the log. A term is the only writer of its log, and cannot be restarted once it has ended.
 *
 * Invariants:
 * - No response is sent before all records that it depends on are committed.
 * - If a batch's outcome is unknown, its requests fail with UNKNOWN_OUTCOME and the term ends.
 */
import { assert, present } from '../../base/assert.ts'
import { FairShare } from '../../base/fair-share.ts'
import { offset, type Epoch, type Offset } from '../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { localNodePrincipal } from '../../protocol/core/api/request-context.ts'
import { type Decision, type KeyedRecord } from './core/state-machine.ts'
import { type Clock, type Timer } from '../../ports/clock.ts'
import { TimerWheel, type WheelEntry } from '../../runtime/timer-wheel.ts'
import { type LeaderLog } from './leader-log.ts'

/** The limit on pending requests, of which one principal gets half. Further ones are rejected with THROTTLED. */
const waitingCountMax = 32_768
/** A batch is closed once it reaches this size. */
const batchBytesMin = 256 * 1024
const wheelSlotMs = 10
const endOfTick = Promise.resolve()
const throttled = reject(
  'THROTTLED',
  'Too many changes are waiting to be committed: try again shortly.',
)

export interface LeaderTermOptions<R> {
  readonly log: LeaderLog
  readonly clock: Clock
  /** The log end offset, up to which the state machine has been replayed. */
  readonly endOffset: Offset
  readonly encode: (record: R) => KeyedRecord
  /** Replays records that are appended in the same synchronous run. */
  readonly replay: (records: readonly R[], baseOffset: Offset) => void
  /**
   * While a batch is being replicated, later decisions wait up to this long for its commit and are then appended
   * together. This turns 20,000 requests per second into a few hundred appends, and a lone request does not wait. With
   * 0, each decision is appended separately and synchronously.
   */
  readonly lingerMs: number
  /** Creates the error for requests that arrive after the term has ended. */
  readonly endedError: () => Rejection
}

type PendingDecision<R> = Omit<TermRequest<R, unknown>, 'outcome'>

/** A request that waits for the commit of a batch. */
interface WaitingRequest {
  readonly request: PendingDecision<unknown>
  /** The offset of its first record. Undefined if it appended nothing. */
  readonly baseOffset: Offset | undefined
  readonly timer: WheelEntry | undefined
}

interface Batch {
  readonly baseOffset: Offset
  readonly records: KeyedRecord[]
  readonly waiting: WaitingRequest[]
  bytes: number
}

export class LeaderTerm<R> {
  readonly epoch: Epoch
  readonly #options: LeaderTermOptions<R>
  readonly #wheel: TimerWheel
  readonly #abort = new AbortController()
  #requests: PendingDecision<R>[] = []
  #lingerTimer: Timer | undefined
  #appendedAtMs = -Infinity
  #endOffset: Offset
  // The last appended batch, until it completes. Batches commit in order, so once it is committed, all are.
  #newest: Batch | undefined
  readonly #waiting = new FairShare(waitingCountMax)
  #hasEnded = false

  constructor(options: LeaderTermOptions<R>) {
    this.epoch = options.log.epoch
    this.#options = options
    this.#endOffset = options.endOffset
    this.#wheel = new TimerWheel({ clock: options.clock, slotMs: wheelSlotMs })
  }

  /** Aborted when the term ends. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** True while this node may make decisions. */
  isActive(): boolean {
    return !this.#hasEnded && this.#options.log.isLeader()
  }

  /** Ends the term. Appended batches may or may not be committed later, so the state machine must not be used again. */
  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#abort.abort()
    this.#run()
  }

  /**
   * Calls `decide` once, now or within `lingerMs`, appends and replays its records, and resolves once they are
   * committed. With a linger, decisions submitted in the same synchronous run share a batch. After the deadline the
   * result is REQUEST_TIMED_OUT, and the records may or may not be committed. A decision without records also waits for
   * the followers to confirm leadership, unless `allowsStale` is set.
   */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every request
  execute<T>(
    decide: () => Decision<R, T>,
    deadlineAtMs = Infinity,
    allowsStale = false,
    principal = localNodePrincipal,
  ): Promise<Outcome<T>> {
    if (!this.isActive()) return Promise.resolve(this.#options.endedError())
    if (!this.#waiting.admits(principal)) return Promise.resolve(throttled)
    const confirm = allowsStale ? undefined : this.#options.log.confirmLeadership
    const request = new TermRequest(decide, {
      deadlineAtMs,
      confirm,
      principal,
      slots: this.#waiting,
    })
    this.#requests.push(request)
    if (this.#options.lingerMs === 0) this.#runSoon()
    else if (this.#requests.length === 1) endOfTick.then(this.#runSoon, this.#runSoon)
    return request.outcome
  }

  readonly #runSoon = (): void => {
    if (this.#lingerTimer !== undefined || this.#requests.length === 0) return
    const { clock, lingerMs } = this.#options
    const dueInMs = this.#appendedAtMs + lingerMs - clock.nowMs()
    const canAppendNow = lingerMs === 0 || this.#newest === undefined
    if (canAppendNow || dueInMs <= 0) this.#run()
    else
      this.#lingerTimer = clock.after(dueInMs, () => {
        this.#run()
      })
  }

  #run(): void {
    this.#lingerTimer?.cancel()
    this.#lingerTimer = undefined
    const requests = this.#requests
    this.#requests = []
    if (!this.isActive() || !this.#options.log.hasValidSession()) {
      for (const request of requests) request.reject(this.#options.endedError())
      return
    }
    try {
      this.#decideAll(requests)
    } catch (cause) {
      // A bug interrupted the batch. The log and the state may now differ, so the term must end.
      for (const request of requests) request.fail(cause)
      this.end()
    }
  }

  #decideAll(requests: readonly PendingDecision<R>[]): void {
    const { log } = this.#options
    let rejection = log.rejection()
    let batch: Batch | undefined
    for (const request of requests) {
      const records = request.decide()
      if (records.length === 0) {
        this.#completeRead(request)
        continue
      }
      if (rejection !== undefined) {
        request.reject(rejection)
        continue
      }
      batch ??= this.#newBatch()
      this.#add(batch, request, records)
      if (batch.bytes < batchBytesMin) continue
      this.#append(batch)
      batch = undefined
      rejection = log.rejection()
    }
    if (batch !== undefined) this.#append(batch)
  }

  /**
   * Completes a request that appended nothing. It may have read the effects of any appended batch, so it waits until
   * all are committed.
   */
  #completeRead(request: PendingDecision<R>): void {
    if (this.#newest === undefined) request.respond(offset(0))
    else this.#newest.waiting.push(this.#createWaiter(request, undefined))
  }

  #newBatch(): Batch {
    this.#endOffset = this.#options.log.endOffset?.() ?? this.#endOffset
    const batch = { baseOffset: this.#endOffset, records: [], waiting: [], bytes: 0 }
    this.#newest = batch
    return batch
  }

  #add(batch: Batch, request: PendingDecision<R>, records: readonly R[]): void {
    const { encode, replay } = this.#options
    const baseOffset = this.#endOffset
    for (const record of records) {
      const encoded = encode(record)
      batch.bytes += (encoded.key?.length ?? 0) + (encoded.value?.length ?? 0)
      batch.records.push(encoded)
    }
    this.#endOffset = offset(baseOffset + records.length)
    replay(records, baseOffset)
    batch.waiting.push(this.#createWaiter(request, baseOffset))
  }

  #createWaiter(request: PendingDecision<R>, baseOffset: Offset | undefined): WaitingRequest {
    const { deadlineAtMs } = request
    const onTimeout = (): void => {
      request.reject(
        reject('REQUEST_TIMED_OUT', 'The commit timed out: the change may still be applied.'),
      )
    }
    const timer = deadlineAtMs === Infinity ? undefined : this.#wheel.at(deadlineAtMs, onTimeout)
    return { request, baseOffset, timer }
  }

  #append(batch: Batch): void {
    const { log, clock } = this.#options
    const proposed = log.propose(batch)
    assert(proposed.ok, 'the log rejected an append that it had just allowed')
    const { baseOffset, committed } = proposed
    if (baseOffset !== batch.baseOffset)
      assert(false, `a batch was appended at ${baseOffset}, but replayed at ${batch.baseOffset}`)
    this.#appendedAtMs = clock.nowMs()
    const complete = (isCommitted: boolean): void => {
      this.#completeBatch(batch, isCommitted)
    }
    committed.then(complete, () => {
      complete(false)
    })
  }

  #completeBatch(batch: Batch, isCommitted: boolean): void {
    if (this.#newest === batch) this.#newest = undefined
    for (const { request, baseOffset, timer } of batch.waiting) {
      timer?.cancel()
      if (isCommitted) request.respond(baseOffset ?? offset(0))
      else request.reject(baseOffset === undefined ? this.#options.endedError() : unknownOutcome())
    }
    if (!isCommitted) this.end()
    else if (this.#lingerTimer !== undefined && this.#newest === undefined) this.#run()
  }
}

function unknownOutcome(): Rejection {
  return reject(
    'UNKNOWN_OUTCOME',
    'This node lost its role before the change was committed: it may have happened.',
  )
}

interface TermRequestOptions {
  readonly deadlineAtMs: number
  /** Confirms the leadership before the result of a read is returned. Undefined if that result may be stale. */
  readonly confirm: LeaderLog['confirmLeadership']
  /** The request holds one slot of its principal until its outcome is settled. */
  readonly slots: FairShare
  readonly principal: string
}

/** One request to a `LeaderTerm`, from its admission until its caller has the outcome. Only its first result counts. */
export class TermRequest<R, T> {
  readonly deadlineAtMs: number
  readonly outcome: Promise<Outcome<T>>
  readonly #decide: () => Decision<R, T>
  readonly #options: TermRequestOptions
  #decision: Decision<R, T> | undefined
  /** Undefined once the request has a result. */
  #resolve: ((outcome: Outcome<T> | Promise<Outcome<T>>) => void) | undefined

  constructor(decide: () => Decision<R, T>, options: TermRequestOptions) {
    this.#decide = decide
    this.#options = options
    this.deadlineAtMs = options.deadlineAtMs
    const { promise, resolve } = Promise.withResolvers<Outcome<T>>()
    this.outcome = promise
    this.#resolve = resolve
    options.slots.take(options.principal)
  }

  /** Returns the records to append. Call it at most once. */
  decide(): readonly R[] {
    const decision = (this.#decision = this.#decide())
    return decision.ok ? decision.records : []
  }

  /** Call it once everything that the decision depends on is committed. Its `reply` runs even after a timeout. */
  respond(baseOffset: Offset): void {
    const decision = present(this.#decision, 'the decision of a committed request')
    this.#complete(decision.ok ? { ok: true, value: decision.reply(baseOffset) } : decision)
  }

  reject(rejection: Rejection): void {
    this.#complete(rejection)
  }

  fail(cause: unknown): void {
    if (this.#resolve === undefined) return
    const failure = cause as Error
    this.#resolve(Promise.reject(failure))
    this.#resolve = undefined
    this.#release()
  }

  #complete(outcome: Outcome<T>): void {
    const resolve = this.#resolve
    if (resolve === undefined) return
    this.#resolve = undefined
    const isRead = this.#decision !== undefined && revealsState(this.#decision)
    if (isRead && this.#options.confirm !== undefined) resolve(this.#confirmed(outcome))
    else {
      this.#release()
      resolve(outcome)
    }
  }

  async #confirmed(outcome: Outcome<T>): Promise<Outcome<T>> {
    try {
      // A confirmation sends to the followers, so it must not start while the term is deciding or completing a batch.
      await Promise.resolve()
      return (await this.#options.confirm?.(this.deadlineAtMs)) ?? outcome
    } finally {
      this.#release()
    }
  }

  #release(): void {
    this.#options.slots.release(this.#options.principal)
  }
}

/**
 * Whether a decision is a read, whose result a deposed leader must not return. CONCURRENT_TRANSACTIONS only makes the
 * caller retry. Nearly every transaction gets it while the previous one's markers are written, so confirming it
 * would add a replication round trip to each.
 */
function revealsState<R, T>(decision: Decision<R, T>): boolean {
  return decision.ok ? decision.records.length === 0 : decision.code !== 'CONCURRENT_TRANSACTIONS'
}
