/** The options of an application, and what it tells about records that fail. */
import { type NamedTopic } from '../client/topic-handle.ts'
import { type Admin } from '../client/admin.ts'
import { type ClusterView } from '../client/cluster-view.ts'
import { type Producer } from '../client/producer.ts'
import { type ProducerOptions } from '../client/records.ts'
import { type FailedRecord } from './task-host.ts'

/** The client that an application uses: that of the SDK. */
export interface StreamsClient {
  readonly admin: Admin
  readonly producer: (options?: ProducerOptions) => Producer
  readonly connection: () => ClusterView
}

/** A record that could not be read, processed or written. */
export interface StreamsFailure {
  /**
   * `read`: a serde refused it; `process`: an operator's function threw; `write`: the result could not become
   * bytes, or is too large for its topic, or the row of a store for its changelog.
   */
  readonly phase: 'read' | 'process' | 'write'
  /** Name of the operator, as in `describe()`. */
  readonly operator: string
  readonly error: unknown
  /** The record as it was read. Absent when an operator was called because of the time and not with a record. */
  readonly record: FailedRecord | undefined
}

/**
 * The answer when a record fails. `fail` stops the application, and the record is read again at the next
 * start; `skip` goes on with the next record; a dead-letter topic gets the record as it was read, with
 * headers that say why: `dead-letter-reason`, `-operator`, `-topic`, `-partition`, `-offset`, `-group`.
 */
export type FailureAnswer = 'fail' | 'skip' | { readonly deadLetter: NamedTopic }

/** Tasks moved: `taken` run in this process from now on, `given` run elsewhere. */
export interface StreamsEvent {
  readonly type: 'tasks-moved'
  /** Subtopology and partition: `0_3`. */
  readonly taken: readonly string[]
  readonly given: readonly string[]
  /** `worker-2 at 10.0.0.7 left` */
  readonly why: string
}

/** Options of a `StreamsApp`. */
export interface StreamsOptions {
  /** Names the application: processes with the same id share its work, and its topics begin with it. */
  readonly applicationId: string
  /**
   * Folder for the stores of this process, made if it is absent. A restart then reads only the rest of the
   * changelogs, and memory does not grow with the number of keys. Default: stores are in memory.
   */
  readonly stateDir?: string
  /**
   * `exactly-once`: written records, the stores and the offsets up to which records were read are committed
   * together, in a transaction; readers of committed records (the default) see results after the commit. All
   * processes of an application need the same guarantee. Default: `at-least-once`, where a crash may make
   * records count twice.
   */
  readonly guarantee?: 'at-least-once' | 'exactly-once'
  /** Pause between two commits, in ms. Default 1000. */
  readonly commitIntervalMs?: number
  /**
   * How many other processes keep a copy of each task's stores. With 1 the tasks of a process that was killed
   * go on within about a second, however large their stores are. Default 0: the stores are read back from
   * their changelogs.
   */
  readonly standbyReplicas?: number
  /**
   * How many rows each store of a task keeps ready for use. A change of any other row costs about twice as much.
   * Rows that are ready take half as much memory again as the others. Default 10 000.
   */
  readonly cachedRowsMax?: number
  /**
   * With `stateDir`: the memory for rows of all stores of a thread, in bytes. A row takes about 50 bytes besides its
   * key and value. Stores that fit cost about as much as stores in memory; of larger ones most rows are read from
   * the disk and written there. When the changes of one commit do not fit, it comes sooner. Default 256 MiB.
   */
  readonly cachedBytesMax?: number
  /**
   * Threads for the tasks of this process. They need the topology as a module: `StreamsApp` gets its URL,
   * such as `new URL('./topology.ts', import.meta.url)`. If `onError` is a function, the module exports it as
   * well. Default: 1 for a module, none for a topology.
   */
  readonly workers?: number
  /** Told of tasks that begin or end in this process, and why. */
  readonly onEvent?: (event: StreamsEvent) => void
  /**
   * The answer to each record that fails, or a function that gives it. Default: `fail`. What an operator did
   * before it failed stays.
   */
  readonly onError?: FailureAnswer | ((failure: StreamsFailure) => FailureAnswer)
}

/** The options as `StreamsApp` hands them on to a thread. */
export interface ProcessStreamsOptions extends StreamsOptions {
  /** The threads of one process have the same, so that none of them keeps copies for another. Default: one of its own. */
  readonly processId?: string
}
