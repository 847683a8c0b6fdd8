/**
 * A broker's transaction coordinator. It handles requests for the transactional IDs whose `__transaction_state`
 * partition this broker leads, using the decisions of `log/coordinators/core/transaction`. Once the log has a transaction's
 * commit or abort decision, the outcome is final: this coordinator or its successor writes a marker to each partition
 * and then records the transaction as complete (`transaction-completer.ts`).
 */
import { type PartitionIndex } from '../../base/id.ts'
import { type Apis, type HandledBy } from '../../protocol/core/api/apis.ts'
import { reject, type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type ExplainResponse } from '../../protocol/core/api/explain.ts'
import { offsetsTopic, transactionsTopic } from '../../protocol/core/api/internal-topics.ts'
import {
  producerEpochMax,
  type InitProducerIdResponse,
} from '../../protocol/core/api/producer-ids.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import {
  type AddPartitionsToTransactionRequest,
  type ListTransactionsResponse,
} from '../../protocol/core/api/transactions.ts'
import { type Settings } from '../../config/settings.ts'
import { coordinatorPartition } from './core/coordinator-partition.ts'
import { transactionCodec } from './core/transaction/transaction-codec.ts'
import {
  isEnding,
  type TransactionRecord,
  type Transaction,
} from './core/transaction/transaction.ts'
import {
  TransactionStateMachine,
  type EndingTransaction,
  type InitTransactionsRequest,
  concurrentTransactions,
  expiredCountMax,
  hasExpired,
} from './core/transaction/transaction-state-machine.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { decided, type Decision } from '../state-machine/core/state-machine.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type SteadyTime } from '../../runtime/steady-time.ts'
import { type CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'
import { type StateMachineSpec } from '../state-machine/coordinator-shard.ts'
import { type MarkerWriter } from './marker-writer.ts'
import { PastEvents } from './past-events.ts'
import {
  backgroundOptions,
  TransactionCompleter,
  type TransactionShard,
} from './transaction-completer.ts'
import { entryBytes, StateBudget } from './core/state-budget.ts'
import { type Clock, type Timer } from '../../ports/clock.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type AgeOf, Ages, type Moment, ExpiryPacer } from '../../base/ages.ts'
import { parseTopicPattern } from '../../base/topic-pattern.ts'
import { loadMsMax } from './group-coordinator.ts'

/** Each pending read holds memory and a slot in its shard's queue, and one request can name 250,000 IDs. */
const describeConcurrencyMax = 4096

/** The state machine that runs on each partition of `__transaction_state`. */
export const transactionPlan: StateMachineSpec<TransactionStateMachine, TransactionRecord> = {
  topic: transactionsTopic,
  createStateMachine: () => new TransactionStateMachine(),
  codec: transactionCodec,
}

/** The APIs that the transaction coordinator handles. */
export type TransactionApi = HandledBy<'transaction-coordinator'>

export interface TransactionCoordinatorOptions {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  /** Clock used for transaction timeouts and to expire transactional IDs. */
  readonly time: SteadyTime
  readonly background: Lifecycle
  readonly settings: Settings
  readonly coordinator: CoordinatorRuntime<TransactionStateMachine, TransactionRecord>
  readonly image: () => MetadataImage
  readonly markers: MarkerWriter
  /** Allocates an unused producer ID. */
  readonly newProducerId: (context: RequestContext) => Promise<Outcome<number>>
  /** Creates `__consumer_offsets` and waits until it appears in the metadata image. */
  readonly createOffsetsTopic: (groupId: string, context: RequestContext) => Promise<unknown>
}

type Handler<A extends TransactionApi> = (
  request: Apis[A]['request'],
  context: RequestContext,
) => Promise<Outcome<Apis[A]['response']>>

const checkIntervalMs = 1000
const drainPollMs = 2
/** A placeholder for the new producer ID, which is needed only when the current one's epochs are exhausted. */
const noProducerId = { ok: true, value: -1 } as const

export class TransactionCoordinator {
  readonly budget: StateBudget
  readonly #options: TransactionCoordinatorOptions
  readonly #completer: TransactionCompleter
  readonly #ages = new WeakMap<TransactionShard, TransactionAges>()
  /** Recent aborts and their reasons, which the log does not store. */
  readonly #aborts = new PastEvents()
  #pause: CommitPause | undefined

  readonly #handlers: { readonly [A in TransactionApi]: Handler<A> } = {
    'add-partitions-to-transaction': async (request, context) => {
      const added = await this.#add(request, context)
      const shard = this.#shardOf(request.transactionalId)
      return added.ok && shard.ok
        ? { ok: true, value: { coordinatorEpoch: shard.value.epoch } }
        : added
    },
    'add-offsets-to-transaction': async (request, context) => {
      const { groupId, ...producer } = request
      // A producer may add offsets before any client has looked up a group coordinator, so the topic may not exist yet.
      if (this.#partitionCountOf(offsetsTopic) === 0)
        await this.#options.createOffsetsTopic(groupId, context)
      const count = this.#partitionCountOf(offsetsTopic)
      if (count === 0)
        return reject('COORDINATOR_NOT_AVAILABLE', `Group “${groupId}” has no coordinator yet.`)
      const partitions = [coordinatorPartition(groupId, count)]
      const topics = [{ topic: offsetsTopic, partitions }]
      return this.#add({ ...producer, topics }, context)
    },
    'end-transaction': async (request, context) => {
      const isLastEpoch = request.producerEpoch + 1 >= producerEpochMax
      const allocated = isLastEpoch ? await this.#options.newProducerId(context) : noProducerId
      if (!allocated.ok) return allocated
      const requested = { ...request, newProducerId: allocated.value }
      await this.#completer.waitForPipeline(request.transactionalId, context.deadlineAtMs)
      // No `await` may separate this check from the decision, which `drain` must find in the state machine.
      while (request.isCommit && this.#pause?.isActive() === true) await this.#pause.ended()
      const outcome = await this.#execute(request.transactionalId, context, (machine, nowMs) =>
        machine.decideEnd(requested, nowMs),
      )
      if (outcome.ok && !request.isCommit)
        this.#recordAbort(request.transactionalId, `its producer (${context.clientId}) aborted it`)
      return outcome
    },
    'describe-transactions': async ({ transactionalIds }, context) => {
      const transactions = await mapBounded(
        describeConcurrencyMax,
        transactionalIds,
        async (transactionalId) => {
          const outcome = await this.#execute(transactionalId, context, (machine) =>
            decided([], machine.describe(transactionalId)),
          )
          if (!outcome.ok) return { transactionalId, error: outcome }
          if (outcome.value !== undefined) return { transactionalId, transaction: outcome.value }
          return { transactionalId, error: rejectUnknown(transactionalId) }
        },
      )
      return { ok: true, value: { transactions } }
    },
    'abort-transaction': async ({ transactionalId, expected }, context) => {
      await this.#completer.waitForPipeline(transactionalId, context.deadlineAtMs)
      const outcome = await this.#execute(transactionalId, context, (machine, nowMs) =>
        this.#completer.hasPipelinedMarker(transactionalId)
          ? concurrentTransactions(transactionalId)
          : machine.decideAbort(transactionalId, nowMs, expected),
      )
      if (outcome.ok && outcome.value)
        this.#recordAbort(transactionalId, `an operator (${context.clientId}) aborted it`)
      return outcome.ok ? { ok: true, value: { wasOpen: outcome.value } } : outcome
    },
    'list-transactions': async (request, context) =>
      listTransactions(this.#options, request, context, () => {
        this.#completer.flushAll()
      }),
  }

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options
    this.#completer = new TransactionCompleter(options)
    const bytesMax = options.settings['coordinator.state.max.bytes']
    this.budget = new StateBudget('transactional IDs', bytesMax, () =>
      options.coordinator.sum((machine) => machine.bytes()),
    )
  }

  /**
   * Adds partitions to a transaction. If the producer's previous transaction is still completing, the request waits for
   * its markers. Returning CONCURRENT_TRANSACTIONS would only make the producer retry every few milliseconds.
   */
  async #add(
    request: AddPartitionsToTransactionRequest,
    context: RequestContext,
  ): Promise<Outcome<Apis['add-offsets-to-transaction']['response']>> {
    const { clock } = this.#options.ports
    for (;;) {
      const last = this.#completer.pending(request.transactionalId)
      if ((await last?.begin(request, context)) === true) return { ok: true, value: {} }
      let ended: Promise<void> | undefined
      const outcome = await this.#execute(request.transactionalId, context, (machine, nowMs) => {
        const decision = machine.decideAdd(request, nowMs)
        const remainingMs = Math.min(checkIntervalMs, context.deadlineAtMs - clock.nowMs())
        if (!decision.ok && decision.code === 'CONCURRENT_TRANSACTIONS' && remainingMs > 0)
          ended = this.#completer.waitForMarkers(request.transactionalId, remainingMs)
        return decision
      })
      if (ended === undefined) return outcome.ok ? { ok: true, value: {} } : outcome
      await ended
    }
  }

  /** Handles a request, provided that this broker coordinates the transactional ID. */
  handle<A extends TransactionApi>(
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ): PromiseLike<Outcome<Apis[A]['response']>> {
    return this.#handlers[api](request, context)
  }

  /** Handles InitProducerId for a transactional ID, which fences the ID's previous producer. */
  async init(
    request: Omit<InitTransactionsRequest, 'newProducerId'>,
    context: RequestContext,
  ): Promise<Outcome<InitProducerIdResponse>> {
    const { transactionalId, timeoutMs } = request
    const timeoutMsMax = this.#options.settings['transaction.max.timeout.ms']
    if (timeoutMs < 1 || timeoutMs > timeoutMsMax) {
      const message = `The transaction timeout of “${transactionalId}” must be 1 to ${timeoutMsMax} ms (transaction.max.timeout.ms), not ${timeoutMs}.`
      return reject('INVALID_TRANSACTION_TIMEOUT', message)
    }
    if ((request.incarnationId?.length ?? 0) > 64)
      return reject('INVALID_REQUEST', 'An incarnation ID may have at most 64 characters.')
    const newProducerId = await this.#options.newProducerId(context)
    if (!newProducerId.ok) return newProducerId
    const requested = { ...request, newProducerId: newProducerId.value }
    await this.#completer.waitForPipeline(transactionalId, context.deadlineAtMs)
    let expired: Pick<InitProducerIdResponse, 'hadExpired'> = {}
    const outcome = await this.#execute(transactionalId, context, (machine, nowMs) => {
      const known = machine.last(transactionalId)
      if (request.current !== undefined && hasExpired(request.current, known))
        expired = { hadExpired: true }
      const isNew = known === undefined
      const bytes = entryBytes.transactionalId + transactionalId.length
      const rejection = isNew ? this.budget.admit(context, { isNew, bytes }) : undefined
      return rejection ?? machine.decideInit(requested, nowMs)
    })
    if (!outcome.ok) return outcome
    const expirationMs = this.#options.settings['transactional.id.expiration.ms']
    const expiry = request.incarnationId === undefined ? {} : { expirationMs, ...expired }
    if (outcome.value !== 'aborting') return { ok: true, value: { ...outcome.value, ...expiry } }
    const client = `${context.clientId} at ${context.peer}`
    this.#recordAbort(
      transactionalId,
      `a new producer initialized this transactional ID (${client}) while it was open`,
    )
    const message = `The open transaction of “${transactionalId}” is being aborted: try again shortly.`
    return reject('CONCURRENT_TRANSACTIONS', message)
  }

  /** Returns the reasons for this ID's aborts since this broker became its coordinator. */
  async explain(
    transactionalId: string,
    context: RequestContext,
  ): Promise<Outcome<ExplainResponse>> {
    const known = await this.#execute(transactionalId, context, (machine) =>
      decided([], machine.last(transactionalId)),
    )
    if (!known.ok) return known
    if (known.value === undefined) return rejectUnknown(transactionalId)
    return explainTransaction(known.value, this.#aborts.of(transactionalId))
  }

  /**
   * Delays new commits for a restore point. The decision is delayed, not only its markers, because a producer may act
   * on an acknowledged commit, for example by acknowledging a job.
   */
  pauseCommits(durationMsMax: number): CommitPause {
    this.#pause?.end()
    this.#pause = new CommitPause(this.#options.ports.clock, durationMsMax)
    return this.#pause
  }

  /** The partitions that have rejected the marker of a commit, which `drain` would wait for. */
  blockingCommits(): readonly { readonly topic: string; readonly partition: PartitionIndex }[] {
    return this.#options.markers.blockingCommits()
  }

  /** Resolves with true once a shard's commits lack markers only in skipped partitions, or with false if the pause ends. */
  async drain(
    partition: PartitionIndex,
    pause: CommitPause,
    isSkipped: (of: { readonly topic: string; readonly partition: number }) => boolean,
  ): Promise<boolean> {
    const shard = this.#options.coordinator.shardFor(partition)
    while (shard.ok && pause.isActive()) {
      this.#completer.flushAll()
      const ending = await this.#completer.startAll(shard.value)
      const isPending = (each: EndingTransaction): boolean =>
        each.isCommit &&
        this.#options.markers.remaining(each, shard.value.epoch)?.every(isSkipped) !== true
      if (ending?.some(isPending) !== true) return ending !== undefined
      await sleep(this.#options.ports.clock, drainPollMs)
    }
    return false
  }

  /** Periodically aborts timed-out transactions, expires idle IDs and completes prepared transactions. */
  async run(signal: AbortSignal): Promise<void> {
    const { coordinator, ports } = this.#options
    while (!signal.aborted) {
      for (const shard of coordinator.loadedShards()) await this.#checkShard(shard)
      await sleep(longTermOf(ports.clock), checkIntervalMs, signal)
    }
  }

  async #checkShard(shard: TransactionShard): Promise<void> {
    const { ports, settings, time } = this.#options
    const nowMs = ports.clock.wallMs()
    const deadline = backgroundOptions(ports.clock)
    const ages = this.#ages.getOrInsertComputed(shard, () => new TransactionAges(checkIntervalMs))
    const openFor = ages.open.at(time.now())
    const timedOut = await shard.execute(
      (machine) => machine.decideTimeouts(openFor, nowMs),
      deadline,
    )
    for (const transactionalId of timedOut.ok ? timedOut.value : []) {
      ports.telemetry.log('warn', 'transaction-timed-out', { transactionalId })
      this.#recordAbort(
        transactionalId,
        'it exceeded its timeout (transaction.timeout.ms): the producer crashed, lost its connection, or is slow',
      )
    }
    const idleMsMax = settings['transactional.id.expiration.ms']
    const now = time.now()
    const idleFor = ages.idleIfDue(now, idleMsMax)
    if (idleFor !== undefined) {
      const expired = await shard.execute(
        (machine) => machine.decideExpire(idleMsMax, idleFor),
        deadline,
      )
      if (expired.ok) ages.scanned(now, expired.value)
    }
    if (timedOut.ok) ages.open.sweep()
    await this.#completer.startAll(shard)
  }

  #recordAbort(transactionalId: string, why: string): void {
    const atMs = this.#options.ports.clock.wallMs()
    this.#aborts.add(transactionalId, { atMs, what: 'the transaction was aborted', why })
  }

  /** Runs a decision on the ID's shard. If it ends a transaction, marker writing starts before the response is sent. */
  async #execute<T>(
    transactionalId: string,
    { deadlineAtMs, principal }: RequestContext,
    decide: (machine: TransactionStateMachine, nowMs: number) => Decision<TransactionRecord, T>,
  ): Promise<Outcome<T>> {
    if (transactionalId === '')
      return reject('INVALID_REQUEST', 'The transactional ID must not be empty.')
    const shard = this.#shardOf(transactionalId)
    if (!shard.ok) return shard
    this.#completer.pending(transactionalId)?.flush()
    const nowMs = this.#options.ports.clock.wallMs()
    const decideAndEnd = (machine: TransactionStateMachine): Decision<TransactionRecord, T> => {
      const decision = decide(machine, nowMs)
      // The state machine may be ahead of the committed log, so only the decision that ends the transaction may send
      // its markers.
      const isEnd = ({ value }: TransactionRecord): boolean =>
        value !== undefined && isEnding(value)
      if (!decision.ok || !decision.records.some(isEnd)) return decision
      const atMs = this.#options.ports.clock.nowMs()
      const reply: typeof decision.reply = (at) => {
        const ending = machine.endingOf(transactionalId)
        const prepared = machine.last(transactionalId)
        if (ending !== undefined) this.#completer.start(shard.value, ending, { atMs, prepared })
        return decision.reply(at)
      }
      return { ...decision, reply }
    }
    return await shard.value.execute(decideAndEnd, { deadlineAtMs, principal })
  }

  #shardOf(transactionalId: string): Outcome<TransactionShard> {
    const count = this.#partitionCountOf(transactionsTopic)
    if (count === 0)
      return reject('NOT_COORDINATOR', `This broker does not know ${transactionsTopic} yet.`)
    return this.#options.coordinator.shardFor(coordinatorPartition(transactionalId, count))
  }

  #partitionCountOf(topic: string): number {
    const { topicIds, topics } = this.#options.image()
    const topicId = topicIds.get(topic)
    return topicId === undefined ? 0 : (topics.get(topicId)?.partitions.length ?? 0)
  }
}

