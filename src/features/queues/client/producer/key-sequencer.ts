/**
 * Keeps the send order of each key when records have a deduplication window. Such a record travels through the
 * partition of `__scheduled` that owns its ID, so records of one key take different routes. The producer therefore holds
 * a record until the earlier ones of its key are in the topic. Different keys do not wait for each other's outcomes.
 * A transaction or a delay leaves no outcome to wait for, so such a record is rejected if an ordered queue reads its topic.
 */
import { crc32c } from '../../../../base/crc32c.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { retryHeaderName } from '../../../../protocol/core/record/retry-headers.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../../../../client/errors.ts'
import { type FullProducerOptions } from '../../../../client/records.ts'
import { type Delivery, isAwaited } from '../../../../client/producer/deliveries.ts'
import { copyOf } from '../../../../client/producer/encode-record.ts'
import { type RoutedRecord, type Sequencer } from '../../../../client/producer/scheduler.ts'
import { ScheduledClient } from '../schedules/scheduled-admin.ts'

export interface SequencerDeps {
  readonly cluster: ClusterView
  readonly options: FullProducerOptions
  /** Returns false if the record must be offered again. Throws `SluiceError`. */
  readonly append: (record: RoutedRecord) => boolean
  /** Requests a call of `advance`. */
  readonly wake: () => void
  readonly lifecycle: Lifecycle
  /** Returns false while `__scheduled` is being looked up. */
  readonly isReady: () => boolean
}

interface HeldRecord extends RoutedRecord {
  readonly number: number
  readonly heldAtMs: number
}

/** Records that may be in flight together: one without a window, or those with one deduplication ID. */
interface Step {
  readonly id: string | undefined
  readonly held: HeldRecord[]
  inFlightCount: number
  /** When it became the first step. The batches that its partition had by then must be acknowledged first. */
  firstAtMs?: number
}

interface Sequence {
  readonly name: string
  readonly steps: Step[]
  /** A duplicate joins its original, because the window might end while it waits. */
  readonly byId: Map<string, Step>
  succeededAtMs: number
}

/** `sendMany` waits while a key has this many steps, so that a flush ends in time. */
const stepsMax = 500
/** The memory of a tracked record, apart from its contents. */
const overheadBytes = 400
const recentKeysMax = 1000
/** Records of one key that are due within this time of each other can swap places. */
const ambiguousMs = 1000

export class KeySequencer implements Sequencer {
  readonly #deps: SequencerDeps
  readonly #sequences = new Map<string, Sequence>()
  /** The sequences that do not wait for an outcome. */
  readonly #ready = new Set<Sequence>()
  /** In call order. */
  readonly #held = new Set<HeldRecord>()
  /** The last delayed record of each key. */
  readonly #delayed = new RecentMap<
    string,
    { readonly id: string | undefined; readonly dueAtMs: number }
  >(recentKeysMax)
  readonly #lookups: OrderLookups
  #acceptedCount = 0
  #bytes = 0
  #unawaitedFailure: SluiceError | undefined

  constructor(deps: SequencerDeps) {
    this.#deps = deps
    this.#lookups = new OrderLookups({ ...deps, timeoutMs: deps.options.deliveryTimeoutMs })
  }

  get isActive(): boolean {
    return this.#sequences.size > 0
  }

  get heldCount(): number {
    return this.#held.size
  }

