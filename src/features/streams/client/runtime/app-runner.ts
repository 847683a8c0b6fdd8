/**
 * The implementation behind `StreamsApp`. `LocalRunner` runs the tasks in the calling thread, and `ThreadedRunner` in
 * worker threads.
 */
import { type StoreView } from '../queries/store-view.ts'
import { type TaskMetrics } from '../tasks/task-context.ts'

export interface AppRunner {
  /**
   * Resolves once the tasks assigned to this process are running. `onFailure` receives the error that stops them,
   * during or after startup.
   */
  readonly start: (onFailure: (cause: unknown) => void) => Promise<void>
  /** Commits, then leaves the group so that other processes take over the tasks. */
  readonly close: () => Promise<void>
  readonly describe: (form: 'text' | 'mermaid') => string
  readonly metrics: () => readonly TaskMetrics[]
  readonly setPaused: (isPaused: boolean) => void
  /** `name` is undefined for a table that is not materialized. */
  readonly store: (name: string | undefined) => StoreView<unknown, unknown>
}
