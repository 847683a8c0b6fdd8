/**
 * The transaction coordinator of a broker: answers requests for the transactional ids whose partition of
 * `__transaction_state` it leads. Once that log has the end of a transaction, the end is final: this
 * coordinator, or the next one, writes a marker into each partition and then notes that the transaction is
 * complete. `core/coordinator/transaction` decides.
 */
import { Ages } from '../../base/ages.ts'
import { type Apis } from '../../core/api/apis.ts'
import { refuse, type Outcome, type Refusal } from '../../core/api/error-code.ts'
import { type ExplainResponse } from '../../core/api/explain.ts'
import { offsetsTopic, transactionsTopic } from '../../core/api/internal-topics.ts'
import { type AnsweredBy } from '../../core/api/operations.ts'
import { producerEpochMax, type ProducerIdentity } from '../../core/api/producer-ids.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import {
  type AddPartitionsToTransactionRequest,
  type ListTransactionsResponse,
} from '../../core/api/transactions.ts'
import { type Settings } from '../../core/config/settings.ts'
import { coordinatorPartition } from '../../core/coordinator/coordinator-partition.ts'
import { transactionCodec } from '../../core/coordinator/transaction/transaction-codec.ts'
import {
  isEnding,
  mergeTopics,
  type TransactionRecord,
} from '../../core/coordinator/transaction/transaction.ts'
import {
  Transactions,
  type EndingTransaction,
  type InitTransactions,
  type NextTransaction,
} from '../../core/coordinator/transaction/transactions.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { parseTopicPattern } from '../../base/topic-pattern.ts'
import { decided, type Decision } from '../../core/term/machine.ts'
import { type Ports } from '../ports/ports.ts'
import { Bell } from '../runtime/bell.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { sleep } from '../runtime/sleep.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { type Coordinator } from '../term/coordinator.ts'
import { type MachinePlan, type Seat } from '../term/seat.ts'
import { loadMsMax } from './group-coordinator.ts'
import { type Markers } from './markers.ts'
import { PastEvents } from './past-events.ts'

/** The machine that runs on each partition of that topic. */
export const transactionPlan: MachinePlan<Transactions, TransactionRecord> = {
  topic: transactionsTopic,
  newMachine: () => new Transactions(),
  codec: transactionCodec,
}

/** Operations that the coordinator of a transactional id answers. */
export type TransactionApi = AnsweredBy<'transaction-coordinator'>

export interface TransactionCoordinatorOptions {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  /** Transactional ids grow old by it. */
  readonly time: SteadyTime
  readonly background: Lifecycle
  readonly settings: Settings
  readonly coordinator: Coordinator<Transactions, TransactionRecord>
  readonly image: () => MetadataImage
  readonly markers: Markers
  /** A producer id that nobody has. */
  readonly newProducerId: (context: RequestContext) => Promise<Outcome<number>>
  /** Has the topic made that keeps the offsets of groups, and waits until the image has it. */
  readonly makeOffsetsTopic: (groupId: string, context: RequestContext) => Promise<unknown>
}

type TransactionSeat = Seat<Transactions, TransactionRecord>
type Handler<A extends TransactionApi> = (
  request: Apis[A]['request'],
  context: RequestContext,
) => Promise<Outcome<Apis[A]['response']>>

/** By transactional id: for how long transactions are open, and for how long ids were not used. */
interface SeatAges {
  readonly open: Ages
  readonly idle: Ages
}

/** A transaction that has all its markers, which the log does not say yet. */
interface Unnoted {
  /** Notes that it is complete, and that the next one has begun. */
  readonly note: () => void
  /**
   * Lets the producer's next transaction begin in partitions of this one, and answers once that is sure. The log
   * need not have it before: whoever coordinates next finds this one not complete, and its partitions.
   */
  readonly begin: (
    request: AddPartitionsToTransactionRequest,
    context: RequestContext,
  ) => Promise<boolean>
}

const lookMs = 1000
const askTimeoutMs = 10_000
/** So long the next request for a transactional id may take along that its last transaction is complete. */
const noteAfterMs = 100
/**
 * For so long after it decided an end, a coordinator lets the next transaction begin without asking its followers
 * whether it still leads. Its successor waits as long before it asks the partitions whether that has happened.
 */
const leaseMs = 250
/** Stands for a new producer id where none is needed: that is only when the epochs of the present one are used up. */
const noProducerId = { ok: true, value: -1 } as const