function rejectUnknown(transactionalId: string): Rejection {
  const message = `No producer has initialized the transactional ID “${transactionalId}”.`
  return reject('TRANSACTIONAL_ID_NOT_FOUND', message)
}

/**
 * Delays a coordinator's commits while a restore point is taken (`features/tiered-storage/core/backup/cut.ts`). A pause
 * ends at its deadline at the latest, so a failed backup cannot block transactions.
 */
class CommitPause {
  readonly #ended = new Notifier()
  readonly #timer: Timer
  #isActive = true

  constructor(clock: Clock, durationMsMax: number) {
    this.#timer = clock.after(durationMsMax, () => this.end())
  }

  isActive(): boolean {
    return this.#isActive
  }

  async ended(): Promise<void> {
    await this.#ended.until(() => !this.#isActive)
  }

  /** Lets the waiting commits continue. Returns false if the pause had already ended. */
  end(): boolean {
    const wasActive = this.#isActive
    this.#isActive = false
    this.#timer.cancel()
    this.#ended.notify()
    return wasActive
  }
}

/**
 * Tracks, for one shard of the transaction coordinator, how long each transaction has been open and each transactional
 * ID has been idle. A shard may hold millions of idle IDs, so they are scanned rarely and take no memory here.
 */
class TransactionAges {
  /**
   * A transaction inherited from another coordinator gets its full timeout again, as group members do. By this host's
   * clock it could look far older than it is.
   */
  readonly open: Ages
  /** The IDs whose last update is in the future by this host's clock. The wall clock alone gives the age of all others. */
  readonly #future = new Ages()
  readonly #pacer = new ExpiryPacer()

