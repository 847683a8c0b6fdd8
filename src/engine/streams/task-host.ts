/** The parts that a task uses of the process that runs it, and the state that it reports. */
import { streamsDefaults } from '../../core/config/client-defaults.ts'
import { type Task } from '../../core/topology/task.ts'
import { type Admin } from '../client/admin.ts'
import { type Reading } from '../client/reading.ts'
import { type Clock } from '../ports/clock.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { judgeFailure } from './failures.ts'
import { type Outputs } from './outputs.ts'
import { type StateFolder } from './state-folder.ts'
import {
  type FailedRecord,
  type ProcessStreamsOptions,
  type StreamsClient,
} from './streams-options.ts'
import { type TaskPlan } from './planned-tasks.ts'

/** The parts that all tasks of a process share. */
export interface TaskHost {
  readonly applicationId: string
  readonly plan: Pick<TaskPlan, 'fullNameOf' | 'limits' | 'schemas' | 'tasks'>
  readonly admin: Admin
  /** True with exactly-once. */
  readonly isTransactional: boolean
  /** Reads what tasks work on. */
  readonly reading: Reading
  /** Reads changelogs, and no more than them. */
  readonly restoring: Reading
  readonly outputs: Outputs
  /** Absent: stores are in memory. */
  readonly stores: StateFolder | undefined
  readonly globals: Task | undefined
  /** How many decoded rows each store keeps beside their bytes. */
  readonly rowsMax: number
  /** Whether tasks go on after a record that failed: `onError` may say so. */
  readonly isForgiving: boolean
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly wallMs: () => number
  /** Where readers of a partition find its end. */
  readonly endOf: (topic: string, partition: number, signal: AbortSignal) => Promise<number>
  /**
   * The ids of tasks that write their stores after each record. A row became too large for its changelog there,
   * and only so the record is known that is to blame.
   */
  readonly careful: Set<string>
  /** Is told of a record that made an operator fail; throws when the application is to stop. */
  readonly failed: (error: unknown, record: FailedRecord | undefined) => void
}

/** Completes the parts that the worker owns with those that follow from the application's options. */
export function taskHostOf(
  app: {
    readonly client: StreamsClient
    readonly plan: TaskPlan
    readonly options: Required<ProcessStreamsOptions>
  },
  shared: Pick<TaskHost, 'reading' | 'restoring' | 'outputs' | 'stores' | 'globals' | 'careful'>,
): TaskHost {
  const { plan, options, client } = app
  const { applicationId, onError } = options
  const { clock, telemetry } = client.connection().ports
  return {
    ...shared,
    applicationId,
    plan,
    admin: client.admin,
    isTransactional: options.guarantee === 'exactly-once',
    rowsMax: options.cachedRowsMax,
    isForgiving: onError !== 'fail' && onError !== streamsDefaults.onError,
    clock,
    telemetry,
    wallMs: () => clock.wallMs(),
    endOf: async (topic, partition, signal) => {
      const only = { partitions: [partition], signal }
      const [end] = await client.admin.listOffsets(topic, { type: 'latest' }, only)
      return end?.offset ?? 0
    },
    failed: (error, record) => {
      const by = { applicationId, onError, telemetry, outputs: shared.outputs, clock }
      judgeFailure({ error, record }, by)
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
  /** Input records not yet read, based on the last known end offsets. For a standby, the changelog lag. */
  readonly lag: number
}
