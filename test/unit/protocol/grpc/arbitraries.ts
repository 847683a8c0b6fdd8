/**
 * fast-check generators for the request and response of every operation, derived from their shapes. Optional fields are
 * randomly present or absent.
 */
import * as fc from 'fast-check'
import { uuidFromBytes } from '../../../../src/base/uuid.ts'
import { type ApiName, type Apis, apis } from '../../../../src/protocol/core/api/apis.ts'
import { errorCodes } from '../../../../src/protocol/core/api/error-code.ts'
import { hello as helloShape, type Hello } from '../../../../src/protocol/core/api/hello.ts'
import { type Fields, type Kind } from '../../../../src/protocol/core/api/shape.ts'
import { fetchBytesMax } from '../../../../src/protocol/grpc/limits.ts'

const text = fc.string({ unit: 'grapheme', maxLength: 20 })
const bytes = fc.uint8Array({ maxLength: 300 })
const code = fc.constantFrom(...errorCodes)
const int32Max = 0x7fffffff

/** Fields whose wire encoding allows fewer values than their kind does. */
const narrower: Readonly<Record<string, fc.Arbitrary<unknown>>> = {
  bytesMax: fc.nat(fetchBytesMax),
  waitMsMax: fc.nat(0xffff),
  transactionalId: fc.string({ unit: 'grapheme', minLength: 1, maxLength: 20 }),
}

function record(fields: Fields): fc.Arbitrary<object> {
  const sent = Object.entries(fields).filter(([, kind]) => !('isKafkaOnly' in kind))
  const model = sent.map(([name, kind]) => [name, narrower[name] ?? arbitraryOf(kind)] as const)
  const requiredKeys = sent.filter(([, kind]) => !('isOptional' in kind)).map(([name]) => name)
  return fc.record(Object.fromEntries(model), { requiredKeys })
}

function arbitraryOf(kind: Kind): fc.Arbitrary<unknown> {
  switch (kind.is) {
    case 'text':
      return text
    case 'flag':
      return 'isOptional' in kind ? fc.constant(true) : fc.boolean()
    case 'mark':
      return fc.constant(true)
    case 'exactly':
      return fc.constant(kind.value)
    case 'bytes':
    case 'own-bytes':
      return bytes
    case 'records': // As the decoders return them: one slice or none.
      return bytes.map((slice) => (slice.length === 0 ? [] : [slice]))
    case 'real':
      return fc.double({ min: 0, noNaN: true })
    case 'number': {
      const { min, max } = kind
      const small = fc.integer({ min: Math.max(min, -int32Max), max: Math.min(max, int32Max) })
      return kind.what === 'an offset' ? fc.oneof(fc.nat(200), fc.maxSafeNat()) : small
    }
    case 'id':
      return fc.uint8Array({ minLength: 16, maxLength: 16 }).map(uuidFromBytes)
    case 'error':
      return fc.record({ code, message: text })
    case 'error-code':
      return code
    case 'word':
      return fc.constantFrom(...kind.words)
    case 'list':
      return fc.array(arbitraryOf(kind.of), {
        minLength: kind.isSome === true ? 1 : 0,
        maxLength: 4,
      })
    case 'dictionary':
      return fc.dictionary(text, arbitraryOf(kind.of), { noNullPrototype: true, maxKeys: 3 })
    case 'either':
      return fc.oneof(...kind.kinds.map(arbitraryOf))
    case 'shape':
      return record(kind.fields)
  }
}

/** A Hello of a broker, a controller or a client. */
export const hello = arbitraryOf(helloShape) as fc.Arbitrary<Hello>

interface Arbitraries<A extends ApiName> {
  readonly request: fc.Arbitrary<Apis[A]['request']>
  readonly response: fc.Arbitrary<Apis[A]['response']>
}

/** Arbitrary values of every operation. */
export const arbitraries = Object.fromEntries(
  Object.entries(apis).map(([api, { request, response }]) => [
    api,
    { request: arbitraryOf(request), response: arbitraryOf(response) },
  ]),
) as unknown as { readonly [A in ApiName]: Arbitraries<A> }
