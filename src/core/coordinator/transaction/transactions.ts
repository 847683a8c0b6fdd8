/**
 * The transactions that one partition of `__transaction_state` keeps: decides on requests and replays the
 * records of those decisions. A transaction ends in two steps, and each is in the log before anybody hears of
 * it: the decision (`prepare-…`), after which the outcome cannot change, and `complete-…` once every
 * partition has its marker.
 *
 *   init ─▶ empty ─ add ─▶ ongoing ─ end ─▶ prepare-commit ─ markers ─▶ complete-commit ─ add ─▶ ongoing …
 *                             └─ end, time-out, another init ─▶ prepare-abort ─ markers ─▶ complete-abort
 *
 * A producer's next transaction may begin in the partitions of the last one as soon as they have their markers,
 * before the log has either. Should the coordinator be lost then, the next one finds `prepare-…` and cannot
 * tell: it counts those partitions to the next transaction, until they say that it has not begun.
 *
 * Invariants: a producer's epoch never falls; a request with an older one is refused. Sources: KIP-98,
 * KIP-360, KIP-890.
 */
import { type AgeOf } from '../../../base/ages.ts'
import { refuse, type Refusal } from '../../api/error-code.ts'
import { producerEpochMax, type ProducerIdentity } from '../../api/producer-ids.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
  type DescribedTransaction,
  type EndTransactionRequest,
  type EndTransactionResponse,
  type TransactionOf,
} from '../../api/transactions.ts'
import { decided, type Decision, type Machine } from '../../term/machine.ts'
import {
  isEnding,
  isOpen,
  mergeTopics,
  type Transaction,
  type TransactionRecord,
} from './transaction.ts'

/** The request of a producer that begins, or begins anew, under a transactional id. */
export interface InitTransactions {
  readonly transactionalId: string
  readonly timeoutMs: number
  /**
   * Sent by a producer that goes on after an error. The request is refused if another producer has taken the
   * id over since.
   */
  readonly current?: ProducerIdentity
  /**
   * A producer id that nobody has. It is used for a new transactional id, and when the epochs of the old
   * producer id are used up.
   */
  readonly newProducerId: number
}

/** A transaction whose end is decided, and the partitions that are to get its marker. */
export interface EndingTransaction extends ProducerIdentity {
  readonly transactionalId: string
  readonly isCommit: boolean
  readonly topics: Transaction['topics']
  /** The records of the transaction are of the epoch before. */
  readonly hasNewEpoch?: true
}

/**
 * The transaction that follows one that is complete: its partitions so far, or `unknown` when another
 * coordinator may have let it begin.
 */
export type NextTransaction =
  | 'unknown'
  | { readonly topics: Transaction['topics']; readonly startedAtMs: number }

type TransactionDecision<T> = Decision<TransactionRecord, T>

/** All transactional ids that one partition keeps. */
export class Transactions implements Machine<TransactionRecord> {
  readonly #transactions = new Map<string, Transaction>()

  replay({ transactionalId, value }: TransactionRecord): void {
    if (value === undefined) this.#transactions.delete(transactionalId)
    else this.#transactions.set(transactionalId, value)
  }

  /**
   * Gives the producer an epoch of its own, which shuts out the producer that had the id before. If a
   * transaction is open, it is aborted first, and the caller has to ask again.
   */
  decideInit(
    request: InitTransactions,
    nowMs: number,
  ): TransactionDecision<ProducerIdentity | 'aborting'> {
    const { transactionalId, timeoutMs, current, newProducerId } = request
    const known = this.#transactions.get(transactionalId)
    if (known === undefined) {
      const fresh = emptyTransaction({ producerId: newProducerId, timeoutMs, nowMs })
      return decided([{ transactionalId, value: fresh }], identityOf(fresh))
    }
    if (current !== undefined && isContinued(current, known)) return decided([], identityOf(known))
    if (current !== undefined && !isSame(current, known))
      return fenced({ transactionalId, ...current }, known)
    if (isEnding(known)) return stillEnding(transactionalId)
    if (isOpen(known)) {
      const epoch = current === undefined ? 'fence' : 'same'
      const value = ending(known, { isCommit: false, epoch, nowMs })
      return decided([{ transactionalId, value }], 'aborting')
    }
    const isUsedUp = known.producerEpoch + 1 >= producerEpochMax
    const value: Transaction = {
      ...emptyTransaction({ producerId: known.producerId, timeoutMs, nowMs }),
      ...(isUsedUp
        ? { producerId: newProducerId, previousProducerId: known.producerId }
        : { producerEpoch: known.producerEpoch + 1 }),
      hasNewEpoch: current !== undefined,
    }
    return decided([{ transactionalId, value }], identityOf(value))
  }

