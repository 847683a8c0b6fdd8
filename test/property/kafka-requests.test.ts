/**
 * Properties of the Kafka protocol layer under arbitrary input. Decoding any bytes gives a request or
 * `MalformedBytesError`, and planning the response never throws. Any other exception would crash the process.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { concatBytes, MalformedBytesError } from '../../src/base/bytes.ts'
import { nodeId, topicId } from '../../src/base/id.ts'
import { type ErrorCode, errorCodes, reject } from '../../src/protocol/core/api/error-code.ts'
import { operationOf } from '../../src/protocol/core/api/apis.ts'
import { ResumingProducers } from '../../src/protocol/kafka/core/apis/resuming-producers.ts'
import { codecOf } from '../../src/protocol/kafka/core/codecs.ts'
import { FetchSessions } from '../../src/protocol/kafka/core/apis/fetch-sessions.ts'
import {
  type KafkaApi,
  type Step,
  ConnectionState,
} from '../../src/protocol/kafka/core/apis/plan.ts'
import { kafkaApis } from '../../src/protocol/kafka/core/apis/table.ts'
import { errorNumbers } from '../../src/protocol/kafka/core/error-numbers.ts'
import { WireReader } from '../../src/protocol/kafka/core/reader.ts'
import { systemPasswords } from '../../src/host/system/security/system-passwords.ts'
import { type Field, type Fields, type ScalarName } from '../../src/protocol/kafka/core/schema.ts'
import { WireWriter } from '../../src/protocol/kafka/core/writer.ts'
import { completeAll } from '../unit/protocol/kafka/core/run-plan.ts'
import { runsPerApi } from '../tuning/run-count.ts'

const known = topicId('B'.repeat(22))
const names = fc.constantFrom('orders', 'nowhere', '', '__consumer_offsets', '../x', 'é\u0000')

const scalars: Readonly<Record<ScalarName, fc.Arbitrary<unknown>>> = {
  bool: fc.boolean(),
  int8: fc.integer({ min: -128, max: 127 }),
  int16: fc.integer({ min: -32_768, max: 32_767 }),
  uint16: fc.integer({ min: 0, max: 65_535 }),
  int32: fc.oneof(fc.integer({ min: -3, max: 3 }), fc.integer()),
  int64: fc.oneof(fc.integer({ min: -6, max: 6 }), fc.maxSafeInteger()),
  float64: fc.double(),
  string: names,
  uuid: fc.constantFrom('A'.repeat(22), known, 'C'.repeat(21) + 'A'),
  bytes: fc.uint8Array({ maxLength: 8 }),
  records: fc.uint8Array({ maxLength: 80 }),
}

function arbitraryOf(fields: Fields): fc.Arbitrary<Record<string, unknown>> {
  return fc.record(
    Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, fieldOf(field)])),
  )
}

function fieldOf(field: Field): fc.Arbitrary<unknown> {
  if ('each' in field) return orNull(field, fc.array(arbitraryOf(field.each), { maxLength: 3 }))
  if ('fields' in field) return orNull(field, arbitraryOf(field.fields))
  const [type, , options] = field
  const isList = type.startsWith('[]')
  const scalar = scalars[(isList ? type.slice(2) : type) as ScalarName]
  return orNull(options, isList ? fc.array(scalar, { maxLength: 3 }) : scalar)
}

function orNull(
  options: { readonly nullable?: string } | undefined,
  value: fc.Arbitrary<unknown>,
): fc.Arbitrary<unknown> {
  return options?.nullable === undefined ? value : fc.option(value, { freq: 4 })
}

function versionsOf({ schema, versions }: KafkaApi): fc.Arbitrary<number> {
  const [min = '', max = min] = (versions ?? schema.versions).split('-')
  return fc.integer({ min: Number(min), max: Number(max) })
}

/** Returns the request as a broker decodes it, without the fields that the version lacks. */
function received({ schema }: KafkaApi, version: number, request: unknown): unknown {
  const codec = codecOf(schema, schema.request, version)
  const to = new WireWriter()
  codec.write(to, request as never)
  return codec.read(new WireReader(concatBytes(to.finish())))
}

/** Executes the plan of a request on a node that rejects every operation with `code`. */
function respondTo(
  api: KafkaApi,
  version: number,
  request: unknown,
  code: ErrorCode = 'NOT_READY',
): Step<unknown> {
  let step = api.plan(request as never, {
    version,
    nodeId: nodeId(1),
    topics: {
      idOf: (name) => (name === 'orders' ? known : undefined),
      nameOf: (id) => (id === known ? 'orders' : undefined),
      partitionCountOf: (name) => (name === 'orders' ? 3 : 0),
    },
    sessions: new FetchSessions(),
    connectionState: new ConnectionState(),
    resumingProducers: new ResumingProducers(),
    responseBytesMax: () => 1 << 20,
    digests: systemPasswords,
    wallMs: () => 0,
    served: [],
  })
  while ('next' in step) {
    if ('operations' in step) {
      completeAll(step, reject(code, 'no'))
      step = step.next()
      continue
    }
    const next: (outcome: never) => Step<unknown> = step.next
    step = next(reject(code, 'no') as never)
  }
  return step
}

