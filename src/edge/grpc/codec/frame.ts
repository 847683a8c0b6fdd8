/**
 * Encodes and decodes the envelopes around requests and responses: stream frames, and the results of unary calls. All
 * streams use the same field numbers, and so do all unary results, so one decoder serves every API.
 */
import { type ApiName, type Apis } from '../../../core/api/apis.ts'
import { type Outcome } from '../../../core/api/error-code.ts'
import { type Hello, hello, type HelloAnswer, helloAnswer } from '../../../core/api/hello.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { smallRequestBytesMax } from '../limits.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { shapeCodec } from '../mapping/shape-codec.ts'
import { type ServiceFile } from '../proto.ts'
import { readRejection, rejectionMessage } from './error-codec.ts'
import {
  intSize,
  messageSize,
  SizedMessage,
  type WireMessage,
  ProtobufReader,
  type ProtobufWriter,
} from './protobuf.ts'

/** The body of a client frame. A request stays encoded until it is admitted. `malformed` carries the decoding error. */
type CallBody =
  | { readonly type: 'hello'; readonly hello: Hello }
  | { readonly type: 'request'; readonly bytes: Buffer }
  | { readonly type: 'cancel' }
  | { readonly type: 'malformed'; readonly message: string }

/** A decoded client frame. */
export interface CallFrame {
  readonly correlationId: number
  readonly timeoutMs: number
  readonly body: CallBody
  /** Length of the frame, all of which stays in memory while any view into it exists. */
  readonly frameBytes: number
}

/** The body of a server frame. */
export type ResponseBody<A extends ApiName> =
  | { readonly type: 'hello'; readonly hello: HelloAnswer }
  | { readonly type: 'outcome'; readonly outcome: Outcome<Apis[A]['response']> }

/** A decoded server frame. */
export interface ResponseFrame<A extends ApiName> {
  readonly correlationId: number
  readonly body: ResponseBody<A>
}

const field = { correlationId: 1, timeoutMs: 2, hello: 3, content: 4, ending: 5 } as const
/** A frame has three fields. The rest of the limit is for fields of newer versions. */
const frameFieldCountMax = 64
const emptyBody: WireMessage = Buffer.alloc(0)

/** Encodes the frame that opens a stream. */
export function helloFrame(file: ServiceFile, hello: Hello): WireMessage {
  return frame({ correlationId: 0, field: field.hello, body: helloBytes(file, hello) })
}

export function requestFrame<A extends ApiName>(
  mapping: Mapping<A>,
  call: {
    readonly correlationId: number
    readonly timeoutMs: number
    readonly request: Apis[A]['request']
  },
): WireMessage {
  const { correlationId, timeoutMs } = call
  const body = mapping.requestMessage(call.request)
  return frame({ correlationId, timeoutMs: Math.ceil(timeoutMs), field: field.content, body })
}

/** Encodes a frame that cancels an in-flight request. */
export function cancelFrame(correlationId: number): WireMessage {
  return frame({ correlationId, field: field.ending, body: emptyBody })
}

/** Decodes a client frame. Throws `MalformedBytesError` only if the envelope itself is invalid. */
export function readCallFrame(file: ServiceFile, bytes: Buffer): CallFrame {
  const reader = new ProtobufReader(bytes)
  let correlationId = 0
  let timeoutMs = 0
  let bodyField = 0
  let body: Buffer | undefined
  let fieldCount = 0
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    fieldCount += 1
    if (fieldCount > frameFieldCountMax) throw new MalformedBytesError('a frame of too many fields')
    if (tag === 8) correlationId = reader.int()
    else if (tag === 16) timeoutMs = reader.int()
    else if (tag === 26 || tag === 34 || tag === 42) {
      bodyField = tag >> 3
      body = reader.bytes()
    } else reader.skip(tag)
  }
  const frameBytes = bytes.length
  return { correlationId, timeoutMs, body: readBody(file, bodyField, body), frameBytes }
}

/** Encodes the frame that accepts a Hello. */
export function helloResponseFrame(file: ServiceFile, response: HelloAnswer): WireMessage {
  return frame({ correlationId: 0, field: field.hello, body: helloResponseBytes(file, response) })
}

/** Encodes the response to a request, or its rejection. */
export function responseFrame<A extends ApiName>(
  mapping: Mapping<A>,
  correlationId: number,
  outcome: Outcome<Apis[A]['response']>,
): WireMessage {
  return outcome.ok
    ? frame({ correlationId, field: field.content, body: mapping.responseMessage(outcome.value) })
    : frame({ correlationId, field: field.ending, body: rejectionMessage(outcome) })
}

