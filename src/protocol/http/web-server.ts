/**
 * Dispatches HTTP requests to their routes. It checks the request's origin, the client's network location and its
 * credentials, in that order, and only then reads the body, unless the credentials are in it. Concurrent requests and
 * streams are limited, so that connections remain available for health checks and metrics. Every response gets the
 * security headers, and streamed responses respect backpressure.
 */
import { type IncomingMessage, type ServerResponse } from 'node:http'
import { once } from 'node:events'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { anonymous } from '../core/api/request-context.ts'
import {
  anonymousRules,
  type AdmissionRules,
  checkCaller,
  checkOrigin,
  checkLocalOnly,
  type WebRejection,
} from './core/admission.ts'
import { matchPath, takeNamesFromQuery } from './core/path-pattern.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type ListenOptions } from '../../ports/transport.ts'
import { type ItemBudget } from '../listener/item-budget.ts'
import { peerOf, principalOf } from '../../host/tls/tls-acceptor.ts'
import { headerOf, requestInfoOf } from './request-info.ts'
import { jsonOf, withBody } from './request-body.ts'
import {
  EncodedJson,
  HttpError,
  type Route,
  type RouteFamily,
  type WebResponse,
  type WebCaller,
  type WebRequest,
  type WebEvent,
} from './routes.ts'
import { type WebAuthenticator, type WebIdentity } from './web-authenticator.ts'

export interface WebServerOptions<Context> {
  readonly rules: AdmissionRules
  readonly authenticator: WebAuthenticator
  readonly telemetry: Telemetry
  /** Limits the large bodies that are in memory together. */
  readonly bodyBudget: ItemBudget
  /** Returns the route family that serves a path. */
  readonly familyOf: (path: string) => Promise<RouteFamily<Context>>
  /** Creates the context of a route. It is valid until the request's signal aborts. */
  readonly contextOf: (request: WebRequest) => Context
  /** Maps an application error to an HTTP error. Returns undefined for a bug. */
  readonly rejectionOf: (cause: unknown) => WebRejection | undefined
  readonly onDenied?: ListenOptions['onHttpDenied']
}

const requestCountMax = 128
/**
 * Authentication has its own limit and does not occupy a request slot, because the response to a wrong password is
 * delayed.
 */
const authenticationCountMax = 768
const streamCountMax = 64
/** A body that contains credentials is read before authentication. */
const loginBodyBytesMax = 16 * 1024
/** The requests, and the streams, that a user may have although other users have reached the limit. */
const reservedCount = 8
const bodyBytesMax = 1024 * 1024
/**
 * At this interval an event stream's credentials are verified again, and an SSE comment is sent so that proxies keep it
 * open.
 */
const recheckMs = 10_000

/** The state of one request while it is being handled. */
interface HttpExchange<Context> {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly family: RouteFamily<Context>
  readonly path: string
  readonly abort: AbortController
}

interface Credentials {
  readonly authorization: string
  /** The request's body, if it was read to find the credentials. */
  readonly body?: Uint8Array
}

/** A client has this long to read the next part of a response. */
const stallMsMax = 30_000
/** Larger responses are compressed if the client accepts gzip. */
const uncompressedBytesMax = 16 * 1024

/**
 * These headers forbid framing, cross-origin embedding, MIME sniffing and caching, and let a page load only its own
 * files.
 */
const securityHeaders = {
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
}

export class WebServer<Context> {
  readonly #options: WebServerOptions<Context>
  readonly #authentications = new ConcurrencyLimit(authenticationCountMax, 'logins')
  /** Separate, so that bodies that never arrive hold no slot of other requests. */
  readonly #loginBodies = new ConcurrencyLimit(requestCountMax, 'token requests')
  readonly #requests = new ConcurrencyLimit(requestCountMax, 'requests')
  readonly #streams = new ConcurrencyLimit(streamCountMax, 'streams')

