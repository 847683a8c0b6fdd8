/**
 * The replicated state machine of one `__transaction_state` partition. It decides how to handle each request and
 * replays the resulting records. A transaction ends in two steps, and each is in the log before it is acted on:
 * `prepare-…` fixes the outcome, and `complete-…` follows once every partition has its marker.
 *
 * ```
 * init ─▶ empty ─ add ─▶ ongoing ─ end ─▶ prepare-commit ─ markers ─▶ complete-commit ─ add ─▶ …
 *                           └─ end, timeout, new init ─▶ prepare-abort ─ markers ─▶ complete-abort
 * ```
 *
 * A producer's next transaction may begin in the partitions of the previous one as soon as their markers are written,
 * before the log records either event. If the coordinator fails at that point, its successor finds `prepare-…` and
 * cannot tell whether a new transaction began. It treats those partitions as part of a new transaction until they
 * report otherwise.
 *
 * Invariants: a producer's epoch never decreases, and a request with an older epoch is rejected. See KIP-98, KIP-360,
 * KIP-588 and KIP-890.
 */
import { type AgeOf } from '../../../../base/ages.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  producerEpochMax,
  type ProducerIdentity,
} from '../../../../protocol/core/api/producer-ids.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
  type DescribedTransaction,
  type EndTransactionRequest,
  type EndTransactionResponse,
  type TransactionIdentity,
} from '../../../../protocol/core/api/transactions.ts'
import {
  decided,
  type Decision,
  type StateMachine,
} from '../../../state-machine/core/state-machine.ts'
import {
  isEnding,
  isOpen,
  mergeTopics,
  type Transaction,
  type TransactionRecord,
} from './transaction.ts'
import { entryBytes } from '../state-budget.ts'
import { assert } from '../../../../base/assert.ts'

/** An InitProducerId request for a transactional ID. */
export interface InitTransactionsRequest {
  readonly transactionalId: string
  readonly timeoutMs: number
  /**
   * Sent by a producer that is recovering from an error (KIP-360). The request is rejected if another instance has
   * since taken over the transactional ID.
   */
  readonly current?: ProducerIdentity
  /** Identical in all requests from one producer instance. */
  readonly incarnationId?: string
  /** An unused producer ID, for a new transactional ID or for when the old producer ID's epochs are exhausted. */
  readonly newProducerId: number
}

/** A transaction in `prepare-commit` or `prepare-abort`, and the partitions that need its marker. */
export interface EndingTransaction extends ProducerIdentity {
  readonly transactionalId: string
  readonly isCommit: boolean
  readonly topics: Transaction['topics']
  /** Set if the transaction's records carry the epoch before `producerEpoch`. */
  readonly hasNewEpoch?: true
}

/**
 * The transaction that follows a completed one: its partitions so far, or `unknown` if another coordinator may have
 * allowed it to begin.
 */
export type NextTransaction =
  | 'unknown'
  | { readonly topics: Transaction['topics']; readonly startedAtMs: number }

type TransactionDecision<T> = Decision<TransactionRecord, T>

/** Limits the batch of tombstones after a long downtime. */
export const expiredCountMax = 10_000

/** The state of all transactional IDs that map to one partition. */
export class TransactionStateMachine implements StateMachine<TransactionRecord> {
  readonly #transactions = new Map<string, Transaction>()
  /** The transactions that are open or ending. Only these need a check every second. */
  readonly #active = new Map<string, Transaction>()
  #bytes = 0

  /** The estimated memory of the state. */
  bytes(): number {
    return this.#bytes
  }

