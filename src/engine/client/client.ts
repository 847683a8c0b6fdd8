/**
 * The client: one picture of a cluster, and the producers, consumers and admin that share it. It
 * knows the outside only through ports, so the simulator runs it as it is.
 */
import { parseAddresses } from '../../core/client/address.ts'
import {
  clientBounds,
  clientChoices,
  clientDefaults,
  consumerDefaults,
  groupConsumerDefaults,
  producerDefaults,
  queueDefaults,
} from '../../core/config/client-defaults.ts'
import { Admin } from './admin.ts'
import { ClusterView, type ClientPorts } from './cluster-view.ts'
import { Consumer, type ConsumerOptions } from './consumer.ts'
import { SluiceError, sluiceErrorOf } from './errors.ts'
import { GroupConsumer } from './group/group-consumer.ts'
import { type GroupConsumerOptions } from './group/group-options.ts'
import { checkIsObject, hintFor } from './option-names.ts'
import { Producer } from './producer.ts'
import { checkQueue, type QueueOptions } from './queue/queue-options.ts'
import { Queue } from './queue/queue.ts'
import { type CallOptions, type ProducerOptions } from './records.ts'
import { handleOf, topic, type TopicHandle, type TopicSerdes } from './topic-handle.ts'

/** Which cluster, and how the client introduces itself. */
export interface ClientOptions {
  /** Bootstrap brokers as `host:port`, comma-separated or in an array; IPv6 in brackets. Default `127.0.0.1:7092`. */
  readonly bootstrap?: string | readonly string[]
  /** Client ID, shown in broker logs. Default `sluice`. */
  readonly clientId?: string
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

/** Something that a client has made, and closes with itself. */
interface Part {
  readonly isClosed: boolean
  readonly close: (options: CallOptions) => Promise<void>
  readonly isCalledByHandler?: () => boolean
}

/** The SDK over ports; the package's `Client` gives it the real ones. */
export class ClusterClient {
  readonly admin: Admin
  readonly #cluster: ClusterView
  readonly #open = new Set<Part>()
  #isClosing = false

  /** Throws `INVALID_ARGUMENT` if the bootstrap list is invalid. Connects on the first call. */
  constructor(ports: ClientPorts, options: ClientOptions = {}) {
    const full = withDefaults<ClientOptions>(clientDefaults, options)
    const bootstrap = parseAddresses(full.bootstrap)
    if (!bootstrap.ok) throw new SluiceError('INVALID_ARGUMENT', bootstrap.message)
    this.#cluster = new ClusterView(ports, {
      clientId: full.clientId,
      bootstrap: bootstrap.addresses,
      connectTimeoutMs: full.connectTimeoutMs,
      refusedTimeoutMs: full.refusedTimeoutMs,
    })
    this.admin = new Admin(this.#cluster, full.requestTimeoutMs)
  }

  /** Returns a topic handle. Sends no request. Without serdes, keys and values are raw bytes. */
  topic<K = Uint8Array, V = Uint8Array | undefined>(
    name: string,
    serdes: TopicSerdes<K, V> = {},
  ): TopicHandle<K, V> {
    return topic(name, serdes)
  }

  /** A producer of its own memory and order. `INVALID_ARGUMENT` for options out of bounds. */
  producer(options: ProducerOptions = {}): Producer {
    this.#checkOpen()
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
    return this.#keep(new Producer(this.#cluster, { ...full, idempotent, ...more }))
  }

  /** A consumer; it reads nothing until it is told what. With `group` it shares topics with others. */
  consumer(options: GroupConsumerOptions): GroupConsumer
  consumer(options?: ConsumerOptions): Consumer
  consumer(options: ConsumerOptions | GroupConsumerOptions): Consumer | GroupConsumer
  consumer(options: ConsumerOptions | GroupConsumerOptions = {}): Consumer | GroupConsumer {
    this.#checkOpen()
    checkIsObject(options, "{ group: 'billing' }")
    if ('group' in options) {
      const group: unknown = options.group // plain JavaScript may hand over anything
      if (typeof group !== 'string' || group === '') {
        const message = `group is ${group === '' ? 'empty' : String(group)}: a group needs a name`
        throw new SluiceError('INVALID_ARGUMENT', message)
      }
      const full = withDefaults<GroupConsumerOptions>(groupConsumerDefaults, options)
      return this.#keep(new GroupConsumer(this.#cluster, full, () => this.producer()))
    }
    const full = withDefaults<ConsumerOptions>(consumerDefaults, options)
    return this.#keep(new Consumer(this.#cluster, full))
  }

