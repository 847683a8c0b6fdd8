/**
 * The port that turns record batches into the Parquet files of an Iceberg table. A node runs it in a worker thread, and
 * the simulator runs it inline. It keeps no state between calls, so the log is the only buffer: fetch when a commit is
 * due, and send up to about 32 MiB of batches at once.
 */
import {
  type EncodedFile,
  type EncodeRequest,
  type EncodeResult,
  type MergeRequest,
} from './core/rows/requests.ts'
import { type TableSchema } from './core/schema.ts'
import { type Row } from '../schemas/core/index.ts'

/**
 * Calls run one at a time, and equal requests give equal results. The caller keeps its bytes, and must not change them
 * until the call ends. No record or schema makes a call fail. A call rejects only with `StorageFault`: `no-codec` if the
 * host lacks a batch's codec, `corrupt` for a file that is not readable, and `io` if the thread failed.
 */
export interface TableEncoder {
  readonly encode: (request: EncodeRequest) => Promise<EncodeResult>
  /** Returns one file with exactly the rows of all files that are not left out, in order. */
  readonly merge: (request: MergeRequest) => Promise<EncodedFile>
  /** Returns all rows of a file, projected to `schema` by field ID. For checkers: it holds every row in memory. */
  readonly read: (file: Uint8Array, schema: TableSchema) => Promise<readonly Row[]>
}

declare module '../../ports/ports.ts' {
  interface Ports {
    /** If absent, the node cannot write Iceberg tables. */
    readonly tableEncoder?: TableEncoder
  }
}
