/** Fetches a group's committed offsets, after any open transactions that would change them have ended (KIP-447). */
import { isRetriable, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type FetchedOffset } from '../../protocol/core/api/group-offsets.ts'
import { type Clock } from '../../ports/clock.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type CoordinatorClient } from '../cluster/coordinator-client.ts'
import { errorOfRejection, type SluiceError } from '../errors.ts'

const pauseMs = 50
/** Delay before a retry after a non-retriable error, since a missing ACL may be added. */
const errorPauseMs = 1000

/**
 * Returns the group's offsets in all partitions. Waits for open transactions that commit offsets of the partitions
 * selected by `isAwaited`, because their records may or may not count as processed. An error for one of those
 * partitions fails the whole fetch, since that partition would otherwise start at the wrong offset.
 */
export async function readStableOffsets(
  calls: CoordinatorClient,
  options: {
    readonly clock: Clock
    readonly signal: AbortSignal
    readonly isAwaited: (of: FetchedOffset) => boolean
    /** Called for each non-retriable error, after which the fetch is retried. If absent, the error is thrown. */
    readonly onError?: (why: SluiceError) => void
  },
): Promise<readonly FetchedOffset[]> {
  const { clock, signal, isAwaited, onError } = options
  const request = { groupId: calls.key, partitions: 'all', isStableRequired: true } as const
  for (;;) {
    const outcome = await calls.request('fetch-offsets', request, { atMs: Infinity, signal })
    const rejections = outcome.ok
      ? rejectionsOf(outcome.value.partitions.filter(isAwaited))
      : [outcome]
    if (outcome.ok && rejections.length === 0) return outcome.value.partitions
    const fatal = rejections.find(({ code }) => !isRetriable(code))
    if (fatal !== undefined && onError === undefined) throw errorOfRejection(fatal)
    if (fatal !== undefined) onError?.(errorOfRejection(fatal))
    await sleep(clock, fatal === undefined ? pauseMs : errorPauseMs, signal)
  }
}

function rejectionsOf(offsets: readonly FetchedOffset[]): readonly Rejection[] {
  return offsets.flatMap(({ error }) => (error === undefined ? [] : [{ ok: false, ...error }]))
}