  constructor(checkIntervalMs: number) {
    this.open = new Ages({ startMsMax: checkIntervalMs })
  }

  /** Returns the idle times of the IDs, or undefined if no scan for expired IDs is due. */
  idleIfDue(now: Moment, idleMsMax: number): AgeOf | undefined {
    if (!this.#pacer.isDue(now.nowMs, idleMsMax)) return undefined
    const futureAge = this.#future.at(now)
    return (id, updatedAtMs) =>
      updatedAtMs > now.wallMs ? futureAge(id, updatedAtMs) : now.wallMs - updatedAtMs
  }

  /** Records a scan. If it could not delete all expired IDs at once, the next one is due immediately. */
  scanned({ nowMs }: Moment, expiredCount: number): void {
    this.#future.sweep()
    if (expiredCount < expiredCountMax) this.#pacer.scanned(nowMs)
  }
}

interface ListingDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly coordinator: CoordinatorRuntime<TransactionStateMachine, TransactionRecord>
}

/**
 * Lists the transactions of all shards on this broker. `flushCompletions` appends the deferred `complete-…` records.
 */
async function listTransactions(
  { coordinator, ports }: ListingDeps,
  { states, producerIds, runsLongerThanMs, idPattern }: Apis['list-transactions']['request'],
  { deadlineAtMs, principal }: RequestContext,
  flushCompletions: () => void,
): Promise<Outcome<ListTransactionsResponse>> {
  const pattern = parseTopicPattern(idPattern ?? '.*')
  if (!pattern.ok) return reject('INVALID_REGULAR_EXPRESSION', pattern.message)
  const rejection = await coordinator.loaded(loadMsMax)
  if (rejection !== undefined) return rejection
  const nowMs = ports.clock.wallMs()
  const transactions: ListTransactionsResponse['transactions'][number][] = []
  flushCompletions()
  for (const shard of coordinator.loadedShards()) {
    const all = await shard.execute((machine) => decided([], machine.all()), {
      deadlineAtMs,
      principal,
      allowsStale: true,
    })
    if (!all.ok) return all
    for (const { transactionalId, state, producerId, producerEpoch, startedAtMs } of all.value) {
      const isLong = runsLongerThanMs === undefined || nowMs - (startedAtMs ?? nowMs) > runsLongerThanMs // prettier-ignore
      const matchesFilters =
        states?.includes(state) !== false && producerIds?.includes(producerId) !== false
      if (matchesFilters && isLong && pattern.matches(transactionalId))
        transactions.push({ transactionalId, state, producerId, producerEpoch })
    }
  }
  return { ok: true, value: { transactions } }
}

/** `events` are the aborts since this broker became the ID's coordinator. */
function explainTransaction(
  { state, updatedAtMs, startedAtMs }: Transaction,
  events: ExplainResponse['events'],
): Outcome<ExplainResponse> {
  const wasAborted = state === 'prepare-abort' || state === 'complete-abort'
  if (wasAborted && events.length === 0) {
    const why = 'the reason is unknown, because another broker was its coordinator at the time'
    const what = 'the transaction was aborted'
    return { ok: true, value: { events: [{ atMs: updatedAtMs, what, why }] } }
  }
  const isOpen = state === 'ongoing'
  const now = isOpen ? { atMs: startedAtMs, what: 'a transaction began, and is open' } : { atMs: updatedAtMs, what: `the newest state is ${state}` } // prettier-ignore
  return { ok: true, value: { events: wasAborted ? events : [...events, now] } }
}
