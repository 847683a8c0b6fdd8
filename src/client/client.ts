/**
 * The platform-independent client: one view of a cluster, shared by its producers, consumers and admin client. It
 * performs I/O only through ports, so the simulator runs it unchanged.
 */
import { fitsKafkaString, stringBytesMax } from '../protocol/core/api/request-limits.ts'
import { parseAddresses } from './core/address.ts'
import {
  clientLimits,
  clientChoices,
  clientDefaults,
  consumerDefaults,
  groupConsumerDefaults,
  producerDefaults,
} from '../config/client-defaults.ts'
import { Admin } from './admin/admin.ts'
import { ClusterView, type ClientPorts } from './cluster/cluster-view.ts'
import { Consumer, type ConsumerOptions } from './consumer/consumer.ts'
import { SluiceError, sluiceErrorOf } from './errors.ts'
import { GroupConsumer } from './group/group-consumer.ts'
import { type GroupConsumerOptions } from './group/group-options.ts'
import { checkIsObject, hintFor } from './option-checks.ts'
import { Producer } from './producer/producer.ts'
import { type CallOptions, type ProducerOptions } from './records.ts'
import { topic, type TopicHandle, type TopicSerdes } from './topic-handle.ts'
import { ActiveRuns } from './handler/active-runs.ts'
import { type ClientFeature } from './client-feature.ts'
import { type ClientHooks } from './client-hooks.ts'
import { type Clock } from '../ports/clock.ts'
import { sleep } from '../runtime/sleep.ts'
import { deadlineOf, remainingMs } from './cluster/deadline.ts'

/** Connection options of a client. */
export interface ClientOptions {
  /**
   * Bootstrap brokers as `host:port`, comma-separated or in an array; IPv6 in brackets. Default: the environment variable
   * `SLUICE_BOOTSTRAP`, or else `127.0.0.1:7092`.
   */
  readonly bootstrap?: string | readonly string[]
  /** Client ID, shown in broker logs. Default `sluice`. */
  readonly clientId?: string
  /**
   * Rack or availability zone of this client, like Kafka's `client.rack`. If the brokers set `replica.selector.class`,
   * consumers and Streams applications fetch from an in-sync replica whose `broker.rack` is the same. A Streams task
   * with several input topics or with watermarks reads them from their leaders. Default: none.
   */
  readonly rack?: string
  /** Timeout for the initial connection to the cluster, in ms. Default 10 000. */
  readonly connectTimeoutMs?: number
  /**
   * Fails the initial connection once all addresses have refused connections for this long, in ms. Default: the connect
   * timeout.
   */
  readonly refusedTimeoutMs?: number
  /** Default timeout of admin calls, in ms. Default 30 000. */
  readonly requestTimeoutMs?: number
}

/** A producer, consumer or queue that the client created, and closes when it is closed itself. */
interface Closeable {
  readonly isClosed: boolean
  readonly close: (options: CallOptions) => Promise<void>
  readonly isCalledByHandler?: () => boolean
}

/** The SDK on top of ports. The public `Client` supplies the host's implementations. */
export class ClusterClient {
  readonly admin: Admin
  /** The default timeout of admin calls. */
  readonly requestTimeoutMs: number
  /** The handler runs of all consumers and workers. */
  readonly runs = new ActiveRuns()
  readonly #cluster: ClusterView
  readonly #open = new Set<Closeable>()
  #isClosing = false