  /** Like `deps.append`, but it may keep a copy of the record and append that later. */
  accept(record: RoutedRecord): boolean {
    const { append, options } = this.#deps
    const { key, due, headers } = record.input
    // A queue that uses its retry topic has no order.
    if (key === undefined || headers.some((header) => header.name === retryHeaderName))
      return append(record)
    // Two keys with one checksum merely wait for each other.
    const name = `${crc32c(key)} ${record.topic.name}`
    const id = due?.deduplication?.id
    const isImmediate =
      due === undefined ||
      (due.kind === 'delay' && due.ms === 0 && due.deduplication?.windowMs !== undefined)
    // A transaction's records are deduplicated only after the commit, so there is no outcome to wait for.
    const isSequenced = isImmediate && options.transactionalId === undefined
    if (!this.#checkOrder(name, record, isImmediate)) return false
    const known = this.#sequences.get(name)
    if (!isSequenced || (known === undefined && id === undefined)) return append(record)
    if (this.#bytes >= options.bufferBytesMax) return false
    if (!isAwaited(record.delivery) && (known?.steps.length ?? 0) >= stepsMax) return false
    const sequence = known ?? {
      name,
      steps: [],
      byId: new Map<string, Step>(),
      succeededAtMs: -Infinity,
    }
    const original = id === undefined ? undefined : sequence.byId.get(id)
    const step = original ?? { id, held: [], inFlightCount: 0 }
    if (known !== undefined || this.#followsBatches(step, record))
      this.#hold(sequence, step, record)
    else if (!this.#send(sequence, step, record)) return false
    if (original === undefined) sequence.steps.push(step)
    if (id !== undefined) sequence.byId.set(id, step)
    this.#sequences.set(name, sequence)
    return true
  }

  advance(): boolean {
    const countBefore = this.#held.size
    for (const sequence of this.#ready) if (this.#advance(sequence)) this.#ready.delete(sequence)
    return this.#held.size < countBefore
  }

  snapshot(): () => boolean {
    const last = this.#acceptedCount
    return () => (this.#held.values().next().value?.number ?? Infinity) > last
  }

  takeUnawaitedFailure(): SluiceError | undefined {
    const failure = this.#unawaitedFailure
    this.#unawaitedFailure = undefined
    return failure
  }

  end(error: SluiceError): void {
    for (const record of this.#held) this.#fail(record, error)
    for (const { steps } of this.#sequences.values()) steps.length = 0
    this.#held.clear()
  }

  #hold(sequence: Sequence, step: Step, record: RoutedRecord): void {
    const held = {
      ...record,
      input: copyOf(record.input),
      number: ++this.#acceptedCount,
      heldAtMs: this.#nowMs(),
    }
    step.held.push(held)
    this.#held.add(held)
    this.#bytes += overheadBytes + held.input.bytesMax
    this.#ready.add(sequence)
    this.#deps.wake()
  }

  /** Returns false if the sequence waits for the producer's buffer. */
  #advance(sequence: Sequence): boolean {
    const { steps } = sequence
    for (let [step] = steps; step !== undefined; [step] = steps) {
      for (let [record] = step.held; record !== undefined; [record] = step.held) {
        if (!this.#release(sequence, step, record)) return false
        step.held.shift()
        this.#held.delete(record)
        this.#bytes -= overheadBytes + record.input.bytesMax
      }
      if (step.inFlightCount > 0) return true
      steps.shift()
      if (step.id !== undefined) sequence.byId.delete(step.id)
    }
    this.#sequences.delete(sequence.name)
    return true
  }

  /** Appends a held record, or fails it. Returns false if it must wait. */
  #release(sequence: Sequence, step: Step, record: HeldRecord): boolean {
    const { deliveryTimeoutMs } = this.#deps.options
    try {
      if (this.#nowMs() - Math.max(record.heldAtMs, sequence.succeededAtMs) < deliveryTimeoutMs)
        return !this.#followsBatches(step, record) && this.#send(sequence, step, record)
      const message = `a record for ${record.topic.name} waited ${deliveryTimeoutMs} ms for earlier records of its key, and was not sent`
      this.#fail(record, new SluiceError('TIMED_OUT', message, { outcome: 'refused' }))
    } catch (cause) {
      this.#fail(record, sluiceErrorOf(cause, 'the send'))
    }
    return true
  }

  #followsBatches(step: Step, { topic, partition = 0 }: RoutedRecord): boolean {
    step.firstAtMs ??= this.#nowMs()
    return (
      step.id !== undefined && topic.queues[partition]?.hasIncompleteUntil(step.firstAtMs) === true
    )
  }

  #send(sequence: Sequence, step: Step, record: RoutedRecord): boolean {
    const { append, wake } = this.#deps
    if (step.id === undefined) return append(record)
    const awaited = record.delivery
    let isStored = false
    const finish = (): void => {
      step.inFlightCount -= 1
      this.#bytes -= overheadBytes
      this.#ready.add(sequence)
      wake()
    }
    const delivery: Delivery = {
      stored: () => {
        isStored = true
      },
      resolve: (result) => {
        sequence.succeededAtMs = this.#nowMs()
        finish()
        awaited?.resolve(result)
      },
      reject: (error) => {
        finish()
        // `sendMany` promises only that the cluster has the record.
        if (isAwaited(awaited) || !isStored) this.#fail({ delivery: awaited }, error)
        else awaited?.shared?.onStored()
      },
    }
    if (!append({ ...record, delivery })) return false
    step.inFlightCount += 1
    this.#bytes += overheadBytes
    return true
  }

  #fail({ delivery }: Pick<RoutedRecord, 'delivery'>, error: SluiceError): void {
    if (delivery === undefined || delivery.shared?.failsFlush === true)
      this.#unawaitedFailure ??= error
    delivery?.reject(error)
  }

  /** Throws if an ordered queue could run the record out of order. Returns false until that is known. */
  #checkOrder(
    name: string,
    { topic, input: { due } }: RoutedRecord,
    isImmediate: boolean,
  ): boolean {
    if (due === undefined) return true
    const { cluster, options } = this.#deps
    const id = due.deduplication?.id
    const dueAtMs = due.kind === 'at' ? due.ms : cluster.ports.clock.wallMs() + due.ms
    const last = isImmediate ? undefined : this.#delayed.get(name)
    // After the commit, any later record of its key can overtake it.
    const isInTransaction = id !== undefined && options.transactionalId !== undefined
    const isAmbiguous =
      last !== undefined && last.id !== id && Math.abs(dueAtMs - last.dueAtMs) <= ambiguousMs
    const isOrdered = isInTransaction || isAmbiguous ? this.#lookups.isOrdered(topic.name) : false
    if (isOrdered === undefined) return false
    if (isOrdered) throw unorderedError(topic.name, isInTransaction)
    if (!isImmediate) this.#delayed.set(name, { id, dueAtMs })
    return true
  }

  #nowMs(): number {
    return this.#deps.cluster.ports.clock.nowMs()
  }
}

function unorderedError(topic: string, isInTransaction: boolean): SluiceError {
  const [what, advice] = isInTransaction
    ? ['in a transaction', 'send the record outside a transaction']
    : ['with delayMs or deliverAtMs', `make its records due more than ${ambiguousMs} ms apart`]
  const message = `a queue with orderBy or keyConcurrency reads ${topic}, or has not started and may read it, and deduplicationId ${what} cannot keep the order of a key: ${advice}, or omit the ID`
  return new SluiceError('INVALID_ARGUMENT', message)
}

interface LookupDeps {
  readonly cluster: ClusterView
  readonly lifecycle: Lifecycle
  readonly timeoutMs: number
  /** Returns false while `__scheduled` is being looked up or created. */
  readonly isReady: () => boolean
  readonly wake: () => void
}

interface Lookup {
  result?: boolean | SluiceError
  expiresAtMs: number
}

const resultMs = 5000
const failureMs = 1000
const topicCountMax = 1000

/** Knows whether a queue that is ordered by key reads a topic. A producer asks only about a record whose order it cannot keep. */
class OrderLookups {
  readonly #deps: LookupDeps
  readonly #lookups = new RecentMap<string, Lookup>(topicCountMax)

  constructor(deps: LookupDeps) {
    this.#deps = deps
  }

  /** Returns undefined until the cluster has responded, and then calls `wake`. Throws `SluiceError`. */
  isOrdered(topic: string): boolean | undefined {
    const { cluster, lifecycle, timeoutMs, isReady, wake } = this.#deps
    const { clock } = cluster.ports
    const known = this.#lookups.get(topic)
    if (known !== undefined && clock.nowMs() < known.expiresAtMs) {
      if (known.result instanceof SluiceError) throw known.result
      return known.result
    }
    if (!isReady()) return undefined
    const lookup: Lookup = { expiresAtMs: Infinity }
    this.#lookups.set(topic, lookup)
    lifecycle.spawn('order-lookup', async (signal) => {
      const request = { topic, ids: [], waitMsMax: 0, wantsOrder: true } as const
      const call = {
        scheduledPartition: 0,
        request,
        deadline: { atMs: clock.nowMs() + timeoutMs, signal },
      }
      lookup.result = await new ScheduledClient(cluster, 0)
        .request('describe-scheduled', call)
        .then(
          ({ response }) => response.isOrdered === true,
          (cause: unknown) => sluiceErrorOf(cause, 'the send'),
        )
      lookup.expiresAtMs =
        clock.nowMs() + (lookup.result instanceof SluiceError ? failureMs : resultMs)
      wake()
    })
    return undefined
  }
}