  replay({ transactionalId, value }: TransactionRecord): void {
    const addedCount = Number(value !== undefined) - Number(this.#transactions.has(transactionalId))
    this.#bytes += addedCount * (entryBytes.transactionalId + transactionalId.length)
    if (value === undefined) this.#transactions.delete(transactionalId)
    else this.#transactions.set(transactionalId, value)
    if (value !== undefined && isActive(value)) this.#active.set(transactionalId, value)
    else this.#active.delete(transactionalId)
  }

  /**
   * Handles InitProducerId by granting a new epoch. A request without `current` comes from a new instance, which fences
   * all earlier ones. An open transaction is aborted first, and the caller must then retry.
   */
  decideInit(
    request: InitTransactionsRequest,
    nowMs: number,
  ): TransactionDecision<ProducerIdentity | 'aborting'> {
    const { transactionalId, current, incarnationId, newProducerId } = request
    const grant = (identity: ProducerIdentity, previousProducerId = -1) => {
      const value = { ...emptyTransaction(request, identity, nowMs), previousProducerId }
      return this.#decided([{ transactionalId, value }], identity)
    }
    const known = this.#transactions.get(transactionalId)
    if (known === undefined) return grant({ producerId: newProducerId, producerEpoch: 0 })
    if (current !== undefined && !isCurrentInstance(current, known))
      return rejectFenced({ transactionalId, ...current }, known)
    const isRetry =
      current === undefined
        ? incarnationId !== undefined && incarnationId === known.incarnationId
        : known.state === 'empty' && !isSameProducer(current, known)
    if (isRetry) return decided([], identityOf(known))
    if (isEnding(known)) return concurrentTransactions(transactionalId)
    if (isOpen(known)) {
      const aborted = prepareEnd(known, { isCommit: false, epoch: 'fence', nowMs })
      // The old instance must not recover while the new one waits for the markers.
      const replaced = { resumableFrom: identityOf(aborted), incarnationId: undefined }
      const value = current === undefined ? { ...aborted, ...replaced } : aborted
      return this.#decided([{ transactionalId, value }], 'aborting')
    }
    // The end of its last transaction may have bumped the epoch already, without the producer learning of it.
    const isBumped =
      known.hasNewEpoch &&
      current?.producerId === known.producerId &&
      current.producerEpoch + 1 === known.producerEpoch
    const producerEpoch = known.producerEpoch + (isBumped ? 0 : 1)
    return producerEpoch >= producerEpochMax
      ? grant({ producerId: newProducerId, producerEpoch: 0 }, known.producerId)
      : grant({ producerId: known.producerId, producerEpoch })
  }

  /** Handles AddPartitionsToTxn. The first partitions added begin the transaction. */
  decideAdd(
    request: AddPartitionsToTransactionRequest,
    nowMs: number,
  ): TransactionDecision<AddPartitionsToTransactionResponse> {
    const { transactionalId, topics } = request
    const found = this.#find(request)
    if (!found.ok) return found
    const { value: known } = found
    if (isEnding(known)) return concurrentTransactions(transactionalId)
    const isOngoing = known.state === 'ongoing'
    const merged = mergeTopics(known.topics, topics)
    if (merged === undefined && isOngoing) return decided([], {})
    if (request.verifyOnly === true) {
      const message = `The transaction of “${transactionalId}” does not have these partitions: it may have ended.`
      return reject('INVALID_TXN_STATE', message)
    }
    const value: Transaction = {
      ...known,
      state: 'ongoing',
      resumableFrom: identityOf(known),
      topics: merged ?? known.topics,
      updatedAtMs: nowMs,
      startedAtMs: isOngoing ? known.startedAtMs : nowMs,
    }
    return this.#decided([{ transactionalId, value }], {})
  }

  /** Handles EndTxn. A producer that retries after a lost response gets the same response. */
  decideEnd(
    request: EndTransactionRequest & { readonly newProducerId: number },
    nowMs: number,
  ): TransactionDecision<EndTransactionResponse> {
    const { transactionalId, isCommit, raisesEpoch, newProducerId } = request
    const earlierResult = this.#retriedEnd(request) ?? this.#abortedEarlier(request)
    if (earlierResult !== undefined) return earlierResult
    const found = this.#find(request)
    if (!found.ok) return found
    const { value: known } = found
    // A producer may abort before its first record has arrived. The epoch bump fences that record.
    const mayHaveSent = !isCommit && raisesEpoch
    // The next transaction may have begun under another coordinator. It cannot end until the previous one completes.
    if (isEnding(known) && (mayHaveSent || known.raisesEpoch))
      return concurrentTransactions(transactionalId)
    if (isOpen(known) || mayHaveSent) {
      const epoch = raisesEpoch ? 'next' : 'same'
      const value = prepareEnd(known, { isCommit, epoch, newProducerId, nowMs })
      return this.#decided([{ transactionalId, value }], nextIdentityOf(value))
    }
    // Some clients send an abort although they have sent nothing else.
    if (known.state === 'empty' && !isCommit) return decided([], identityOf(known))
    const isDone = known.state === (isCommit ? 'complete-commit' : 'complete-abort')
    const isPrepared = known.state === (isCommit ? 'prepare-commit' : 'prepare-abort')
    if (!known.raisesEpoch && isDone) return decided([], identityOf(known))
    if (!known.raisesEpoch && isPrepared) return concurrentTransactions(transactionalId)
    const message = `“${transactionalId}” has no open transaction to ${isCommit ? 'commit' : 'abort'}: it is ${known.state}.`
    return reject('INVALID_TXN_STATE', message)
  }

  /**
   * Completes a transaction whose markers are all written. Returns false if it is no longer the prepared transaction of
   * this ID. `next` is the producer's next transaction, if that has or may have begun.
   */
  decideComplete(
    ended: TransactionIdentity,
    nowMs: number,
    next?: NextTransaction,
  ): TransactionDecision<boolean> {
    const { transactionalId } = ended
    const known = this.#transactions.get(transactionalId)
    if (known === undefined || !isEnding(known) || !isSameProducer(ended, known))
      return decided([], false)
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
    return this.#decided([{ transactionalId, value }], true)
  }

  /**
   * Records that the transaction which might have followed this one has not begun, as its partitions have confirmed.
   * Returns false if that is no longer in question.
   */
  decideNotBegun({ transactionalId, ...last }: TransactionIdentity): TransactionDecision<boolean> {
    const known = this.#transactions.get(transactionalId)
    const mayHaveBegun = known !== undefined && known.state !== 'ongoing' && isOpen(known)
    if (!mayHaveBegun || !isSameProducer(last, known)) return decided([], false)
    return this.#decided([{ transactionalId, value: { ...known, topics: [] } }], true)
  }

  /** Aborts the transactions that have exceeded their timeout, and bumps their producer epochs. */
  decideTimeouts(ageOf: AgeOf, nowMs: number): TransactionDecision<readonly string[]> {
    const timedOut = [...this.#active].filter(
      ([id, known]) => isOpen(known) && ageOf(id, known.startedAtMs) >= known.timeoutMs,
    )
    const records = timedOut.map(([transactionalId, known]) => ({
      transactionalId,
      value: prepareEnd(known, { isCommit: false, epoch: 'fence', nowMs }),
    }))
    return this.#decided(
      records,
      timedOut.map(([transactionalId]) => transactionalId),
    )
  }

