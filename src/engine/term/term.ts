/**
 * Runs a machine while this node leads its log: decides, appends, replays, and answers when the records are
 * committed. The first three happen without an `await` between them, so one request is handled at a time and
 * the machine always is the replay of the log. A term is the only writer of its log. Once ended it decides
 * nothing more, and it never begins again.
 *
 * Invariants: no answer leaves before all records on which it depends are committed; when it cannot be known
 * whether a batch was committed, its requests are told so and the term ends.
 */
import { assert } from '../../base/assert.ts'
import { offset, type Epoch, type Offset } from '../../base/id.ts'
import { refuse, type Outcome, type Refusal } from '../../core/api/error-code.ts'
import { type Decision, type KeyedRecord } from '../../core/term/machine.ts'
import { type Clock, type Timer } from '../ports/clock.ts'
import { TimerWheel, type WheelEntry } from '../runtime/timer-wheel.ts'
import { type LedLog } from './led-log.ts'

/** Requests that may wait for an answer at once; others are refused. */
const waitingCountMax = 16_384
/** A batch of this size takes no more decisions. */
const batchBytesMin = 256 * 1024
const wheelSlotMs = 10

export interface TermOptions<R> {
  readonly log: LedLog
  readonly clock: Clock
  /** The log's end, up to which the machine has replayed it. */
  readonly endOffset: Offset
  readonly encode: (record: R) => KeyedRecord
  /** Replays records that are appended in this turn. */
  readonly replay: (records: readonly R[], baseOffset: Offset) => void
  /**
   * While a batch is on its way to the other replicas, the next decisions wait for its commit, so long at
   * most, and are then appended together: 20 000 requests a second are some hundred appends, and a request
   * that comes alone waits for nothing. With 0 each decision is appended by itself, in the turn of its
   * request.
   */
  readonly gatherMs: number
  /** The answer to requests that come after the term has ended. */
  readonly ended: () => Refusal
}

/** A request for which `decide` was not called yet. */
interface PendingDecision<R> {
  readonly decide: () => DecidedRecords<R>
  readonly refuse: (refusal: Refusal) => void
  readonly fail: (cause: unknown) => void
  readonly deadlineAtMs: number
}

interface DecidedRecords<R> {
  readonly records: readonly R[]
  readonly answer: (baseOffset: Offset) => void
}

/** A request that waits for the commit of a batch. */
interface WaitingRequest {
  readonly answer: () => void
  readonly refuse: (refusal: Refusal) => void
  readonly isRead: boolean
  readonly timer: WheelEntry | undefined
}

interface Batch {
  readonly baseOffset: Offset
  readonly records: KeyedRecord[]
  readonly waiting: WaitingRequest[]
  bytes: number
  isSettled: boolean
}

export class Term<R> {
  readonly epoch: Epoch
  readonly #options: TermOptions<R>
  readonly #wheel: TimerWheel
  readonly #abort = new AbortController()
  #requests: PendingDecision<R>[] = []
  #gathering: Timer | undefined
  #appendedAtMs = -Infinity
  #endOffset: Offset
  // The batch that was appended last. Batches commit in order, so once it is committed all are.
  #newest: Batch | undefined
  #waitingCount = 0

  constructor(options: TermOptions<R>) {
    this.epoch = options.log.epoch
    this.#options = options
    this.#endOffset = options.endOffset
    this.#wheel = new TimerWheel({ clock: options.clock, slotMs: wheelSlotMs })
  }

  /** Aborted when the term ends. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** True while this node may decide. */
  isOn(): boolean {
    return !this.#abort.signal.aborted && this.#options.log.isLed()
  }

