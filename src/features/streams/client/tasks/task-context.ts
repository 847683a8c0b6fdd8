/** `TaskContext`, the services that a `StreamThread` provides to its tasks, and the public `TaskMetrics` type. */
import { streamsDefaults } from '../../../../config/client-defaults.ts'
import { type Task } from '../../core/topology/task.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { type FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type Diagnostics } from '../../../../ports/diagnostics.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { type CallPool } from '../async/call-pool.ts'
import { handleFailure } from './error-handler.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { type StateDirectory } from '../state/state-directory.ts'
import {
  type FailedRecord,
  type ProcessStreamsOptions,
  type StreamsClient,
} from '../streams-options.ts'
import { type TaskPlan } from '../plan/task-plan.ts'
import { type ThreadTime } from '../time/thread-time.ts'

/** The services and settings that all tasks of a thread share. */
export interface TaskContext {
  readonly applicationId: string
  readonly plan: Pick<
    TaskPlan,
    | 'droppedTopic'
    | 'fullNameOf'
    | 'hasUnsortedKeys'
    | 'joinedTopics'
    | 'groupedTopics'
    | 'limits'
    | 'schemas'
    | 'tasks'
    | 'time'
  >
  readonly time: Pick<ThreadTime, 'plan' | 'board' | 'idlePartitionMs' | 'acceptedGaps' | 'warn'>
  readonly admin: Admin
  /** True with exactly-once. */
  readonly isTransactional: boolean
  /** Fetches input records. */
  readonly reading: FetchCollector
  /** Fetches changelog records only. */
  readonly restoring: FetchCollector
  readonly collector: RecordCollector
  readonly calls: CallPool
  /** Undefined if the stores are in memory. */
  readonly stores: StateDirectory | undefined
  readonly globals: Task | undefined
  /** The maximum number of deserialized rows that each store caches. */
  readonly rowsMax: number
  /** True if `onError` may let tasks continue after a failed record. */
  readonly continuesAfterError: boolean
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly diagnostics?: Diagnostics | undefined
  readonly wallMs: () => number
  /** Fetches the end offset of a partition, as consumers see it. */
  readonly endOffsetOf: (topic: string, partition: number, signal: AbortSignal) => Promise<number>
  /**
   * The IDs of the tasks that flush their stores after every record. A row of such a task could not be written, and
   * flushing each time is the only way to identify the record that causes it.
   */
  readonly flushEachRecord: Set<string>
  /** Handles a record that made an operator fail. Throws if the application must stop. */
  readonly onFailure: (error: unknown, record: FailedRecord | undefined) => void
}

/** Combines the thread's shared services with those derived from the application's options. */
export function createTaskContext(
  app: {
    readonly client: StreamsClient
    readonly topology: Topology
    readonly plan: TaskPlan
    readonly options: Required<ProcessStreamsOptions>
  },
  shared: Pick<
    TaskContext,
    | 'reading'
    | 'restoring'
    | 'collector'
    | 'stores'
    | 'globals'
    | 'flushEachRecord'
    | 'time'
    | 'calls'
  >,
): TaskContext {
  const { plan, options, client } = app
  const { applicationId, onError } = options
  const { clock, telemetry, diagnostics } = client.connection().ports
  return {
    ...shared,
    applicationId,
    plan,
    admin: client.admin,
    isTransactional: options.guarantee === 'exactly-once',
    rowsMax: options.cachedRowsMax,
    continuesAfterError: onError !== 'fail' && onError !== streamsDefaults.onError,
    clock,
    telemetry,
    diagnostics,
    wallMs: () => clock.wallMs(),
    endOffsetOf: async (topic, partition, signal) => {
      const listOptions = { partitions: [partition], signal }
      const [end] = await client.admin.listOffsets(topic, { type: 'latest' }, listOptions)
      return end?.offset ?? 0
    },
    onFailure: (error, record) => {
      const handlerContext = { applicationId, onError, telemetry, outputs: shared.collector, clock }
      handleFailure({ error, record }, handlerContext)
    },
  }
}

/** Metrics of one task in this process. */
export interface TaskMetrics {
  /** The task ID, as subtopology and partition: `0_3`. */
  readonly task: string
  /**
   * `restoring`: the task is restoring its stores from their changelogs. `standby`: another process
   * runs the task, and this one keeps a standby replica of its stores.
   */
  readonly state: 'running' | 'restoring' | 'standby'
  /** Records processed since the task started in this process. */
  readonly recordCount: number
  /** Records dropped, for example because they were late or lacked a required key. */
  readonly droppedCount: number
  /** Records that failed and were skipped or sent to the dead-letter topic. */
  readonly failedCount: number
  /** Input records not yet processed, based on the last known end offsets. For a standby, the changelog lag. */
  readonly lag: number
  /** The event time that all inputs of the task have reached. Absent if it has no watermark. */
  readonly watermarkMs?: number
}
