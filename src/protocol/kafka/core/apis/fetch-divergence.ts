/**
 * Truncation detection in Fetch (KIP-595). A client may send the leader epoch of the last record that it fetched. If
 * the leader's log does not continue that record, the client gets the point of divergence instead of records.
 */
import { epoch } from '../../../../base/id.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { type PartitionFetch } from '../../../core/api/fetch.ts'
import { type Step } from './plan.ts'

/** The last epoch that both logs have, and where it ends in the leader's. */
export interface DivergingEpoch {
  readonly epoch: number
  readonly endOffset: number
}

export interface EpochCheck {
  readonly entry: PartitionFetch
  readonly lastFetchedEpoch: number
}

/** Calls `next` with the entries that must not be read. An entry that this broker cannot check is left to the fetch. */
export function checkDivergence<Response>(
  checks: readonly EpochCheck[],
  next: (diverged: ReadonlyMap<PartitionFetch, DivergingEpoch | ItemError>) => Step<Response>,
): Step<Response> {
  const partitions = checks.map(
    ({ entry: { topicId, partition, leaderEpoch }, lastFetchedEpoch }) => ({
      topicId,
      partition,
      epoch: epoch(lastFetchedEpoch),
      ...(leaderEpoch !== undefined && { leaderEpoch }),
    }),
  )
  return {
    operation: 'offset-for-leader-epoch',
    request: { partitions },
    next: (outcome) => {
      const diverged = new Map<PartitionFetch, DivergingEpoch | ItemError>()
      for (const [index, { entry, lastFetchedEpoch }] of checks.entries()) {
        const result = outcome.ok ? outcome.value.partitions[index] : undefined
        if (result === undefined || result.error !== undefined) continue
        const { end } = result
        if (end === undefined)
          diverged.set(entry, {
            code: 'OFFSET_OUT_OF_RANGE',
            message: `there is no leader epoch ${lastFetchedEpoch}`,
          })
        else if (end.epoch < lastFetchedEpoch || end.endOffset < entry.fetchOffset)
          diverged.set(entry, end)
      }
      return next(diverged)
    },
  }
}
