/** Encodes requests as Kafka protocol frames, and applies the mutations that make them malformed. */
import { concatBytes } from '../../src/base/bytes.ts'
import { setInt16, setInt32 } from '../../src/base/big-endian.ts'
import { type Random } from '../../src/base/random.ts'
import { type KafkaApi } from '../../src/protocol/kafka/core/apis/plan.ts'
import { codecOf, isFlexible } from '../../src/protocol/kafka/core/codecs.ts'
import { WireWriter } from '../../src/protocol/kafka/core/writer.ts'
import { type RequestGenerator } from './request-generator.ts'

/** The API, version and correlation ID of a request. */
export interface RequestHeader {
  readonly api: KafkaApi
  readonly version: number
  readonly number: number
}

/** An encoded frame, including its length prefix. */
export interface Frame extends RequestHeader {
  readonly mutation: Mutation
  readonly bytes: Uint8Array
}

interface MutationContext {
  readonly random: Random
  readonly requests: RequestGenerator
}

const lengthBytes = 4
/** The size of the API key, the API version and the correlation ID. */
const headerBytes = 8
const edgeValues = [0x7fffffff, -1, -2, 0x10000, 1]

/** Each mutation takes a valid frame without its length prefix, and returns the bytes to send instead. */
const mutations = {
  none: (frame) => framed(frame),
  /** The request is well-formed, but its numbers are extreme values. */
  values: (frame) => framed(frame),
  cut: (frame, { random }) => framed(frame.subarray(0, random.below(frame.length))),
  lengthened: (frame, { random, requests }) =>
    framed(concatBytes([frame, requests.bytes(1 + random.below(40))])),
  'length prefix too small': (frame, { random }) => framed(frame, -1 - random.below(frame.length)),
  'length prefix too large': (frame, { random }) => framed(frame, 1 + random.below(1000)),
  'a corrupt length field': (frame, { random }) => {
    const number = edgeValues[random.below(edgeValues.length)] ?? 0
    if (frame.length < headerBytes + 4) return framed(frame)
    setInt32(frame, headerBytes + random.below(frame.length - headerBytes - 3), number)
    return framed(frame)
  },
  'a huge varint count': (frame, { random }) => {
    const at = headerBytes + random.below(frame.length - headerBytes)
    const huge = Uint8Array.of(0xff, 0xff, 0xff, 0xff, random.below(16))
    return framed(concatBytes([frame.subarray(0, at), huge, frame.subarray(at + 1)]))
  },
  /** A flexible request ends with the count of its tagged fields. */
  'wrong tags': (frame, { random, requests }) => {
    const tags = Uint8Array.of(random.below(70), random.below(4), random.below(20))
    return framed(concatBytes([frame.subarray(0, -1), tags, requests.bytes(random.below(20))]))
  },
  'random bytes': (frame, { random }) => {
    for (let count = 1 + random.below(6); count > 0; count--)
      frame[headerBytes + random.below(frame.length - headerBytes)] = random.below(256)
    return framed(frame)
  },
  'a wrong header': (frame, { random, requests }) => {
    frame.set(requests.bytes(1 + random.below(12)).subarray(0, frame.length), random.below(2))
    return framed(frame)
  },
  'an unknown version': (frame, { random }) => {
    setInt16(frame, 2, [-1, 32_767, 20, 99][random.below(4)] ?? 0)
    return framed(frame)
  },
  noise: (frame, { requests }) => requests.bytes(frame.length),
} satisfies Record<string, (frame: Uint8Array, context: MutationContext) => Uint8Array>

/** The name of a mutation. */
export type Mutation = keyof typeof mutations

export const mutationNames = Object.keys(mutations) as readonly Mutation[]

/** Builds a random request of the given API and version, and applies the mutation to its frame. */
export function breakFrame(
  header: RequestHeader,
  mutation: Mutation,
  context: MutationContext,
): Frame {
  const { api, version, number } = header
  const { schema } = api
  const to = new WireWriter()
  to.int16(schema.key)
  to.int16(version)
  to.int32(number)
  to.text('broken', false)
  if (isFlexible(schema, version)) to.uvarint(0)
  const request = context.requests.generate(schema.request, mutation === 'values')
  codecOf(schema, schema.request, version).write(to, request as never)
  const bytes = mutations[mutation](concatBytes(to.finish()), context)
  return { ...header, mutation, bytes }
}

/** Adds the length prefix, which is wrong by `lengthError` bytes. */
function framed(frame: Uint8Array, lengthError = 0): Uint8Array {
  const bytes = new Uint8Array(lengthBytes + frame.length)
  setInt32(bytes, 0, frame.length + lengthError)
  bytes.set(frame, lengthBytes)
  return bytes
}

/** Returns the versions of an API that brokers support. */
export function versionsOf({ schema, versions }: KafkaApi): readonly number[] {
  const [min = '', max = min] = (versions ?? schema.versions).split('-')
  return Array.from({ length: Number(max) - Number(min) + 1 }, (_, index) => Number(min) + index)
}