  /** Opens a topic as a queue, processed by any number of workers in a share group. */
  queue<K = Uint8Array, V = Uint8Array | undefined>(
    jobs: TopicHandle<K, V> | string,
    options: QueueOptions,
  ): Queue<K, V> {
    this.#checkOpen()
    checkQueue(options)
    const full = { ...withDefaults<QueueOptions>(queueDefaults, options), topic: handleOf(jobs) }
    // The queue closes this producer itself: handlers that end while the client closes may still need it.
    const newProducer = (): Producer => new Producer(this.#cluster, producerDefaults)
    return this.#keep(new Queue(this.#cluster, full, newProducer))
  }

  /** The cluster as all parts of this client see it: what stream processing runs on. */
  connection(): ClusterView {
    this.#checkOpen()
    return this.#cluster
  }

  /**
   * Closes its producers (which send what is left) and consumers, then the connections. A second call waits
   * as well. What is not acknowledged after `timeoutMs` (default: when nothing was acknowledged for 10 s), or
   * when `signal` aborts, fails with `CLOSED`, and the first reason is what `close` rejects with. From inside a
   * handler of `run` it returns at once, since the handler is waited for.
   */
  async close(options: CallOptions = {}): Promise<void> {
    this.#isClosing = true
    const { origins, telemetry } = this.#cluster.ports
    const isHandlers = [...this.#open].some((part) => part.isCalledByHandler?.() === true)
    if (!isHandlers || origins === undefined) {
      await this.#closeAll(options)
      return
    }
    // Outside of the handler each consumer waits for its own.
    origins
      .within(new Set(), async () => this.#closeAll(options))
      .catch((cause: unknown) => {
        telemetry.log('warn', 'client-not-closed', { cause })
      })
  }

  async #closeAll(options: CallOptions): Promise<void> {
    const parts = await Promise.allSettled(
      Array.from(this.#open, async (part) => part.close(options)),
    )
    await this.#cluster.close()
    const failed = parts.find((part) => part.status === 'rejected')
    if (failed !== undefined) throw sluiceErrorOf(failed.reason, 'closing the client')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #keep<T extends Part>(part: T): T {
    for (const old of this.#open) if (old.isClosed) this.#open.delete(old)
    this.#open.add(part)
    return part
  }

  #checkOpen(): void {
    if (this.#isClosing) throw new SluiceError('CLOSED', 'the client is closed')
  }
}

/** The options with defaults where they are absent; `INVALID_ARGUMENT` for unknown ones and values out of bounds. */
export function withDefaults<T extends object>(defaults: Required<T>, options: T): Required<T> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  for (const [name, value] of given) {
    if (!Object.hasOwn(defaults, name)) {
      const hint = hintFor(name, Object.keys(defaults))
      const message = `there is no option ${name}${hint === undefined ? '' : `, ${hint}`}`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    checkBounds(name, value)
    checkChoice(name, value)
  }
  return { ...defaults, ...Object.fromEntries(given) }
}

function checkBounds(name: string, value: unknown): void {
  const bounds = Object.entries(clientBounds).find(([key]) => key === name)?.[1]
  if (bounds === undefined) return
  if (typeof value === 'number' && value >= bounds.min && value <= bounds.max) return
  const message = `${name} is ${String(value)}, it must be between ${bounds.min} and ${bounds.max}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function checkChoice(name: string, value: unknown): void {
  const words: readonly unknown[] | undefined = Object.entries(clientChoices).find(
    ([key]) => key === name,
  )?.[1]
  if (words === undefined || words.includes(value)) return
  const hint =
    hintFor(`${name}: ${String(value)}`) ?? `it must be one of ${words.map(shown).join(', ')}`
  const message = `${name} is ${shown(value)}, ${hint}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function shown(value: unknown): string {
  return typeof value === 'string' ? `'${value}'` : String(value)
}