  /** Adds partitions to the producer's transaction; the first ones begin it. */
  decideAdd(
    request: AddPartitionsToTransactionRequest,
    nowMs: number,
  ): TransactionDecision<AddPartitionsToTransactionResponse> {
    const { transactionalId, topics } = request
    const found = this.#find(request)
    if (!found.ok) return found
    const { value: known } = found
    if (isEnding(known)) return stillEnding(transactionalId)
    const isOngoing = known.state === 'ongoing'
    const merged = mergeTopics(known.topics, topics)
    if (merged === undefined && isOngoing) return decided([], {})
    if (request.verifyOnly === true) {
      const message = `The transaction of “${transactionalId}” does not have these partitions: it may have ended.`
      return refuse('INVALID_TXN_STATE', message)
    }
    const value: Transaction = {
      ...known,
      state: 'ongoing',
      topics: merged ?? known.topics,
      updatedAtMs: nowMs,
      startedAtMs: isOngoing ? known.startedAtMs : nowMs,
    }
    return decided([{ transactionalId, value }], {})
  }

  /** Decides how the transaction ends. A producer that missed the answer and asks again gets the same one. */
  decideEnd(
    request: EndTransactionRequest & { readonly newProducerId: number },
    nowMs: number,
  ): TransactionDecision<EndTransactionResponse> {
    const { transactionalId, isCommit, raisesEpoch, newProducerId } = request
    const repeated = this.#repeated(request)
    if (repeated !== undefined) return repeated
    const found = this.#find(request)
    if (!found.ok) return found
    const { value: known } = found
    // A producer may abort before its first record arrived: under the next epoch, that record comes too late.
    const mayHaveSent = !isCommit && raisesEpoch
    // The next transaction may have begun under another coordinator: its end waits for that of the last one.
    if (isEnding(known) && (mayHaveSent || known.raisesEpoch)) return stillEnding(transactionalId)
    if (isOpen(known) || mayHaveSent) {
      const epoch = raisesEpoch ? 'next' : 'same'
      const value = ending(known, { isCommit, epoch, newProducerId, nowMs })
      return decided([{ transactionalId, value }], nextIdentityOf(value))
    }
    if (known.state === 'empty' && !isCommit) return decided([], identityOf(known))
    const isDone = known.state === (isCommit ? 'complete-commit' : 'complete-abort')
    const isUnderWay = known.state === (isCommit ? 'prepare-commit' : 'prepare-abort')
    if (!known.raisesEpoch && isDone) return decided([], identityOf(known))
    if (!known.raisesEpoch && isUnderWay) return stillEnding(transactionalId)
    const message = `“${transactionalId}” has no open transaction to ${isCommit ? 'commit' : 'abort'}: it is ${known.state}.`
    return refuse('INVALID_TXN_STATE', message)
  }

  /**
   * Ends the transaction, all of whose partitions have their marker. False when it is not (any more) the one
   * that was ending. `next`: the producer's next one, if that has begun or may have.
   */
  decideComplete(
    { transactionalId, ...ended }: TransactionOf,
    nowMs: number,
    next?: NextTransaction,
  ): TransactionDecision<boolean> {
    const known = this.#transactions.get(transactionalId)
    if (known === undefined || !isEnding(known) || !isSame(ended, known)) return decided([], false)
    const hasNext = known.nextProducerId >= 0
    const value: Transaction = {
      ...known,
      ...(hasNext && {
        producerId: known.nextProducerId,
        producerEpoch: 0,
        previousProducerId: known.producerId,
        nextProducerId: -1,
      }),
      state: known.state === 'prepare-commit' ? 'complete-commit' : 'complete-abort',
      topics: [],
      updatedAtMs: nowMs,
      ...(next === 'unknown'
        ? known.raisesEpoch && !hasNext && { topics: known.topics, startedAtMs: nowMs }
        : next !== undefined && { ...next, state: 'ongoing' }),
    }
    return decided([{ transactionalId, value }], true)
  }

