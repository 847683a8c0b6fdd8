/** Decides how a table's position in a partition moves: over batches, at a divergence, and when an operator resumes it. */
import { type Epoch, offset, type Offset } from '../../../../base/id.ts'
import {
  baseOffset,
  forEachBatch,
  leaderEpoch,
  nextOffset,
} from '../../../../protocol/core/record/batch-header.ts'
import { branchOf, type Position, type TableMetadata } from './table-metadata.ts'
import { type TablePolicy } from './table-policy.ts'

/** The position after the records of `batches` that precede `stopOffset`. */
export function positionAfter(
  from: Position,
  batches: Uint8Array,
  stopOffset = Infinity,
): Position {
  let { next, epoch } = from
  forEachBatch(batches, (at) => {
    if (baseOffset(batches, at) >= stopOffset || nextOffset(batches, at) <= next) return
    next = nextOffset(batches, at)
    epoch = leaderEpoch(batches, at)
  })
  return { next: offset(Math.min(next, stopOffset)), epoch }
}

/**
 * Compares a position with the leader's end of the position's epoch (KIP-320), and returns the paused position if the
 * log lost records that the table has. Compaction can also remove an epoch from a new replica, so a missing epoch counts
 * only after an unclean election.
 */
export function findDivergence(
  position: Position,
  end: { readonly epoch: Epoch; readonly endOffset: Offset },
  hadUncleanElection: boolean,
): Position | undefined {
  const lacksEpoch = hadUncleanElection && end.epoch < (position.epoch ?? 0)
  if (end.endOffset >= position.next && !lacksEpoch) return undefined
  const reason = `its log lost records before offset ${position.next} that the table has, as after an unclean leader election`
  return { ...position, pause: { kind: 'diverged', reason } }
}

/** A pause at an invalid record ends when the topic keeps such records. */
export function pauseOf(
  position: Position | undefined,
  policy: Pick<TablePolicy, 'invalidRecords'> | undefined,
): Position['pause'] {
  const pause = position?.pause
  return pause?.kind === 'invalid' && policy?.invalidRecords === 'keep' ? undefined : pause
}

/** Says why the table or its first paused partition waits for an operator, and what to do. */
export function explainPause(
  metadata: TableMetadata,
  policy: TablePolicy,
  { mayRead } = { mayRead: false },
): string | undefined {
  const { topic, key, positions } = branchOf(metadata, 'written')
  if (key !== policy.key)
    return `The table stores keys as ${key}. Set sluice.iceberg.key=${key} again, or run: sluice table rebuild ${topic}`
  for (const [partition, position] of positions) {
    const pause = pauseOf(position, policy)
    if (pause === undefined) continue
    const advice =
      pause.kind === 'invalid'
        ? `To store the invalid records of that batch as rows with their errors, run: sluice table resume ${topic}`
        : `Resuming the table keeps its rows and continues at that offset. To match the log again instead, run: sluice table rebuild ${topic}`
    const shown = mayRead ? `: ${pause.error}` : `. To see why, run: sluice table flush ${topic}`
    const error = pause.error === undefined ? '' : shown
    return `Partition ${partition} is paused, because ${pause.reason}${error}. ${advice}`
  }
  return undefined
}