/** Decodes a server frame. */
export function readResponseFrame<A extends ApiName>(
  mapping: Mapping<A>,
  bytes: Buffer,
): ResponseFrame<A> {
  const reader = new ProtobufReader(bytes)
  let correlationId = 0
  let body: ResponseBody<A> | undefined
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) correlationId = reader.int()
    else if (tag === 26) {
      body = { type: 'hello', hello: readHelloResponse(mapping.file, reader.bytes()) }
    } else if (tag === 34) {
      const value = mapping.readResponse(reader.bytes())
      body = { type: 'outcome', outcome: { ok: true, value } }
    } else if (tag === 42) {
      body = { type: 'outcome', outcome: readRejection(reader.message()) }
    } else reader.skip(tag)
  }
  if (body === undefined) throw new MalformedBytesError('a frame without content')
  return { correlationId, body }
}

/** Encodes the result of a unary call: the response as field 1, or the rejection as field 2. */
export function outcomeMessage<A extends ApiName>(
  mapping: Mapping<A>,
  outcome: Outcome<Apis[A]['response']>,
): WireMessage {
  const body = outcome.ok ? mapping.responseMessage(outcome.value) : rejectionMessage(outcome)
  return new SizedMessage(messageSize(body.length), (writer) => {
    writer.message(outcome.ok ? 1 : 2, body)
  })
}

/** Decodes the result of a unary call. */
export function readOutcome<A extends ApiName>(
  mapping: Mapping<A>,
  bytes: Buffer,
): Outcome<Apis[A]['response']> {
  const reader = new ProtobufReader(bytes)
  let outcome: Outcome<Apis[A]['response']> | undefined
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 10) outcome = { ok: true, value: mapping.readResponse(reader.bytes()) }
    else if (tag === 18) outcome = readRejection(reader.message())
    else reader.skip(tag)
  }
  if (outcome === undefined) throw new MalformedBytesError('a response without content')
  return outcome
}

/** Encodes a Hello without an envelope, as the metadata of a unary call carries it. */
export function helloBytes(file: ServiceFile, value: Hello): Buffer {
  return shapeCodec(hello, file, 'Hello').write(value)
}

export function readHello(file: ServiceFile, bytes: Buffer): Hello {
  return shapeCodec(hello, file, 'Hello').read(smallRequest(bytes))
}

/** Encodes a Hello response without an envelope, as the metadata of a unary call carries it. */
export function helloResponseBytes(file: ServiceFile, response: HelloAnswer): Buffer {
  return shapeCodec(helloAnswer, file, 'HelloAnswer').write(response)
}

export function readHelloResponse(file: ServiceFile, bytes: Buffer): HelloAnswer {
  return shapeCodec(helloAnswer, file, 'HelloAnswer').read(bytes)
}

function frame(fields: {
  readonly correlationId: number
  readonly timeoutMs?: number
  readonly field: number
  readonly body: WireMessage
}): WireMessage {
  const { correlationId, timeoutMs = 0, body } = fields
  const length = intSize(correlationId) + intSize(timeoutMs) + messageSize(body.length)
  const write = (writer: ProtobufWriter): void => {
    writer.int(field.correlationId, correlationId)
    writer.int(field.timeoutMs, timeoutMs)
    writer.message(fields.field, body)
  }
  return new SizedMessage(length, write, body instanceof SizedMessage ? body.referencedBytes : 0)
}

function readBody(file: ServiceFile, bodyField: number, body: Buffer | undefined): CallBody {
  if (body === undefined) return { type: 'malformed', message: 'the frame has no content' }
  try {
    if (bodyField === field.hello) {
      return { type: 'hello', hello: readHello(file, body) }
    }
    if (bodyField === field.ending) return { type: 'cancel' }
    return { type: 'request', bytes: body }
  } catch (cause) {
    return { type: 'malformed', message: malformedMessage(cause) }
  }
}

/**
 * Returns `bytes` if the message is small enough to decode without counting its items. Throws `MalformedBytesError`
 * otherwise.
 */
export function smallRequest(bytes: Buffer): Buffer {
  if (bytes.length <= smallRequestBytesMax) return bytes
  throw new MalformedBytesError(`${bytes.length} bytes, and the limit is ${smallRequestBytesMax}`)
}

/** Returns the message of an error that invalid input caused in a decoder. Rethrows any other error. */
export function malformedMessage(cause: unknown): string {
  if (cause instanceof MalformedBytesError) return cause.message
  // protobufjs throws RangeError (index out of range) and plain Error (invalid wire type).
  if (cause instanceof RangeError) return cause.message
  if (cause instanceof Error && cause.name === 'Error') return cause.message
  throw cause
}
