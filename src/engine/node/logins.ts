/**
 * Checks names and passwords against the users in the metadata, and lets access tokens be checked. Nodes log in to each other with a name and
 * password of their settings, which each of them knows without the metadata: so a quorum can form before there
 * are any, and a change of users never locks the nodes out.
 */
import { toBase64 } from '../../base/base64.ts'
import { equalBytes, utf8 } from '../../base/bytes.ts'
import { refuse, type Outcome, type Refusal } from '../../core/api/error-code.ts'
import { type UserCredentials } from '../../core/metadata/image/image.ts'
import { type NodeLogin } from '../../core/security/node-login.ts'
import { readBearer } from '../../core/security/bearer.ts'
import { readPlain } from '../../core/security/plain.ts'
import {
  credentialOf,
  iterationsMin,
  readClientFirst,
  type Salting,
  type ScramCredential,
  type ScramMechanism,
  scramMechanisms,
  ScramServer,
} from '../../core/security/scram.ts'
import { type Clock } from '../ports/clock.ts'
import { type Login, type Logins, type LoginStep } from '../ports/logins.ts'
import { type Passwords } from '../ports/passwords.ts'
import { type Tokens } from '../ports/tokens.ts'
import { Gate } from '../runtime/gate.ts'
import { sleep } from '../runtime/sleep.ts'

export interface LoginOptions {
  readonly clock: Clock
  readonly passwords: Passwords
  /** Absent where nobody logs in by an access token. */
  readonly tokens?: Tokens
  /** The setting `sasl.enabled.mechanisms`. */
  readonly mechanisms: readonly string[]
  /** The login of nodes; absent without `sasl.jaas.config`. */
  readonly nodes: NodeLogin | undefined
  /** The credentials of a user in the newest metadata. */
  readonly user: (name: string) => UserCredentials | undefined
  /** Resolves when this node has the present metadata; false when that takes too long. */
  readonly hasUsers: () => Promise<boolean>
}

/** A user, and all that its password is checked against: salted alike. */
interface KnownUser {
  readonly name: string
  readonly credentials: readonly [ScramCredential, ...ScramCredential[]]
}

interface OwnCredential {
  readonly salting: Salting
  readonly credential: Promise<ScramCredential>
}

/** Pause before a wrong login is answered, as in Kafka: nobody tries passwords quickly. */
const failurePauseMs = 100
const saltBytes = 16
/** Callers that are not logged in yet hold no more memory than this with a message. */
const messageBytesMax = 8192
/** A token names the groups of its owner, and whatever else its issuer adds. */
const tokenBytesMax = 65_536
const nonceBytes = 24
const noBytes = new Uint8Array(0)

/** Passwords are hashed on threads that also serve the disk: one at a time, and not too many wait. */
const hashingCountMax = 1000

export class NodeLogins implements Logins {
  readonly mechanisms: readonly string[]
  readonly #options: LoginOptions
  /** False where the settings allow access tokens alone: then only the nodes' own password counts. */
  readonly #takesPasswords: boolean
  readonly #hashing = new Gate({ widthMax: 1, queueCountMax: hashingCountMax })
  /** For the nodes' user, while the metadata have none of its name. */
  readonly #ownSalting: Salting
  /** The nodes' own password, hashed once a salt: else anybody could keep them out by logging in under their name. */
  readonly #own = new Map<ScramMechanism, OwnCredential>()
  readonly #secret: Uint8Array
  /** A keyed hash of the password that was right last, so that clients that send it with each call cost little. */
  readonly #right = new WeakMap<ScramCredential, Uint8Array>()

  constructor(options: LoginOptions) {
    const { passwords, mechanisms } = options
    this.#options = options
    this.mechanisms = mechanisms
    this.#takesPasswords =
      mechanisms.length === 0 || mechanisms.some((one) => one !== 'OAUTHBEARER')
    this.#ownSalting = { salt: passwords.random(saltBytes), iterations: iterationsMin }
    this.#secret = passwords.random(saltBytes)
  }

  begin(mechanism: string): Login | undefined {
    const login = this.#loginBy(mechanism)
    return login && this.#bounded(login, mechanism)
  }

  beginByPassword(): Login {
    return this.#bounded({ answer: async (bytes) => this.#checkPlain(bytes) }, 'PLAIN')
  }