test.each(kafkaApis.map((api) => [api.schema.name, api] as const))(
  '%s: any request can be planned, and its error response can be encoded',
  async (_, api) => {
    const { schema } = api
    const anyRequest = fc.tuple(versionsOf(api), arbitraryOf(schema.request))
    await fc.assert(
      fc.property(anyRequest, ([version, request]) => {
        const step = respondTo(api, version, received(api, version, request))
        if (!('response' in step)) return
        codecOf(schema, schema.response, version).write(new WireWriter(), step.response as object)
      }),
      runsPerApi,
    )
  },
)

/** The tables below give the first request version that knows an error code, or `never` if no version does. */
const never = Infinity
const fencedFrom: Readonly<Record<string, number>> = {
  InitProducerId: 4,
  AddPartitionsToTxn: 2,
  AddOffsetsToTxn: 2,
  EndTxn: 2,
  TxnOffsetCommit: never,
  Produce: never,
}
const topicIdsFrom: Readonly<Record<string, number>> = {
  Produce: 13,
  Fetch: 13,
  OffsetCommit: 10,
  ListOffsets: never,
  DeleteRecords: never,
  OffsetForLeaderEpoch: never,
  TxnOffsetCommit: never,
}
const staleMembersFrom: Readonly<Record<string, number>> = {
  OffsetCommit: 9,
  TxnOffsetCommit: never,
}

/**
 * Partition, disk and controller errors, which a client treats as fatal when a coordinator returns them. A coordinator
 * that cannot serve a request must return COORDINATOR_NOT_AVAILABLE (15) or NOT_COORDINATOR (16) instead.
 */
const nonCoordinatorErrors = [2, 5, 6, 7, 8, 19, 20, 41, 55, 56, 74, 75, 95, 98]

function unknownNumbers({ schema: { name }, needs }: KafkaApi, version: number): readonly number[] {
  const isCoordinatorApi = needs.some((api) => {
    const { service, handledBy } = operationOf(api)
    if (handledBy === 'partition-leader') return false
    return service === 'Groups' || service === 'Transactions' || api === 'init-producer-id'
  })
  return [
    ...(version < (fencedFrom[name] ?? 0) ? [errorNumbers.PRODUCER_FENCED] : []),
    ...(version < (topicIdsFrom[name] ?? 0) ? [100, 103] : []),
    ...(version < (staleMembersFrom[name] ?? 0) ? [errorNumbers.STALE_MEMBER_EPOCH] : []),
    ...(isCoordinatorApi ? nonCoordinatorErrors : []),
  ]
}

/** Collects the error codes anywhere in a response. */
function numbersIn(response: unknown): readonly number[] {
  if (typeof response !== 'object' || response === null) return []
  return Object.entries(response).flatMap(([name, value]: [string, unknown]) =>
    /errorCode$/i.test(name) && typeof value === 'number' ? [value] : numbersIn(value),
  )
}

test.each(kafkaApis.map((api) => [api.schema.name, api] as const))(
  '%s: a response has only error codes that clients of its version know',
  async (_, api) => {
    const anyRequest = fc.tuple(versionsOf(api), arbitraryOf(api.schema.request))
    await fc.assert(
      fc.property(anyRequest, fc.constantFrom(...errorCodes), ([version, request], code) => {
        const step = respondTo(api, version, received(api, version, request), code)
        const unknown = unknownNumbers(api, version)
        const numbers = numbersIn(step)
        // Kafka, too, skips the other partitions of a transaction if one of them does not exist.
        const isSkipped = (number: number): boolean =>
          api.schema.name === 'AddPartitionsToTxn' &&
          number === errorNumbers.OPERATION_NOT_ATTEMPTED &&
          numbers.includes(errorNumbers.UNKNOWN_TOPIC_OR_PARTITION)
        return !numbers.some((number) => unknown.includes(number) && !isSkipped(number))
      }),
      { numRuns: 2000 },
    )
  },
)

test.each(kafkaApis.map((api) => [api.schema.name, api] as const))(
  '%s: corrupt bytes either decode or are rejected as malformed',
  async (_, api) => {
    const { schema } = api
    const corruption = fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 }), fc.nat({ max: 3 }))
    await fc.assert(
      fc.property(
        fc.tuple(versionsOf(api), arbitraryOf(schema.request), corruption),
        ([version, request, [position, value, truncatedBytes]]) => {
          const codec = codecOf(schema, schema.request, version)
          const to = new WireWriter()
          codec.write(to, request as never)
          const bytes = concatBytes(to.finish())
          if (bytes.length > 0) bytes[position % bytes.length] = value
          try {
            const read = codec.read(
              new WireReader(bytes.subarray(0, bytes.length - truncatedBytes)),
            )
            respondTo(api, version, read)
          } catch (cause) {
            expect(cause).toBeInstanceOf(MalformedBytesError)
          }
        },
      ),
      runsPerApi,
    )
  },
)
