/**
 * Authenticates SASL clients: passwords against the users in the metadata, and access tokens through the `TokenValidator` port.
 * Nodes authenticate to each other with credentials from their settings, which need no metadata. So a quorum can form
 * before any user exists, and changing users never locks the nodes out.
 */
import { equalBytes, utf8 } from '../../base/bytes.ts'
import { reject, type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type UserCredentials } from '../../cluster/metadata/core/image/image.ts'
import { FairShare } from '../../base/fair-share.ts'
import { type PasswordCredentials } from '../../protocol/core/security/jaas-config.ts'
import { readBearer } from '../../protocol/core/security/bearer.ts'
import { readPlain } from '../../protocol/core/security/plain.ts'
import {
  credentialOf,
  iterationsMin,
  readClientFirst,
  type SaltParameters,
  type ScramCredential,
  type ScramMechanism,
  scramMechanisms,
  ScramServer,
} from '../../protocol/core/security/scram.ts'
import { type Clock } from '../../ports/clock.ts'
import {
  type SaslExchange,
  type Authenticator,
  type SaslStep,
  type TokenValidator,
  type Passwords,
} from '../../ports/security/authenticator.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'

export interface AuthenticatorOptions {
  readonly clock: Clock
  readonly passwords: Passwords
  /** Absent if token authentication is not available. */
  readonly tokens?: TokenValidator
  /** The inter-node credentials. Absent without `sasl.jaas.config`. */
  readonly nodes: PasswordCredentials | undefined
  /** Looks up a user's credentials in the latest metadata image. */
  readonly user: (name: string) => UserCredentials | undefined
  /** Resolves to true once this node's metadata is current, or to false if that takes too long. */
  readonly awaitUsers: () => Promise<boolean>
}

/** A user and the credentials that its password is checked against. They all have the same salt. */
interface KnownUser {
  readonly name: string
  readonly credentials: readonly [ScramCredential, ...ScramCredential[]]
  /** The one that is in the metadata. The other is the nodes' password, which only their settings can change. */
  readonly stored: ScramCredential | undefined
}

interface NodeCredential {
  readonly salting: SaltParameters
  readonly credential: Promise<ScramCredential>
}

/**
 * The delay before a failed authentication is reported, to slow down password guessing (Kafka's
 * `connection.failed.authentication.delay.ms`).
 */
const failureDelayMs = 100
const saltBytes = 16
/** Limits the memory that one message of an unauthenticated caller can hold. */
const messageBytesMax = 8192
/** Tokens may be larger, because they list their owner's groups and any other claims that the issuer adds. */
const tokenBytesMax = 65_536
const nonceBytes = 24
const noBytes = new Uint8Array(0)

/** Password hashing shares its threads with disk I/O, so one hash runs at a time and the queue is limited. One user name gets at most half of it. */
const hashQueueMax = 2000

