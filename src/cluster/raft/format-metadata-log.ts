/**
 * Writes the first batch of a metadata log: the voters control record with the node IDs, directory IDs and endpoints of
 * the initial quorum. Every initial voter writes the same bytes.
 */
import { epoch, offset } from '../../base/id.ts'
import { encodeBatch } from '../../protocol/core/record/batch-writer.ts'
import {
  encodeControlRecord,
  type VoterAddress,
} from '../../protocol/core/record/control-record.ts'
import { assert } from '../../base/assert.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'

/** Appends the initial voters to an empty metadata log. Resolves once they are durable. */
export async function formatMetadataLog(
  log: PartitionLog,
  voters: readonly VoterAddress[],
): Promise<void> {
  assert(voters.length > 0, 'a quorum has at least one voter')
  assert(log.endOffset() === 0, 'only an empty metadata log is formatted')
  const ordered = [...voters].sort((left, right) => left.nodeId - right.nodeId)
  // The timestamp is 0 so that all voters write the same bytes, and their logs match from the first offset.
  const record = encodeControlRecord({ type: 'voters', voters: ordered }, 0)
  await log.append(
    encodeBatch({
      records: [record],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
      isControl: true,
    }),
  )
}