  /** Ends the term. Appended batches may still be committed, so the machine must not be used any more. */
  end(): void {
    if (this.#abort.signal.aborted) return
    this.#abort.abort()
    this.#run()
  }

  /**
   * Calls `decide` once, now or within `gatherMs`, appends and replays its records, and answers when they are
   * committed. With `gatherMs`, decisions that are asked for in one turn are in one batch. After the deadline
   * the answer is REQUEST_TIMED_OUT, and the records may be committed or not. A decision without records waits for
   * the followers' confirmation instead, unless its answer `mayBeOld`.
   */
  async ask<T>(
    decide: () => Decision<R, T>,
    deadlineAtMs = Infinity,
    mayBeOld = false,
  ): Promise<Outcome<T>> {
    if (!this.isOn()) return this.#options.ended()
    if (this.#waitingCount >= waitingCountMax)
      return refuse('THROTTLED', 'Too many changes are waiting to be committed: try again shortly.')
    this.#waitingCount += 1
    const { confirm } = this.#options.log
    const made = { isRead: false }
    try {
      const answered = new Promise<Outcome<T>>((resolve, reject) => {
        this.#requests.push({
          decide: () => {
            const decision = decide()
            made.isRead = !decision.ok || decision.records.length === 0
            if (!decision.ok)
              return {
                records: [],
                answer: () => {
                  resolve(decision)
                },
              }
            const { records, reply } = decision
            return {
              records,
              answer: (at) => {
                resolve({ ok: true, value: reply(at) })
              },
            }
          },
          refuse: resolve,
          fail: reject,
          deadlineAtMs,
        })
      })
      if (this.#options.gatherMs > 0) await Promise.resolve()
      this.#runSoon()
      const outcome = await answered
      if (!made.isRead || mayBeOld || confirm === undefined) return outcome
      return (await confirm(deadlineAtMs)) ?? outcome
    } finally {
      this.#waitingCount -= 1
    }
  }

  #runSoon(): void {
    if (this.#gathering !== undefined || this.#requests.length === 0) return
    const { clock, gatherMs } = this.#options
    const dueInMs = this.#appendedAtMs + gatherMs - clock.nowMs()
    const isFree = gatherMs === 0 || this.#newest?.isSettled !== false
    if (isFree || dueInMs <= 0) this.#run()
    else
      this.#gathering = clock.after(dueInMs, () => {
        this.#run()
      })
  }

  #run(): void {
    this.#gathering?.cancel()
    this.#gathering = undefined
    const requests = this.#requests
    this.#requests = []
    if (!this.isOn() || !this.#options.log.isCertain()) {
      for (const request of requests) request.refuse(this.#options.ended())
      return
    }
    try {
      this.#decideAll(requests)
    } catch (cause) {
      // A defect half-way: log and machine may differ, so no more decisions can be made from it.
      for (const request of requests) request.fail(cause)
      this.end()
    }
  }

  #decideAll(requests: readonly PendingDecision<R>[]): void {
    const { log } = this.#options
    let refusal = log.refusal()
    let batch: Batch | undefined
    for (const request of requests) {
      const { records, answer } = request.decide()
      if (records.length === 0) {
        this.#answerRead(request, answer)
        continue
      }
      if (refusal !== undefined) {
        request.refuse(refusal)
        continue
      }
      batch ??= this.#newBatch()
      this.#add(batch, { request, records, answer })
      if (batch.bytes < batchBytesMin) continue
      this.#append(batch)
      batch = undefined
      refusal = log.refusal()
    }
    if (batch !== undefined) this.#append(batch)
  }

  /**
   * Answers a request that appended nothing. Its decision depends on all appended batches, so it waits until
   * they are committed.
   */
  #answerRead(request: PendingDecision<R>, answer: (baseOffset: Offset) => void): void {
    const read = (): void => {
      answer(offset(0))
    }
    if (this.#newest === undefined || this.#newest.isSettled) read()
    else this.#newest.waiting.push(this.#waitingOf(request, read, true))
  }

  #newBatch(): Batch {
    this.#endOffset = this.#options.log.endOffset?.() ?? this.#endOffset
    const batch = {
      baseOffset: this.#endOffset,
      records: [],
      waiting: [],
      bytes: 0,
      isSettled: false,
    }
    this.#newest = batch
    return batch
  }

  #add(batch: Batch, what: DecidedRecords<R> & { readonly request: PendingDecision<R> }): void {
    const { request, records, answer } = what
    const { encode, replay } = this.#options
    const baseOffset = this.#endOffset
    for (const record of records) {
      const encoded = encode(record)
      batch.bytes += (encoded.key?.length ?? 0) + (encoded.value?.length ?? 0)
      batch.records.push(encoded)
    }
    this.#endOffset = offset(baseOffset + records.length)
    replay(records, baseOffset)
    batch.waiting.push(
      this.#waitingOf(
        request,
        () => {
          answer(baseOffset)
        },
        false,
      ),
    )
  }

  #waitingOf(request: PendingDecision<R>, answer: () => void, isRead: boolean): WaitingRequest {
    const { deadlineAtMs, refuse: refuseRequest } = request
    const late = (): void => {
      refuseRequest(
        refuse('REQUEST_TIMED_OUT', 'The commit timed out: the change may still be applied.'),
      )
    }
    const timer = deadlineAtMs === Infinity ? undefined : this.#wheel.at(deadlineAtMs, late)
    return { answer, refuse: refuseRequest, isRead, timer }
  }

  #append(batch: Batch): void {
    const { log, clock } = this.#options
    const proposed = log.propose(batch)
    assert(proposed.ok, 'a log refused what it would have taken in the same turn')
    const { baseOffset, committed } = proposed
    assert(
      baseOffset === batch.baseOffset,
      `a batch at ${baseOffset}, the machine was at ${batch.baseOffset}`,
    )
    this.#appendedAtMs = clock.nowMs()
    const settle = (isCommitted: boolean): void => {
      this.#settle(batch, isCommitted)
    }
    committed.then(settle, () => {
      settle(false)
    })
  }

  #settle(batch: Batch, isCommitted: boolean): void {
    batch.isSettled = true
    for (const { answer, refuse: refuseRequest, isRead, timer } of batch.waiting) {
      timer?.cancel()
      if (isCommitted) answer()
      else refuseRequest(isRead ? this.#options.ended() : unknownOutcome())
    }
    if (!isCommitted) this.end()
    else if (this.#gathering !== undefined && this.#newest?.isSettled === true) this.#run()
  }
}

function unknownOutcome(): Refusal {
  return refuse(
    'UNKNOWN_OUTCOME',
    'This node lost its role before the change was committed: it may have happened.',
  )
}
