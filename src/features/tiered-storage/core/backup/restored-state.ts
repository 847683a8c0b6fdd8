/**
 * Adapts the state in a restore point to the cluster that receives it, in which every topic has a new ID and no worker
 * holds a lock.
 */
import { assert } from '../../../../base/assert.ts'
import { setInt32 } from '../../../../base/big-endian.ts'
import { ByteReader, equalBytes, utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { offset, type Offset, type TopicId, partitionKey } from '../../../../base/id.ts'
import { uuidFromBytes, uuidToBytes } from '../../../../base/uuid.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { settledParentOf } from '../../../../cluster/ownership/core/names.ts'
import { compression, crcFrom, isControl } from '../../../../protocol/core/record/batch-header.ts'
import { readRecords, type RecordView } from '../../../../protocol/core/record/batch-reader.ts'
import { type GroupsDocument, type PointDocument, type PointTopic } from './restore-point.ts'
import {
  decodeShare,
  encodeShare,
  initialShare,
  keyTypes,
  renewIncarnations,
  type ShareStart,
  truncateJobBackup,
} from '../../../queues/core/index.ts'

/** The ID and the log end offsets of each restored topic, by its ID in the backup. */
interface NewTopicIds {
  readonly ids: ReadonlyMap<string, TopicId>
  readonly logEnds: ReadonlyMap<string, readonly number[]>
}

/** Changes the record's bytes in place. */
type RewriteRecord = (record: RecordView, newIds: NewTopicIds) => void

const idBytes = 16
/** The start of a record of `TOPIC.settled`. It is the evidence, because a user's topic may have such a name too. */
const settledPattern = /^\{"topicId":"([\w-]{22})","action":"\w+","partition":(\d+),"ranges":/
/** The ranges ascend, so the last one has the highest offset. */
const settledEndPattern = /(\d+)]]}$/
const settledIdAt = '{"topicId":"'.length
const settledHeadBytesMax = 128

/** Whether the records of a topic may contain topic IDs, so that it must be restored after the other topics. */
export function hasTopicIds(topicName: string): boolean {
  return rewriterOf(topicName) !== undefined
}

/**
 * Returns a copy of one verified, uncompressed batch with new topic IDs, or undefined if nothing changes. Offsets and
 * sizes stay the same.
 */
export function withNewTopicIds(
  topicName: string,
  batch: Uint8Array,
  newIds: NewTopicIds,
): Uint8Array | undefined {
  assert(compression(batch, 0) === 'none', 'a batch is decompressed before it is rewritten')
  const rewrite = rewriterOf(topicName)
  if (rewrite === undefined || isControl(batch, 0)) return undefined
  const copy = new Uint8Array(batch)
  for (const record of readRecords(copy, 0)) rewrite(record, newIds)
  if (equalBytes(copy, batch)) return undefined
  setInt32(copy, crcFrom - 4, crc32c(copy.subarray(crcFrom)))
  return copy
}

function rewriterOf(topicName: string): RewriteRecord | undefined {
  if (topicName === scheduledTopic) return rewriteScheduled
  return settledParentOf(topicName) === undefined ? undefined : rewriteSettled
}

/** `features/queues/core/schedule/README.md` describes the layout. */
function rewriteScheduled(record: RecordView, newIds: NewTopicIds): void {
  const [key, value] = [record.key(), record.value()]
  const replaceId = (bytes: Uint8Array): void => {
    const id = newIds.ids.get(uuidFromBytes(new ByteReader(bytes).bytes(idBytes)))
    if (id !== undefined) bytes.set(uuidToBytes(id))
  }
  if (key?.[0] === keyTypes.deduplication) replaceId(key.subarray(1))
  else if (key?.[0] === keyTypes.flow) renewIncarnations(key, value, newIds.ids)
  // A delivery batch has a producer ID of the source cluster. Under an unknown key type it is skipped, and its entries
  // are delivered again.
  else if (key?.[0] === keyTypes.delivery) key[0] = 0
  else if (key?.[0] === keyTypes.entry && value !== undefined) {
    replaceId(value)
    setInt32(value, value.length - 4, crc32c(value.subarray(0, -4)))
  }
}

function rewriteSettled(record: RecordView, newIds: NewTopicIds): void {
  const value = record.value()
  value?.set(settledWithNewId(value, newIds) ?? [])
}

