/** The input and output types of the load generator processes. Both are passed as JSON. */
import { type Percentiles } from './histogram.ts'

/** The workload that a load generator runs on its topic. */
export type Work =
  /** Produces unthrottled. `send-many` sends chunks, and `send` creates one promise per record. */
  | {
      readonly type: 'produce'
      readonly recordBytes: number
      readonly call: 'send-many' | 'send'
      readonly batchBytesMax?: number
      readonly lingerMs?: number
    }
  /** Produces in an open loop at a fixed rate. Latency is measured from the time a record was due. */
  | {
      readonly type: 'rate'
      readonly recordBytes: number
      readonly recordsPerSecond: number
      /** The number of distinct keys. If absent, records have no key. */
      readonly keyCount?: number
    }
  /** Consumes the topic from its beginning, and reads the length and the first byte of every value. */
  | {
      readonly type: 'consume'
      readonly recordBytes: number
      readonly recordCount: number
      /** The number of concurrent consumers, each of which reads all records. Default 1. */
      readonly consumerCount?: number
    }
  /** Sends one record at a time, and waits until it is acknowledged and consumed. */
  | { readonly type: 'end-to-end'; readonly recordBytes: number; readonly recordCount: number }
  /** Runs producers that each wait for a chunk of records before they write the next. */
  | {
      readonly type: 'chunks'
      readonly recordBytes: number
      readonly chunkCount: number
      readonly producerCount: number
      readonly isTransactional: boolean
    }
  /** Runs the workers of a share group until they have received `recordCount` records. */
  | {
      readonly type: 'queue'
      readonly recordBytes: number
      readonly recordCount: number
      readonly workerCount: number
    }
  /** Keeps many idle clients connected and measures the memory of the first broker. */
  | { readonly type: 'connect'; readonly recordBytes: 0; readonly connectionCount: number }

/** The input of a load generator. */
export interface LoadSpec {
  readonly bootstrap: string
  /** The CA certificate of a TLS listener, as PEM. */
  readonly ca?: string
  readonly topic: string
  readonly work: Work
  readonly warmUpSeconds: number
  readonly seconds: number
  /** The processes whose CPU time is measured during the window. */
  readonly brokerPids: readonly number[]
}

/** The measurements of a load generator after its warm-up. */
export interface LoadResult {
  readonly recordsPerSecond: number
  readonly seconds: number
  readonly clientCpuSeconds: number
  readonly brokerCpuSeconds: number
  readonly clientRssMiB: number
  /** The RSS of the first broker at the end of the measurement window. */
  readonly brokerRssMiB: number
  readonly latency?: Percentiles
  /** Latency counts in power-of-two buckets of milliseconds. */
  readonly histogram?: readonly { readonly atMostMs: number; readonly count: number }[]
}
