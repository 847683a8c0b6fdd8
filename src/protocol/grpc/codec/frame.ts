/**
 * Encodes and decodes the envelopes around requests and responses: stream frames, and the results of unary calls. All
 * streams use the same field numbers, and so do all unary results, so one decoder serves every API.
 */
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type Hello, hello, type HelloAnswer, helloAnswer } from '../../core/api/hello.ts'
import { isTrackable, trackBuffer } from '../../../base/buffer-refcount.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { smallRequestBytesMax } from '../limits.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { shapeCodec } from '../mapping/shape-codec.ts'
import { type ServiceFile } from '../proto.ts'
import { readRejection, writeRejection } from './error-codec.ts'
import { cleared, intFieldsUpTo, ProtobufReader } from './protobuf-reader.ts'
import { startMessage } from './protobuf-writer.ts'
import { type WireMessage } from './wire-message.ts'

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
  /** All of the frame stays in memory while any view into it exists. */
  readonly frame: Buffer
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
const callInts = intFieldsUpTo(field.timeoutMs)
const responseInts = intFieldsUpTo(field.correlationId)

/** Encodes the frame that opens a stream. */
export function helloFrame(file: ServiceFile, hello: Hello): WireMessage {
  return frameOf(0, field.hello, helloBytes(file, hello))
}

export function requestFrame<A extends ApiName>(
  mapping: Mapping<A>,
  call: {
    readonly correlationId: number
    readonly timeoutMs: number
    readonly request: Apis[A]['request']
  },
): WireMessage {
  const writer = startMessage()
  writer.int(field.correlationId, call.correlationId)
  writer.int(field.timeoutMs, Math.ceil(call.timeoutMs))
  writer.message(field.content, mapping.writeRequest, call.request)
  return writer.finish()
}

/** Encodes a frame that cancels an in-flight request. */
export function cancelFrame(correlationId: number): WireMessage {
  return frameOf(correlationId, field.ending, new Uint8Array(0))
}

/** Decodes a client frame. Throws `MalformedBytesError` only if the envelope itself is invalid. */
export function readCallFrame(file: ServiceFile, bytes: Buffer): CallFrame {
  const reader = new ProtobufReader(bytes, frameFieldCountMax)
  const ints = cleared(callInts)
  let bodyField = 0
  let body: Buffer | undefined
  for (let number; (number = reader.next(ints)) !== 0;) {
    if (number < field.hello || number > field.ending) continue
    bodyField = number
    body = reader.bytes()
  }
  return {
    correlationId: ints[field.correlationId] ?? 0,
    timeoutMs: ints[field.timeoutMs] ?? 0,
    body: readBody(file, bodyField, body),
    frame: bytes,
  }
}

/** Encodes the frame that accepts a Hello. */
export function helloResponseFrame(file: ServiceFile, response: HelloAnswer): WireMessage {
  return frameOf(0, field.hello, helloResponseBytes(file, response))
}

/** Encodes the response to a request, or its rejection. */
export function responseFrame<A extends ApiName>(
  mapping: Mapping<A>,
  correlationId: number,
  outcome: Outcome<Apis[A]['response']>,
): WireMessage {
  const writer = startMessage()
  writer.int(field.correlationId, correlationId)
  if (outcome.ok) writer.message(field.content, mapping.writeResponse, outcome.value)
  else writer.message(field.ending, writeRejection, outcome)
  return writer.finish()
}

/** Decodes a server frame. */
export function readResponseFrame<A extends ApiName>(
  mapping: Mapping<A>,
  bytes: Buffer,
): ResponseFrame<A> {
  const reader = new ProtobufReader(bytes)
  const ints = cleared(responseInts)
  let body: ResponseBody<A> | undefined
  for (let number; (number = reader.next(ints)) !== 0;) {
    if (number === field.hello) {
      body = { type: 'hello', hello: readHelloResponse(mapping.file, reader.bytes()) }
    } else if (number === field.content) {
      const value = reader.message(mapping.readResponse)
      if (mapping.storedSlicesOf !== undefined && isTrackable(bytes))
        trackBuffer(bytes.buffer, mapping.storedSlicesOf(value))
      body = { type: 'outcome', outcome: { ok: true, value } }
    } else if (number === field.ending) {
      body = { type: 'outcome', outcome: reader.message(readRejection) }
    }
  }
  if (body === undefined) throw new MalformedBytesError('a frame without content')
  return { correlationId: ints[field.correlationId] ?? 0, body }
}

/** Encodes the result of a unary call: the response as field 1, or the rejection as field 2. */
export function outcomeMessage<A extends ApiName>(
  mapping: Mapping<A>,
  outcome: Outcome<Apis[A]['response']>,
): WireMessage {
  const writer = startMessage()
  if (outcome.ok) writer.message(1, mapping.writeResponse, outcome.value)
  else writer.message(2, writeRejection, outcome)
  return writer.finish()
}

/** Decodes the result of a unary call. */
export function readOutcome<A extends ApiName>(
  mapping: Mapping<A>,
  bytes: Buffer,
): Outcome<Apis[A]['response']> {
  const reader = new ProtobufReader(bytes)
  const ints = intFieldsUpTo(0)
  let outcome: Outcome<Apis[A]['response']> | undefined
  for (let number; (number = reader.next(ints)) !== 0;) {
    if (number === 1) outcome = { ok: true, value: reader.message(mapping.readResponse) }
    else if (number === 2) outcome = reader.message(readRejection)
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

function frameOf(correlationId: number, bodyField: number, body: Uint8Array): WireMessage {
  const writer = startMessage()
  writer.int(field.correlationId, correlationId)
  writer.bytes(bodyField, body)
  return writer.finish()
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