  /**
   * The transaction that may have begun after this one has not, as its partitions say. False when that is known
   * already.
   */
  decideNotBegun({ transactionalId, ...last }: TransactionOf): TransactionDecision<boolean> {
    const known = this.#transactions.get(transactionalId)
    const isUnsure = known !== undefined && known.state !== 'ongoing' && isOpen(known)
    if (!isUnsure || !isSame(last, known)) return decided([], false)
    return decided([{ transactionalId, value: { ...known, topics: [] } }], true)
  }

  /** Aborts transactions that were open for longer than their producers allowed, and shuts those producers out. */
  decideTimeouts(ageOf: AgeOf, nowMs: number): TransactionDecision<readonly string[]> {
    const late = [...this.#transactions].filter(
      ([id, known]) => isOpen(known) && ageOf(id, known.startedAtMs) >= known.timeoutMs,
    )
    const records = late.map(([transactionalId, known]) => ({
      transactionalId,
      value: ending(known, { isCommit: false, epoch: 'fence', nowMs }),
    }))
    return decided(
      records,
      late.map(([transactionalId]) => transactionalId),
    )
  }

  /** Aborts an open transaction for an operator, and shuts its producer out. False when none is open. */
  decideAbort(transactionalId: string, nowMs: number): TransactionDecision<boolean> {
    const known = this.#transactions.get(transactionalId)
    if (known === undefined || !isOpen(known)) return decided([], false)
    const value = ending(known, { isCommit: false, epoch: 'fence', nowMs })
    return decided([{ transactionalId, value }], true)
  }

  /** Forgets transactional ids that were not used for `idleMsMax`. */
  decideExpire(idleMsMax: number, ageOf: AgeOf): TransactionDecision<number> {
    const idle = [...this.#transactions].filter(
      ([id, known]) =>
        !isOpen(known) && !isEnding(known) && ageOf(id, known.updatedAtMs) >= idleMsMax,
    )
    const records = idle.map(([transactionalId]) => ({ transactionalId }))
    return decided(records, idle.length)
  }

  /** Transactions whose end is decided and not complete. */
  ending(): readonly EndingTransaction[] {
    return [...this.#transactions.keys()].flatMap((id) => this.endingOf(id) ?? [])
  }

  /** The transaction of one id, if its end is decided and not complete. */
  endingOf(transactionalId: string): EndingTransaction | undefined {
    const known = this.#transactions.get(transactionalId)
    if (known === undefined || !isEnding(known)) return undefined
    const isCommit = known.state === 'prepare-commit'
    const hasNewEpoch = known.hasNewEpoch && { hasNewEpoch: true as const }
    return { transactionalId, isCommit, topics: known.topics, ...identityOf(known), ...hasNewEpoch }
  }

  /** A transactional id as the machine keeps it. */
  last(transactionalId: string): Transaction | undefined {
    return this.#transactions.get(transactionalId)
  }

  /** A transactional id as operators see it. */
  describe(transactionalId: string): DescribedTransaction | undefined {
    const known = this.#transactions.get(transactionalId)
    if (known === undefined) return undefined
    const { timeoutMs, topics, startedAtMs } = known
    const state = isOpen(known) ? 'ongoing' : known.state
    return {
      transactionalId,
      state,
      timeoutMs,
      topics,
      ...identityOf(known),
      ...((isOpen(known) || isEnding(known)) && { startedAtMs }),
    }
  }

  /** All transactional ids, as operators see them. */
  all(): readonly DescribedTransaction[] {
    return [...this.#transactions.keys()].flatMap((id) => this.describe(id) ?? [])
  }

  #find(from: TransactionOf): { readonly ok: true; readonly value: Transaction } | Refusal {
    const { transactionalId } = from
    const known = this.#transactions.get(transactionalId)
    if (
      known === undefined ||
      (known.producerId !== from.producerId && !isOfPrevious(from, known))
    ) {
      const message = `Producer ${from.producerId} does not have “${transactionalId}”: begin anew with InitProducerId.`
      return refuse('INVALID_PRODUCER_ID_MAPPING', message)
    }
    return isSame(from, known) ? { ok: true, value: known } : fenced(from, known)
  }

  /** Repeats the answer when the producer asks again for an end that raised its epoch. */
  #repeated(
    request: EndTransactionRequest,
  ): TransactionDecision<EndTransactionResponse> | undefined {
    const known = this.#transactions.get(request.transactionalId)
    if (known?.raisesEpoch !== true) return undefined
    const wasNext =
      known.producerId === request.producerId && known.producerEpoch === request.producerEpoch + 1
    if (!wasNext && !isOfPrevious(request, known)) return undefined
    const states = request.isCommit
      ? ['prepare-commit', 'complete-commit']
      : ['prepare-abort', 'complete-abort']
    return states.includes(known.state) ? decided([], nextIdentityOf(known)) : undefined
  }
}

