/**
 * The client and server sides of SCRAM authentication (RFC 5802, RFC 7677), and the credential that a server stores.
 * The password is never sent: each side proves to the other that it knows the secret.
 *
 *     client                                              server
 *     n,,n=user,r=abc                          ──▶
 *                                              ◀──        r=abcdef,s=c2FsdA==,i=4096
 *     c=biws,r=abcdef,p=(proof)                ──▶
 *                                              ◀──        v=(signature)
 */
import { fromBase64 } from '../../../base/base64.ts'
import { MalformedBytesError, textOf, utf8 } from '../../../base/bytes.ts'

export const scramMechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const

export type ScramMechanism = (typeof scramMechanisms)[number]

/** The hash functions of each mechanism. They are injected, because `core` has no access to `node:crypto`. */
export interface Digests {
  readonly hash: (mechanism: ScramMechanism, bytes: Uint8Array) => Uint8Array
  readonly hmac: (mechanism: ScramMechanism, key: Uint8Array, bytes: Uint8Array) => Uint8Array
}

/** The salt and the iteration count of a salted password. */
export interface SaltParameters {
  readonly salt: Uint8Array
  readonly iterations: number
}

/**
 * What a server stores instead of a password. It is not sufficient to authenticate, and reveals the password only by
 * brute force.
 */
export interface ScramCredential extends SaltParameters {
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
}

/** The range of iteration counts that Kafka allows. */
export const iterationsMin = 4096
export const iterationsMax = 16_384

/** Derives the stored credential from `saltedPassword`, which is the PBKDF2 hash of the password. */
export function credentialOf(
  digests: Digests,
  mechanism: ScramMechanism,
  { saltedPassword, salt, iterations }: SaltParameters & { readonly saltedPassword: Uint8Array },
): ScramCredential {
  const clientKey = digests.hmac(mechanism, saltedPassword, utf8('Client Key'))
  return {
    salt,
    iterations,
    storedKey: digests.hash(mechanism, clientKey),
    serverKey: digests.hmac(mechanism, saltedPassword, utf8('Server Key')),
  }
}

/** The parsed client-first-message. */
export interface ClientFirst {
  readonly username: string
  readonly nonce: string
  /** The GS2 header, which the client-final-message repeats. */
  readonly header: string
  /** The message without the GS2 header. */
  readonly bare: string
}

/**
 * Returns undefined if the message is malformed, requests channel binding (not supported), or asks to act as another
 * user.
 */
export function readClientFirst(bytes: Uint8Array): ClientFirst | undefined {
  const text = decodeUtf8(bytes)
  // The pattern allows no extensions, so it rejects Kafka's `tokenauth=true` (delegation tokens).
  const found = /^([ny],(?:a=([^,]*))?,)(n=([^,]+),r=([\x21-\x2b\x2d-\x7e]+))$/.exec(text ?? '')
  const [, header = '', authzid = '', bare = '', name = '', nonce = ''] = found ?? []
  if (found === null || /=(?!2C|3D)/.test(name)) return undefined
  if (authzid !== '' && authzid !== name) return undefined
  const username = name.replaceAll('=2C', ',').replaceAll('=3D', '=')
  return { username, nonce, header, bare }
}

/** The server side of one SCRAM exchange, created after the client-first-message. */
export class ScramServer {
  readonly #digests: Digests
  readonly #mechanism: ScramMechanism
  readonly #first: ClientFirst
  readonly #salting: SaltParameters
  readonly #nonce: string

  /** `nonce` must be a fresh random string without a comma. */
  constructor(
    digests: Digests,
    exchange: {
      readonly mechanism: ScramMechanism
      readonly first: ClientFirst
      readonly salting: SaltParameters
      readonly nonce: string
    },
  ) {
    this.#digests = digests
    this.#mechanism = exchange.mechanism
    this.#first = exchange.first
    this.#salting = exchange.salting
    this.#nonce = exchange.first.nonce + exchange.nonce
  }

