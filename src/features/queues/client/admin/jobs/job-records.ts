/** Reads the records of individual jobs from their partitions, for a preview and to check that they exist. */
import { offset } from '../../../../../base/id.ts'
import { type Outcome, reject } from '../../../../../protocol/core/api/error-code.ts'
import { type Isolation, type PartitionFetched } from '../../../../../protocol/core/api/fetch.ts'
import { forEachBatch, lastOffset } from '../../../../../protocol/core/record/batch-header.ts'
import { keepAlive } from '../../../../../runtime/background.ts'
import { sleep } from '../../../../../runtime/sleep.ts'
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import {
  checkDeadline,
  type Deadline,
  remainingMs,
} from '../../../../../client/cluster/deadline.ts'
import {
  type PartitionQuery,
  requestLeaders,
  retryUntilDone,
} from '../../../../../client/cluster/request-leaders.ts'
import { openDelivery } from '../../worker/job.ts'
import { topic as handleOf } from '../../../../../client/topic-handle.ts'
import { type JobInfo } from './job-types.ts'
import { jobIdIn } from '../../../../../protocol/core/record/job-id-header.ts'

export type JobPreview = Pick<JobInfo, 'key' | 'value' | 'valueBytes' | 'timestampMs'> & {
  readonly id?: string
}

interface PreviewQuery extends PartitionQuery {
  readonly offsets: readonly number[]
  readonly isWhole: boolean
  /** Requests the partition's latest offset. */
  readonly endOf: () => Promise<number>
}

interface FetchQuery extends PartitionQuery {
  readonly from: number
  readonly bytesMax: number
  readonly isolation: Isolation
}

const shownBytesMax = 1024
/** What a read allows for each further offset that it should reach, up to `fetchBytesMax`. */
const bytesPerOffset = 2048
const fetchBytesMax = 262_144
const attemptMs = 5000
const rereadMs = 20

/**
 * Returns the previews by offset. Offsets without a job are missing: markers, aborted records, and deleted ones. The
 * caller must `use` the topic.
 */
export async function readPreviews(
  cluster: ClusterView,
  { offsets, endOf, ...query }: PreviewQuery,
  deadline: Deadline,
): Promise<ReadonlyMap<number, JobPreview>> {
  const { clock } = cluster.ports
  const previews = new Map<number, JobPreview>()
  let wanted = offsets.toSorted((left, right) => left - right)
  for (let [from] = wanted; from !== undefined; [from] = wanted) {
    const nearCount = wanted.filter((at) => at - from < 256).length
    const bytesMax = Math.min(fetchBytesMax, nearCount * bytesPerOffset)
    const read = { ...query, from, bytesMax }
    let fetched = await fetchAt(cluster, { ...read, isolation: 'committed' }, deadline)
    // An open transaction hides all later records, of any producer.
    if (fetched !== undefined && fetched.error === undefined && from >= fetched.lastStableOffset)
      fetched = undefined
    fetched ??= await fetchAt(cluster, { ...read, isolation: 'uncommitted' }, deadline)
    if (fetched === undefined || (fetched.records.length === 0 && from >= fetched.logStartOffset)) {
      // A new leader serves nothing above its outdated high watermark, but reports the end only once that is current.
      if (from >= (await endOf())) break
      checkDeadline(clock, deadline, {
        what: `reading ${query.topic}-${query.partition} at offset ${from}`,
      })
      await sleep(clock, rereadMs, deadline.signal)
      continue
    }
    let end = Math.max(from + 1, fetched.logStartOffset)
    for (const slice of fetched.records)
      forEachBatch(slice, (at) => {
        end = Math.max(end, lastOffset(slice, at) + 1)
      })
    const reached = wanted.filter((at) => at < end)
    for (const [at, preview] of await previewsIn(cluster, query, fetched, reached))
      previews.set(at, preview)
    wanted = wanted.slice(reached.length)
  }
  return previews
}

async function previewsIn(
  cluster: ClusterView,
  { topic, isWhole }: Pick<PreviewQuery, 'topic' | 'isWhole'>,
  { topicId, partition, records }: PartitionFetched,
  offsets: readonly number[],
): Promise<readonly (readonly [number, JobPreview])[]> {
  const source = { key: '', topic: handleOf(topic), topicId, partition, level: 0 }
  const acquired = offsets.map((at) => ({ first: offset(at), last: offset(at), deliveryCount: 0 }))
  const options = {
    signal: new AbortController().signal,
    stalled: () => undefined,
    budgetBytes: Infinity,
  }
  const { jobs } = await openDelivery(cluster, source, { acquired, records }, options)
  const bytesMax = isWhole ? Infinity : shownBytesMax
  return jobs.map(({ record }) => {
    const { key, value } = record.raw()
    const id = jobIdIn(record.headers)
    const preview = {
      ...(id !== undefined && { id }),
      key: key && new Uint8Array(key.subarray(0, bytesMax)),
      value: value && new Uint8Array(value.subarray(0, bytesMax)),
      valueBytes: value?.length ?? 0,
      timestampMs: record.timestampMs,
    }
    return [record.offset, preview]
  })
}

/** Returns undefined if the leader has nothing at the offset yet. An offset that is out of range is no error. */
async function fetchAt(
  cluster: ClusterView,
  query: FetchQuery,
  deadline: Deadline,
): Promise<PartitionFetched | undefined> {
  const { from, bytesMax, isolation } = query
  const attempt = async (): Promise<readonly Outcome<PartitionFetched | undefined>[]> =>
    requestLeaders(cluster, [query], {
      onFault: 'BROKER_NOT_AVAILABLE',
      send: async (leader, queries) => {
        const partitions = queries.map(({ topicIdPartition }) => {
          return {
            ...topicIdPartition,
            fetchOffset: offset(from),
            bytesMax,
            hidesAborted: true,
          } as const
        })
        const request = { waitMsMax: 0, bytesMin: 0, bytesMax, isolation, partitions }
        const timeoutMs = Math.min(attemptMs, remainingMs(cluster.ports.clock, deadline))
        const options = { timeoutMs, ...(deadline.signal && { signal: deadline.signal }) }
        const outcome = await cluster.request(leader, 'fetch', request, options)
        if (!outcome.ok) return outcome
        const [fetched] = outcome.value.partitions
        const error = fetched?.error
        const isFailure = error !== undefined && error.code !== 'OFFSET_OUT_OF_RANGE'
        return {
          ok: true,
          value: [isFailure ? reject(error.code, error.message) : { ok: true, value: fetched }],
        }
      },
    })
  // A fetch alone does not advance the testkit's virtual clock.
  const keepAliveTimer = keepAlive(cluster.ports.clock)
  try {
    return (await retryUntilDone(cluster, [query], deadline, attempt)).get(query)
  } finally {
    keepAliveTimer?.cancel()
  }
}