interface RequestedEnd {
  readonly isCommit: boolean
  readonly nowMs: number
  /**
   * `next`: the producer goes on under the next epoch and is told so. `fence`: the epoch grows and nobody is
   * told, which shuts the producer out. `same`: the producer is of a version that keeps its epoch.
   */
  readonly epoch: 'next' | 'fence' | 'same'
  /** The producer id to go on with, for `next` when the epochs are used up. */
  readonly newProducerId?: number
}

/**
 * The transaction once its end is decided. Markers carry the new epoch, so that partitions refuse records
 * that come late.
 */
function ending(
  known: Transaction,
  { isCommit, nowMs, epoch, newProducerId }: RequestedEnd,
): Transaction {
  const producerEpoch = Math.min(producerEpochMax, known.producerEpoch + (epoch === 'same' ? 0 : 1))
  const isUsedUp = epoch === 'next' && producerEpoch >= producerEpochMax
  return {
    ...known,
    producerEpoch,
    raisesEpoch: epoch === 'next',
    hasNewEpoch: epoch !== 'same',
    updatedAtMs: nowMs,
    ...(isUsedUp && { nextProducerId: newProducerId ?? -1 }),
    state: isCommit ? 'prepare-commit' : 'prepare-abort',
  }
}

function emptyTransaction(of: {
  readonly producerId: number
  readonly timeoutMs: number
  readonly nowMs: number
}): Transaction {
  return {
    producerId: of.producerId,
    producerEpoch: 0,
    previousProducerId: -1,
    nextProducerId: -1,
    timeoutMs: of.timeoutMs,
    state: 'empty',
    topics: [],
    startedAtMs: -1,
    updatedAtMs: of.nowMs,
    raisesEpoch: false,
    hasNewEpoch: false,
  }
}

function identityOf({ producerId, producerEpoch }: Transaction): ProducerIdentity {
  return { producerId, producerEpoch }
}

/** The id and epoch that the producer uses after this end. */
function nextIdentityOf(known: Transaction): ProducerIdentity {
  return known.nextProducerId < 0
    ? identityOf(known)
    : { producerId: known.nextProducerId, producerEpoch: 0 }
}

function isSame(one: ProducerIdentity, other: ProducerIdentity): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch
}

/**
 * Whether the request comes from the last epoch of the producer id before this one, which ended with the last
 * transaction.
 */
function isOfPrevious(from: ProducerIdentity, known: Transaction): boolean {
  return known.previousProducerId === from.producerId && from.producerEpoch === producerEpochMax - 1
}

/**
 * Whether the producer has gone on from this epoch already: it missed the answer and asks again (KIP-360). Once
 * another producer has begun, the epoch before is shut out.
 */
function isContinued(from: ProducerIdentity, known: Transaction): boolean {
  const isBefore =
    known.producerId === from.producerId
      ? known.producerEpoch === from.producerEpoch + 1
      : known.producerEpoch === 0 && isOfPrevious(from, known)
  return known.state === 'empty' && known.hasNewEpoch && isBefore
}

/** Says why a producer is shut out: its own transaction was aborted without it, or another producer has the id. */
function fenced({ transactionalId, producerEpoch }: TransactionOf, known: Transaction): Refusal {
  const { state, hasNewEpoch, raisesEpoch, timeoutMs } = known
  const isAborted = state === 'prepare-abort' || state === 'complete-abort'
  const wasCutOff = isAborted && hasNewEpoch && !raisesEpoch
  const message =
    wasCutOff && known.producerEpoch === producerEpoch + 1
      ? `The open transaction of “${transactionalId}” was aborted, and its producer shut out. It took longer than its ${timeoutMs} ms, an operator aborted it, or another producer began. Which it was says: sluice why transaction ${transactionalId}`
      : `Another producer has “${transactionalId}” now, in epoch ${known.producerEpoch}, and this one is shut out: producers that run side by side need ids of their own.`
  return refuse('PRODUCER_FENCED', message)
}

function stillEnding(transactionalId: string): Refusal {
  const message = `The last transaction of “${transactionalId}” is still being ended: try again shortly.`
  return refuse('CONCURRENT_TRANSACTIONS', message)
}