  /** Throws `INVALID_ARGUMENT` if the bootstrap list is invalid. Connects on the first call. */
  constructor(ports: ClientPorts, options: ClientOptions, features: readonly ClientFeature[]) {
    const full = withDefaults<ClientOptions>(clientDefaults, options)
    const bootstrap = parseAddresses(full.bootstrap)
    if (!bootstrap.ok) throw new SluiceError('INVALID_ARGUMENT', bootstrap.message)
    checkRack(full.rack)
    this.#cluster = new ClusterView(ports, {
      clientId: full.clientId,
      rack: full.rack,
      bootstrap: bootstrap.addresses,
      connectTimeoutMs: full.connectTimeoutMs,
      refusedTimeoutMs: full.refusedTimeoutMs,
      hooksOf: (cluster) =>
        features.reduce<ClientHooks>(
          (hooks, { hooksOf }) => ({ ...hooks, ...hooksOf?.(cluster, full.requestTimeoutMs) }),
          {},
        ),
    })
    this.requestTimeoutMs = full.requestTimeoutMs
    this.admin = new Admin(this.#cluster, full.requestTimeoutMs, features)
  }

  /** Returns a topic handle. Sends no request. Without serdes, keys and values are raw bytes. */
  topic<K = Uint8Array, V = Uint8Array | undefined>(
    name: string,
    serdes: TopicSerdes<K, V> = {},
  ): TopicHandle<K, V> {
    return topic(name, serdes)
  }

  /** Creates a producer with its own buffer. Throws `INVALID_ARGUMENT` if an option is out of range. */
  producer(options: ProducerOptions = {}): Producer {
    // A handler that `close` is waiting for may still create a producer.
    if (this.#isClosing && (this.#cluster.isClosed || !this.#isCalledByHandler())) this.#checkOpen()
    const { transactionalId, ...others } = options
    const full = withDefaults<Omit<ProducerOptions, 'transactionalId'>>(producerDefaults, others)
    if (options.idempotent === true && full.acks !== 'all') {
      const message = `an idempotent producer needs acks 'all', not ${full.acks}`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const idempotent = full.idempotent && full.acks === 'all'
    if (transactionalId !== undefined && (!idempotent || transactionalId === '')) {
      const message = `transactions need acks 'all', an idempotent producer and a non-empty transactionalId`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const more = transactionalId === undefined ? {} : { transactionalId }
    return this.track(new Producer(this.#cluster, { ...full, idempotent, ...more }))
  }

  /** Creates a consumer, which fetches nothing until it subscribes. With `group`, it joins that consumer group. */
  consumer(options: GroupConsumerOptions): GroupConsumer
  consumer(options?: ConsumerOptions): Consumer
  consumer(options: ConsumerOptions | GroupConsumerOptions): Consumer | GroupConsumer
  consumer(options: ConsumerOptions | GroupConsumerOptions = {}): Consumer | GroupConsumer {
    this.#checkOpen()
    checkIsObject(options, "{ group: 'billing' }")
    if ('group' in options) {
      const group: unknown = options.group // untyped callers may pass anything
      if (typeof group !== 'string' || group === '') {
        const message = `group is ${group === '' ? 'empty' : String(group)}: a group needs a name`
        throw new SluiceError('INVALID_ARGUMENT', message)
      }
      const full = withDefaults<GroupConsumerOptions>(groupConsumerDefaults, options)
      const newProducer = (): Producer => this.track(new Producer(this.#cluster, producerDefaults))
      return this.track(new GroupConsumer(this.#cluster, full, newProducer, this.runs))
    }
    const full = withDefaults<ConsumerOptions>(consumerDefaults, options)
    return this.track(new Consumer(this.#cluster, { ...full, from: options.from }))
  }

  /** Closes `child` when the client closes. */
  track<T extends Closeable>(child: T): T {
    // A closing consumer already counts as closed, but its handlers must still be recognized.
    if (!this.#isClosing) for (const old of this.#open) if (old.isClosed) this.#open.delete(old)
    this.#open.add(child)
    return child
  }

  /** The shared cluster view, on which Streams applications also run. */
  connection(): ClusterView {
    this.#checkOpen()
    return this.#cluster
  }

  /**
   * Closes the consumers and queues, then flushes and closes the producers, so running handlers can still send. After
   * `timeoutMs` (default: 10 s without any acknowledgement) or when `signal` aborts, the producers close anyway:
   * unacknowledged records fail with `CLOSED`, and `close` rejects with the first error. A second call also waits.
   * Inside a `run` handler it returns immediately, because closing waits for that handler: `run` then waits for the
   * close, and rejects if it fails. `timeoutMs` also limits the final commit of each group consumer.
   */
  async close(options: CallOptions = {}): Promise<void> {
    this.#isClosing = true
    const { origins } = this.#cluster.ports
    const limits = this.#cluster.ignored.callOptionsOf('close', options)
    if (!this.runs.isCalledByHandler() || origins === undefined) {
      await this.#closeAll(limits)
      return
    }
    // Closes outside the handler's async context, so that each consumer waits for its handlers.
    this.runs.adopt(origins.within({ owners: new Set() }, async () => this.#closeAll(limits)))
  }

  async #closeAll(options: CallOptions): Promise<void> {
    const { clock } = this.#cluster.ports
    const children = [...this.#open]
    const readers = children.filter((child) => !(child instanceof Producer))
    const handlersDone = Promise.allSettled(readers.map(async (reader) => reader.close(options)))
    const closeProducer = async (producer: Producer): Promise<void> =>
      readers.length === 0
        ? producer.close(options)
        : closeAfterHandlers(producer, { clock, handlersDone }, options)
    const producers = children.filter((child) => child instanceof Producer)
    const results = await Promise.allSettled(producers.map(closeProducer))
    results.push(...(await handlersDone))
    const createdSince = [...this.#open].filter((child) => !children.includes(child))
    results.push(...(await Promise.allSettled(createdSince.map(async (one) => one.close(options)))))
    await this.#cluster.close()
    const failed = results.find((child) => child.status === 'rejected')
    if (failed !== undefined) throw sluiceErrorOf(failed.reason, 'closing the client')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #isCalledByHandler(): boolean {
    return [...this.#open].some((child) => child.isCalledByHandler?.() === true)
  }

  #checkOpen(): void {
    if (this.#isClosing) throw new SluiceError('CLOSED', 'the client is closed')
  }
}

/** Applies defaults to absent options. Throws `INVALID_ARGUMENT` for an unknown option or an invalid value. */
export function withDefaults<T extends object>(defaults: Required<T>, options: T): Required<T> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  for (const [name, value] of given) {
    if (!Object.hasOwn(defaults, name)) {
      const hint = hintFor(name, Object.keys(defaults))
      const message = `there is no option ${name}${hint === undefined ? '' : `, ${hint}`}`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    checkRange(name, value)
    checkChoice(name, value)
  }
  return { ...defaults, ...Object.fromEntries(given) }
}

function checkRack(rack: unknown): void {
  if (typeof rack === 'string' && rack.isWellFormed() && fitsKafkaString(rack)) return
  const message = `rack must be a string of valid Unicode and at most ${stringBytesMax} bytes, such as 'eu-west-1a'`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function checkRange(name: string, value: unknown): void {
  const range = Object.entries(clientLimits).find(([key]) => key === name)?.[1]
  if (range === undefined) return
  if (typeof value === 'number' && value >= range.min && value <= range.max) return
  const message = `${name} is ${String(value)}, it must be between ${range.min} and ${range.max}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function checkChoice(name: string, value: unknown): void {
  const choices: readonly unknown[] | undefined = Object.entries(clientChoices).find(
    ([key]) => key === name,
  )?.[1]
  if (choices === undefined || choices.includes(value)) return
  const hint =
    hintFor(`${name}: ${String(value)}`) ?? `it must be one of ${choices.map(shown).join(', ')}`
  const message = `${name} is ${shown(value)}, ${hint}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function shown(value: unknown): string {
  return typeof value === 'string' ? `'${value}'` : String(value)
}

/** Interval at which the producer is checked for records that handlers have sent since. */
const pollMs = 250

/**
 * Closes the producer once `handlersDone` resolves. The limits of `Producer.close` apply from the start, because a
 * handler that awaits a send during an outage ends only when that send fails.
 */
async function closeAfterHandlers(
  producer: Producer,
  { clock, handlersDone }: { readonly clock: Clock; readonly handlersDone: Promise<unknown> },
  options: CallOptions,
): Promise<void> {
  const deadline = deadlineOf(clock, options, Infinity)
  const optionsNow = (): CallOptions =>
    options.timeoutMs === undefined
      ? options
      : { ...options, timeoutMs: remainingMs(clock, deadline) }
  const done = new AbortController()
  const isDone = handlersDone.then(() => {
    done.abort()
  })
  const hasWaitEnded = (): boolean =>
    done.signal.aborted || options.signal?.aborted === true || remainingMs(clock, deadline) === 0
  try {
    while (!hasWaitEnded()) {
      await producer.drain(optionsNow())
      await sleep(clock, Math.min(pollMs, remainingMs(clock, deadline)), done.signal)
    }
  } catch (cause) {
    await producer.close({ timeoutMs: 0 }).catch(() => undefined) // `cause` is the first error
    throw cause
  }
  await producer.close(optionsNow())
  await isDone
}
