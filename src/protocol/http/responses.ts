/**
 * Writes HTTP responses: JSON, bytes, streamed bodies and server-sent events. Every response gets the security headers,
 * and streams respect backpressure.
 */
import { once } from 'node:events'
import { type ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { type WebResponse, type WebEvent } from './routes.ts'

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

/** Writes a response whose body is already in memory. */
export async function writeBuffered(
  response: ServerResponse,
  result: Exclude<WebResponse, { readonly events: unknown } | { readonly stream: unknown }>,
  contentType: string,
): Promise<void> {
  const body = 'json' in result ? `${JSON.stringify(result.json ?? null)}\n` : result.bytes
  const isCompressed =
    body.length > uncompressedBytesMax &&
    /\bgzip\b/.test(response.req.headers['accept-encoding'] ?? '')
  const bytes = isCompressed ? await promisify(gzip)(body, { level: 4 }) : body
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

/** Writes a body as fast as the caller reads it. A failure closes the connection, since the status has been sent. */
export async function writeStream(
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
export function beginEvents(
  response: ServerResponse,
  signal: AbortSignal,
): (event: WebEvent) => Promise<void> {
  // Without `x-accel-buffering`, nginx buffers the response until it ends.
  const headers = { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' }
  response.writeHead(200, { ...securityHeaders, ...headers }).flushHeaders()
  return async ({ event, json, id }) => {
    const text = `event: ${event}\n${id === undefined ? '' : `id: ${id}\n`}data: ${JSON.stringify(json)}\n\n`
    if (signal.aborted || response.write(text)) return
    const stallTimer = setTimeout(() => response.destroy(), stallMsMax)
    await once(response, 'drain', { signal }).catch(() => undefined)
    clearTimeout(stallTimer)
  }
}
