/**
 * The table of the gRPC mappings of all operations. An operation without a custom entry gets the mapping derived from
 * its shapes.
 */
import { type ApiName, apiNames } from '../../core/api/apis.ts'
import {
  writeFetchRequest,
  writeFetchResponse,
  readFetchRequest,
  readFetchResponse,
} from '../codec/fetch-codec.ts'
import {
  writeProduceRequest,
  writeProduceResponse,
  readProduceRequest,
  readProduceResponse,
} from '../codec/produce-codec.ts'
import {
  readReplicaFetchRequest,
  readReplicaFetchResponse,
  writeReplicaFetchRequest,
  writeReplicaFetchResponse,
  replicatedSlicesOf,
  shortRequestItemCount,
} from '../codec/replica-fetch-codec.ts'
import { type Mapping, mapShapes, serviceMethod } from './mapping.ts'

type Mappings = { readonly [A in ApiName]: Mapping<A> }

const replicaFetch = serviceMethod('replica-fetch')

/** Operations that have a hand-written codec because they carry records. */
const customMappings: Partial<Mappings> = {
  produce: {
    ...serviceMethod('produce'),
    writeRequest: writeProduceRequest,
    readRequest: readProduceRequest,
    writeResponse: writeProduceResponse,
    readResponse: readProduceResponse,
  },
  fetch: {
    ...serviceMethod('fetch'),
    writeRequest: writeFetchRequest,
    readRequest: readFetchRequest,
    writeResponse: writeFetchResponse,
    readResponse: readFetchResponse,
  },
  'replica-fetch': {
    ...replicaFetch,
    countItems: (bytes, countMax) =>
      shortRequestItemCount(bytes) ?? replicaFetch.countItems(bytes, countMax),
    writeRequest: writeReplicaFetchRequest,
    readRequest: readReplicaFetchRequest,
    writeResponse: writeReplicaFetchResponse,
    readResponse: readReplicaFetchResponse,
    storedSlicesOf: replicatedSlicesOf,
  },
}

export const mappings = Object.fromEntries(
  apiNames.map((api) => [api, customMappings[api] ?? mapShapes(api)]),
) as unknown as Mappings
