/**
 * Talks Kafka's protocol to one broker of a source, as its client: agrees on versions, logs in, and renews the login before it ends
 * (KIP-368). It connects when it is first asked, and again after every fault. Callers take turns.
 *
 * No fault repeats what the source says of a login: that could hold the password.
 */
import { toBase64 } from '../../base/base64.ts'
import { MalformedBytesError, utf8 } from '../../base/bytes.ts'
import { type SourceAccess, type SourceLogin } from '../../core/api/mirrors.ts'
import { type Address, addressText } from '../../core/client/address.ts'
import { bearerMessage } from '../../core/security/bearer.ts'
import { ScramClient, type ScramMechanism } from '../../core/security/scram.ts'
import { type ServedVersions } from '../../core/wire/apis/step.ts'
import { readResponse, writeRequest } from '../../core/wire/as-client.ts'
import { type Api, type Read, type Written } from '../../core/wire/schema.ts'
import { apiVersionsApi } from '../../core/wire/schemas/cluster.ts'
import { saslAuthenticateApi, saslHandshakeApi } from '../../core/wire/schemas/security.ts'
import { TransportFault } from '../ports/fault.ts'
import { type KafkaLine } from '../ports/kafka-lines.ts'
import { type Ports } from '../ports/ports.ts'
import { Gate } from '../runtime/gate.ts'
import { resolveLogin, resolveTls } from './source-credentials.ts'

export type SourcePorts = Pick<Ports, 'clock' | 'kafka' | 'passwords' | 'secrets'>

/** The versions of a request that its sender can use. */
export interface Asking {
  readonly min: number
  readonly max: number
  /** Default: 5 s. */
  readonly silenceMsMax?: number
}

const clientId = 'sluice-mirror'
const silenceMsMax = 5000
/** A login is renewed when this share of its time is over. */
const renewalShare = 0.8
const nonceBytes = 24

export class SourceLink {
  readonly address: Address
  readonly #ports: SourcePorts
  readonly #access: SourceAccess
  /** Each loop that uses a link asks one thing at a time, so few wait. */
  readonly #turns = new Gate({ widthMax: 1, queueCountMax: Infinity })
  #line: KafkaLine | undefined
  #served: readonly ServedVersions[] = []
  #renewAtMs = Infinity
  #requestCount = 0
  #connectCount = 0
  #isClosed = false

  constructor(ports: SourcePorts, access: SourceAccess, address: Address) {
    this.#ports = ports
    this.#access = access
    this.address = address
  }

  /** How often it has connected: what was learned over one connection may not hold for the next. */
  get connectCount(): number {
    return this.#connectCount
  }

  /** Connects, unless it is connected. Rejects with `TransportFault`. */
  async open(): Promise<void> {
    await this.#turns.run(async () => this.#ready())
  }

  /** The newest version of a request that the broker knew when the link connected; -1 when it lacks the request. */
  newestVersion({ key }: Api): number {
    return this.#served.find(({ apiKey }) => apiKey === key)?.maxVersion ?? -1
  }

  /** Asks in the newest version that both know. Rejects with `TransportFault`. */
  async ask<A extends Api>(
    api: A,
    request: Written<A['request']>,
    asking: Asking,
  ): Promise<Read<A['response']>> {
    return this.#turns.run(async () => this.#exchange(await this.#ready(), api, request, asking))
  }

  /** Ends a request that is under way, and all later ones. */
  close(): void {
    this.#isClosed = true
    this.#line?.close()
  }

  async #ready(): Promise<KafkaLine> {
    const { kafka, clock, secrets } = this.#ports
    this.#throwIfClosed()
    if (kafka === undefined) throw this.#fault('refused', 'is outside of this cluster’s network')
    const known = this.#line?.isOpen() === true ? this.#line : undefined
    if (known !== undefined && clock.nowMs() < this.#renewAtMs) return known
    const login = this.#access.login && (await resolveLogin(this.#access.login, secrets))
    const tls = this.#access.tls && (await resolveTls(this.#access.tls, secrets))
    this.#throwIfClosed()
    const line = known ?? kafka.open({ ...this.address, tls })
    this.#line = line
    try {
      if (known === undefined) await this.#greet(line)
      if (login !== undefined) await this.#logIn(line, login)
      return line
    } catch (cause) {
      line.close()
      throw cause
    }
  }

  #throwIfClosed(): void {
    if (this.#isClosed) throw this.#fault('closed', 'was closed')
  }

