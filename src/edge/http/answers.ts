/** Writes HTTP responses: JSON, bytes, or server-sent events as fast as the caller takes them. */
import { once } from 'node:events'
import { type ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { type WebAnswer, type WebEvent } from './routes.ts'

/** A client has this long to read the next part of a response. */
const stallMsMax = 30_000
/** Larger answers are compressed for callers that take it. */
const plainBytesMax = 16 * 1024

/** No answer may be framed, embedded, taken for another type or kept; a page runs only its own files. */
const guardHeaders = {
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
}

/** Writes an answer that has an end. */
export async function writeWhole(
  response: ServerResponse,
  answer: Exclude<WebAnswer, { readonly events: unknown } | { readonly stream: unknown }>,
  contentType: string,
): Promise<void> {
  const plain = 'json' in answer ? `${JSON.stringify(answer.json ?? null)}\n` : answer.bytes
  const isPacked =
    plain.length > plainBytesMax && /\bgzip\b/.test(response.req.headers['accept-encoding'] ?? '')
  const bytes = isPacked ? await promisify(gzip)(plain, { level: 4 }) : plain
  response.writeHead(answer.status ?? 200, {
    ...guardHeaders,
    'content-type': ('type' in answer ? answer.type : undefined) ?? contentType,
    'content-length': Buffer.byteLength(bytes),
    vary: 'accept-encoding',
    ...(isPacked && { 'content-encoding': 'gzip' }),
    ...answer.headers,
  })
  response.setTimeout(stallMsMax)
  response.end(bytes)
}

/** Writes a body as fast as the caller reads it. A failure closes the connection, since the status has been sent. */
export async function writeStream(
  response: ServerResponse,
  { stream, headers }: Extract<WebAnswer, { readonly stream: unknown }>,
  contentType: string,
): Promise<void> {
  response.writeHead(200, { ...guardHeaders, 'content-type': contentType, ...headers })
  response.setTimeout(stallMsMax)
  await pipeline(stream, response).catch(() => response.destroy())
}

/** Begins a stream of events, and returns what sends one. A caller that takes nothing for `stallMsMax` loses its connection. */
export function beginEvents(
  response: ServerResponse,
  signal: AbortSignal,
): (event: WebEvent) => Promise<void> {
  // nginx holds an answer back until it has ended, unless it is told so.
  const headers = { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' }
  response.writeHead(200, { ...guardHeaders, ...headers }).flushHeaders()
  return async ({ event, json, id }) => {
    const text = `event: ${event}\n${id === undefined ? '' : `id: ${id}\n`}data: ${JSON.stringify(json)}\n\n`
    if (signal.aborted || response.write(text)) return
    const late = setTimeout(() => response.destroy(), stallMsMax)
    await once(response, 'drain', { signal }).catch(() => undefined)
    clearTimeout(late)
  }
}
