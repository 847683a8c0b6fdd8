/**
 * Creates an active task once its stores describe the same input as its committed offsets. Each start checks this again,
 * because another version of the application may have run the task in between.
 */
import { Dataflow } from '../../core/topology/changes/dataflow.ts'
import { type InputOffset } from '../../core/topology/offset-metadata.ts'
import { sluiceErrorOf } from '../../../../client/errors.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { offAbort, onAbort } from '../../../../runtime/on-abort.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type TaskGroup } from '../group/task-group.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { TransactionUndone } from '../producer/transactional-writer.ts'
import {
  checkChangelogs,
  offsetsLostError,
  readsUserTopic,
  startOf,
} from '../state/changelog-checks.ts'
import { ChangelogProgress } from '../state/changelog-progress.ts'
import { type StoreRestorer } from '../state/store-restorer.ts'
import { StreamTask } from '../tasks/stream-task.ts'
import { type TaskContext } from '../tasks/task-context.ts'
import { TaskSource } from '../tasks/task-inputs.ts'
import { checkDeclaredDelays } from '../tasks/task-discards.ts'
import { changesAt, throwIfRefused } from './offset-changes.ts'
import { type FillDeps, StoreFill } from './store-fill.ts'

/** The application fails after this many failed transactions at one position of a fill. */
const failureCountMax = 20
const retryPauseMs = 1000

interface TaskStart {
  readonly planned: PlannedTask
  readonly committed: readonly InputOffset[]
  readonly open: () => Promise<StoreRestorer>
  readonly signal: AbortSignal
}

export class TaskStarter {
  readonly #app: FillDeps['app']
  readonly #group: TaskGroup
  readonly #flow: Dataflow
  readonly #failures = new Map<PlannedTask, { readonly metadata: string; readonly count: number }>()
  readonly #fillEnded = new Notifier()
  #fillCount = 0

  constructor(app: FillDeps['app'], group: TaskGroup) {
    this.#app = app
    this.#group = group
    this.#flow = new Dataflow(app.topology)
  }

  /** Returns undefined after a step of a fill. The caller then starts the task again, from its new committed offsets. */
  async begin(start: TaskStart, context: TaskContext): Promise<StreamTask | undefined> {
    const { planned, open, signal } = start
    const [app, group] = [this.#app, this.#group]
    const { lossCount } = group
    if (start.committed.length === 0) await this.#beginWithoutOffsets(start, context)
    checkDeclaredDelays(planned, start.committed, context.time.plan)
    // Check before opening the stores, because opening deletes local rows that are ahead of their changelog.
    const changelogs = await checkChangelogs(planned, start.committed, context, signal)
    const progress = new ChangelogProgress(planned, changelogs, context)
    const deps = { ...app.options, flow: this.#flow, admin: context.admin, signal }
    for (const topic of planned.topics) {
      const committed = start.committed.find(({ topicId }) => topicId === topic.id)
      const { changes, steps, during, after } = await changesAt(topic.name, committed, deps)
      throwIfRefused(changes, context.applicationId)
      progress.setLineage(topic, after)
      if (committed === undefined || during.fill.step >= steps.length) continue
      const state = await (await open()).finish(signal)
      await this.#fill({
        app,
        group,
        lossCount,
        context,
        planned,
        state,
        progress,
        topic,
        committed,
        steps,
        during,
        after,
        signal,
      })
      return undefined
    }
    const task = await StreamTask.begin(await open(), progress, context, signal)
    await this.#indexExistingRows(task)
    return task
  }

  /** `ttlMs` can be added to a store only through `acceptChanges`. Its rows need index entries, or they would never expire. */
  async #indexExistingRows({ planned, task, state }: StreamTask): Promise<void> {
    const { stores } = planned.part
    for (const index of stores) {
      const table = stores.find(({ name }) => name === index.indexes)
      if (table === undefined || !this.#app.options.acceptChanges.includes(index.name)) continue
      await state.visit(table, (key, value) => task.openedStore(index)?.indexRow?.(key, value))
    }
  }

  /**
   * State without offsets means that the offsets are lost. A task therefore commits its start offset before it writes any
   * row: a store may write one when it opens, and a crash without a transaction may keep rows but not their offsets.
   */
  async #beginWithoutOffsets({ planned, signal }: TaskStart, context: TaskContext): Promise<void> {
    const { client, options } = this.#app
    const { admin } = client
    const deps = { ...options, cluster: client.connection(), admin, signal }
    const error = readsUserTopic(planned) ? await offsetsLostError(planned, deps) : undefined
    const [topic] = planned.topics
    if (error === undefined && planned.changelogs.size === 0) return
    // This member may have been fenced, and the task's new owner may have committed.
    if ((await this.#group.committed(planned, signal)).length > 0 || topic === undefined) return
    if (error !== undefined) throw error
    const source = new TaskSource(topic, planned.partition, context)
    const first = await startOf(admin, topic.fullName, planned.partition, signal)
    source.partition.phase = 'reading'
    source.prepareCommit({ offset: first, entries: [] }, '')
    const lose = (): void => {
      source.partition.lose()
    }
    onAbort(signal, lose)
    await this.#group.commitAlone(source.partition, undefined).finally(() => {
      offAbort(signal, lose)
    })
  }

  /** An aborted fill finishes the commit that it has begun, for which this member must still be in its group. */
  async awaitFills(): Promise<void> {
    await this.#fillEnded.until(() => this.#fillCount === 0)
  }

  async #fill(deps: FillDeps): Promise<void> {
    const { planned, context, state, signal } = deps
    this.#fillCount++
    try {
      await new StoreFill(deps).run()
    } catch (cause) {
      if (!(cause instanceof TransactionUndone)) throw cause
      const { metadata } = deps.committed
      const last = this.#failures.get(planned)
      const count = last?.metadata === metadata ? last.count + 1 : 1
      if (count >= failureCountMax) throw sluiceErrorOf(cause.cause, 'filling a new store')
      this.#failures.set(planned, { metadata, count })
      context.telemetry.log('warn', 'streams-tasks-restarted', { cause: cause.cause })
      await sleep(context.clock, retryPauseMs, signal)
    } finally {
      this.#fillCount--
      this.#fillEnded.notify()
      await state.close()
    }
  }
}