  async #greet(line: KafkaLine): Promise<void> {
    this.#connectCount += 1
    this.#served = [{ apiKey: apiVersionsApi.key, minVersion: 0, maxVersion: 0 }]
    const request = { clientSoftwareName: '', clientSoftwareVersion: '' }
    this.#served = (await this.#exchange(line, apiVersionsApi, request, { min: 0, max: 0 })).apiKeys
  }

  async #logIn(line: KafkaLine, login: SourceLogin): Promise<void> {
    const { mechanism, username, password } = login
    const startedAtMs = this.#ports.clock.nowMs()
    const isOffered = this.newestVersion(saslHandshakeApi) >= 1
    const offered = isOffered
      ? await this.#exchange(line, saslHandshakeApi, { mechanism }, { min: 1, max: 1 })
      : undefined
    if (offered?.errorCode !== 0) {
      const others = offered?.mechanisms.join(', ') ?? ''
      const instead = others === '' ? 'that listener does not use SASL' : `it supports ${others}`
      throw this.#fault('rejected', `does not support the SASL mechanism ${mechanism}: ${instead}`)
    }
    const send = async (authBytes: Uint8Array): Promise<Uint8Array> => {
      const versions = { min: 0, max: 2 }
      const answer = await this.#exchange(line, saslAuthenticateApi, { authBytes }, versions)
      if (answer.errorCode !== 0) throw this.#refusedLogin(login)
      const { sessionLifetimeMs: lifetimeMs } = answer
      this.#renewAtMs = lifetimeMs > 0 ? startedAtMs + renewalShare * lifetimeMs : Infinity
      return answer.authBytes
    }
    if (mechanism === 'PLAIN') await send(utf8(`\0${username}\0${password}`))
    else if (mechanism === 'OAUTHBEARER') {
      const token = (await this.#ports.kafka?.token(login)) ?? ''
      // A server refuses a token by an answer that has a text (RFC 7628 §3.2.2).
      if ((await send(bearerMessage(token))).length > 0) throw this.#refusedLogin(login)
    } else await this.#scram({ ...login, mechanism }, send)
  }

  async #scram(
    login: SourceLogin & { readonly mechanism: ScramMechanism },
    send: (authBytes: Uint8Array) => Promise<Uint8Array>,
  ): Promise<void> {
    const { passwords } = this.#ports
    const { mechanism, username, password } = login
    if (passwords === undefined)
      throw this.#fault('rejected', 'needs password authentication, which is disabled here')
    const nonce = toBase64(passwords.random(nonceBytes))
    const client = new ScramClient(passwords, { mechanism, username, nonce })
    const challenge = await send(client.first())
    const salting = client.salting(challenge)
    if (salting === undefined) throw this.#fault('rejected', `sent an invalid ${mechanism} message`)
    const proof = client.finish(challenge, await passwords.salted(mechanism, password, salting))
    if (!client.isGenuine(await send(proof)))
      throw this.#fault('untrusted', `failed SCRAM server verification for the user ${username}`)
  }

  async #exchange<A extends Api>(
    line: KafkaLine,
    api: A,
    request: Written<A['request']>,
    asking: Asking,
  ): Promise<Read<A['response']>> {
    const version = Math.min(asking.max, this.newestVersion(api))
    const oldest = this.#served.find(({ apiKey }) => apiKey === api.key)?.minVersion ?? 0
    if (version < Math.max(asking.min, oldest)) {
      const what = `does not support ${api.name} versions ${asking.min} to ${asking.max}`
      throw this.#fault('rejected', `${what}: the source must be Kafka 2.1 or newer`)
    }
    this.#requestCount = (this.#requestCount + 1) % 0x7fffffff
    const call = { api, version, correlationId: this.#requestCount }
    const frame = writeRequest({ ...call, clientId }, request)
    const answer = await line.exchange(frame, asking.silenceMsMax ?? silenceMsMax)
    try {
      return readResponse(call, answer)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      line.close()
      throw this.#fault('rejected', `sent a malformed response to ${api.name}: ${cause.message}`)
    }
  }

  #refusedLogin({ username, mechanism }: SourceLogin): TransportFault {
    return this.#fault('rejected', `rejected the credentials of ${username} (${mechanism})`)
  }

  #fault(code: TransportFault['code'], what: string): TransportFault {
    return new TransportFault(code, `${addressText(this.address)} ${what}`)
  }
}

/** The result of some work with a source, or the fault that ended it. */
export async function orFault<T>(work: Promise<T>): Promise<T | TransportFault> {
  try {
    return await work
  } catch (cause) {
    if (cause instanceof TransportFault) return cause
    throw cause
  }
}

export function unreachedSentence({ message }: TransportFault): string {
  return `Cannot query the source: ${message}.`
}
