/**
 * The public `Client` class. It wires the host's ports (gRPC, clock, compression codecs) into `ClusterClient`. All
 * behavior lives in `client`, so that the simulator runs the same code.
 */
import { parseAddresses } from '../../client/core/address.ts'
import { clientDefaults } from '../../config/client-defaults.ts'
import { nativeCompressor } from '../../host/compression/codecs.ts'
import { asyncCallOrigins } from '../../host/system/async-call-origins.ts'
import {
  type ClientAuthenticator,
  ScramAuthenticator,
  TokenAuthenticator,
} from '../../protocol/grpc/auth/client-authenticator.ts'
import { GrpcTransport } from '../../protocol/grpc/client/transport.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { nodeDiagnostics } from '../../host/system/node-diagnostics.ts'
import { systemClock } from '../../host/system/system-clock.ts'
import { systemEntropy } from '../../host/system/system-entropy.ts'
import { systemPasswords } from '../../host/system/security/system-passwords.ts'
import {
  countReceivedBytes,
  keepFreedMemory,
  markUntransferable,
} from '../../host/system/memory/fetch-buffers.ts'
import { SluiceError } from '../../client/errors.ts'
import { withOptionChecks } from '../../client/admin/admin-options.ts'
import { type Admin } from '../../client/admin/admin.ts'
import { ClusterClient, type ClientOptions } from '../../client/client.ts'
import { type ClientPorts, type ClusterView } from '../../client/cluster/cluster-view.ts'
import { type Consumer, type ConsumerOptions } from '../../client/consumer/consumer.ts'
import { FailurePolicy, type FailurePolicyOptions } from '../../client/consumer/failure-policy.ts'
import { type GroupConsumer } from '../../client/group/group-consumer.ts'
import { type GroupConsumerOptions } from '../../client/group/group-options.ts'
import { checkIsObject } from '../../client/option-checks.ts'
import { type Producer } from '../../client/producer/producer.ts'
import { type CallOptions, type ProducerOptions } from '../../client/records.ts'
import { type TopicHandle, type TopicSerdes } from '../../client/topic-handle.ts'
import { type LogLevel, type Telemetry } from '../../ports/telemetry.ts'
import { guardPlaintext, requireLoopback } from './plaintext-guard.ts'
import { optionVariables } from '../config/client-variables.ts'
import { callerTlsOf, type TlsOptions } from './client-tls.ts'
import { sdkFeatures } from '../../features/sdk.ts'
import { type SdkFeature } from './sdk-feature.ts'

// Every declaration of `Client` includes the members that the features merge into it.
export type {} from '../../features/sdk.ts'

/** Receives the client's log entries. Compatible with pino and similar loggers. */
export type Logger = Readonly<
  Record<LogLevel, (fields: Readonly<Record<string, unknown>>, event: string) => void>
>

/** Connection and behavior options of a client. */
export interface SdkClientOptions extends ClientOptions {
  /**
   * Default: no logging. Without a logger, important conditions, such as a long wait or records that expire
   * immediately, are emitted once as process warnings.
   */
  readonly logger?: Logger
  /** Enables TLS. `true` trusts the CAs that Node.js trusts. Default: plaintext connections. */
  readonly tls?: boolean | TlsOptions
  /**
   * SASL credentials: a username and password (SCRAM, which never transmits the password) or an access token
   * (OAUTHBEARER). Default: no authentication.
   */
  readonly sasl?:
    | { readonly username: string; readonly password: string }
    | {
        /** An access token, or a function that returns one. It is called at each authentication, so it can refresh the token. */
        readonly token: string | (() => string | Promise<string>)
      }
  /**
   * Lets a client without `tls` send an access token, or the literal secrets of a mirror, to other hosts than loopback.
   * Default: `false`.
   */
  readonly allowPlaintextCredentials?: boolean
  /**
   * Triggers a young-generation garbage collection after every 8 MiB fetched, which avoids full collections while a
   * consumer reads a backlog. With `false`, this client never triggers a collection or sets a V8 flag. Default: `true`.
   */
  readonly forceGarbageCollection?: boolean
}

