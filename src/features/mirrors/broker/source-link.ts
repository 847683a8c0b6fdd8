/**
 * A Kafka client connection to one source broker. It negotiates API versions, authenticates, and re-authenticates
 * before the session expires (KIP-368). It connects on first use and again after every fault, and sends one request at
 * a time.
 *
 * No fault includes the source's authentication error text, which could contain the password.
 */
import { present } from '../../../base/assert.ts'
import { MalformedBytesError, utf8 } from '../../../base/bytes.ts'
import {
  type SourceAccess,
  type SourceCredentials,
  type SourceTls,
} from '../../../protocol/core/api/mirror-state.ts'
import { type Address, addressText } from '../../../client/core/address.ts'
import { plaintextCredentialsOf } from '../core/plaintext-credentials.ts'
import { bearerMessage } from '../../../protocol/core/security/bearer.ts'
import { ScramClient, type ScramMechanism } from '../../../protocol/core/security/scram.ts'
import { type ServedVersions } from '../../../protocol/kafka/core/apis/plan.ts'
import { readResponse, writeRequest } from '../../../protocol/kafka/core/client-codec.ts'
import { type Api, type Read, type Written } from '../../../protocol/kafka/core/schema.ts'
import { apiVersionsApi } from '../../../protocol/kafka/core/schemas/cluster.ts'
import {
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../../protocol/kafka/core/schemas/security.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type KafkaConnection, type Secrets } from '../ports.ts'
import { type Ports } from '../../../ports/ports.ts'
import { Semaphore } from '../../../runtime/semaphore.ts'
import { parseSecretReference } from '../../../protocol/core/security/secret-reference.ts'

export type SourcePorts = Pick<Ports, 'clock' | 'kafka' | 'passwords' | 'secrets'>

/** The range of API versions that the caller can use, and the request's timeout. */
export interface RequestOptions {
  readonly min: number
  readonly max: number
  /** Defaults to 5 s. */
  readonly idleTimeoutMs?: number
}

const clientId = 'sluice-mirror'
const idleTimeoutMs = 5000
/** The connection re-authenticates after this fraction of the session lifetime. */
const reauthFraction = 0.8
const nonceBytes = 24

export class SourceLink {
  readonly address: Address
  readonly #ports: SourcePorts
  readonly #access: SourceAccess
  /** The queue needs no limit, because each loop that uses a connection sends one request at a time. */
  readonly #mutex = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  #connection: KafkaConnection | undefined
  #apiVersions: readonly ServedVersions[] = []
  #reauthAtMs = Infinity
  #requestCount = 0
  #connectCount = 0
  #isClosed = false

  constructor(ports: SourcePorts, access: SourceAccess, address: Address) {
    this.#ports = ports
    this.#access = access
    this.address = address
  }

  /** The number of connects so far. What was learned over one connection may not hold for the next. */
  get connectCount(): number {
    return this.#connectCount
  }

  /** Connects unless already connected. Rejects with `TransportFault`. */
  async open(): Promise<void> {
    await this.#mutex.run(async () => this.#ensureConnected())
  }

  /**
   * Returns the highest version of an API that the broker supported at connect time, or -1 if it does not support the
   * API.
   */
  maxVersion({ key }: Api): number {
    return this.#apiVersions.find(({ apiKey }) => apiKey === key)?.maxVersion ?? -1
  }

