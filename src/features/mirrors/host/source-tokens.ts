/**
 * Fetches and caches the OAuth tokens of mirrors (RFC 6749 §4.4). Issuers limit or bill tokens, so all connections of a
 * process with the same credentials share one token, and failures do not cause a request for each reconnect.
 */
import { type SourceCredentials } from '../../../protocol/core/api/mirror-state.ts'
import { type Clock } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type SourceToken } from '../ports.ts'
import { type IssuerResponse, requestIssuer } from '../../../host/system/security/issuer-request.ts'
import { isUntrustedCa } from '../../../host/tls/untrusted-ca.ts'

const timeoutMs = 10_000
/** A token is replaced after this fraction of its lifetime, as with Kafka's `sasl.login.refresh.window.factor`. */
const refreshFraction = 0.8
/** The lifetime of a token for which the issuer states none. */
const defaultLifetimeMs = 60_000
/** The backoff after a failed request. */
const retryMs = 5000
/** A token that the source has rejected is replaced once it is this old. */
const rejectedAgeMsMax = 15_000

/** The error codes of RFC 6749 §5.2. Any other text of a response could repeat the secret. */
const errorCodes =
  /^(invalid_(request|client|grant|scope)|unauthorized_client|unsupported_grant_type)$/

interface IssuedToken {
  readonly value: string
  readonly requestedAtMs: number
  expiresAtMs: number
}

interface CacheEntry {
  /** Infinity while a request is in flight. */
  refreshAtMs: number
  result: Promise<IssuedToken> | undefined
  /** The latest token. It stays in use until it expires if the issuer is unavailable. */
  token: IssuedToken | undefined
}

export class SourceTokens {
  readonly #clock: Clock
  readonly #entries = new Map<string, CacheEntry>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Rejects with `TransportFault`. */
  async get(credentials: SourceCredentials): Promise<SourceToken> {
    const entry = this.#entryOf(credentials)
    if (entry.result === undefined || this.#clock.nowMs() >= entry.refreshAtMs)
      entry.result = this.#refresh(entry, credentials)
    const token = await entry.result.catch((cause: unknown) => {
      if (entry.token === undefined || this.#clock.nowMs() >= entry.token.expiresAtMs) throw cause
      return entry.token
    })
    const onRejected = (): void => {
      const atMs = token.requestedAtMs + rejectedAgeMsMax
      if (atMs >= token.expiresAtMs) return
      token.expiresAtMs = atMs
      if (entry.token === token && entry.refreshAtMs < Infinity)
        entry.refreshAtMs = Math.min(entry.refreshAtMs, atMs)
    }
    return { value: token.value, onRejected }
  }

  /** Also drops expired entries, such as those of rotated secrets. */
  #entryOf({ tokenUrl, tokenCa, username, password, scope }: SourceCredentials): CacheEntry {
    for (const [key, { refreshAtMs, token }] of this.#entries)
      if (this.#clock.nowMs() >= Math.max(refreshAtMs, token?.expiresAtMs ?? 0))
        this.#entries.delete(key)
    const key = JSON.stringify([tokenUrl, tokenCa, username, password, scope])
    return this.#entries.getOrInsertComputed(key, () => ({
      refreshAtMs: 0,
      result: undefined,
      token: undefined,
    }))
  }

  async #refresh(entry: CacheEntry, credentials: SourceCredentials): Promise<IssuedToken> {
    const requestedAtMs = this.#clock.nowMs()
    entry.refreshAtMs = Infinity
    try {
      const { value, lifetimeMs } = await fetchToken(credentials, this.#clock)
      entry.token = { value, requestedAtMs, expiresAtMs: requestedAtMs + lifetimeMs }
      entry.refreshAtMs = requestedAtMs + refreshFraction * lifetimeMs
      return entry.token
    } catch (cause) {
      entry.refreshAtMs = this.#clock.nowMs() + retryMs
      throw cause
    }
  }
}

async function fetchToken(
  credentials: SourceCredentials,
  clock: Clock,
): Promise<{ readonly value: string; readonly lifetimeMs: number }> {
  const { username, password, tokenUrl = '' } = credentials
  if (!/^https?:\/\//.test(tokenUrl)) throw faultOf('is not an http or https URL')
  // RFC 6749 §2.3.1 requires the encoding, but some issuers do not decode it, and Kafka omits it by default.
  const encoded = `${encodeURIComponent(username)}:${encodeURIComponent(password)}`
  const verbatim = `${username}:${password}`
  let response = await post(credentials, encoded)
  if ([400, 401].includes(response.status) && verbatim !== encoded)
    response = await post(credentials, verbatim)
  const { status } = response
  const { access_token: value, expires_in: seconds, error } = fieldsOf(response.text)
  if (status >= 500 || status === 408 || status === 429)
    throw faultOf(`is temporarily unavailable (status ${status})`)
  if (status >= 300) {
    const code = typeof error === 'string' && errorCodes.test(error) ? ` with ${error}` : ''
    const what = [400, 401, 403].includes(status) ? 'the client ID, secret and scope' : 'its URL'
    throw faultOf(`rejected the client ${username} (status ${status})${code}: check ${what}`)
  }
  if (typeof value !== 'string' || value === '') throw faultOf('returned no token')
  const { exp } = fieldsOf(Buffer.from(value.split('.')[1] ?? '', 'base64url').toString())
  // Some issuers send `expires_in` as a string.
  const lifetimesMs = [Number(seconds) * 1000, Number(exp) * 1000 - clock.wallMs()].filter(
    (ms) => Number.isFinite(ms) && ms > 0,
  )
  return {
    value,
    lifetimeMs: lifetimesMs.length > 0 ? Math.min(...lifetimesMs) : defaultLifetimeMs,
  }
}

async function post(
  { tokenUrl = '', tokenCa: ca, scope }: SourceCredentials,
  client: string,
): Promise<IssuerResponse> {
  const form = new URLSearchParams({
    grant_type: 'client_credentials',
    ...(scope !== undefined && { scope }),
  })
  const authorization = `Basic ${Buffer.from(client).toString('base64')}`
  return requestIssuer(tokenUrl, { timeoutMs, ca, form, authorization }).catch((error: unknown) => {
    throw faultOf(`cannot be reached${failureDetail(error)}`)
  })
}

/** Returns no fields for anything but a JSON object. */
function fieldsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' ? { ...value } : {}
  } catch {
    return {}
  }
}

/** Shows only the error code, because the message may contain the URL and any credentials in it. */
function failureDetail(error: unknown): string {
  if (!(error instanceof Error) || !('code' in error) || typeof error.code !== 'string') return ''
  if (error.name === 'AbortError') return ` (no response within ${timeoutMs} ms)`
  const advice = ': to trust its CA, set ssl.truststore.location in sasl.jaas.config'
  return ` (${error.code})${isUntrustedCa(error) ? advice : ''}`
}

function faultOf(problem: string): TransportFault {
  return new TransportFault('rejected', `the token endpoint of the source ${problem}`)
}