  /**
   * Aborts an open transaction at an operator's request, and bumps the producer epoch. Returns false if none is open,
   * or another than the `expected` one.
   */
  decideAbort(
    transactionalId: string,
    nowMs: number,
    expected?: ProducerIdentity & { readonly startedAtMs: number },
  ): TransactionDecision<boolean> {
    const known = this.#transactions.get(transactionalId)
    if (known === undefined || !isOpen(known)) return decided([], false)
    const identifying = ['producerId', 'producerEpoch', 'startedAtMs'] as const
    if (expected !== undefined && identifying.some((name) => known[name] !== expected[name]))
      return decided([], false)
    const value = prepareEnd(known, { isCommit: false, epoch: 'fence', nowMs })
    return this.#decided([{ transactionalId, value }], true)
  }

  /** Deletes transactional IDs that have been idle for `idleMsMax`, up to `expiredCountMax` of them. Visits all IDs. */
  decideExpire(idleMsMax: number, ageOf: AgeOf): TransactionDecision<number> {
    const records: TransactionRecord[] = []
    for (const [transactionalId, known] of this.#transactions) {
      if (isActive(known) || ageOf(transactionalId, known.updatedAtMs) < idleMsMax) continue
      if (records.length < expiredCountMax) records.push({ transactionalId })
    }
    return this.#decided(records, records.length)
  }

