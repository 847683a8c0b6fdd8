/**
 * The table of the gRPC mappings of all operations. An operation without a custom entry gets the mapping derived from
 * its shapes.
 */
import { type ApiName } from '../../core/api/apis.ts'
import { apiNames } from '../../core/api/operations.ts'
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

const replicaFetch = serviceMethod('replica-fetch', { kind: 'stream', method: 'Fetch' })

/**
 * Operations that have a hand-written codec because they carry records, or that use a stream or a different method
 * name.
 */
const customMappings: Partial<Mappings> = {
  produce: {
    ...serviceMethod('produce', { kind: 'stream' }),
    writeRequest: writeProduceRequest,
    readRequest: readProduceRequest,
    writeResponse: writeProduceResponse,
    readResponse: readProduceResponse,
  },
  fetch: {
    ...serviceMethod('fetch', { kind: 'stream' }),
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
  'share-fetch': mapShapes('share-fetch', { kind: 'stream' }),
  'save-share-state': mapShapes('save-share-state', { kind: 'stream' }),
  'quorum-fetch': mapShapes('quorum-fetch', { method: 'Fetch', kind: 'stream' }),
  'broker-heartbeat': mapShapes('broker-heartbeat', { method: 'Heartbeat', kind: 'stream' }),
  'add-partitions-to-transaction': mapShapes('add-partitions-to-transaction', {
    streamMethod: 'StreamAddPartitionsToTransaction',
  }),
  'end-transaction': mapShapes('end-transaction', { streamMethod: 'StreamEndTransaction' }),
  'write-transaction-markers': mapShapes('write-transaction-markers', {
    streamMethod: 'StreamWriteTransactionMarkers',
  }),
  'probe-broker': mapShapes('probe-broker', { streamMethod: 'StreamProbeBroker' }),
  'report-health': mapShapes('report-health', { streamMethod: 'StreamReportHealth' }),
  metadata: mapShapes('metadata', { method: 'DescribeMetadata' }),
}

export const mappings = Object.fromEntries(
  apiNames.map((api) => [api, customMappings[api] ?? mapShapes(api)]),
) as unknown as Mappings