  constructor(options: WebServerOptions<Context>) {
    this.#options = options
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const abort = new AbortController()
    response.once('close', () => {
      abort.abort()
    })
    const [path = ''] = (request.url ?? '').split('?')
    const family = await this.#options.familyOf(path)
    const exchange = { request, response, family, path, abort }
    let principal = anonymous
    try {
      const credentials = await this.#credentialsOf(exchange)
      const identity = await this.#authentications.run(anonymous, async () =>
        this.#admit(request, family, credentials.authorization),
      )
      principal = identity.principal
      const result = await this.#requests.run(principal, async () =>
        this.#call(exchange, credentials, identity),
      )
      // A read may have waited. A change is acknowledged, even if it was to the caller's own password.
      if (request.method === 'GET') throwIfRevoked(identity)
      if ('events' in result)
        await this.#streams.run(principal, async () =>
          this.#stream(exchange, result.events, identity),
        )
      else if ('stream' in result) {
        const stream = untilRevoked(result.stream, identity)
        await writeStream(response, { ...result, stream }, family.contentType)
      } else await writeBuffered(response, result, family.contentType)
    } catch (cause) {
      if (cause instanceof HttpError && cause.isDenial) {
        const route = `${request.method ?? ''} ${path.slice(0, 200)}`
        this.#options.onDenied?.(callerOf(request, principal), { route, reason: cause.message })
      }
      if (!abort.signal.aborted) await this.#sendError(exchange, this.#refusalOf(cause, path))
    }
  }

  async #credentialsOf(exchange: HttpExchange<Context>): Promise<Credentials> {
    const { request, family, path, abort } = exchange
    const authorization = headerOf(request, 'authorization')
    const { login } = family
    if (login === undefined || matchPath(login.path, path) === undefined) return { authorization }
    const budget = this.#options.bodyBudget
    const limits = { bytesMax: loginBodyBytesMax, budget, signal: abort.signal }
    return this.#loginBodies.run(anonymous, async () =>
      withBody(request, limits, async (body) =>
        Promise.resolve({ authorization: login.authorizationOf(body) ?? authorization, body }),
      ),
    )
  }

  async #call(
    exchange: HttpExchange<Context>,
    credentials: Credentials,
    { principal, isRevoked }: WebIdentity,
  ): Promise<WebResponse> {
    const { request, response, family, path, abort } = exchange
    const { route, params: inPath } = routeOf(family.routes, request.method ?? '', path, response)
    const { params, query } = takeNamesFromQuery(inPath, [
      ...new URLSearchParams((request.url ?? '').slice(path.length)),
    ])
    const call = async (body: Uint8Array): Promise<WebResponse> => {
      abort.signal.throwIfAborted()
      const itemCountMax = this.#options.bodyBudget.requestCountMax
      const webRequest: WebRequest = {
        params,
        query: new URLSearchParams(query),
        header: (name) => headerOf(request, name),
        body,
        json: () => jsonOf(body, itemCountMax),
        itemCountMax,
        caller: callerOf(request, principal),
        authorization: credentials.authorization,
        isRevoked,
        signal: abort.signal,
      }
      return route.handle(webRequest, this.#options.contextOf(webRequest))
    }
    // Pages need no authentication, so any client could hold request slots with a body that never comes.
    if (family.audience === 'page') return call(new Uint8Array(0))
    if (credentials.body !== undefined) return call(credentials.body)
    const bytesMax = route.bodyBytesMax ?? bodyBytesMax
    return withBody(
      request,
      { bytesMax, budget: this.#options.bodyBudget, signal: abort.signal },
      call,
    )
  }

  /** Runs the access checks and returns the client's identity. Throws `HttpError`. */
  async #admit(
    request: IncomingMessage,
    { audience }: RouteFamily<Context>,
    authorization: string,
  ): Promise<WebIdentity> {
    const { authenticator } = this.#options
    const requestInfo = requestInfoOf(request)
    const rules = authenticator.hasCredentials(authorization)
      ? this.#options.rules
      : anonymousRules(this.#options.rules)
    throwIf(checkOrigin(rules, requestInfo, audience === 'page'))
    if (audience === 'page') return { principal: anonymous }
    if (audience === 'local') throwIf(checkLocalOnly(requestInfo))
    throwIf(
      checkCaller(
        rules,
        requestInfo,
        audience === 'all' || authenticator.hasKeyAccess(authorization),
      ),
    )
    if (!rules.requiresCredentials) return { principal: principalOf(request.socket) ?? anonymous }
    return authenticator.identify(authorization, peerOf(request.socket))
  }

  async #stream(
    { request, response, family, path, abort }: HttpExchange<Context>,
    events: Extract<WebResponse, { readonly events: unknown }>['events'],
    identity: WebIdentity,
  ): Promise<void> {
    const send = beginEvents(response, abort.signal)
    const end = (cause: unknown): void => {
      if (abort.signal.aborted) return
      const json = JSON.stringify(family.errorBody(this.#refusalOf(cause, 'a stream'), path))
      response.write(`event: error\ndata: ${json}\n\n`)
      abort.abort()
    }
    const timer = setInterval(() => {
      response.write(':\n\n')
      this.#admit(request, family, headerOf(request, 'authorization')).catch(end)
    }, recheckMs)
    await events(async (event) => {
      if (identity.isRevoked?.() === true) end(revoked())
      else await send(event)
    }).catch(end)
    clearInterval(timer)
    abort.abort()
    response.end()
  }

  async #sendError(
    { request, response, family, path }: HttpExchange<Context>,
    rejection: WebRejection,
  ): Promise<void> {
    const { status } = rejection
    // No challenge is sent to the console, because the browser would show its own dialog over the login form.
    const isChallenge = status === 401 && headerOf(request, 'x-requested-with') === ''
    const headers = {
      ...(isChallenge && { 'www-authenticate': 'Basic realm="sluice", charset="UTF-8"' }),
      ...((status === 429 || status === 503) && { 'retry-after': '1' }),
    }
    // Discard the rest of the body instead of closing the connection. A client whose connection closes while it is
    // writing may never read the response.
    request.resume()
    const result = { status, headers, json: family.errorBody(rejection, path) }
    await writeBuffered(response, result, family.contentType)
  }

  #refusalOf(cause: unknown, path: string): WebRejection {
    const known = cause instanceof HttpError ? cause : this.#options.rejectionOf(cause)
    if (known !== undefined)
      return { status: known.status, code: known.code, message: known.message }
    this.#options.telemetry.log('error', 'http-request-failed', { path, cause })
    const message = 'Internal error: see http-request-failed in the log of the node.'
    return { status: 500, code: 'UNKNOWN_SERVER_ERROR', message }
  }
}

