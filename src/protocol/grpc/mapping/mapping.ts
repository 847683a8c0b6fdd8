/**
 * Defines `Mapping`, which ties a `protocol/core/api` operation to its gRPC method and codecs, and derives the default mapping
 * from the operation's shapes.
 */
import { type ApiName, type Apis, apis, operationOf } from '../../core/api/apis.ts'
import { type Kind } from '../../core/api/shape.ts'
import { type ReadFields } from '../codec/protobuf-reader.ts'
import { type WriteFields } from '../codec/protobuf-writer.ts'
import { fileOf, type ServiceFile } from '../proto.ts'
import { type CountItems, itemCounterOf } from '../server/request-items.ts'
import { shapeCodec } from './shape-codec.ts'

/** The method and codecs of one operation. The readers throw `MalformedBytesError`. */
export interface Mapping<A extends ApiName> extends ServiceMethod {
  readonly writeRequest: WriteFields<Apis[A]['request']>
  readonly readRequest: (bytes: Buffer) => Apis[A]['request']
  readonly writeResponse: WriteFields<Apis[A]['response']>
  readonly readResponse: ReadFields<Apis[A]['response']>
  /** Returns every view into a response, if the receiver appends them to logs, which later release them. */
  readonly storedSlicesOf?: (response: Apis[A]['response']) => readonly Uint8Array[]
}

/** The gRPC method that serves an operation. */
export interface ServiceMethod {
  readonly file: ServiceFile
  /** Fully qualified name of the service. */
  readonly service: string
  /** Checks an encoded request against the item limit. */
  readonly countItems: CountItems
  /** True if only nodes call the method. */
  readonly isInternal: boolean
  /** Name of the method in its service. */
  readonly method: string
  /** Whether requests share one stream or are separate unary calls. */
  readonly kind: 'stream' | 'unary'
  /** A streaming equivalent of a unary method. The SDK and the nodes use it, and other clients may use either. */
  readonly streamMethod?: string
}

/** Returns the gRPC method of an operation. */
export function serviceMethod(api: ApiName): ServiceMethod {
  const { service, method = wireNameOf(api), stream } = operationOf(api)
  const file = fileOf(service)
  return {
    file,
    service: `sluice.v1.${service}`,
    method,
    kind: stream === 'only' ? 'stream' : 'unary',
    ...(stream === 'also' && { streamMethod: `Stream${method}` }),
    countItems: itemCounterOf(file, `${wireNameOf(api)}Request`),
    isInternal: service === 'Replication' || service === 'Quorum' || service === 'Controller',
  }
}

/** Derives a mapping from the operation's shapes and its protobuf messages, which are loaded on first use. */
export function mapShapes<A extends ApiName>(api: A): Mapping<A> {
  const method = serviceMethod(api)
  const { request, response } = apis[api]
  const codecOf = <T>(kind: Kind, suffix: 'Request' | 'Response') =>
    once(() => shapeCodec(kind as Kind<T>, method.file, `${wireNameOf(api)}${suffix}`))
  const requests = codecOf<Apis[A]['request']>(request, 'Request')
  const responses = codecOf<Apis[A]['response']>(response, 'Response')
  return {
    ...method,
    writeRequest: (writer, value) => {
      writer.encoded(requests().write(value))
    },
    readRequest: (bytes) => requests().read(bytes),
    writeResponse: (writer, value) => {
      writer.encoded(responses().write(value))
    },
    readResponse: (reader) => responses().read(reader.rest()),
  }
}

function wireNameOf(api: ApiName): string {
  return api.replace(/(?:^|-)([a-z])/g, (_, first: string) => first.toUpperCase())
}

function once<T>(create: () => T): () => T {
  let cached: { readonly value: T } | undefined
  return () => {
    cached ??= { value: create() }
    return cached.value
  }
}