  /** Returns the transactions that are prepared but not complete. */
  ending(): readonly EndingTransaction[] {
    return [...this.#active.keys()].flatMap((id) => this.endingOf(id) ?? [])
  }

  /** Returns this ID's transaction if it is prepared but not complete. */
  endingOf(transactionalId: string): EndingTransaction | undefined {
    const known = this.#transactions.get(transactionalId)
    if (known === undefined || !isEnding(known)) return undefined
    const isCommit = known.state === 'prepare-commit'
    const hasNewEpoch = known.hasNewEpoch && { hasNewEpoch: true as const }
    return { transactionalId, isCommit, topics: known.topics, ...identityOf(known), ...hasNewEpoch }
  }

  /** Returns the stored state of a transactional ID. */
  last(transactionalId: string): Transaction | undefined {
    return this.#transactions.get(transactionalId)
  }

  /** Describes a transactional ID for operators. */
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
      ...(isActive(known) ? { startedAtMs } : startedAtMs >= 0 && { lastStartedAtMs: startedAtMs }),
    }
  }

  /** Describes all transactional IDs for operators. */
  all(): readonly DescribedTransaction[] {
    return [...this.#transactions.keys()].flatMap((id) => this.describe(id) ?? [])
  }

  /** Every decision that writes records ends here. */
  #decided<T>(records: readonly TransactionRecord[], response: T): TransactionDecision<T> {
    for (const { transactionalId, value } of records) {
      const known = this.#transactions.get(transactionalId)
      if (known !== undefined) assertTransition(known, value)
    }
    return decided(records, response)
  }

  #find(from: TransactionIdentity): { readonly ok: true; readonly value: Transaction } | Rejection {
    const { transactionalId } = from
    // -1 would match the previous or next producer ID of a transaction that has none.
    const known = from.producerId < 0 ? undefined : this.#transactions.get(transactionalId)
    if (known?.nextProducerId === from.producerId) return concurrentTransactions(transactionalId)
    if (
      known === undefined ||
      (known.producerId !== from.producerId && !isPreviousProducer(from, known))
    ) {
      const message = `Producer ID ${from.producerId} does not belong to “${transactionalId}”, which may have expired (transactional.id.expiration.ms). The producer needs a new ID from InitProducerId.`
      return reject('INVALID_PRODUCER_ID_MAPPING', message)
    }
    return isSameProducer(from, known) ? { ok: true, value: known } : rejectFenced(from, known)
  }

  /** Returns the original response if the request is a retry of an EndTxn that bumped the epoch. */
  #retriedEnd(
    request: EndTransactionRequest,
  ): TransactionDecision<EndTransactionResponse> | undefined {
    const known = this.#transactions.get(request.transactionalId)
    if (known?.raisesEpoch !== true) return undefined
    if (!isSameProducer(request, known.resumableFrom) || isSameProducer(request, known))
      return undefined
    const states = request.isCommit
      ? ['prepare-commit', 'complete-commit']
      : ['prepare-abort', 'complete-abort']
    if (states.includes(known.state)) return decided([], nextIdentityOf(known))
    if (request.acceptsEarlierAbort !== true || known.state === 'ongoing') return undefined
    const message = `The transaction of “${request.transactionalId}” has already ended with the opposite result: it is ${known.state}.`
    return reject('INVALID_TXN_STATE', message)
  }

  /** Accepts an abort of a transaction that the coordinator has already aborted, and returns the new epoch. */
  #abortedEarlier(
    request: EndTransactionRequest,
  ): TransactionDecision<EndTransactionResponse> | undefined {
    const known = this.#transactions.get(request.transactionalId)
    if (request.acceptsEarlierAbort !== true || request.isCommit) return undefined
    if (known === undefined || !isAbortedByCoordinator(known)) return undefined
    if (isSameProducer(request, known) || !isCurrentInstance(request, known)) return undefined
    if (known.producerEpoch >= producerEpochMax) return undefined // Only InitProducerId replaces the producer ID.
    return isEnding(known)
      ? concurrentTransactions(request.transactionalId)
      : decided([], identityOf(known))
  }
}

interface RequestedEnd {
  readonly isCommit: boolean
  readonly nowMs: number
  /**
   * `next`: bump the epoch and return it to the producer (KIP-890). `fence`: bump it without notifying the producer,
   * which needs InitProducerId to continue. `same`: keep it, for producers of older versions.
   */
  readonly epoch: 'next' | 'fence' | 'same'
  /** The producer ID to continue with if `next` exhausts the epochs. */
  readonly newProducerId?: number
}

/**
 * Returns the state in `prepare-commit` or `prepare-abort`. Markers carry the new epoch, so that partitions reject late
 * records.
 */
function prepareEnd(
  known: Transaction,
  { isCommit, nowMs, epoch, newProducerId }: RequestedEnd,
): Transaction {
  const producerEpoch = Math.min(producerEpochMax, known.producerEpoch + (epoch === 'same' ? 0 : 1))
  const isExhausted = epoch === 'next' && producerEpoch >= producerEpochMax
  return {
    ...known,
    producerEpoch,
    raisesEpoch: epoch === 'next',
    hasNewEpoch: epoch !== 'same',
    startedAtMs: isOpen(known) ? known.startedAtMs : nowMs,
    updatedAtMs: nowMs,
    ...(epoch === 'next' && { resumableFrom: identityOf(known) }),
    ...(isExhausted && { nextProducerId: newProducerId ?? -1 }),
    state: isCommit ? 'prepare-commit' : 'prepare-abort',
  }
}