/**
 * Limits the concurrent requests of one kind. Requests beyond `countMax` are rejected with 429. So that one user cannot
 * lock out the others, a user with fewer than `reservedCount` is admitted up to twice that limit.
 */
class ConcurrencyLimit {
  readonly #countMax: number
  readonly #kind: string
  readonly #counts = new Map<string, number>()
  #count = 0

  constructor(countMax: number, kind: string) {
    this.#countMax = countMax
    this.#kind = kind
  }

  async run<T>(principal: string, work: () => Promise<T>): Promise<T> {
    const hasReserve = (this.#counts.get(principal) ?? 0) < reservedCount
    if (this.#count >= (hasReserve ? 2 : 1) * this.#countMax)
      throw busy(`${this.#count} ${this.#kind}`)
    this.#add(principal, 1)
    try {
      return await work()
    } finally {
      this.#add(principal, -1)
    }
  }

  #add(principal: string, change: number): void {
    const count = (this.#counts.get(principal) ?? 0) + change
    if (count === 0) this.#counts.delete(principal)
    else this.#counts.set(principal, count)
    this.#count += change
  }
}

function routeOf<Context>(
  routes: readonly Route<Context>[],
  method: string,
  path: string,
  response: ServerResponse,
): { readonly route: Route<Context>; readonly params: WebRequest['params'] } {
  const methods = new Set<string>()
  for (const route of routes) {
    const params = matchPath(route.path, path)
    if (params === undefined) continue
    if (route.method === method) return { route, params }
    methods.add(route.method)
  }
  const shortPath = path.slice(0, 200)
  if (methods.size === 0) throw new HttpError(404, 'NOT_FOUND', `There is nothing at ${shortPath}.`)
  const allowed = [...methods].join(', ')
  response.setHeader('allow', allowed)
  throw new HttpError(405, 'METHOD_NOT_ALLOWED', `${shortPath} accepts ${allowed}, not ${method}.`)
}

function callerOf({ socket }: IncomingMessage, principal: string): WebCaller {
  return { principal, clientId: 'http', peer: peerOf(socket) }
}

async function* untilRevoked<T>(chunks: AsyncIterable<T>, identity: WebIdentity): AsyncIterable<T> {
  for await (const chunk of chunks) {
    throwIfRevoked(identity)
    yield chunk
  }
}

function throwIfRevoked({ isRevoked }: WebIdentity): void {
  if (isRevoked?.() === true) throw revoked()
}

function revoked(): HttpError {
  const message = 'The user was removed, or has a new password: authenticate again.'
  return new HttpError(401, 'SASL_AUTHENTICATION_FAILED', message)
}

function throwIf(rejection: WebRejection | undefined): void {
  if (rejection !== undefined) throw HttpError.denial(rejection)
}

function busy(what: string): HttpError {
  return new HttpError(429, 'THROTTLED', `This node serves ${what} already: try again.`)
}

/** Writes a response whose body is already in memory. */
async function writeBuffered(
  response: ServerResponse,
  result: Exclude<WebResponse, { readonly events: unknown } | { readonly stream: unknown }>,
  contentType: string,
): Promise<void> {
  const body = 'json' in result ? jsonBetween('', result.json, '\n') : result.bytes
  const isCompressed =
    body.length > uncompressedBytesMax &&
    /\bgzip\b/.test(response.req.headers['accept-encoding'] ?? '')
  const bytes = isCompressed ? await compressed(body, 'json' in result) : body
  response.writeHead(result.status ?? 200, {
    ...securityHeaders,
    'content-type': ('type' in result ? result.type : undefined) ?? contentType,
    'content-length': Buffer.byteLength(bytes),
    vary: 'accept-encoding',
    ...(isCompressed && { 'content-encoding': 'gzip' }),
    ...result.headers,
  })
  response.setTimeout(stallMsMax)
  response.end(bytes)
}

function jsonBetween(before: string, json: unknown, after: string): string | Buffer {
  return json instanceof EncodedJson
    ? Buffer.concat([Buffer.from(before), ...json.pieces, Buffer.from(after)])
    : `${before}${JSON.stringify(json ?? null)}${after}`
}

/** JSON gets the fastest level, because compressing records costs more than reading them. */
async function compressed(body: string | Uint8Array, isJson: boolean): Promise<Buffer> {
  // Each chunk of output is a round trip to the thread pool.
  const chunkSize = Math.max(uncompressedBytesMax, body.length >> 2)
  return promisify(gzip)(body, { level: isJson ? 1 : 4, chunkSize })
}

/** Writes a body as fast as the caller reads it. A failure closes the connection, since the status has been sent. */
async function writeStream(
  response: ServerResponse,
  { stream, headers }: Extract<WebResponse, { readonly stream: unknown }>,
  contentType: string,
): Promise<void> {
  response.writeHead(200, { ...securityHeaders, 'content-type': contentType, ...headers })
  response.setTimeout(stallMsMax)
  await pipeline(stream, response).catch(() => response.destroy())
}

/**
 * Starts a stream of server-sent events, and returns a function that sends one event. The connection is closed if the
 * client reads nothing for `stallMsMax`.
 */
function beginEvents(
  response: ServerResponse,
  signal: AbortSignal,
): (event: WebEvent) => Promise<void> {
  // Without `x-accel-buffering`, nginx buffers the response until it ends.
  const headers = { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' }
  response.writeHead(200, { ...securityHeaders, ...headers }).flushHeaders()
  return async ({ event, json, id }) => {
    const fields = `event: ${event}\n${id === undefined ? '' : `id: ${id}\n`}data: `
    if (signal.aborted || response.write(jsonBetween(fields, json, '\n\n'))) return
    const stallTimer = setTimeout(() => response.destroy(), stallMsMax)
    await once(response, 'drain', { signal }).catch(() => undefined)
    clearTimeout(stallTimer)
  }
}
