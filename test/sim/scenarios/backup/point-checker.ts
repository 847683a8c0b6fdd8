/** Checks a restore point of the drill in a copy of the bucket, by reading it as a `read_committed` consumer would. */
import { present } from '../../../../src/base/assert.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { offset } from '../../../../src/base/id.ts'
import { scheduledTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { type PointTopic } from '../../../../src/features/tiered-storage/core/backup/restore-point.ts'
import { type PointEntry } from '../../../../src/features/tiered-storage/core/backup/series.ts'
import {
  forEachBatch,
  isControl,
  isTransactional,
  producerId,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { readRecords, type RecordView } from '../../../../src/protocol/core/record/batch-reader.ts'
import { markerKind } from '../../../../src/protocol/core/record/transaction-marker.ts'
import { decodeShare } from '../../../../src/features/queues/core/partition/saved-share.ts'
import { decodeEntry } from '../../../../src/features/queues/core/schedule/entry.ts'
import { keyTypes } from '../../../../src/features/queues/core/schedule/records.ts'
import {
  BackupReader,
  type TopicBackup,
} from '../../../../src/features/tiered-storage/restore/backup-reader.ts'
import {
  listSeries,
  readPoint,
  type RestorePoint,
  topicBackupOf,
} from '../../../../src/features/tiered-storage/restore/point-reader.ts'
import { describeBackupLoss } from '../../../../src/features/tiered-storage/restore/restore.ts'
import { verifyTopic } from '../../../../src/features/tiered-storage/restore/verify.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type ObjectStore } from '../../../../src/features/tiered-storage/ports.ts'
import { Bucket } from '../../../../src/features/tiered-storage/broker/tiered/bucket.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import {
  checkRestorePoint,
  type DrillProgress,
  type DrillRecord,
  type DrillTopics,
} from './drill-rules.ts'

export interface OpenPoint {
  readonly backups: BackupReader
  readonly point: RestorePoint
}

type CommittedRecord = readonly [partition: number, record: RecordView]

/** Opens the oldest (0) or the newest (-1) restore point of the only series, or the newest one that a function accepts. */
export async function openPoint(
  store: ObjectStore,
  clock: Clock,
  which: 0 | -1 | ((entry: PointEntry) => boolean),
): Promise<OpenPoint> {
  const bucket = new Bucket({
    store,
    clock,
    entropy: { random: () => 0, uuid: () => '' }, // only retries use it, and a single reader needs no jitter
    timeoutMs: 60_000,
    signal: new AbortController().signal,
  })
  const { series, points } = present((await listSeries(bucket))[0], 'a series')
  const entry = typeof which === 'number' ? points.at(which) : points.findLast(which)
  const point = await readPoint(series, present(entry, 'a restore point'))
  return { backups: new BackupReader(bucket), point }
}

export async function checkPoint({ backups, point }: OpenPoint): Promise<{
  readonly topics: DrillTopics
  readonly violations: readonly Violation[]
}> {
  const topics = new Map<string, readonly DrillRecord[]>()
  const violations: Violation[] = []
  let scheduled: ReadonlySet<string> = new Set()
  for (const topic of point.document.topics) {
    const backup = await topicBackupOf(point, topic)
    for (const loss of await verifyTopic(backups, backup, () => undefined))
      violations.push({
        rule: 'B6 a listed restore point is intact',
        message: describeBackupLoss(loss),
      })
    const records = await committedRecords(backups, backup)
    if (topic.name === scheduledTopic) scheduled = waitingValues(records)
    else topics.set(topic.name, records.map(drillRecordOf))
    violations.push(...checkOffsets(point, topic))
  }
  const rowsEnd = point.document.topics.find(({ name }) => name === 'rows')?.partitions[0]?.end ?? 0
  const missing = new Set(point.document.partial?.topics.map(({ name }) => name))
  violations.push(
    ...checkRestorePoint(topics, { isConsumed: consumptionOf(point), scheduled, rowsEnd, missing }),
  )
  const named = violations.map(({ rule, message }) => ({
    rule,
    message: `${point.id}: ${message}`,
  }))
  return { topics, violations: named }
}

function checkOffsets(
  { offsets }: RestorePoint,
  { id, name, partitions }: PointTopic,
): readonly Violation[] {
  return (offsets.get(id) ?? []).flatMap(({ group, partition, committed }) => {
    const { start, end } = present(partitions[partition], 'a partition with a committed offset')
    const message = `group ${group} is at ${committed} of ${name}-${partition}, which has ${start} to ${end}`
    return start <= committed && committed <= end
      ? []
      : [{ rule: 'B2 no group skips a record', message }]
  })
}

function consumptionOf({ document, offsets, shares }: RestorePoint): DrillProgress['isConsumed'] {
  return (group, name, { partition, offset: at }) => {
    const id = document.topics.find((topic) => topic.name === name)?.id ?? ''
    const isOwn = (one: { group: string; topicId: string; partition: number }): boolean =>
      one.group === group && one.topicId === id && one.partition === partition
    const share = shares.find(isOwn)
    if (share === undefined) return at < (offsets.get(id)?.find(isOwn)?.committed ?? 0)
    const { endOffset, open } = decodeShare(share.state)
    return at < endOffset && !open.some(({ first, last }) => first <= at && at <= last)
  }
}

/** A transaction without a marker counts as aborted, as it does in a restore. */
async function committedRecords(
  backups: BackupReader,
  backup: TopicBackup,
): Promise<readonly CommittedRecord[]> {
  const committed: CommittedRecord[] = []
  for (const [partition, { start }] of backup.manifests) {
    const pending = new Map<number, readonly CommittedRecord[]>()
    for await (const { bytes } of backups.batches(backup, partition, offset(start)))
      forEachBatch(bytes, (at) => {
        const [producer, earlier] = [
          producerId(bytes, at),
          pending.get(producerId(bytes, at)) ?? [],
        ]
        if (isControl(bytes, at)) {
          if (markerKind(bytes, at) === 'commit') committed.push(...earlier)
          pending.delete(producer)
          return
        }
        const records = readRecords(bytes, at).map((record) => [partition, record] as const)
        if (isTransactional(bytes, at)) pending.set(producer, [...earlier, ...records])
        else committed.push(...records)
      })
  }
  return committed
    .filter(([at, record]) => record.offset >= (backup.manifests.get(at)?.start ?? 0))
    .toSorted(([, one], [, other]) => one.offset - other.offset)
}

function waitingValues(records: readonly CommittedRecord[]): ReadonlySet<string> {
  const entries = new Map<string, Uint8Array | undefined>()
  for (const [partition, record] of records)
    if (record.key()?.[0] === keyTypes.entry)
      entries.set(`${partition}/${String(record.key()?.join())}`, record.value())
  const values = [...entries.values()].map((bytes) => bytes && decodeEntry(bytes).value)
  return new Set(values.flatMap((value) => (value === undefined ? [] : textOf(value))))
}

function drillRecordOf([partition, record]: CommittedRecord): DrillRecord {
  // Internal topics have binary records, which are only counted.
  const [key, value] = [record.key(), record.value()].map(
    (bytes) => bytes && String.fromCharCode(...bytes),
  )
  return { partition, offset: record.offset, key: key ?? '', value }
}