function emptyTransaction(
  { timeoutMs, current, incarnationId }: InitTransactionsRequest,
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

function isActive(transaction: Transaction): boolean {
  return isOpen(transaction) || isEnding(transaction)
}

function identityOf({ producerId, producerEpoch }: Transaction): ProducerIdentity {
  return { producerId, producerEpoch }
}

/** Returns the producer ID and epoch that the producer uses for its next transaction. */
function nextIdentityOf(known: Transaction): ProducerIdentity {
  return known.nextProducerId < 0
    ? identityOf(known)
    : { producerId: known.nextProducerId, producerEpoch: 0 }
}

/** Whether the request carries the final epoch of the previous producer ID, which the last transaction exhausted. */
function isPreviousProducer(from: ProducerIdentity, known: Transaction): boolean {
  return known.previousProducerId === from.producerId && from.producerEpoch === producerEpochMax - 1
}

export function concurrentTransactions(transactionalId: string): Rejection {
  const message = `The last transaction of “${transactionalId}” is still being ended: try again shortly.`
  return reject('CONCURRENT_TRANSACTIONS', message)
}

function isSameProducer(one: ProducerIdentity, other: ProducerIdentity): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch
}

/** Whether the current instance may hold this producer ID and epoch. */
function isCurrentInstance(from: ProducerIdentity, known: Transaction): boolean {
  const { resumableFrom: oldest } = known
  if (isSameProducer(from, known) || isSameProducer(from, oldest)) return true
  if (from.producerId === known.nextProducerId) return true
  if (from.producerId !== known.producerId || oldest.producerId !== known.producerId) return false
  return oldest.producerEpoch < from.producerEpoch && from.producerEpoch < known.producerEpoch
}

/**
 * Whether the identity with which a producer resumes had expired. A retry finds the new producer ID of its first attempt,
 * which names no predecessor, unlike the replacement of an ID whose epochs are exhausted.
 */
export function hasExpired(
  { producerId }: ProducerIdentity,
  known: Transaction | undefined,
): boolean {
  if (known === undefined) return true
  return (
    known.producerEpoch === 0 &&
    known.producerId !== producerId &&
    known.previousProducerId !== producerId
  )
}

/** Whether the coordinator aborted the last transaction without a request from its producer. */
function isAbortedByCoordinator({ state, hasNewEpoch, raisesEpoch }: Transaction): boolean {
  return (state === 'prepare-abort' || state === 'complete-abort') && hasNewEpoch && !raisesEpoch
}

/**
 * Rejects a request with an old epoch, and says whether its producer can recover.
 *
 * The epoch alone does not distinguish the current producer instance from those that it has replaced: a timeout, an
 * operator's abort or a lost response also leaves the current instance with an old epoch. Invariant: once the
 * InitProducerId of a newer instance is in the log, no older instance gets an epoch (KIP-360, KIP-588).
 */
function rejectFenced(from: TransactionIdentity, known: Transaction): Rejection {
  const { transactionalId: id } = from
  const message = !isCurrentInstance(from, known)
    ? `Another producer has “${id}” now, in epoch ${known.producerEpoch}, so this one is fenced permanently. Close it. Producers that run at the same time need different transactional IDs.`
    : isAbortedByCoordinator(known)
      ? `The open transaction of “${id}” was aborted: it took longer than its ${known.timeoutMs} ms, or an operator aborted it. The producer can start a new transaction. For the cause, run: sluice why transaction ${id}`
      : `The transaction of “${id}” in epoch ${from.producerEpoch} has already ended. The producer can start a new transaction.`
  return reject('PRODUCER_FENCED', message)
}

/**
 * Asserts that a decision changes a transactional ID only in a permitted way, like Kafka's `validPreviousStates`.
 * Replay is not checked, because compaction removes the records between two states. `after` is undefined for a
 * tombstone.
 */
function assertTransition(before: Transaction, after: Transaction | undefined): void {
  if (after === undefined || after.state === 'empty') {
    // A record of an empty ID may list partitions, which `decideNotBegun` clears without changing the state.
    const isKept = after?.state === before.state
    assert(isKept || !(isOpen(before) || isEnding(before)), 'a transaction ends without markers')
    if (after === undefined) return
  }
  assert(
    after.producerId === before.producerId
      ? after.producerEpoch >= before.producerEpoch ||
          after.previousProducerId === before.producerId
      : after.previousProducerId === before.producerId,
    'the epoch of a producer decreases, or its ID is replaced without a trace',
  )
  if (isEnding(after)) {
    assert(!isEnding(before), 'the outcome of a transaction is decided twice')
    assert(after.state === 'prepare-abort' || isOpen(before), 'a commit has no open transaction')
    assert(after.topics === before.topics, 'a partition of a transaction gets no marker')
  } else if (after.state === 'complete-commit' || after.state === 'complete-abort') {
    const prepared = after.state === 'complete-commit' ? 'prepare-commit' : 'prepare-abort'
    assert(
      before.state === prepared || before.state === after.state,
      'a transaction completes with another outcome than was decided',
    )
  }
}
