/** Fetches a group's committed offsets, after any open transactions that would change them have ended (KIP-447). */
import { isRetriable, type Refusal } from '../../../core/api/error-code.ts'
import { type FetchedOffset } from '../../../core/api/group-offsets.ts'
import { type Clock } from '../../ports/clock.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type CoordinatorCalls } from '../coordinator-calls.ts'
import { errorOfRefusal, type SluiceError } from '../errors.ts'

const pauseMs = 50
/** Delay before a retry after a non-retriable error, since a missing ACL may be added. */
const refusedPauseMs = 1000

/**
 * Returns the group's offsets in all partitions. Waits for open transactions that commit offsets of the partitions
 * selected by `isAwaited`, because their records may or may not count as processed. An error for one of those
 * partitions fails the whole fetch, since that partition would otherwise start at the wrong offset.
 */
export async function readStableOffsets(
  calls: CoordinatorCalls,
  options: {
    readonly clock: Clock
    readonly signal: AbortSignal
    readonly isAwaited: (of: FetchedOffset) => boolean
    /** Called for each non-retriable error, after which the fetch is retried. If absent, the error is thrown. */
    readonly refused?: (why: SluiceError) => void
  },
): Promise<readonly FetchedOffset[]> {
  const { clock, signal, isAwaited, refused } = options
  const request = { groupId: calls.key, partitions: 'all', isStableRequired: true } as const
  for (;;) {
    const outcome = await calls.ask('fetch-offsets', request, { atMs: Infinity, signal })
    const refusals = outcome.ok ? refusalsOf(outcome.value.partitions.filter(isAwaited)) : [outcome]
    if (outcome.ok && refusals.length === 0) return outcome.value.partitions
    const final = refusals.find(({ code }) => !isRetriable(code))
    if (final !== undefined && refused === undefined) throw errorOfRefusal(final)
    if (final !== undefined) refused?.(errorOfRefusal(final))
    await sleep(clock, final === undefined ? pauseMs : refusedPauseMs, signal)
  }
}

function refusalsOf(offsets: readonly FetchedOffset[]): readonly Refusal[] {
  return offsets.flatMap(({ error }) => (error === undefined ? [] : [{ ok: false, ...error }]))
}
