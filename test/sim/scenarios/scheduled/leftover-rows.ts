/**
 * Inspects the on-disk indexes of `__scheduled` for leftover rows. Clients cannot detect a wrong index on a follower
 * unless that follower happens to become leader.
 */
import { ByteReader, equalBytes } from '../../../../src/base/bytes.ts'
import { scheduledTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import {
  decodeEntry,
  laneBytes,
  sharedLane,
} from '../../../../src/features/queues/core/schedule/entry.ts'
import {
  entryKey,
  keyTypes,
  namedEntryId,
} from '../../../../src/features/queues/core/schedule/records.ts'
import { nameOf, type Row } from '../../../../src/features/queues/core/schedule/schedule.ts'
import { indexDirectoryName } from '../../../../src/features/queues/broker/schedule/schedule-replica.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

const waitingKinds = ['entry', 'held', 'lane', 'deduplication', 'schedule', 'sender'] as const

/** Describes an index that still has rows for pending records. Returns undefined if there is none. */
export function findLeftoverRows(cluster: SimCluster): string | undefined {
  for (const node of cluster.nodes)
    for (const { topicName, partition, log } of cluster.partsOf(node)?.hosted() ?? []) {
      if (topicName !== scheduledTopic) continue
      const path = `${log.directory().path}/${indexDirectoryName}/${partition}`
      const found = node.machine.disk.find(path)
      const stored = found?.type === 'database' ? found.database.rows : []
      const rows = withoutReceipts(stored.map(({ entry }) => entry))
      const kind = waitingKinds.find((each) => rows.some(({ key }) => key[0] === keyTypes[each]))
      if (kind !== undefined) return `${path} on ${node.host} still has a row of kind ${kind}`
    }
  return undefined
}

/** Receipts outlast a run, with their lane, their senders' counts and the deduplication IDs that they hold. */
function withoutReceipts(rows: readonly Row[]): readonly Row[] {
  const receipts = new Set(
    rows
      .filter(
        ({ key, value }) => key[0] === keyTypes.entry && decodeEntry(value).kind === 'receipt',
      )
      .map(({ key }) => nameOf(key)),
  )
  const senderTotal = rows
    .filter(({ key }) => key[0] === keyTypes.sender)
    .reduce((sum, { value }) => sum + new ByteReader(value).varint(), 0)
  return rows.filter(({ key, value }) => {
    if (key[0] === keyTypes.sender) return senderTotal !== receipts.size
    if (key[0] === keyTypes.lane)
      return !equalBytes(key.subarray(1, 1 + laneBytes), sharedLane('receipt'))
    const isName = key[0] === keyTypes.deduplication
    return !receipts.has(nameOf(isName ? entryKey(namedEntryId(value)) : key))
  })
}
