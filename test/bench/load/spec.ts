/** The orders that a load process gets on its command line, and the result that it prints: plain JSON both ways. */
import { type Percentiles } from './histogram.ts'

/** The work of a load process on its topic. */
export type Work =
  /** As fast as it goes: `send-many` hands over chunks, `send` takes a promise a record. */
  | {
      readonly type: 'produce'
      readonly recordBytes: number
      readonly call: 'send-many' | 'send'
      readonly batchBytesMax?: number
      readonly lingerMs?: number
    }
  /** Open loop at a fixed rate; latency counts from the time a record was due. */
  | {
      readonly type: 'rate'
      readonly recordBytes: number
      readonly recordsPerSecond: number
      /** Number of different keys; absent: records without keys. */
      readonly keyCount?: number
    }
  /** Reads the topic from its beginning; the length of every value and its first byte are read. */
  | {
      readonly type: 'consume'
      readonly recordBytes: number
      readonly recordCount: number
      /** Consumers at once, each of which reads it all. Default 1. */
      readonly consumerCount?: number
    }
  /** A record is sent and acknowledged, then awaited at a consumer, then the next. */
  | { readonly type: 'end-to-end'; readonly recordBytes: number; readonly recordCount: number }
  /** Producers that each wait for a chunk of records before they write the next. */
  | {
      readonly type: 'chunks'
      readonly recordBytes: number
      readonly chunkCount: number
      readonly producerCount: number
      readonly isTransactional: boolean
    }
  /** Workers of a share group, which take so many records of the topic. */
  | {
      readonly type: 'queue'
      readonly recordBytes: number
      readonly recordCount: number
      readonly workerCount: number
    }
  /** Keeps many clients connected and idle, and measures the memory of the first broker meanwhile. */
  | { readonly type: 'connect'; readonly recordBytes: 0; readonly connectionCount: number }

/** A load process's orders. */
export interface LoadSpec {
  readonly bootstrap: string
  /** The authority of an encrypted listener, as PEM. */
  readonly ca?: string
  readonly topic: string
  readonly work: Work
  readonly warmUpSeconds: number
  readonly seconds: number
  /** Processes whose CPU time within the measured window is wanted. */
  readonly brokerPids: readonly number[]
}

/** Measured by a load process after its warm-up. */
export interface LoadResult {
  readonly recordsPerSecond: number
  readonly seconds: number
  readonly clientCpuSeconds: number
  readonly brokerCpuSeconds: number
  readonly clientRssMiB: number
  /** The memory of the first broker when the measured window ended. */
  readonly brokerRssMiB: number
  readonly latency?: Percentiles
  /** How many latencies there were up to each power of two of ms. */
  readonly histogram?: readonly { readonly atMostMs: number; readonly count: number }[]
}

/** The orders of a process of `clients.ts`. */
export interface ClientSpec {
  readonly client: 'sluice' | 'kafkajs' | 'platformatic'
  readonly bootstrap: string
  readonly topic: string
  /** One record a call, many records a call, or reading the topic from its beginning as a new group. */
  readonly work: 'send' | 'batch' | 'consume'
  /** The part of the records that only warms up; reading has no such part. */
  readonly warmUpCount: number
  readonly recordCount: number
}

/** Printed by a process of `clients.ts`. */
export interface ClientResult {
  readonly recordsPerSecond: number
  /** Processor time of the client for each record. */
  readonly cpuMicros: number
}
