/** The public options of `StreamsApp`, and the types of the events and failures that it reports. */
import { type TimeGap } from '../core/topology/time/time-gaps.ts'
import { type ConsumedRecord } from '../../../client/consumer/consumed-record.ts'
import { type NamedTopic } from '../../../client/topic-handle.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { type Producer } from '../../../client/producer/producer.ts'
import { type ProducerOptions } from '../../../client/records.ts'

/** The part of the SDK's `Client` that a Streams application uses. */
export interface StreamsClient {
  /** The admin client. */
  readonly admin: Admin
  /** Creates a producer. */
  readonly producer: (options?: ProducerOptions) => Producer
  /** Returns the client's connection to the cluster. */
  readonly connection: () => ClusterView
}

/** Describes a record that could not be read, processed or written. */
export interface StreamsFailure {
  /**
   * `read`: deserialization failed. `process`: an operator's function threw. `write`: serialization
   * failed, the result is too large for its topic, or a store row is too large for its changelog.
   */
  readonly phase: 'read' | 'process' | 'write'
  /** Name of the operator, as in `describe()`. */
  readonly operator: string
  /** The underlying error, such as the value that a serde or an operator function threw. */
  readonly error: unknown
  /** The input record. `undefined` if the operator was triggered by time instead of by a record. */
  readonly record: FailedRecord | undefined
}

/**
 * How to handle a failed record. `fail` stops the application, which reads the record again on the
 * next start. `skip` continues with the next record. `{ deadLetter }` writes the input record to a
 * dead-letter topic, with the headers `dead-letter-reason`, `-operator`, `-topic`, `-partition`,
 * `-offset` and `-group`. The result of a closed window or a punctuation has no input record, so
 * the key and value that the failed operator received are written as JSON, with the offset -1.
 */
export type StreamsFailureAction = 'fail' | 'skip' | { readonly deadLetter: NamedTopic }

/** A change in this process's task assignment. */
export interface StreamsEvent {
  /** The event type. */
  readonly type: 'tasks-moved'
  /** IDs of the tasks newly assigned to this process, as subtopology and partition: `0_3`. */
  readonly assigned: readonly string[]
  /** IDs of the tasks revoked from this process. */
  readonly revoked: readonly string[]
  /** The reason for the rebalance, such as `worker-2 at 10.0.0.7 left`. */
  readonly reason: string
}

/** Options of a `StreamsApp`. */
export interface StreamsOptions {
  /**
   * Identifies the application and prefixes its internal topics. Processes with the same ID share
   * its tasks.
   */
  readonly applicationId: string
  /**
   * Directory for this process's state stores, created if it does not exist. With it, a restart
   * restores only the tail of each changelog, and memory use does not grow with the number of keys.
   * Default: stores are in memory.
   */
  readonly stateDir?: string
  /**
   * The processing guarantee. `exactly-once` commits output records, state and input offsets in one
   * transaction. Consumers that read committed records (the default) see results after the commit.
   * `at-least-once` shows results sooner, but may count records twice after a crash or an exception.
   * The weaker guarantee applies while the processes of an application differ. Default: `exactly-once`.
   */
  readonly guarantee?: 'at-least-once' | 'exactly-once'
  /**
   * Interval between commits, in ms. Default: 1000, or 100 while an exactly-once application keeps up
   * with its input, because each repartition topic delays results until the next commit.
   */
  readonly commitIntervalMs?: number
  /**
   * How windows and joins measure time. With `watermarks`, they wait for the slowest input
   * partition, so results do not depend on the partition count or the backlog. With `stream-time`,
   * as in Kafka Streams, nothing waits, but the fastest partition makes the records of the others
   * late after a key change. A process that uses watermarks runs no tasks while another one uses
   * `stream-time`. Default: `watermarks`.
   */
  readonly time?: 'watermarks' | 'stream-time'
  /**
   * An input partition is idle once it has been at its end for this long, in ms. It then no longer
   * holds results back, and its next records may be late. Default: 2000.
   */
  readonly idlePartitionMs?: number
  /**
   * What event time does while all input partitions are idle. With `wait`, the last windows stay
   * open until newer records arrive. With `follow-clock`, it advances to the wall clock minus
   * `idlePartitionMs`, which closes them. Default: `wait`.
   */
  readonly whenIdle?: 'wait' | 'follow-clock'
  /**
   * What happens to a record that an operator drops because it is late, too far in the future or
   * without a key. `keep` writes it to the topic `APPLICATION-dropped-records`, with the headers
   * of a dead-letter record. `discard` only counts it. Default: `keep`.
   */
  readonly droppedRecords?: 'keep' | 'discard'
  /**
   * The cases in which results may depend on the partition count or the backlog, such as
   * `topic-cycle`. Any other such case stops the application with a `TopologyError` that names it.
   * Default: none.
   */
  readonly acceptTimeGaps?: readonly TimeGap[]
  /**
   * What happens if input records were deleted before the application read them. `fail` stops it with
   * `OFFSET_OUT_OF_RANGE`. `earliest` and `latest` continue there, so the results lack those records. Default `fail`.
   */
  readonly outOfRange?: 'earliest' | 'latest' | 'fail'
  /**
   * Number of standby replicas of each task's stores in other processes. With 1, the tasks of a
   * killed process fail over in about a second, regardless of store size. Default: 0, so stores are
   * restored from their changelogs.
   */
  readonly standbyReplicas?: number
  /**
   * Number of deserialized rows that each store of a task caches. Updating an uncached row costs
   * about twice as much. A cached row uses about 50% more memory. Default: 10,000.
   */
  readonly cachedRowsMax?: number
  /**
   * With `stateDir`: the memory limit in bytes for the rows of all stores of a thread. Each row has
   * about 50 bytes of overhead. Stores that fit perform like in-memory stores; larger stores read
   * and write most rows on disk. The application commits early if its uncommitted changes do not
   * fit. With or without `stateDir`, records that wait for a watermark may use half as much again.
   * Default: 256 MiB.
   */
  readonly cachedBytesMax?: number
  /**
   * Number of worker threads for this process's tasks. Requires passing `StreamsApp` the URL of a
   * topology module, such as `new URL('./topology.ts', import.meta.url)`. If `onError` is a
   * function, the module must export it too. Default: 1 for a module URL, none for a `Topology`.
   */
  readonly workers?: number
  /**
   * Names of stores and topics whose changes are deployed without a check. A new store starts empty
   * instead of being filled, a changed store keeps its rows, and unprocessed records of a removed
   * repartition topic are abandoned. Remove the names after the deployment. Default: none.
   */
  readonly acceptChanges?: readonly string[]
  /** Called when tasks are assigned to or revoked from this process. */
  readonly onEvent?: (event: StreamsEvent) => void
  /**
   * How to handle failed records, or a function that decides for each one. Anything that an
   * operator did before it failed is not rolled back. Default: `fail`.
   */
  readonly onError?: StreamsFailureAction | ((failure: StreamsFailure) => StreamsFailureAction)
}

/** The options that `StreamsApp` passes to a worker thread. */
export interface ProcessStreamsOptions extends StreamsOptions {
  /** Shared by all threads of a process, so that no thread is a standby for another. Default: a random ID. */
  readonly processId?: string
  /** The interval after which a thread without waiting input commits its open transaction. */
  readonly caughtUpCommitIntervalMs?: number
}

/** A record whose processing failed, with its key and value as bytes. */
export type FailedRecord = ConsumedRecord<Uint8Array, Uint8Array | undefined>
