/**
 * Completes prepared transactions: writes their markers, and then their `complete-…` records. In the meantime it lets the
 * producer's next transaction begin without a log write (see `log/coordinators/core/README.md`).
 */
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type AddPartitionsToTransactionRequest } from '../../protocol/core/api/transactions.ts'
import {
  mergeTopics,
  type TransactionRecord,
  allowsPipelining,
  type Transaction,
} from './core/transaction/transaction.ts'
import {
  type EndingTransaction,
  type NextTransaction,
  type TransactionStateMachine,
} from './core/transaction/transaction-state-machine.ts'
import { decided } from '../state-machine/core/state-machine.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type CoordinatorShard } from '../state-machine/coordinator-shard.ts'
import { type MarkerWriter } from './marker-writer.ts'

export type TransactionShard = CoordinatorShard<TransactionStateMachine, TransactionRecord>

interface TransactionCompleterOptions {
  readonly ports: Pick<Ports, 'clock'>
  readonly background: Lifecycle
  readonly markers: MarkerWriter
}

/** A commit or abort that was decided in this coordinator epoch. */
interface OwnDecision {
  readonly atMs: number
  readonly prepared: Transaction | undefined
}

/** A transaction whose markers are all written, but whose `complete-…` record has not been appended yet. */
interface PendingCompletion {
  /** Appends the `complete-…` record, including the start of the next transaction if that has begun. */
  readonly flush: () => void
  /**
   * Lets the producer's next transaction begin in partitions of this one, and resolves with whether it did. No log
   * write is needed first: a new coordinator would find this transaction still prepared, with its list of partitions.
   */
  readonly begin: (
    request: AddPartitionsToTransactionRequest,
    context: RequestContext,
  ) => Promise<boolean>
}

const decisionTimeoutMs = 10_000
/**
 * How long the `complete-…` record may be deferred, so that it can share an append with the next request for the same
 * ID.
 */
const completionDelayMs = 100
/**
 * For this long after deciding a commit or abort, a coordinator lets the next transaction begin without confirming its
 * leadership with the followers. Its successor waits equally long before it probes the partitions for a transaction
 * that has begun.
 */
const leaseMs = 250
/** How long a request waits for a pipelined marker. It then finds the transaction still prepared. */
const pipelineWaitMs = 250

export class TransactionCompleter {
  readonly #options: TransactionCompleterOptions
  /** Transactions whose markers are being written, keyed by transactional ID, producer ID and epoch. */
  readonly #completing = new Set<string>()
  /** By transactional ID. The next request for the ID flushes the completion first, so that both share one append. */
  readonly #pendingCompletions = new Map<string, PendingCompletion>()
  /**
   * By transactional ID. Notified when all markers are written, for requests that wait to begin the next transaction.
   */
  readonly #markersWritten = new Map<string, Notifier>()
  /** The transactional IDs that have a pipelined marker in flight. */
  readonly #pipelined = new Set<string>()

  constructor(options: TransactionCompleterOptions) {
    this.#options = options
  }

  /** Undefined unless the ID's `complete-…` record is deferred. */
  pending(transactionalId: string): PendingCompletion | undefined {
    return this.#pendingCompletions.get(transactionalId)
  }

