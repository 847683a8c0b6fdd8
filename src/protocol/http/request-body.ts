/**
 * Reads and parses the bodies of HTTP requests within limits on size, nesting and items. `JSON.parse` builds an object for as few
 * as three bytes, so the text is measured first, and large bodies wait for a budget before they are read.
 */
import { type IncomingMessage } from 'node:http'
import { type ItemBudget } from '../listener/item-budget.ts'
import { type Schema, validate } from './core/json-schema.ts'
import { HttpError } from './routes.ts'

/** Maximum nesting of arrays and objects in a body. Schemas are embedded as strings and have their own limit. */
export const jsonDepthMax = 64

/** A client has this long to send its body. */
const bodyMsMax = 30_000
/** A body of at most this size does not wait for the budget. */
const smallBodyBytes = 16 * 1024
/** A JSON item takes at least a digit and a comma. */
const bytesPerItemMin = 2

/**
 * Reads the body and calls `use` with it. Until `use` finishes, a large body reserves the maximum number of items that
 * it could contain. Throws `HttpError` if the body exceeds `bytesMax`, without reading it if the request declares its
 * length.
 */
export async function withBody<T>(
  request: IncomingMessage,
  limits: { readonly bytesMax: number; readonly budget: ItemBudget; readonly signal: AbortSignal },
  use: (body: Uint8Array) => Promise<T>,
): Promise<T> {
  const { bytesMax, budget, signal } = limits
  const { 'content-length': length = 0, 'transfer-encoding': chunked } = request.headers
  if (Number(length) > bytesMax) throw tooLarge(bytesMax)
  const bytes = chunked === undefined ? Number(length) : bytesMax
  if (bytes <= smallBodyBytes) return use(await readBody(request, bytesMax))
  const count = Math.min(budget.requestCountMax, Math.ceil(bytes / bytesPerItemMin))
  const release = await budget.takeWhenAvailable(count)
  try {
    signal.throwIfAborted()
    return await use(await readBody(request, bytesMax))
  } finally {
    release()
  }
}

async function readBody(request: IncomingMessage, bytesMax: number): Promise<Uint8Array> {
  const chunks: Buffer[] = []
  let bytes = 0
  const timer = setTimeout(() => request.destroy(), bodyMsMax)
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      chunks.push(chunk as Buffer)
      bytes += (chunk as Buffer).length
      if (bytes > bytesMax) throw tooLarge(bytesMax)
    }
  } finally {
    clearTimeout(timer)
  }
  return Buffer.concat(chunks)
}

function tooLarge(bytesMax: number): HttpError {
  const message = `The body is larger than ${bytesMax} bytes: send a smaller request.`
  return new HttpError(413, 'BODY_TOO_LARGE', message)
}

/** Parses a body as JSON, skipping a byte order mark. Returns undefined for an empty body. Throws `HttpError`. */
export function jsonOf(body: Uint8Array, itemCountMax: number): unknown {
  if (body.length === 0) return undefined
  checkStructure(body, itemCountMax)
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body))
  } catch {
    // The parser's message would repeat a part of the body, which may be a password.
    throw new HttpError(400, 'INVALID_JSON', 'The body is not JSON in UTF-8.')
  }
}

/** Returns a query or body that matches the schema. Throws `HttpError`. */
export function validated<T>(schema: Schema<T>, value: unknown, what: string): T {
  const problem = validate(schema, value, what)
  if (problem === undefined) return value as T
  const message = `The ${problem}. /api/v1/openapi.json describes this API.`
  throw new HttpError(400, 'INVALID_ARGUMENT', message)
}

const [quote, backslash, comma, openArray, closeArray, openObject, closeObject] =
  Buffer.from('"\\,[]{}')

/** Counts array elements and object members; an empty array or object counts as one. Other errors are left to the parser. */
function checkStructure(body: Uint8Array, itemCountMax: number): void {
  let depth = 0
  let count = 0
  for (let at = 0; at < body.length; at++) {
    const byte = body[at]
    if (byte === quote) at = endOfString(body, at)
    else if (byte === closeArray || byte === closeObject) depth -= 1
    else if (byte === comma || byte === openArray || byte === openObject) {
      count += 1
      if (byte !== comma) depth += 1
      if (depth > jsonDepthMax) {
        const message = `The body is nested more than ${jsonDepthMax} levels deep: send nested data as a string.`
        throw new HttpError(400, 'INVALID_JSON', message)
      }
      if (count > itemCountMax) {
        const message = `The body has more than ${itemCountMax} array elements and object members: split it into smaller requests.`
        throw new HttpError(413, 'BODY_TOO_LARGE', message)
      }
    }
  }
}

/** The index of the quote that closes the string which opens at `start`. */
function endOfString(body: Uint8Array, start: number): number {
  let at = start + 1
  while (at < body.length && body[at] !== quote) at += body[at] === backslash ? 2 : 1
  return at
}
