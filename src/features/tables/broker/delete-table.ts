/**
 * Deletes a table that has no writer. A commit first marks it as deleted, which fences any writer that remains and
 * makes all files garbage. A deletion that was interrupted can be repeated.
 */
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { type TableName } from '../core/api/tables.ts'
import { firstTimes } from '../core/table/commit-times.ts'
import { pointerPath } from '../core/table/layout.ts'
import { findGarbage } from '../core/table/maintenance.ts'
import { emptyTable } from '../core/table/table-metadata.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type TableDeps } from './table-deps.ts'
import { newTableUuid, type StoredTable, type TableHead, type TableStore } from './table-store.ts'

interface Deletion {
  readonly store: TableStore
  readonly head: StoredTable | TableHead
  readonly table: TableName
  readonly deadlineAtMs: number
}

const removeConcurrency = 16

/** Returns false if there was nothing to delete. Rejects with `ObjectStoreFault`. */
export async function deleteTable(
  { ports, time, metadata }: TableDeps,
  { store, head, table, deadlineAtMs }: Deletion,
): Promise<Outcome<boolean>> {
  const { name, topic, topicId } = table
  const isTopicDeleted = name !== topic
  const wasMarked = 'metadata' in head && head.metadata.isDeleted
  const isEmpty = wasMarked
    ? !isTopicDeleted && (await store.list()).length <= 2
    : head.version === 0
  if (isEmpty && (wasMarked || head.pointerTag === undefined)) return { ok: true, value: false }
  const { version } = head
  const identity = {
    version: version + 1,
    uuid: newTableUuid(ports.entropy),
    location: store.location,
    topicId,
    topic,
    epoch: metadata.current().topics.get(topicId)?.partitions[0]?.leaderEpoch ?? 0,
    isDeleted: true,
    ...firstTimes(version + 1, time.now()),
  }
  const mark = await store.commit(
    head,
    emptyTable(identity, {
      mode: 'bytes',
      key: 'bytes',
      partitioning: 'none',
      retentionMs: -1,
    }),
  )
  if (mark === undefined)
    return reject('THROTTLED', `Table ${name} was still being written. Try again.`)
  const garbage = findGarbage(await store.list(), {
    version: mark.version,
    referenced: new Set([mark.path]),
  })
  const removed = await mapBounded(removeConcurrency, garbage, async (path) => {
    if (ports.clock.nowMs() >= deadlineAtMs) return false
    await store.remove(path)
    return true
  })
  const leftCount = removed.filter((isRemoved) => !isRemoved).length
  if (leftCount > 0)
    return reject(
      'REQUEST_TIMED_OUT',
      `Table ${name} is deleted, but ${leftCount} of its files remain. Delete it again.`,
    )
  // While the topic exists the mark stays, because a delayed removal could hit the pointer of its next table.
  if (isTopicDeleted) for (const path of [pointerPath, mark.path]) await store.remove(path)
  ports.telemetry.log('info', 'table-altered', { topic, action: 'delete' })
  return { ok: true, value: true }
}