  /** Sends a request in the highest version that both sides support. Rejects with `TransportFault`. */
  async request<A extends Api>(
    api: A,
    request: Written<A['request']>,
    options: RequestOptions,
  ): Promise<Read<A['response']>> {
    return this.#mutex.run(async () =>
      this.#exchange(await this.#ensureConnected(), api, request, options),
    )
  }

  /** Fails the request in flight and all later ones. */
  close(): void {
    this.#isClosed = true
    this.#connection?.close()
  }

  async #ensureConnected(): Promise<KafkaConnection> {
    const { kafka, clock, secrets } = this.#ports
    this.#throwIfClosed()
    if (kafka === undefined) throw this.#fault('refused', 'is outside of this cluster’s network')
    const known = this.#connection?.isOpen() === true ? this.#connection : undefined
    if (known !== undefined && clock.nowMs() < this.#reauthAtMs) return known
    const exposed = plaintextCredentialsOf(this.#access, this.address.host)
    if (exposed !== undefined && kafka.plaintextOptOut !== undefined)
      throw this.#fault(
        'rejected',
        `would need ${exposed}: use TLS or SCRAM, or accept the risk with ${kafka.plaintextOptOut}`,
      )
    const credentials =
      this.#access.login && (await resolveCredentials(this.#access.login, secrets))
    const tls = this.#access.tls && (await resolveTls(this.#access.tls, secrets))
    this.#throwIfClosed()
    const connection = known ?? kafka.open({ ...this.address, tls })
    this.#connection = connection
    try {
      if (known === undefined) await this.#negotiateVersions(connection)
      if (credentials !== undefined) await this.#authenticate(connection, credentials)
      return connection
    } catch (cause) {
      connection.close()
      throw cause
    }
  }

  #throwIfClosed(): void {
    if (this.#isClosed) throw this.#fault('closed', 'was closed')
  }

  async #negotiateVersions(connection: KafkaConnection): Promise<void> {
    this.#connectCount += 1
    this.#apiVersions = [{ apiKey: apiVersionsApi.key, minVersion: 0, maxVersion: 0 }]
    const request = { clientSoftwareName: '', clientSoftwareVersion: '' }
    this.#apiVersions = (
      await this.#exchange(connection, apiVersionsApi, request, { min: 0, max: 0 })
    ).apiKeys
  }

  async #authenticate(connection: KafkaConnection, credentials: SourceCredentials): Promise<void> {
    const { mechanism, username, password } = credentials
    const startedAtMs = this.#ports.clock.nowMs()
    const isOffered = this.maxVersion(saslHandshakeApi) >= 1
    const offered = isOffered
      ? await this.#exchange(connection, saslHandshakeApi, { mechanism }, { min: 1, max: 1 })
      : undefined
    if (offered?.errorCode !== 0) {
      const others = offered?.mechanisms.join(', ') ?? ''
      const instead = others === '' ? 'that listener does not use SASL' : `it supports ${others}`
      throw this.#fault('rejected', `does not support the SASL mechanism ${mechanism}: ${instead}`)
    }
    const send = async (authBytes: Uint8Array): Promise<Uint8Array> => {
      const versions = { min: 0, max: 2 }
      const response = await this.#exchange(
        connection,
        saslAuthenticateApi,
        { authBytes },
        versions,
      )
      if (response.errorCode !== 0) throw this.#authenticationFault(credentials)
      const { sessionLifetimeMs: lifetimeMs } = response
      this.#reauthAtMs = lifetimeMs > 0 ? startedAtMs + reauthFraction * lifetimeMs : Infinity
      return response.authBytes
    }
    if (mechanism === 'PLAIN') await send(utf8(`\0${username}\0${password}`))
    else if (mechanism === 'OAUTHBEARER') await this.#oauth(credentials, send)
    else await this.#scram({ ...credentials, mechanism }, send)
  }

  async #oauth(
    credentials: SourceCredentials,
    send: (authBytes: Uint8Array) => Promise<Uint8Array>,
  ): Promise<void> {
    const token = await present(this.#ports.kafka, 'the connector').token(credentials)
    try {
      // A server rejects a token with a non-empty response (RFC 7628 §3.2.2).
      if ((await send(bearerMessage(token.value, credentials.extensions))).length > 0)
        throw this.#authenticationFault(credentials)
    } catch (cause) {
      if (cause instanceof TransportFault && cause.code === 'rejected') token.onRejected()
      throw cause
    }
  }

  async #scram(
    credentials: SourceCredentials & { readonly mechanism: ScramMechanism },
    send: (authBytes: Uint8Array) => Promise<Uint8Array>,
  ): Promise<void> {
    const { passwords } = this.#ports
    const { mechanism, username, password } = credentials
    if (passwords === undefined)
      throw this.#fault('rejected', 'needs password authentication, which is disabled here')
    const nonce = passwords.random(nonceBytes).toBase64()
    const client = new ScramClient(passwords, { mechanism, username, nonce })
    const challenge = await send(client.first())
    const salting = client.salting(challenge)
    if (salting === undefined) throw this.#fault('rejected', `sent an invalid ${mechanism} message`)
    const proof = client.finish(challenge, await passwords.salted(mechanism, password, salting))
    if (!client.verifyServer(await send(proof)))
      throw this.#fault('untrusted', `failed SCRAM server verification for the user ${username}`)
  }

  async #exchange<A extends Api>(
    connection: KafkaConnection,
    api: A,
    request: Written<A['request']>,
    options: RequestOptions,
  ): Promise<Read<A['response']>> {
    const version = Math.min(options.max, this.maxVersion(api))
    const oldest = this.#apiVersions.find(({ apiKey }) => apiKey === api.key)?.minVersion ?? 0
    if (version < Math.max(options.min, oldest)) {
      const what = `does not support ${api.name} versions ${options.min} to ${options.max}`
      throw this.#fault('rejected', `${what}: the source must be Kafka 2.1 or newer`)
    }
    this.#requestCount = (this.#requestCount + 1) % 0x7fffffff
    const call = { api, version, correlationId: this.#requestCount }
    const frame = writeRequest({ ...call, clientId }, request)
    const response = await connection.exchange(frame, options.idleTimeoutMs ?? idleTimeoutMs)
    try {
      return readResponse(call, response)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      connection.close()
      throw this.#fault('rejected', `sent a malformed response to ${api.name}: ${cause.message}`)
    }
  }

  #authenticationFault({ username, mechanism }: SourceCredentials): TransportFault {
    return this.#fault('rejected', `rejected the credentials of ${username} (${mechanism})`)
  }

  #fault(code: TransportFault['code'], what: string): TransportFault {
    return new TransportFault(code, `${addressText(this.address)} ${what}`)
  }
}