  /** Returns the server-first-message. */
  challenge(): Uint8Array {
    return utf8(this.#challenge())
  }

  /**
   * Verifies the client-final-message against credentials that have this exchange's salt and iteration count. Returns
   * the server-final-message, which proves that the server knows the credential, or undefined if the client's proof is
   * invalid.
   */
  finish(bytes: Uint8Array, credentials: readonly ScramCredential[]): Uint8Array | undefined {
    const text = decodeUtf8(bytes) ?? ''
    const [, bare = '', binding = '', nonce = '', proofText = ''] =
      /^(c=([^,]+),r=([^,]+)),p=([^,]+)$/.exec(text) ?? []
    const proof = fromBase64(proofText)
    if (nonce !== this.#nonce || proof === undefined) return undefined
    if (binding !== utf8(this.#first.header).toBase64()) return undefined
    const message = utf8(`${this.#first.bare},${this.#challenge()},${bare}`)
    const { hash, hmac } = this.#digests
    const mechanism = this.#mechanism
    for (const { storedKey, serverKey } of credentials) {
      const signature = hmac(mechanism, storedKey, message)
      const clientKey = xor(proof, signature)
      if (clientKey === undefined || !constantTimeEqual(hash(mechanism, clientKey), storedKey))
        continue
      return utf8(`v=${hmac(mechanism, serverKey, message).toBase64()}`)
    }
    return undefined
  }

  #challenge(): string {
    const { salt, iterations } = this.#salting
    return `r=${this.#nonce},s=${salt.toBase64()},i=${iterations}`
  }
}

/** The client side of one SCRAM exchange. */
export class ScramClient {
  readonly #digests: Digests
  readonly #mechanism: ScramMechanism
  readonly #bare: string
  readonly #nonce: string
  #expected: Uint8Array | undefined

  constructor(
    digests: Digests,
    exchange: {
      readonly mechanism: ScramMechanism
      readonly username: string
      readonly nonce: string
    },
  ) {
    this.#digests = digests
    this.#mechanism = exchange.mechanism
    this.#nonce = exchange.nonce
    const name = exchange.username.replaceAll('=', '=3D').replaceAll(',', '=2C')
    this.#bare = `n=${name},r=${exchange.nonce}`
  }

  first(): Uint8Array {
    return utf8(`n,,${this.#bare}`)
  }

  /**
   * Returns the salt and iteration count of the server-first-message, or undefined if it is invalid or the count is out
   * of range.
   */
  salting(challenge: Uint8Array): SaltParameters | undefined {
    const [, nonce = '', saltText = '', count = ''] = readChallenge(challenge)
    const salt = fromBase64(saltText)
    const iterations = Number(count)
    const isFresh = nonce.startsWith(this.#nonce) && nonce.length > this.#nonce.length
    if (!isFresh || salt === undefined || salt.length === 0) return undefined
    // A lower count would let a rogue server brute-force the password quickly. A much higher one would tie up this
    // process.
    return iterations < iterationsMin || iterations > 1_000_000 ? undefined : { salt, iterations }
  }

  /** Returns the client-final-message, which proves that the client knows the password. */
  finish(challenge: Uint8Array, saltedPassword: Uint8Array): Uint8Array {
    const [serverFirst = '', nonce = ''] = readChallenge(challenge)
    const { hash, hmac } = this.#digests
    const mechanism = this.#mechanism
    const bare = `c=${utf8('n,,').toBase64()},r=${nonce}`
    const message = utf8(`${this.#bare},${serverFirst},${bare}`)
    const clientKey = hmac(mechanism, saltedPassword, utf8('Client Key'))
    const signature = hmac(mechanism, hash(mechanism, clientKey), message)
    this.#expected = hmac(mechanism, hmac(mechanism, saltedPassword, utf8('Server Key')), message)
    return utf8(`${bare},p=${(xor(clientKey, signature) ?? signature).toBase64()}`)
  }

  /** Whether the server-final-message proves that the server knows the credential. */
  verifyServer(response: Uint8Array): boolean {
    const signature = fromBase64(/^v=([^,]+)$/.exec(decodeUtf8(response) ?? '')?.[1] ?? '')
    return (
      signature !== undefined &&
      this.#expected !== undefined &&
      constantTimeEqual(signature, this.#expected)
    )
  }
}

function readChallenge(challenge: Uint8Array): readonly string[] {
  return /^r=([^,]+),s=([^,]+),i=(\d{1,9})$/.exec(decodeUtf8(challenge) ?? '') ?? []
}

/** Decodes UTF-8, or returns undefined if the bytes are invalid. */
function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return textOf(bytes)
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}

function xor(left: Uint8Array, right: Uint8Array): Uint8Array | undefined {
  if (left.length !== right.length) return undefined
  return left.map((byte, index) => byte ^ (right[index] ?? 0))
}

/** Compares in constant time, so that timing does not reveal how many bytes match. */
export function constantTimeEqual(left: Uint8Array, right: Uint8Array): boolean {
  return xor(left, right)?.reduce((sum, byte) => sum | byte, 0) === 0
}