/**
 * Returns a copy of a value of `TOPIC.settled` with the new topic ID, or undefined if it names no restored topic. A value
 * with offsets beyond the restored log keeps its ID, or it would hide the new records at those offsets. Readers then
 * limit it by the topic's origins.
 */
export function settledWithNewId(
  value: Uint8Array,
  { ids, logEnds }: NewTopicIds,
): Uint8Array | undefined {
  const head = String.fromCharCode(...value.subarray(0, settledHeadBytesMax))
  const [, oldId = '', partition] = settledPattern.exec(head) ?? []
  const id = ids.get(oldId)
  if (id === undefined) return undefined
  const tail = String.fromCharCode(...value.subarray(-settledHeadBytesMax))
  const end = Number(settledEndPattern.exec(tail)?.[1] ?? 0)
  if (end > (logEnds.get(oldId)?.[Number(partition)] ?? 0)) return undefined
  const copy = new Uint8Array(value)
  copy.set(utf8(id), settledIdAt)
  return copy
}

/**
 * Returns where a group resumes. The records beyond the backup's `end` are lost, so a later position would skip as many
 * new ones. A group with no record left to read also skips the control batches with which a restore ends, or they would
 * count as lag until the next record arrives.
 */
export function restoredPosition(
  position: number,
  { start, end, logEnd }: { readonly start: number; readonly end: number; readonly logEnd: number },
): Offset {
  return offset(Math.max(position, start) < end ? position : logEnd)
}

/**
 * Returns the states of one share group for all partitions of the topics that it consumes. Records in flight become
 * available again. A partition that the group had not reached starts at its log start offset, so that none is skipped.
 */
export function restoredShares(
  shares: GroupsDocument['shares'],
  topics: ReadonlyMap<string, PointTopic>,
  { ids, logEnds }: NewTopicIds,
): readonly ShareStart[] {
  const saved = new Map(shares.map((share) => [partitionKey(share), share]))
  return [...new Set(shares.map(({ topicId }) => topicId))].flatMap((oldId) => {
    const topicId = ids.get(oldId)
    if (topicId === undefined) return []
    return (topics.get(oldId)?.partitions ?? []).map((copy): ShareStart => {
      const { state: bytes, jobs: allJobs } = saved.get(partitionKey(copy)) ?? {}
      const share = bytes === undefined ? initialShare(copy.start) : decodeShare(bytes)
      // After an unclean election, a group may have consumed records that the log no longer has.
      const consumedEnd = Math.min(share.endOffset, copy.end)
      const logEnd = logEnds.get(oldId)?.[copy.partition] ?? copy.end
      const endOffset = restoredPosition(consumedEnd, { ...copy, logEnd })
      const open = share.open
        .filter(({ first, isDiscarded }) => first < consumedEnd && isDiscarded !== true)
        .map(({ first, last, deliveryCount, phase, waitMs }) => ({
          first,
          last: Math.min(last, consumedEnd - 1),
          deliveryCount,
          phase: phase === 'held' ? 'free' : phase,
          waitMs: phase === 'held' ? 0 : waitMs,
          workerId: '',
        }))
      // Version 0 suffices without locks, and any cluster can store it.
      const { deadCount, savedAtMs } = share
      // Retention must spare the jobs before the first worker starts. Older brokers ignore this trailer.
      const queue = share.queue && { queue: { keyLocks: [] } }
      const state = encodeShare({ endOffset, deadCount, savedAtMs, open, ...queue })
      const startOffset = offset(open[0]?.first ?? endOffset)
      const jobs = allJobs && truncateJobBackup(allJobs, consumedEnd)
      return { topicId, partition: copy.partition, startOffset, state, ...(jobs && { jobs }) }
    })
  })
}

/** Renames a topic. Its literal ACLs are copied, so that the new name is neither more nor less accessible. */
export function withRenamedTopic(document: PointDocument, from: string, to: string): PointDocument {
  const acls = document.acls.filter(
    ({ resourceType, patternType, name }) =>
      resourceType === 'topic' && patternType === 'literal' && name === from,
  )
  return {
    ...document,
    topics: document.topics.map((topic) => (topic.name === from ? { ...topic, name: to } : topic)),
    acls: [...document.acls, ...acls.map((acl) => ({ ...acl, name: to }))],
  }
}