/**
 * A client for one cluster. It connects on the first call, follows leader changes and reconnects automatically. Its
 * producers and consumers share its connections. Close it when done; an idle client does not keep the process alive.
 *
 * Every asynchronous call accepts `signal` and `timeoutMs` and rejects with `SluiceError`. Match on its `code`.
 * `isRetriable` indicates whether the same call may succeed later, and `outcome` whether the failed call had no effect
 * (`refused`) or may have had one (`unknown`).
 *
 * @example
 * await using client = new Client({ bootstrap: '127.0.0.1:7092', clientId: 'app' })
 * await client.admin.createTopic('orders', { partitions: 6, replicationFactor: 3 })
 * const orders = client.topic('orders', { key: serde.string, value: serde.json<Order>() })
 * await using producer = client.producer()
 * await producer.send(orders, { key: 'k', value: order })
 */
export class Client {
  /** Administers topics, configuration, offsets, the cluster and its metadata quorum. */
  readonly admin: Admin
  readonly #client: ClusterClient
  readonly #log: Telemetry['log']

  // The methods of features are on the prototype too, so that a subclass or a test can replace them.
  static {
    for (const [name, method] of sdkFeatures.flatMap(({ methods = {} }) =>
      Object.entries(methods),
    )) {
      const value = function (this: Client, ...args: never[]): unknown {
        return method(this.#client, ...args)
      }
      Object.defineProperty(this.prototype, name, { value, writable: true, configurable: true })
    }
  }

  /**
   * Throws `INVALID_ARGUMENT` if the bootstrap list is invalid. `ports` is for the testkit, whose clusters use a
   * simulated network.
   */
  constructor(options: SdkClientOptions = {}, ports?: Omit<ClientPorts, 'telemetry'>) {
    useNativeCrc32c()
    checkIsObject(options, "{ bootstrap: '127.0.0.1:7092' }")
    const { logger, tls, sasl, forceGarbageCollection = true, ...others } = options
    const { allowPlaintextCredentials = false, ...given } = others
    const clientOptions = withBootstrapVariable(given)
    const flags = { forceGarbageCollection, allowPlaintextCredentials }
    for (const [name, value] of Object.entries<unknown>(flags)) {
      if (typeof value === 'boolean') continue
      const message = `${name} must be true or false, not a value of type ${typeof value}`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const telemetry = telemetryOf(logger)
    this.#log = telemetry.log
    const hostOptions = {
      ...clientOptions,
      ...flags,
      ...(tls !== undefined && { tls }),
      ...(sasl !== undefined && { sasl }),
    }
    this.#client = new ClusterClient(
      {
        ...(ports ?? hostPorts(telemetry, hostOptions)),
        telemetry,
        origins: asyncCallOrigins,
        diagnostics: nodeDiagnostics(clientOptions.clientId ?? clientDefaults.clientId),
        markUntransferable,
      },
      clientOptions,
      sdkFeatures,
    )
    this.admin = withOptionChecks(
      this.#client.admin,
      merged(({ adminOptions }) => adminOptions),
    )
  }

  /**
   * Returns a topic handle with key and value serdes. Sends no request. Without serdes, keys and values are raw bytes.
   */
  topic<K = Uint8Array, V = Uint8Array | undefined>(
    name: string,
    serdes: TopicSerdes<K, V> = {},
  ): TopicHandle<K, V> {
    return this.#client.topic(name, serdes)
  }

  /** Creates a producer; see `ProducerOptions` for defaults. Throws `INVALID_ARGUMENT` if an option is out of range. */
  producer(options: ProducerOptions = {}): Producer {
    return this.#client.producer(options)
  }

  /**
   * Creates a consumer; see `ConsumerOptions` for defaults. It fetches nothing until it subscribes. With `group`, it
   * shares partitions with the other members of that consumer group.
   */
  consumer(options: GroupConsumerOptions): GroupConsumer
  consumer(options?: ConsumerOptions): Consumer
  consumer(options: ConsumerOptions | GroupConsumerOptions = {}): Consumer | GroupConsumer {
    keepFreedMemory()
    return this.#client.consumer(options)
  }

  /** Returns the failure policy of `consumer.run` for use in your own loop. Throws `INVALID_ARGUMENT` for an invalid option. */
  failurePolicy<K = Uint8Array, V = Uint8Array | undefined>(
    options: FailurePolicyOptions<K, V>,
  ): FailurePolicy<K, V> {
    return new FailurePolicy(this.#client.connection(), options)
  }

  /** Lets a library write to this client's `logger`. Without one, the `reason` field of a warning becomes a process warning. */
  log(level: LogLevel, event: string, fields: Readonly<Record<string, unknown>> = {}): void {
    this.#log(level, event, fields)
  }

  /** The connections shared by all parts of this client and by `StreamsApp`. */
  connection(): ClusterView {
    return this.#client.connection()
  }

  /**
   * Closes the consumers and queues, then flushes and closes the producers, so running handlers can still send. After
   * `timeoutMs` (default: 10 s without any acknowledgement) or when `signal` aborts, the producers close anyway:
   * unacknowledged records fail with `CLOSED`, and `close` rejects with the first error. A second call also waits.
   * Inside a `run` handler it returns immediately, because closing waits for that handler. `timeoutMs` also limits the
   * final commit of each group consumer.
   */
  async close(options: CallOptions = {}): Promise<void> {
    await this.#client.close(options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

/** Applies `SLUICE_BOOTSTRAP` if there is no `bootstrap` option. An empty variable counts as unset. */
function withBootstrapVariable(options: ClientOptions): ClientOptions {
  if (options.bootstrap !== undefined) return options
  const bootstrap = process.env[optionVariables.bootstrap] ?? ''
  if (bootstrap === '') return options
  const parsed = parseAddresses(bootstrap)
  if (parsed.ok) return { ...options, bootstrap }
  throw new SluiceError('INVALID_ARGUMENT', `${optionVariables.bootstrap}: ${parsed.message}`)
}

function hostPorts(
  telemetry: Telemetry,
  options: Omit<SdkClientOptions, 'logger'>,
): Omit<ClientPorts, 'telemetry'> {
  const clock = systemClock()
  const tls = callerTlsOf(options.tls, { clock, telemetry })
  let lastToken: string | undefined
  const credentials =
    options.sasl && checkedCredentials(options.sasl, (token) => (lastToken = token))
  const transport = new GrpcTransport({
    clock,
    telemetry,
    tlsFor: () => tls,
    authenticatorFor: () => credentials,
    ...(options.forceGarbageCollection === true && { onResponse: countReceivedBytes }),
  })
  const isGuarded = tls === undefined && options.allowPlaintextCredentials !== true
  const hasToken = credentials instanceof TokenAuthenticator
  if (isGuarded && hasToken) requireLoopback(options.bootstrap)
  return {
    clock,
    entropy: systemEntropy(),
    transport: isGuarded
      ? guardPlaintext(
          transport,
          hasToken,
          merged(({ secrets }) => secrets),
        )
      : transport,
    compressor: nativeCompressor(),
    passwords: systemPasswords,
    ...merged(({ portsOf }) => portsOf?.({ options, lastToken: () => lastToken })),
  }
}

/** Combines one part of every feature. */
function merged<T extends object>(partOf: (feature: SdkFeature) => T | undefined): Partial<T> {
  return sdkFeatures.reduce<Partial<T>>((all, feature) => ({ ...all, ...partOf(feature) }), {})
}

/** Validates the `sasl` option, since untyped callers may pass anything. */
function checkedCredentials(
  { username, password, token }: Readonly<Record<string, unknown>>,
  remember: (token: string) => string,
): ClientAuthenticator {
  if (typeof username === 'string' && typeof password === 'string' && username !== '')
    return new ScramAuthenticator({ username, password })
  if (typeof token === 'string' && token !== '')
    return new TokenAuthenticator(async () => Promise.resolve(token))
  if (typeof token === 'function')
    return new TokenAuthenticator(async () =>
      remember(await (token as () => string | Promise<string>)()),
    )
  const message = "sasl takes { username: 'ann', password: '…' } or { token: '…' }"
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/**
 * Emits warnings as process warnings, so that a program without a logger still learns why it is waiting. Node.js prints
 * them to stderr by default.
 */
function warnProcess(
  level: LogLevel,
  event: string,
  fields: Readonly<Record<string, unknown>> = {},
): void {
  const sentence = fields['reason'] ?? fields['message']
  if (level !== 'warn' || typeof sentence !== 'string') return
  // The reason of a wait is the error of one attempt, which alone reads as if the operation had failed.
  const message =
    event === 'still-waiting'
      ? `The client is retrying (${String(fields['what'])}): ${sentence.replace(/\.$/, '')}. If this persists, run: sluice doctor`
      : sentence
  // @warning none: Passes on the events of a client without a logger.
  process.emitWarning(message, { type: 'SluiceWarning' })
}

function telemetryOf(logger: Logger | undefined): Telemetry {
  if (logger === undefined) return { log: warnProcess }
  return {
    log: (level, event, fields = {}) => {
      logger[level](fields, event)
    },
  }
}
