/**
 * The client of the SDK on this host: gRPC, the host's clock and its codecs. `engine/client` has all of its
 * behaviour. Here it only gets its ports, so that it starts quickly and the simulator can run the rest.
 */
import { nativeCompressor } from '../../edge/compression/codecs.ts'
import { asyncCallOrigins } from '../../edge/system/async-call-origins.ts'
import { type CallerLogin, PasswordLogin } from '../../edge/grpc/login/caller-login.ts'
import { TokenLogin } from '../../edge/grpc/login/token-login.ts'
import { GrpcTransport } from '../../edge/grpc/transport.ts'
import { keepFreedMemory } from '../../edge/system/freed-memory.ts'
import { useNativeCrc32c } from '../../edge/system/native-crc32c.ts'
import { nodeDiagnostics } from '../../edge/system/node-diagnostics.ts'
import { systemClock } from '../../edge/system/system-clock.ts'
import { systemEntropy } from '../../edge/system/system-entropy.ts'
import { workerThreads } from '../../edge/system/worker-threads.ts'
import { systemPasswords } from '../../edge/system/system-passwords.ts'
import { noteReceived } from '../../edge/system/young-garbage.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type Admin } from '../../engine/client/admin.ts'
import { ClusterClient, type ClientOptions } from '../../engine/client/client.ts'
import { type ClientPorts, type ClusterView } from '../../engine/client/cluster-view.ts'
import { type Consumer, type ConsumerOptions } from '../../engine/client/consumer.ts'
import { type GroupConsumer } from '../../engine/client/group/group-consumer.ts'
import { type GroupConsumerOptions } from '../../engine/client/group/group-options.ts'
import { checkIsObject } from '../../engine/client/option-names.ts'
import { type Producer } from '../../engine/client/producer.ts'
import { type QueueOptions } from '../../engine/client/queue/queue-options.ts'
import { type Queue } from '../../engine/client/queue/queue.ts'
import { type CallOptions, type ProducerOptions } from '../../engine/client/records.ts'
import { type TopicHandle, type TopicSerdes } from '../../engine/client/topic-handle.ts'
import { type KeyValueStores } from '../../engine/ports/key-value-store.ts'
import { type LogLevel, type Telemetry } from '../../engine/ports/telemetry.ts'
import { callerTlsOf, type TlsOptions } from './client-tls.ts'

/** Gets the client's log lines. pino and loggers like it fit. */
export type Logger = Readonly<
  Record<LogLevel, (fields: Readonly<Record<string, unknown>>, event: string) => void>
>

/** The cluster to connect to, and how the client behaves. */
export interface SdkClientOptions extends ClientOptions {
  /**
   * Default: no log lines. Then only what a program should know is a warning of its process, once: why it
   * waits for long, or that its records expire at once.
   */
  readonly logger?: Logger
  /** Encrypts the connections; `true` trusts the authorities that Node.js trusts. Default: plain connections. */
  readonly tls?: boolean | TlsOptions
  /**
   * Logs in: with a password by SCRAM, which never sends it, or with an access token (OAUTHBEARER). A function is asked for the
   * token at every login, so it can give a new one before the old one ends. Default: no login.
   */
  readonly sasl?:
    | { readonly username: string; readonly password: string }
    | { readonly token: string | (() => string | Promise<string>) }
}

/**
 * A client of one cluster. It connects with its first call, follows leader changes and reconnects by itself.
 * Its producers and consumers share its connections. Close it when done; a program that does not close it
 * still ends when it has nothing left to wait for.
 *
 * Every call that waits takes `signal` and `timeoutMs` and rejects with `SluiceError`: match on `code`;
 * `isRetriable` says whether the same call may succeed later, `outcome` whether a failed call certainly did
 * nothing (`refused`) or may have (`unknown`).
 *
 * @example
 * await using client = new Client({ bootstrap: '127.0.0.1:7092', clientId: 'app' })
 * await client.admin.createTopic('orders', { partitions: 6, replicationFactor: 3 })
 * const orders = client.topic('orders', { key: serde.string, value: serde.json<Order>() })
 * await using producer = client.producer()
 * await producer.send(orders, { key: 'k', value: order })
 */
export class Client {
  /** For topics, configs, offsets, the cluster and its quorum. */
  readonly admin: Admin
  readonly #client: ClusterClient