export class NodeAuthenticator {
  readonly #options: AuthenticatorOptions
  /** The inter-node password is hashed once per mechanism, outside the users' limit. */
  readonly #hashing = new Semaphore({
    concurrencyMax: 1,
    queueCountMax: hashQueueMax + scramMechanisms.length,
  })
  /** The number of passwords in `#hashing`, by user name and in total. */
  readonly #hashShares = new FairShare(hashQueueMax)
  /** Used for the inter-node user while the metadata has no user with that name. */
  readonly #nodeSalting: SaltParameters
  /**
   * The inter-node password is hashed once per salt. Otherwise any client could starve the nodes by authenticating
   * under their name.
   */
  readonly #nodeCredentials = new Map<ScramMechanism, NodeCredential>()
  readonly #secret: Uint8Array
  /** A keyed hash of the last verified password, so that clients that send it with every call are cheap to check. */
  readonly #verified = new WeakMap<ScramCredential, Uint8Array>()

  constructor(options: AuthenticatorOptions) {
    const { passwords } = options
    this.#options = options
    this.#nodeSalting = { salt: passwords.random(saltBytes), iterations: iterationsMin }
    this.#secret = passwords.random(saltBytes)
  }

  /** Returns the authenticator of a listener with this `sasl.enabled.mechanisms`. All listeners share the limits on hashing. */
  accepting(mechanisms: readonly string[]): Required<Authenticator> {
    return {
      mechanisms,
      begin: (mechanism) => {
        const login = this.#beginMechanism(mechanism, mechanisms)
        return login && this.#withSizeLimit(login, mechanism)
      },
      beginByPassword: () => this.#withSizeLimit(this.#beginPlain(mechanisms), 'PLAIN'),
    }
  }

  #withSizeLimit(login: SaslExchange, mechanism: string): SaslExchange {
    return {
      evaluate: async (bytes) =>
        bytes.length > (mechanism === 'OAUTHBEARER' ? tokenBytesMax : messageBytesMax)
          ? this.#rejectMalformed(mechanism)
          : login.evaluate(bytes),
    }
  }

  #beginMechanism(mechanism: string, enabled: readonly string[]): SaslExchange | undefined {
    const scram = scramMechanisms.find((each) => each === mechanism)
    // SCRAM is always accepted, because nodes and the SDK always use it. It never reveals the password.
    if (scram !== undefined) return this.#beginScram(scram, enabled)
    if (!enabled.includes(mechanism)) return undefined
    const { tokens } = this.#options
    if (mechanism === 'OAUTHBEARER' && tokens !== undefined)
      return { evaluate: async (bytes) => this.#checkToken(tokens, bytes) }
    return mechanism === 'PLAIN' ? this.#beginPlain(enabled) : undefined
  }

  #beginPlain(enabled: readonly string[]): SaslExchange {
    return { evaluate: async (bytes) => this.#checkPlain(bytes, enabled) }
  }

  async #checkToken(tokens: TokenValidator, bytes: Uint8Array): Promise<Outcome<SaslStep>> {
    const login = readBearer(bytes)
    if (login === undefined) return this.#rejectMalformed('OAUTHBEARER')
    const outcome = await tokens.check(login.token)
    if (outcome.ok) {
      const { name, validMs } = outcome.value
      if ((login.authzid ?? name) !== name) return this.#rejectMalformed('OAUTHBEARER')
      return { ok: true, value: { bytes: noBytes, principal: `User:${name}`, validMs } }
    }
    if (outcome.code === 'SASL_AUTHENTICATION_FAILED')
      await sleep(this.#options.clock, failureDelayMs)
    return outcome
  }

  #beginScram(mechanism: ScramMechanism, enabled: readonly string[]): SaslExchange {
    let session: { readonly server: ScramServer; readonly known: KnownUser } | undefined
    return {
      evaluate: async (bytes) => {
        if (session !== undefined) {
          const { server, known } = session
          for (const credential of known.credentials) {
            const response = server.finish(bytes, [credential])
            if (response === undefined) continue
            return credential === known.stored
              ? this.#authenticatedUser(known.name, { mechanism, credential }, response)
              : authenticated(known.name, response)
          }
          return this.#rejectCredentials(known.name)
        }
        const first = readClientFirst(bytes)
        if (first === undefined) return this.#rejectMalformed(mechanism)
        const known = await this.#findUser(first.username, mechanism, enabled)
        if (!('credentials' in known)) return known
        const { passwords } = this.#options
        // Base64 contains no comma, which would terminate the nonce.
        const nonce = passwords.random(nonceBytes).toBase64()
        const salting = known.credentials[0]
        const server = new ScramServer(passwords, { mechanism, first, salting, nonce })
        session = { server, known }
        return { ok: true, value: { bytes: server.challenge() } }
      },
    }
  }

  async #findUser(
    name: string,
    mechanism: ScramMechanism,
    enabled: readonly string[],
  ): Promise<KnownUser | Rejection> {
    const { nodes, user, awaitUsers } = this.#options
    if (name === nodes?.username) {
      const stored = user(name)?.[mechanism]
      const nodeCredential = await this.#nodeCredential(
        mechanism,
        nodes.password,
        stored ?? this.#nodeSalting,
      )
      return {
        name,
        stored,
        credentials: stored === undefined ? [nodeCredential] : [nodeCredential, stored],
      }
    }
    if (acceptsOnlyTokens(enabled)) return passwordsDisabled()
    if (!(await awaitUsers())) return notReady()
    const stored = user(name)?.[mechanism]
    return stored === undefined
      ? this.#rejectCredentials(name)
      : { name, stored, credentials: [stored] }
  }

  async #nodeCredential(
    mechanism: ScramMechanism,
    password: string,
    salting: SaltParameters,
  ): Promise<ScramCredential> {
    const known = this.#nodeCredentials.get(mechanism)
    if (known?.salting === salting) return known.credential
    const credential = this.#hash(mechanism, password, salting)
    this.#nodeCredentials.set(mechanism, { salting, credential })
    credential.catch(() => this.#nodeCredentials.delete(mechanism))
    return credential
  }

  async #checkPlain(bytes: Uint8Array, enabled: readonly string[]): Promise<Outcome<SaslStep>> {
    const login = readPlain(bytes)
    if (login === undefined) return this.#rejectMalformed('PLAIN')
    const { username, password } = login
    const { nodes, user, awaitUsers } = this.#options
    if (
      username === nodes?.username &&
      equalBytes(this.#fingerprint(password), this.#fingerprint(nodes.password))
    )
      return authenticated(username, noBytes)
    if (acceptsOnlyTokens(enabled)) return passwordsDisabled()
    if (!(await awaitUsers())) return notReady()
    const credentials = user(username) ?? {}
    for (const mechanism of scramMechanisms) {
      const stored = credentials[mechanism]
      if (stored === undefined) continue
      const verified = await this.#verifyPassword(mechanism, login, stored)
      if (!verified.ok) return verified
      if (verified.value)
        return this.#authenticatedUser(username, { mechanism, credential: stored }, noBytes)
    }
    return this.#rejectCredentials(username)
  }

  /** Completes an authentication, for as long as the metadata has the credential that the client has proved. */
  async #authenticatedUser(
    name: string,
    {
      mechanism,
      credential,
    }: { readonly mechanism: ScramMechanism; readonly credential: ScramCredential },
    bytes: Uint8Array,
  ): Promise<Outcome<SaslStep>> {
    const isRevoked = (): boolean => {
      const current = this.#options.user(name)?.[mechanism]
      // Loading a snapshot replaces the objects.
      return (
        current === undefined ||
        (current !== credential && !equalBytes(current.storedKey, credential.storedKey))
      )
    }
    if (isRevoked()) return this.#rejectCredentials(name)
    return { ok: true, value: { bytes, principal: `User:${name}`, isRevoked } }
  }

  async #verifyPassword(
    mechanism: ScramMechanism,
    { username, password }: { readonly username: string; readonly password: string },
    stored: ScramCredential,
  ): Promise<Outcome<boolean>> {
    const fingerprint = this.#fingerprint(password)
    const verified = this.#verified.get(stored)
    if (verified !== undefined && equalBytes(verified, fingerprint))
      return { ok: true, value: true }
    if (!this.#hashShares.admits(username))
      return reject(
        'THROTTLED',
        'Too many passwords are waiting to be verified: try again shortly.',
      )
    this.#hashShares.take(username)
    const { storedKey } = await this.#hash(mechanism, password, stored).finally(() => {
      this.#hashShares.release(username)
    })
    const isValid = equalBytes(storedKey, stored.storedKey)
    if (isValid) this.#verified.set(stored, fingerprint)
    return { ok: true, value: isValid }
  }

  /**
   * Equal passwords have equal fingerprints. Only this process knows the key, so comparing fingerprints leaks nothing.
   */
  #fingerprint(password: string): Uint8Array {
    return this.#options.passwords.hmac('SCRAM-SHA-256', this.#secret, utf8(password))
  }

  async #hash(
    mechanism: ScramMechanism,
    password: string,
    { salt, iterations }: SaltParameters,
  ): Promise<ScramCredential> {
    const { passwords } = this.#options
    const saltedPassword = await this.#hashing.run(async () =>
      passwords.salted(mechanism, password, { salt, iterations }),
    )
    return credentialOf(passwords, mechanism, { saltedPassword, salt, iterations })
  }

  async #rejectCredentials(name: string): Promise<Rejection> {
    await sleep(this.#options.clock, failureDelayMs)
    const quotedName = JSON.stringify(name.slice(0, 100))
    const rejection = reject(
      'SASL_AUTHENTICATION_FAILED',
      `The user ${quotedName} does not exist, or the password is wrong.`,
    )
    claimedUsers.set(rejection, name.slice(0, 100))
    return rejection
  }

  async #rejectMalformed(mechanism: string): Promise<Rejection> {
    await sleep(this.#options.clock, failureDelayMs)
    return reject('SASL_AUTHENTICATION_FAILED', `Invalid ${mechanism} authentication message.`)
  }
}

const claimedUsers = new WeakMap<Rejection, string>()

/** The user name in the credentials that caused a rejection. */
export function claimedUserOf(rejection: Rejection): string | undefined {
  return claimedUsers.get(rejection)
}

function authenticated(name: string, bytes: Uint8Array): Outcome<SaslStep> {
  return { ok: true, value: { bytes, principal: `User:${name}` } }
}

/** If so, the inter-node password is the only one accepted. */
function acceptsOnlyTokens(enabled: readonly string[]): boolean {
  return enabled.length > 0 && enabled.every((one) => one === 'OAUTHBEARER')
}

function passwordsDisabled(): Rejection {
  return reject(
    'SASL_AUTHENTICATION_FAILED',
    'This listener accepts only access tokens, not passwords (sasl.enabled.mechanisms).',
  )
}

function notReady(): Rejection {
  return reject('NOT_READY', 'This node is starting and has not loaded the user credentials yet.')
}