export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions
  /** Transactions whose markers are being written, by transactional id and producer epoch. */
  readonly #completing = new Set<string>()
  /**
   * By transactional id. Whoever asks for the id next has it noted first, so that the end of a transaction and
   * what becomes of the next are one append.
   */
  readonly #unnoted = new Map<string, Unnoted>()
  /** Rung when a transaction has all its markers, for requests that wait to begin the next one of the same id. */
  readonly #ends = new Map<string, Bell>()
  readonly #ages = new WeakMap<TransactionSeat, SeatAges>()
  /** Aborts, with what the log does not keep: why. */
  readonly #aborts = new PastEvents()

  readonly #handlers: { readonly [A in TransactionApi]: Handler<A> } = {
    'add-partitions-to-transaction': async (request, context) => {
      const added = await this.#add(request, context)
      const seat = this.#seatOf(request.transactionalId)
      return added.ok && seat.ok
        ? { ok: true, value: { coordinatorEpoch: seat.value.epoch } }
        : added
    },
    'add-offsets-to-transaction': async (request, context) => {
      const { groupId, ...of } = request
      // Producers may add offsets before anybody looked for a group: then nobody has had the topic made.
      if (this.#partitionCountOf(offsetsTopic) === 0)
        await this.#options.makeOffsetsTopic(groupId, context)
      const count = this.#partitionCountOf(offsetsTopic)
      if (count === 0)
        return refuse('COORDINATOR_NOT_AVAILABLE', `Group “${groupId}” has no coordinator yet.`)
      const partitions = [coordinatorPartition(groupId, count)]
      const topics = [{ topic: offsetsTopic, partitions }]
      return this.#add({ ...of, topics }, context)
    },
    'end-transaction': async (request, context) => {
      const isLastEpoch = request.producerEpoch + 1 >= producerEpochMax
      const taken = isLastEpoch ? await this.#options.newProducerId(context) : noProducerId
      if (!taken.ok) return taken
      const asked = { ...request, newProducerId: taken.value }
      const outcome = await this.#ask(request.transactionalId, context, (machine, nowMs) =>
        machine.decideEnd(asked, nowMs),
      )
      if (outcome.ok && !request.isCommit)
        this.#aborted(request.transactionalId, `its producer (${context.clientId}) aborted it`)
      return outcome
    },
    'describe-transactions': async ({ transactionalIds }, context) => {
      const transactions = await Promise.all(
        transactionalIds.map(async (transactionalId) => {
          const outcome = await this.#ask(transactionalId, context, (machine) =>
            decided([], machine.describe(transactionalId)),
          )
          if (!outcome.ok) return { transactionalId, error: outcome }
          if (outcome.value !== undefined) return { transactionalId, transaction: outcome.value }
          return { transactionalId, error: refuseUnknown(transactionalId) }
        }),
      )
      return { ok: true, value: { transactions } }
    },
    'abort-transaction': async ({ transactionalId }, context) => {
      const outcome = await this.#ask(transactionalId, context, (machine, nowMs) =>
        machine.decideAbort(transactionalId, nowMs),
      )
      if (outcome.ok && outcome.value)
        this.#aborted(transactionalId, `an operator (${context.clientId}) aborted it`)
      return outcome.ok ? { ok: true, value: { wasOpen: outcome.value } } : outcome
    },
    'list-transactions': async (request, context) => this.#list(request, context),
  }

  constructor(options: TransactionCoordinatorOptions) {
    this.#options = options
  }

  /**
   * Adds partitions. While the producer's last transaction is still ending the request waits for that end, which
   * takes one round of markers: refused, it would come again every few ms until then.
   */
  async #add(
    request: AddPartitionsToTransactionRequest,
    context: RequestContext,
  ): Promise<Outcome<Apis['add-offsets-to-transaction']['response']>> {
    const { clock } = this.#options.ports
    for (;;) {
      const last = this.#unnoted.get(request.transactionalId)
      if ((await last?.begin(request, context)) === true) return { ok: true, value: {} }
      let ended: Promise<void> | undefined
      const outcome = await this.#ask(request.transactionalId, context, (machine, nowMs) => {
        const decision = machine.decideAdd(request, nowMs)
        const leftMs = Math.min(lookMs, context.deadlineAtMs - clock.nowMs())
        if (!decision.ok && decision.code === 'CONCURRENT_TRANSACTIONS' && leftMs > 0)
          ended = this.#endOf(request.transactionalId, leftMs)
        return decision
      })
      if (ended === undefined) return outcome.ok ? { ok: true, value: {} } : outcome
      await ended
    }
  }

  /** Resolves when the transaction of this id that is ending now has all its markers, or after `ms`. */
  async #endOf(transactionalId: string, ms: number): Promise<void> {
    if (this.#unnoted.has(transactionalId)) return // it got the last one just now
    const bell = this.#ends.get(transactionalId) ?? new Bell()
    this.#ends.set(transactionalId, bell)
    await bell.wait({ timeout: { clock: this.#options.ports.clock, ms } })
    if (bell.waiterCount === 0 && this.#ends.get(transactionalId) === bell)
      this.#ends.delete(transactionalId)
  }

  /** Answers a request, if this broker coordinates the transactional id. */
  async handle<A extends TransactionApi>(
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ): Promise<Outcome<Apis[A]['response']>> {
    return this.#handlers[api](request, context)
  }

  /** A producer begins under its transactional id; the producer that had it before is shut out. */
  async init(
    request: Omit<InitTransactions, 'newProducerId'>,
    context: RequestContext,
  ): Promise<Outcome<ProducerIdentity>> {
    const { transactionalId, timeoutMs } = request
    const timeoutMsMax = this.#options.settings['transaction.max.timeout.ms']
    if (timeoutMs < 1 || timeoutMs > timeoutMsMax) {
      const message = `The transaction timeout of “${transactionalId}” must be 1 to ${timeoutMsMax} ms (transaction.max.timeout.ms), not ${timeoutMs}.`
      return refuse('INVALID_TRANSACTION_TIMEOUT', message)
    }
    if ((request.incarnationId?.length ?? 0) > 64)
      return refuse('INVALID_REQUEST', 'An incarnation ID may have at most 64 characters.')
    const newProducerId = await this.#options.newProducerId(context)
    if (!newProducerId.ok) return newProducerId
    const asked = { ...request, newProducerId: newProducerId.value }
    const outcome = await this.#ask(transactionalId, context, (machine, nowMs) =>
      machine.decideInit(asked, nowMs),
    )
    if (!outcome.ok) return outcome
    if (outcome.value !== 'aborting') return { ok: true, value: outcome.value }
    const who = `${context.clientId} at ${context.peer}`
    this.#aborted(
      transactionalId,
      `a new producer initialized this transactional ID (${who}) while it was open`,
    )
    const message = `The open transaction of “${transactionalId}” is being aborted: try again shortly.`
    return refuse('CONCURRENT_TRANSACTIONS', message)
  }

  /** Why the transactions of an id were aborted, since this broker has been its coordinator. */
  async explain(
    transactionalId: string,
    context: RequestContext,
  ): Promise<Outcome<ExplainResponse>> {
    const known = await this.#ask(transactionalId, context, (machine) =>
      decided([], machine.last(transactionalId)),
    )
    if (!known.ok) return known
    if (known.value === undefined) return refuseUnknown(transactionalId)
    const { state, updatedAtMs, startedAtMs } = known.value
    const events = this.#aborts.of(transactionalId)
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

  /** Completes every transaction whose end is decided, and aborts those that were open for too long. */
  async run(signal: AbortSignal): Promise<void> {
    const { coordinator, ports } = this.#options
    while (!signal.aborted) {
      for (const seat of coordinator.seats()) await this.#look(seat)
      await sleep(ports.clock, lookMs, signal)
    }
  }

  async #look(seat: TransactionSeat): Promise<void> {
    const { ports, settings, time } = this.#options
    const nowMs = ports.clock.wallMs()
    const deadline = this.#soon()
    const ages = this.#ages.get(seat) ?? newAges()
    this.#ages.set(seat, ages)
    const openFor = ages.open.at(time.now())
    const late = await seat.ask((machine) => machine.decideTimeouts(openFor, nowMs), deadline)
    for (const transactionalId of late.ok ? late.value : []) {
      ports.telemetry.log('warn', 'transaction-timed-out', { transactionalId })
      this.#aborted(
        transactionalId,
        'it exceeded its timeout (transaction.timeout.ms): the producer crashed, lost its connection, or is slow',
      )
    }
    const idleMsMax = settings['transactional.id.expiration.ms']
    const idleFor = ages.idle.at(time.now())
    const expired = await seat.ask((machine) => machine.decideExpire(idleMsMax, idleFor), deadline)
    if (late.ok) ages.open.sweep()
    if (expired.ok) ages.idle.sweep()
    const ending = await seat.ask((machine) => decided([], machine.ending()), deadline)
    for (const each of ending.ok ? ending.value : []) this.#end(seat, each)
  }

  #aborted(transactionalId: string, why: string): void {
    const atMs = this.#options.ports.clock.wallMs()
    this.#aborts.add(transactionalId, { atMs, what: 'the transaction was aborted', why })
  }

  /** `atMs`: when the end was decided, if that was under this seat. */
  #end(seat: TransactionSeat, ending: EndingTransaction, atMs?: number): void {
    const key = `${ending.transactionalId}/${ending.producerId}/${ending.producerEpoch}`
    if (this.#completing.has(key)) return
    this.#completing.add(key)
    this.#options.background.spawn('end-transaction', async () => {
      await this.#complete(seat, ending, atMs).finally(() => this.#completing.delete(key))
    })
  }

  /**
   * Writes a marker into each partition and has it noted in the log that the transaction is complete. If the
   * leadership ends meanwhile, the next coordinator begins again.
   *
   * An earlier coordinator may have let the next transaction begin. Once a record of this one is committed and
   * `leaseMs` has passed, no other lets any begin, and the partitions are asked by sending them the same marker again.
   */
  async #complete(seat: TransactionSeat, ending: EndingTransaction, atMs?: number): Promise<void> {
    const { ports, markers } = this.#options
    const by = { coordinatorEpoch: seat.epoch, signal: seat.signal }
    if ((await markers.write(ending, by)) === 'stopped') return
    if (atMs !== undefined) {
      await this.#noteLater(seat, ending, atMs)
      return
    }
    const nowMs = ports.clock.wallMs()
    const noted = await seat.ask(
      (machine) => machine.decideComplete(ending, nowMs, 'unknown'),
      this.#soon(),
    )
    this.#ends.get(ending.transactionalId)?.ring()
    // A producer that keeps its epoch begins nothing unnoted, and the marker would end its next transaction.
    if (ending.hasNewEpoch !== true) return
    await sleep(ports.clock, leaseMs, seat.signal)
    if (noted.ok && (await markers.write(ending, by)) === 'written')
      await seat.ask((machine) => machine.decideNotBegun(ending), this.#soon())
  }

  /** The context of upkeep. Partitions refuse the markers of a coordinator that was replaced. */
  #soon(): { readonly deadlineAtMs: number; readonly mayBeOld: true } {
    return { deadlineAtMs: this.#options.ports.clock.nowMs() + askTimeoutMs, mayBeOld: true }
  }

  /** Has the log note it with the next request for the id, or a moment later. */
  async #noteLater(seat: TransactionSeat, ending: EndingTransaction, atMs: number): Promise<void> {
    const { ports } = this.#options
    const { transactionalId } = ending
    await new Promise<void>((resolve) => {
      let begun: Exclude<NextTransaction, 'unknown'> | undefined
      const isUnnoted = (): boolean => this.#unnoted.get(transactionalId) === unnoted
      const note = (): void => {
        timer.cancel()
        if (isUnnoted()) this.#unnoted.delete(transactionalId)
        const nowMs = ports.clock.wallMs()
        const noted = seat.ask(
          (machine) => machine.decideComplete(ending, nowMs, begun),
          this.#soon(),
        )
        resolve(noted.then(() => undefined))
      }
      const begin: Unnoted['begin'] = async (request, { deadlineAtMs }) => {
        if (!mayFollow(ending, request)) return false
        const outcome = await seat.ask(
          () => {
            if (!isUnnoted()) return decided([], false)
            const { topics, startedAtMs } = begun ?? {
              topics: [],
              startedAtMs: ports.clock.wallMs(),
            }
            begun = { topics: mergeTopics(topics, request.topics) ?? topics, startedAtMs }
            return decided([], true)
          },
          { deadlineAtMs, ...(ports.clock.nowMs() < atMs + leaseMs && { mayBeOld: true }) },
        )
        return outcome.ok && outcome.value
      }
      const unnoted = { note, begin }
      const timer = ports.clock.after(noteAfterMs, note)
      this.#unnoted.set(transactionalId, unnoted)
      this.#ends.get(transactionalId)?.ring()
    })
  }

  /** Asks the machine of the id. When that ends a transaction, its markers are on their way before the answer. */
  async #ask<T>(
    transactionalId: string,
    { deadlineAtMs }: RequestContext,
    decide: (machine: Transactions, nowMs: number) => Decision<TransactionRecord, T>,
  ): Promise<Outcome<T>> {
    if (transactionalId === '')
      return refuse('INVALID_REQUEST', 'The transactional ID must not be empty.')
    const seat = this.#seatOf(transactionalId)
    if (!seat.ok) return seat
    this.#unnoted.get(transactionalId)?.note()
    const nowMs = this.#options.ports.clock.wallMs()
    const decideAndEnd = (machine: Transactions): Decision<TransactionRecord, T> => {
      const decision = decide(machine, nowMs)
      // The machine may be ahead of what is committed: the reply to another change must not send markers.
      const isEnd = ({ value }: TransactionRecord): boolean =>
        value !== undefined && isEnding(value)
      if (!decision.ok || !decision.records.some(isEnd)) return decision
      const atMs = this.#options.ports.clock.nowMs()
      const reply: typeof decision.reply = (at) => {
        const ending = machine.endingOf(transactionalId)
        if (ending !== undefined) this.#end(seat.value, ending, atMs)
        return decision.reply(at)
      }
      return { ...decision, reply }
    }
    return seat.value.ask(decideAndEnd, { deadlineAtMs })
  }

  #seatOf(transactionalId: string): Outcome<TransactionSeat> {
    const count = this.#partitionCountOf(transactionsTopic)
    if (count === 0)
      return refuse('NOT_COORDINATOR', `This broker does not know ${transactionsTopic} yet.`)
    return this.#options.coordinator.seat(coordinatorPartition(transactionalId, count))
  }

  #partitionCountOf(topic: string): number {
    const { topicIds, topics } = this.#options.image()
    const topicId = topicIds.get(topic)
    return topicId === undefined ? 0 : (topics.get(topicId)?.partitions.length ?? 0)
  }

  /** Lists the transactions of all partitions that this broker leads. */
  async #list(
    { states, producerIds, runsLongerThanMs, idPattern }: Apis['list-transactions']['request'],
    { deadlineAtMs }: RequestContext,
  ): Promise<Outcome<ListTransactionsResponse>> {
    const pattern = parseTopicPattern(idPattern ?? '.*')
    if (!pattern.ok) return refuse('INVALID_REGULAR_EXPRESSION', pattern.message)
    const refusal = await this.#options.coordinator.loaded(loadMsMax)
    if (refusal !== undefined) return refusal
    const nowMs = this.#options.ports.clock.wallMs()
    const transactions: ListTransactionsResponse['transactions'][number][] = []
    for (const { note } of [...this.#unnoted.values()]) note()
    for (const seat of this.#options.coordinator.seats()) {
      const all = await seat.ask((machine) => decided([], machine.all()), {
        deadlineAtMs,
        mayBeOld: true,
      })
      if (!all.ok) return all
      for (const { transactionalId, state, producerId, producerEpoch, startedAtMs } of all.value) {
        const isLong = runsLongerThanMs === undefined || nowMs - (startedAtMs ?? nowMs) > runsLongerThanMs // prettier-ignore
        const isWanted =
          states?.includes(state) !== false && producerIds?.includes(producerId) !== false
        if (isWanted && isLong && pattern.matches(transactionalId))
          transactions.push({ transactionalId, state, producerId, producerEpoch })
      }
    }
    return { ok: true, value: { transactions } }
  }
}

/**
 * A transaction that was open before this coordinator saw it has its whole time again, as members of groups have: by
 * the clock of this machine it may look far older than it is.
 */
function newAges(): SeatAges {
  return { open: new Ages({ startMsMax: lookMs }), idle: new Ages() }
}

/**
 * Whether a request is for the transaction after this one, and for partitions of this one alone. Under an epoch
 * of its own: else a marker that is sent again could end the wrong one.
 */
function mayFollow(
  { producerId, producerEpoch, hasNewEpoch, topics }: EndingTransaction,
  request: AddPartitionsToTransactionRequest,
): boolean {
  const isNext = request.producerId === producerId && request.producerEpoch === producerEpoch
  const isIn = mergeTopics(topics, request.topics) === undefined
  return hasNewEpoch === true && isNext && isIn && request.verifyOnly !== true
}

function refuseUnknown(transactionalId: string): Refusal {
  const message = `No producer has initialized the transactional ID “${transactionalId}”.`
  return refuse('TRANSACTIONAL_ID_NOT_FOUND', message)
}
