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
 * KIP-360, KIP-588, KIP-890.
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
import { isAbortedByCoordinator, isCurrentInstance, isSame, refuseFenced } from './fencing.ts'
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
  /** The same in all requests of one instance. */
  readonly incarnationId?: string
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
   * Gives the producer a new epoch. Without `current` it is a new instance, which fences all earlier ones. If a
   * transaction is open, it is aborted first, and the caller has to ask again.
   */
  decideInit(
    request: InitTransactions,
    nowMs: number,
  ): TransactionDecision<ProducerIdentity | 'aborting'> {
    const { transactionalId, current, incarnationId, newProducerId } = request
    const grant = (identity: ProducerIdentity, previousProducerId = -1) => {
      const value = { ...emptyTransaction(request, identity, nowMs), previousProducerId }
      return decided([{ transactionalId, value }], identity)
    }
    const known = this.#transactions.get(transactionalId)
    if (known === undefined) return grant({ producerId: newProducerId, producerEpoch: 0 })
    if (current !== undefined && !isCurrentInstance(current, known))
      return refuseFenced({ transactionalId, ...current }, known)
    const isRetry =
      current === undefined
        ? incarnationId !== undefined && incarnationId === known.incarnationId
        : known.state === 'empty' && !isSame(current, known)
    if (isRetry) return decided([], identityOf(known))
    if (isEnding(known)) return stillEnding(transactionalId)
    if (isOpen(known)) {
      const aborted = ending(known, { isCommit: false, epoch: 'fence', nowMs })
      // The old instance must not recover while the new one waits for the markers.
      const replaced = { resumableFrom: identityOf(aborted), incarnationId: undefined }
      const value = current === undefined ? { ...aborted, ...replaced } : aborted
      return decided([{ transactionalId, value }], 'aborting')
    }
    return known.producerEpoch + 1 >= producerEpochMax
      ? grant({ producerId: newProducerId, producerEpoch: 0 }, known.producerId)
      : grant({ producerId: known.producerId, producerEpoch: known.producerEpoch + 1 })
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
      resumableFrom: identityOf(known),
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
    const repeated = this.#repeated(request) ?? this.#abortedEarlier(request)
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

  /** Aborts transactions that were open for longer than their producers allowed, and raises their epochs. */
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

  /** Aborts an open transaction for an operator, and raises its producer's epoch. False when none is open. */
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
    if (known?.nextProducerId === from.producerId) return stillEnding(transactionalId)
    if (
      known === undefined ||
      (known.producerId !== from.producerId && !isOfPrevious(from, known))
    ) {
      const message = `Producer ID ${from.producerId} does not belong to “${transactionalId}”, which may have expired (transactional.id.expiration.ms). The producer needs a new ID from InitProducerId.`
      return refuse('INVALID_PRODUCER_ID_MAPPING', message)
    }
    return isSame(from, known) ? { ok: true, value: known } : refuseFenced(from, known)
  }

  /** Repeats the answer when the producer asks again for an end that raised its epoch. */
  #repeated(
    request: EndTransactionRequest,
  ): TransactionDecision<EndTransactionResponse> | undefined {
    const known = this.#transactions.get(request.transactionalId)
    if (known?.raisesEpoch !== true) return undefined
    if (!isSame(request, known.resumableFrom) || isSame(request, known)) return undefined
    const states = request.isCommit
      ? ['prepare-commit', 'complete-commit']
      : ['prepare-abort', 'complete-abort']
    return states.includes(known.state) ? decided([], nextIdentityOf(known)) : undefined
  }

  /** Grants the abort of a transaction that the coordinator has already aborted, and returns the new epoch. */
  #abortedEarlier(
    request: EndTransactionRequest,
  ): TransactionDecision<EndTransactionResponse> | undefined {
    const known = this.#transactions.get(request.transactionalId)
    if (request.acceptsEarlierAbort !== true || request.isCommit) return undefined
    if (known === undefined || !isAbortedByCoordinator(known)) return undefined
    if (isSame(request, known) || !isCurrentInstance(request, known)) return undefined
    if (known.producerEpoch >= producerEpochMax) return undefined // only InitProducerId replaces the producer ID
    return isEnding(known) ? stillEnding(request.transactionalId) : decided([], identityOf(known))
  }
}

interface RequestedEnd {
  readonly isCommit: boolean
  readonly nowMs: number
  /**
   * `next`: the producer goes on under the next epoch and is told so. `fence`: the epoch grows and nobody is
   * told, so the producer needs InitProducerId to continue. `same`: the producer is of a version that keeps its epoch.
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
    ...(epoch === 'next' && { resumableFrom: identityOf(known) }),
    ...(isUsedUp && { nextProducerId: newProducerId ?? -1 }),
    state: isCommit ? 'prepare-commit' : 'prepare-abort',
  }
}

function emptyTransaction(
  { timeoutMs, current, incarnationId }: InitTransactions,
  identity: ProducerIdentity,
  nowMs: number,
): Transaction {
  return {
    ...identity,
    previousProducerId: -1,
    nextProducerId: -1,
    timeoutMs,
    state: 'empty',
    topics: [],
    startedAtMs: -1,
    updatedAtMs: nowMs,
    raisesEpoch: false,
    hasNewEpoch: current !== undefined,
    resumableFrom: current ?? identity,
    incarnationId,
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

/**
 * Whether the request comes from the last epoch of the producer id before this one, which ended with the last
 * transaction.
 */
function isOfPrevious(from: ProducerIdentity, known: Transaction): boolean {
  return known.previousProducerId === from.producerId && from.producerEpoch === producerEpochMax - 1
}

function stillEnding(transactionalId: string): Refusal {
  const message = `The last transaction of “${transactionalId}” is still being ended: try again shortly.`
  return refuse('CONCURRENT_TRANSACTIONS', message)
}
