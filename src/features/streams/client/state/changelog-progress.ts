/**
 * Tracks how far an active task has written its changelogs, for the metadata of its committed offsets. It counts rows
 * instead of querying the leaders, so a commit needs no extra request. The count never exceeds the log end offset once
 * the rows are acknowledged.
 */
import { present } from '../../../../base/assert.ts'
import { changelogStages } from '../../core/topology/changelog-order.ts'
import { encodeLineage, type Lineage } from '../../core/topology/changes/lineage.ts'
import { encodeOffsetMetadata, eventTimeExpiryEntry } from '../../core/topology/offset-metadata.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type Changelog, changelogHeaders } from './change-logging-rows.ts'
import { type CheckedChangelog } from './changelog-checks.ts'
import { type TaskContext } from '../tasks/task-context.ts'
import { type PlannedTask, type TaskTopic } from '../plan/task-plan.ts'

interface Progress {
  readonly topic: TaskTopic
  readonly start: number
  /** The offset after the last committed row. */
  end: number
  /** The offset of the first row after the last commit. */
  nextOffset: number
  uncommittedRowCount: number
}

export class ChangelogProgress {
  readonly #stores: ReadonlyMap<StoreSpec, Progress>
  /** Changelogs of other subtopologies. Listing them with partition 0 is enough, and keeps commits small. */
  readonly #others: readonly TaskTopic[]
  readonly #markerCount: number
  readonly #planned: PlannedTask
  readonly #limits: TaskContext['plan']['limits']
  readonly #lineages = new Map<TaskTopic, readonly string[]>()

  constructor(
    planned: PlannedTask,
    checked: ReadonlyMap<StoreSpec, CheckedChangelog>,
    { plan, isTransactional }: TaskContext,
  ) {
    const { changelogs, partition } = planned
    this.#planned = planned
    this.#limits = plan.limits
    this.#stores = new Map(
      Array.from(changelogs, ([store, topic]) => {
        const { start, end, requiredEnd } = present(checked.get(store), topic.fullName)
        return [store, { topic, start, end: requiredEnd, nextOffset: end, uncommittedRowCount: 0 }]
      }),
    )
    const others = plan.tasks.filter(
      (task) => task.partition === 0 && task.changelogs !== changelogs,
    )
    this.#others = partition === 0 ? others.flatMap((task) => [...task.changelogs.values()]) : []
    this.#markerCount = isTransactional ? 1 : 0
  }

  /** Describes where the rows of `store` go. Each row that is written there is counted. */
  changelogOf(store: StoreSpec): Changelog {
    const progress = present(this.#stores.get(store), `the changelog of ${store.name}`)
    const topic = progress.topic.fullName
    const { part, changelogs } = this.#planned
    const hasBuffers = changelogs
      .keys()
      .some((each) => each.isHistory !== true && !part.stores.includes(each))
    return {
      topic,
      partition: this.#planned.partition,
      recordBytesMax: this.#limits.get(topic)?.recordBytesMax,
      headers: changelogHeaders(store),
      stage: changelogStages(part, hasBuffers).get(store) ?? 0,
      onRow: () => {
        progress.uncommittedRowCount += 1
      },
    }
  }

  /** Sets the lineage that is committed with the offsets of `input`. */
  setLineage(input: TaskTopic, lineage: Lineage): void {
    this.#lineages.set(input, encodeLineage(lineage))
  }

  /** Marks the rows written so far as committed. */
  commit(): void {
    const changed = [...this.#stores.values()].filter((each) => each.uncommittedRowCount > 0)
    for (const progress of changed) {
      progress.end = progress.nextOffset + progress.uncommittedRowCount
      progress.nextOffset = progress.end + this.#markerCount
      progress.uncommittedRowCount = 0
    }
  }

  /** The metadata for an offset of `input`, as of the last `commit`. */
  metadataFor(input: TaskTopic): string {
    const own = Array.from(this.#stores.values(), ({ topic, start, end }) => {
      return { ...topic, range: { start, end } }
    })
    const expires = this.#stores.keys().some(({ retentionMs }) => retentionMs !== undefined)
    const entries = [
      ...(this.#lineages.get(input) ?? []),
      ...(expires ? [eventTimeExpiryEntry] : []),
    ]
    return encodeOffsetMetadata(input.id, [...own, ...this.#others], entries)
  }
}