  /** Appends all deferred `complete-…` records. */
  flushAll(): void {
    for (const { flush } of [...this.#pendingCompletions.values()]) flush()
  }

  /** Resolves when this ID's prepared transaction has all its markers, or after `ms`. */
  async waitForMarkers(transactionalId: string, ms: number): Promise<void> {
    if (this.#pendingCompletions.has(transactionalId)) return // The last marker was just written.
    const notifier = this.#markersWritten.getOrInsertComputed(transactionalId, () => new Notifier())
    await notifier.wait({ timeout: { clock: this.#options.ports.clock, ms } })
    if (notifier.waiterCount === 0 && this.#markersWritten.get(transactionalId) === notifier)
      this.#markersWritten.delete(transactionalId)
  }

  hasPipelinedMarker(transactionalId: string): boolean {
    return this.#pipelined.has(transactionalId)
  }

  /**
   * Waits for the response to the ID's pipelined marker, which reports whether the next transaction has begun. A busy
   * producer nearly always has a prepared transaction, so without this wait a new instance could rarely fence it.
   */
  waitForPipeline(transactionalId: string, deadlineAtMs: number): Promise<void> | undefined {
    if (!this.#pipelined.has(transactionalId)) return undefined
    const remainingMs = Math.max(0, deadlineAtMs - this.#options.ports.clock.nowMs())
    return this.waitForMarkers(transactionalId, Math.min(pipelineWaitMs, remainingMs / 2))
  }

  /** Starts completing a shard's prepared transactions, and returns them. Undefined if the shard cannot be read. */
  async startAll(shard: TransactionShard): Promise<readonly EndingTransaction[] | undefined> {
    const deadline = backgroundOptions(this.#options.ports.clock)
    const ending = await shard.execute((machine) => decided([], machine.ending()), deadline)
    for (const each of ending.ok ? ending.value : []) this.start(shard, each)
    return ending.ok ? ending.value : undefined
  }

  /** Starts completing a prepared transaction. */
  start(shard: TransactionShard, ending: EndingTransaction, own?: OwnDecision): void {
    const key = `${ending.transactionalId}/${ending.producerId}/${ending.producerEpoch}`
    if (this.#completing.has(key)) return
    this.#completing.add(key)
    this.#options.background.spawn('end-transaction', async () => {
      try {
        await (own === undefined
          ? this.#completeAndProbe(shard, ending)
          : this.#completeOwn(shard, ending, own))
      } finally {
        this.#completing.delete(key)
      }
    })
  }

  /** If the leadership ends meanwhile, the next coordinator starts over. */
  async #completeOwn(
    shard: TransactionShard,
    ending: EndingTransaction,
    { atMs, prepared }: OwnDecision,
  ): Promise<void> {
    const isPipelined = allowsPipelining(prepared)
    const sender = {
      coordinatorEpoch: shard.epoch,
      signal: shard.signal,
      isPipelined,
      isSingleAttempt: isPipelined,
    }
    if (isPipelined) this.#pipelined.add(ending.transactionalId)
    const result = await this.#options.markers.write(ending, sender)
    this.#pipelined.delete(ending.transactionalId)
    if (result === 'stopped') return
    if (result === 'failed') await this.#completeAndProbe(shard, ending)
    else await this.#deferCompletion(shard, ending, atMs, isPipelined && result === 'followed')
  }

  /**
   * The next transaction may have begun under an earlier coordinator, or with a grant whose response was lost. Neither
   * can happen once the markers and a record of this coordinator are committed and `leaseMs` has passed. Resending the
   * same marker then reveals whether any partition has seen a new transaction.
   */
  async #completeAndProbe(shard: TransactionShard, ending: EndingTransaction): Promise<void> {
    const { ports, markers } = this.#options
    const sender = { coordinatorEpoch: shard.epoch, signal: shard.signal }
    if ((await markers.write(ending, sender)) === 'stopped') return
    const probe = { ...sender, isPipelined: false }
    const nowMs = ports.clock.wallMs()
    const completed = await shard.execute((machine) => {
      probe.isPipelined = allowsPipelining(machine.last(ending.transactionalId))
      return machine.decideComplete(ending, nowMs, 'unknown')
    }, backgroundOptions(ports.clock))
    this.#markersWritten.get(ending.transactionalId)?.notify()
    // A producer that keeps its epoch never begins a transaction without a log write, and a resent marker would end its
    // next one.
    if (ending.hasNewEpoch !== true) return
    await sleep(ports.clock, leaseMs, shard.signal)
    if (completed.ok && (await markers.write(ending, probe)) === 'written')
      await shard.execute(
        (machine) => machine.decideNotBegun(ending),
        backgroundOptions(ports.clock),
      )
  }

  /** Defers the `complete-…` record until the next request for the ID, or for at most `completionDelayMs`. */
  async #deferCompletion(
    shard: TransactionShard,
    ending: EndingTransaction,
    atMs: number,
    hasNextBegun: boolean,
  ): Promise<void> {
    const { ports } = this.#options
    const { transactionalId } = ending
    await new Promise<unknown>((resolve, reject) => {
      let begun: Exclude<NextTransaction, 'unknown'> | undefined
      if (hasNextBegun) begun = { topics: ending.topics, startedAtMs: ports.clock.wallMs() }
      const isPending = (): boolean => this.#pendingCompletions.get(transactionalId) === pending
      const flush = (): void => {
        timer.cancel()
        if (isPending()) this.#pendingCompletions.delete(transactionalId)
        const nowMs = ports.clock.wallMs()
        const completed = shard.execute(
          (machine) => machine.decideComplete(ending, nowMs, begun),
          backgroundOptions(ports.clock),
        )
        completed.then(resolve, reject)
      }
      const begin: PendingCompletion['begin'] = async (request, { deadlineAtMs }) => {
        if (!canBeginWithoutWrite(ending, request)) return false
        const outcome = await shard.execute(
          () => {
            if (!isPending()) return decided([], false)
            const { topics, startedAtMs } = begun ?? {
              topics: [],
              startedAtMs: ports.clock.wallMs(),
            }
            begun = { topics: mergeTopics(topics, request.topics) ?? topics, startedAtMs }
            return decided([], true)
          },
          { deadlineAtMs, ...(ports.clock.nowMs() < atMs + leaseMs && { allowsStale: true }) },
        )
        return outcome.ok && outcome.value
      }
      const pending = { flush, begin }
      const timer = ports.clock.after(completionDelayMs, flush)
      this.#pendingCompletions.set(transactionalId, pending)
      this.#markersWritten.get(transactionalId)?.notify()
    })
  }
}

/**
 * Options for background decisions. They need no leadership check, because partitions reject the markers of a replaced
 * coordinator.
 */
export function backgroundOptions(clock: Clock): {
  readonly deadlineAtMs: number
  readonly allowsStale: true
} {
  return { deadlineAtMs: clock.nowMs() + decisionTimeoutMs, allowsStale: true }
}

/**
 * Whether a request belongs to the transaction after this one and names only this one's partitions. The next
 * transaction must have its own epoch, or a resent marker could end it.
 */
function canBeginWithoutWrite(
  { producerId, producerEpoch, hasNewEpoch, topics }: EndingTransaction,
  request: AddPartitionsToTransactionRequest,
): boolean {
  const isNext = request.producerId === producerId && request.producerEpoch === producerEpoch
  const isSubset = mergeTopics(topics, request.topics) === undefined
  return hasNewEpoch === true && isNext && isSubset && request.verifyOnly !== true
}