/** Returns the result of `work`, or the `TransportFault` that it rejects with. */
export async function orFault<T>(work: Promise<T>): Promise<T | TransportFault> {
  try {
    return await work
  } catch (cause) {
    if (cause instanceof TransportFault) return cause
    throw cause
  }
}

export function unreachableMessage({ message }: TransportFault): string {
  return `Cannot query the source: ${message}.`
}

/**
 * Resolves the secret references in a source's credentials. Nothing is cached, so a rotated secret applies to the next
 * connection. Rejects with `TransportFault`.
 */
async function resolveCredentials(
  login: SourceCredentials,
  secrets: Secrets | undefined,
): Promise<SourceCredentials> {
  return { ...login, password: (await valueOf(login.password, secrets)) ?? login.password }
}

/** Returns `tls` itself when it has no references, so that its parsed certificates are reused. Rejects with `TransportFault`. */
async function resolveTls(tls: SourceTls, secrets: Secrets | undefined): Promise<SourceTls> {
  let resolved = tls
  for (const field of ['ca', 'cert', 'key', 'passphrase'] as const) {
    const value = await valueOf(tls[field], secrets)
    // PEM blocks are concatenated, so each must end with a newline.
    if (value !== undefined)
      resolved = { ...resolved, [field]: field === 'passphrase' ? value : `${value}\n` }
  }
  return resolved
}

/** Returns undefined for a literal value. */
async function valueOf(
  given: string | undefined,
  secrets: Secrets | undefined,
): Promise<string | undefined> {
  const reference = parseSecretReference(given)
  if (reference === undefined) return undefined
  if (secrets === undefined)
    throw new TransportFault('rejected', 'this cluster cannot resolve references to credentials')
  return secrets.read(reference)
}
