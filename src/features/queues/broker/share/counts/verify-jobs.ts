/**
 * Completes the share coordinator's counts and listings with what the partition leaders know about the offsets whose
 * state it has inferred. A state is named as exact only if all of their leaders have finished.
 */
import { offset, type TopicId } from '../../../../../base/id.ts'
import {
  bareResult,
  type RecordQuery,
  type RecordResult,
  unpackRanges,
} from '../../../core/api/count-records.ts'
import { isRetriable } from '../../../../../protocol/core/api/error-code.ts'
import {
  type DescribeJobsResponse,
  type InferredJobs,
  jobCountMax,
  type JobDescription,
  type JobListing,
  type OffsetCounts,
  type StoredJobState,
} from '../../../core/api/jobs.ts'
import { type BrokerDeps } from '../../../../../log/broker/broker-deps.ts'

interface Verification {
  readonly topicId: TopicId
  readonly listing: JobListing
  readonly inferred: readonly InferredJobs[]
  readonly deadlineAtMs: number
}

/** Well within the client's timeout for one attempt. */
const readMsMax = 2000

/** Subtracts the empty offsets from the counts of the listing's `exactStates`. */
export async function verifyCounts(
  deps: BrokerDeps,
  call: Verification,
  upperLimits: OffsetCounts,
): Promise<DescribeJobsResponse> {
  const inferred = call.inferred.toSorted(
    (left, right) => Number(isFinished(left.state)) - Number(isFinished(right.state)),
  )
  const results = await queryLeaders(
    deps,
    { ...call, inferred },
    { selectCount: 0, selectsNewest: false, ...(call.listing.isQuick && { isQuick: true }) },
  )
  const counts = { ...upperLimits }
  const exact = new Set(call.listing.exactStates)
  let emptyCount = 0
  for (const [{ state }, result] of results) {
    if (state !== 'unknown') counts[state] -= result.emptyCount
    if (result.status !== 'exact') exact.delete(state)
    emptyCount += result.emptyCount
  }
  return {
    jobs: [],
    counts,
    emptyCount,
    ...(exact.size > 0 && { exactStates: [...exact] }),
    ...pendingOf(results),
  }
}

/** Adds the inferred jobs to those with a status. The response has `exactStates` only if that has succeeded. */
export async function verifyList(
  deps: BrokerDeps,
  call: Verification,
  withStatus: readonly JobDescription[],
): Promise<DescribeJobsResponse> {
  const { state, countMax } = call.listing
  const selection = {
    selectCount: Math.min(countMax, jobCountMax),
    selectsNewest: isFinished(state),
  }
  const results = await queryLeaders(deps, call, selection)
  if (results.values().some(({ status }) => status !== 'exact'))
    return { jobs: [], ...pendingOf(results) }
  const stored = Map.groupBy(withStatus, ({ partition }) => partition)
  const selected = new Map(Array.from(results, ([{ partition }, one]) => [partition, one.selected]))
  const attempts = Number(state === 'completed')
  let sources = [...new Set([...stored.keys(), ...selected.keys()])]
    .sort((left, right) => left - right)
    .map((partition) =>
      jobsOf(
        { partition, state, attempts, originId: '', isInferred: true },
        stored.get(partition) ?? [],
        selected.get(partition),
      ),
    )
  const jobs: JobDescription[] = []
  while (sources.length > 0)
    sources = sources.filter((source) => {
      const next = jobs.length < selection.selectCount ? source.next() : undefined
      return next?.done === false && jobs.push(next.value) > 0
    })
  return { jobs, exactStates: [state] }
}

/** One partition's jobs in the order of a listing. Cancelled jobs come before purged ones. */
function* jobsOf(
  inferred: Omit<JobDescription, 'offset'>,
  withStatus: readonly JobDescription[],
  selected: Uint8Array | undefined,
): Generator<JobDescription, void> {
  const { state } = inferred
  const ranges = selected === undefined ? [] : unpackRanges(selected)
  let index = 0
  for (const { from, to } of isFinished(state) ? ranges.toReversed() : ranges)
    for (let step = 0; step < to - from; step++) {
      const at = offset(isFinished(state) ? to - 1 - step : from + step)
      for (
        let job = withStatus[index];
        job && (state === 'cancelled' || job.offset > at);
        job = withStatus[++index]
      )
        yield job
      yield { ...inferred, offset: at }
    }
  yield* withStatus.slice(index)
}

async function queryLeaders(
  { metadata, leaderCalls, ports }: BrokerDeps,
  { topicId, inferred, deadlineAtMs }: Verification,
  selection: Omit<RecordQuery, 'partition' | 'ranges'>,
): Promise<ReadonlyMap<InferredJobs, RecordResult>> {
  const waitMsMax = Math.ceil(
    Math.max(1, Math.min(readMsMax, (deadlineAtMs - ports.clock.nowMs()) / 4)),
  )
  const partitions = metadata.current().topics.get(topicId)?.partitions
  const results = new Map<InferredJobs, RecordResult>()
  const calls = Array.from(
    Map.groupBy(inferred, ({ partition }) => partitions?.at(partition)?.leader),
    async ([leader, own]) => {
      const queries = own.map(({ partition, ranges }) => ({ partition, ranges, ...selection }))
      const call = { api: 'count-records', request: { topicId, queries, waitMsMax } } as const
      const outcome = await leaderCalls.attempt(() => leader, call, { timeoutMs: 2 * waitMsMax })
      const found = outcome?.ok === true ? outcome.value.results : []
      const missing = bareResult(
        outcome?.ok === false && !isRetriable(outcome.code) ? 'failed' : 'pending',
      )
      for (const [at, one] of own.entries()) results.set(one, found[at] ?? missing)
    },
  )
  await Promise.all(calls)
  return results
}

function pendingOf(
  results: ReadonlyMap<unknown, RecordResult>,
): Pick<DescribeJobsResponse, 'isPending'> {
  return results.values().some(({ status }) => status === 'pending') ? { isPending: true } : {}
}

function isFinished(state: StoredJobState): boolean {
  return state === 'completed' || state === 'cancelled'
}