  #bounded(login: Login, mechanism: string): Login {
    return {
      answer: async (bytes) =>
        bytes.length > (mechanism === 'OAUTHBEARER' ? tokenBytesMax : messageBytesMax)
          ? this.#nonsense(mechanism)
          : login.answer(bytes),
    }
  }

  #loginBy(mechanism: string): Login | undefined {
    const scram = scramMechanisms.find((each) => each === mechanism)
    // Nodes and the SDK always log in by SCRAM, which never shows a password.
    if (scram !== undefined) return this.#beginScram(scram)
    if (!this.mechanisms.includes(mechanism)) return undefined
    const { tokens } = this.#options
    if (mechanism === 'OAUTHBEARER' && tokens !== undefined)
      return { answer: async (bytes) => this.#checkToken(tokens, bytes) }
    const isPlain = mechanism === 'PLAIN'
    return isPlain ? { answer: async (bytes) => this.#checkPlain(bytes) } : undefined
  }

  async #checkToken(tokens: Tokens, bytes: Uint8Array): Promise<Outcome<LoginStep>> {
    const login = readBearer(bytes)
    if (login === undefined) return this.#nonsense('OAUTHBEARER')
    const outcome = await tokens.check(login.token)
    if (outcome.ok) {
      const { name, validMs } = outcome.value
      if ((login.actsAs ?? name) !== name) return this.#nonsense('OAUTHBEARER')
      return { ok: true, value: { bytes: noBytes, principal: `User:${name}`, validMs } }
    }
    if (outcome.code === 'SASL_AUTHENTICATION_FAILED')
      await sleep(this.#options.clock, failurePauseMs)
    return outcome
  }

  #beginScram(mechanism: ScramMechanism): Login {
    let talk: { readonly server: ScramServer; readonly known: KnownUser } | undefined
    return {
      answer: async (bytes) => {
        if (talk !== undefined) {
          const { server, known } = talk
          const answer = server.finish(bytes, known.credentials)
          return answer === undefined ? this.#wrong(known.name) : done(known.name, answer)
        }
        const first = readClientFirst(bytes)
        if (first === undefined) return this.#nonsense(mechanism)
        const known = await this.#known(first.username, mechanism)
        if (!('credentials' in known)) return known
        const { passwords } = this.#options
        // Base64 has no comma, which would end the nonce.
        const nonce = toBase64(passwords.random(nonceBytes))
        const salting = known.credentials[0]
        const server = new ScramServer(passwords, { mechanism, first, salting, nonce })
        talk = { server, known }
        return { ok: true, value: { bytes: server.challenge() } }
      },
    }
  }

  async #known(name: string, mechanism: ScramMechanism): Promise<KnownUser | Refusal> {
    const { nodes, user, hasUsers } = this.#options
    if (name === nodes?.username) {
      const stored = user(name)?.[mechanism]
      const own = await this.#ownCredential(mechanism, nodes.password, stored ?? this.#ownSalting)
      return { name, credentials: stored === undefined ? [own] : [own, stored] }
    }
    if (!this.#takesPasswords) return noPasswords()
    if (!(await hasUsers())) return notReady()
    const stored = user(name)?.[mechanism]
    return stored === undefined ? this.#wrong(name) : { name, credentials: [stored] }
  }

  async #ownCredential(
    mechanism: ScramMechanism,
    password: string,
    salting: Salting,
  ): Promise<ScramCredential> {
    const known = this.#own.get(mechanism)
    if (known?.salting === salting) return known.credential
    const credential = this.#hash(mechanism, password, salting)
    this.#own.set(mechanism, { salting, credential })
    credential.catch(() => this.#own.delete(mechanism))
    return credential
  }

  async #checkPlain(bytes: Uint8Array): Promise<Outcome<LoginStep>> {
    const login = readPlain(bytes)
    if (login === undefined) return this.#nonsense('PLAIN')
    const { username, password } = login
    const { nodes, user, hasUsers } = this.#options
    if (
      username === nodes?.username &&
      equalBytes(this.#mark(password), this.#mark(nodes.password))
    )
      return done(username, noBytes)
    if (!this.#takesPasswords) return noPasswords()
    if (!(await hasUsers())) return notReady()
    const credentials = user(username) ?? {}
    for (const mechanism of scramMechanisms) {
      const stored = credentials[mechanism]
      if (stored !== undefined && (await this.#isRight(mechanism, password, stored)))
        return done(username, noBytes)
    }
    return this.#wrong(username)
  }

  async #isRight(
    mechanism: ScramMechanism,
    password: string,
    stored: ScramCredential,
  ): Promise<boolean> {
    const mark = this.#mark(password)
    const right = this.#right.get(stored)
    if (right !== undefined && equalBytes(right, mark)) return true
    const { storedKey } = await this.#hash(mechanism, password, stored)
    if (!equalBytes(storedKey, stored.storedKey)) return false
    this.#right.set(stored, mark)
    return true
  }

  /** Equal for equal passwords. The key is known to this process alone, so comparing marks tells nobody anything. */
  #mark(password: string): Uint8Array {
    return this.#options.passwords.hmac('SCRAM-SHA-256', this.#secret, utf8(password))
  }

  async #hash(
    mechanism: ScramMechanism,
    password: string,
    { salt, iterations }: Salting,
  ): Promise<ScramCredential> {
    const { passwords } = this.#options
    const saltedPassword = await this.#hashing.run(async () =>
      passwords.salted(mechanism, password, { salt, iterations }),
    )
    return credentialOf(passwords, mechanism, { saltedPassword, salt, iterations })
  }

  async #wrong(name: string): Promise<Refusal> {
    await sleep(this.#options.clock, failurePauseMs)
    const who = JSON.stringify(name.slice(0, 100))
    return refuse(
      'SASL_AUTHENTICATION_FAILED',
      `The user ${who} does not exist, or the password is wrong.`,
    )
  }

  async #nonsense(mechanism: string): Promise<Refusal> {
    await sleep(this.#options.clock, failurePauseMs)
    return refuse('SASL_AUTHENTICATION_FAILED', `Invalid ${mechanism} authentication message.`)
  }
}

function done(name: string, bytes: Uint8Array): Outcome<LoginStep> {
  return { ok: true, value: { bytes, principal: `User:${name}` } }
}

function noPasswords(): Refusal {
  return refuse(
    'SASL_AUTHENTICATION_FAILED',
    'This node accepts only access tokens, not passwords (sasl.enabled.mechanisms).',
  )
}

function notReady(): Refusal {
  return refuse('NOT_READY', 'This node is starting and has not loaded the user credentials yet.')
}