  /**
   * Throws `INVALID_ARGUMENT` when the bootstrap list makes no sense. `ports` are for the testkit, whose
   * clusters are not on a real network.
   */
  constructor(options: SdkClientOptions = {}, ports?: Omit<ClientPorts, 'telemetry'>) {
    useNativeCrc32c()
    checkIsObject(options, "{ bootstrap: '127.0.0.1:7092' }")
    const { logger, tls, sasl, ...clientOptions } = options
    const telemetry = telemetryOf(logger)
    const ofHost = {
      ...clientOptions,
      ...(tls !== undefined && { tls }),
      ...(sasl !== undefined && { sasl }),
    }
    this.#client = new ClusterClient(
      {
        ...(ports ?? hostPorts(telemetry, ofHost)),
        telemetry,
        origins: asyncCallOrigins,
        diagnostics: nodeDiagnostics,
      },
      clientOptions,
    )
    this.admin = this.#client.admin
  }

  /**
   * A topic by its name, with serdes for its keys and values. Sends no request. Without serdes, keys and
   * values are plain bytes.
   */
  topic<K = Uint8Array, V = Uint8Array | undefined>(
    name: string,
    serdes: TopicSerdes<K, V> = {},
  ): TopicHandle<K, V> {
    return this.#client.topic(name, serdes)
  }

  /**
   * Makes a producer; see `ProducerOptions` for its defaults. Throws `INVALID_ARGUMENT` for options out of
   * bounds.
   */
  producer(options: ProducerOptions = {}): Producer {
    return this.#client.producer(options)
  }

  /**
   * Makes a consumer; see `ConsumerOptions` for its defaults. It reads nothing until it is told what to read.
   * With `group` it shares topics with the group's other members.
   */
  consumer(options: GroupConsumerOptions): GroupConsumer
  consumer(options?: ConsumerOptions): Consumer
  consumer(options: ConsumerOptions | GroupConsumerOptions = {}): Consumer | GroupConsumer {
    keepFreedMemory()
    return this.#client.consumer(options)
  }

  /**
   * A topic as a queue: any number of workers of a share group take its records one by one, in no order. Sends no request
   * before `run`. Throws `INVALID_ARGUMENT` without a `group`.
   */
  queue<K = Uint8Array, V = Uint8Array | undefined>(
    jobs: TopicHandle<K, V> | string,
    options: QueueOptions,
  ): Queue<K, V> {
    keepFreedMemory()
    return this.#client.queue(jobs, options)
  }

  /** The connections that all parts of this client share. `StreamsApp` uses them too. */
  connection(): ClusterView {
    return this.#client.connection()
  }

  /**
   * Closes the producers, which first send their remaining records, then the consumers and the connections. A
   * second call waits too. Records that are not acknowledged after `timeoutMs` fail with `CLOSED` (default:
   * when none was acknowledged for 10 s), also when `signal` aborts; `close` then rejects with the first
   * reason. From inside a handler of a `run` it returns at once, since the handler is waited for.
   */
  async close(options: CallOptions = {}): Promise<void> {
    await this.#client.close(options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function hostPorts(
  telemetry: Telemetry,
  options: Omit<SdkClientOptions, 'logger'>,
): Omit<ClientPorts, 'telemetry'> {
  const clock = systemClock()
  const tls = callerTlsOf(options.tls, { clock, telemetry })
  const login = options.sasl && checkedLogin(options.sasl)
  return {
    clock,
    entropy: systemEntropy(),
    transport: new GrpcTransport({
      clock,
      telemetry,
      callerTls: () => tls,
      callerLogin: () => login,
      onAnswer: noteReceived,
    }),
    compressor: nativeCompressor(),
    stores: lazyStores,
    passwords: systemPasswords,
    threads: workerThreads(threadProgram, options),
  }
}

/** Plain JavaScript may hand over anything. */
function checkedLogin({
  username,
  password,
  token,
}: Readonly<Record<string, unknown>>): CallerLogin {
  if (typeof username === 'string' && typeof password === 'string' && username !== '')
    return new PasswordLogin({ username, password })
  if (typeof token === 'string' && token !== '')
    return new TokenLogin(async () => Promise.resolve(token))
  if (typeof token === 'function')
    return new TokenLogin(async () => (token as () => string | Promise<string>)())
  const message = "sasl takes { username: 'ann', password: '…' } or { token: '…' }"
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** Threads of stream processing begin there; the build compiles it beside this file. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const threadProgram = new URL(`../streams/thread.${extension}`, import.meta.url).href

/** Loads LevelDB only for programs that keep state. */
const lazyStores: KeyValueStores = {
  open: async (path, how) => {
    const { levelStores } = await import('../../edge/leveldb/level-stores.ts')
    return levelStores().open(path, how)
  },
}

/**
 * Without a logger, a program would not learn why it waits. Node prints warnings on stderr, unless it is told
 * not to.
 */
function warnProcess(
  level: LogLevel,
  _event: string,
  fields: Readonly<Record<string, unknown>> = {},
): void {
  const sentence = fields['reason'] ?? fields['message']
  if (level !== 'warn' || typeof sentence !== 'string') return
  process.emitWarning(sentence, { type: 'SluiceWarning' })
}

function telemetryOf(logger: Logger | undefined): Telemetry {
  if (logger === undefined) return { log: warnProcess }
  return {
    log: (level, event, fields = {}) => {
      logger[level](fields, event)
    },
  }
}
