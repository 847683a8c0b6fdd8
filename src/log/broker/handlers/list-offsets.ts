/**
 * Handles the offset lookups, ListOffsets and OffsetForLeaderEpoch. Until a new leader's high watermark reaches the
 * start of its epoch, it may be lower than an offset that was reported earlier, so ListOffsets returns a retriable
 * error instead (KIP-207).
 */
import { epoch, type Epoch, offset, type Offset } from '../../../base/id.ts'
import {
  type ErrorCode,
  type ItemError,
  type Outcome,
} from '../../../protocol/core/api/error-code.ts'
import {
  type ListedOffset,
  type ListOffsetsRequest,
  type ListOffsetsResponse,
  type OffsetSpec,
} from '../../../protocol/core/api/list-offsets.ts'
import { type Isolation } from '../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type AppendTime } from '../../partitions/core/append-times.ts'
import { futureMsMax } from '../../partitions/core/retention-plan.ts'
import { ObjectStoreFault, StorageFault } from '../../../ports/fault.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type TimestampAndOffset } from '../../partitions/timestamp-lookup.ts'
import { isHighWatermarkCurrent, checkLeadership, notHosted } from './leader-checks.ts'
import {
  type LeaderEpochEnd,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
} from '../../../protocol/core/api/offset-for-leader-epoch.ts'

type OffsetRequest = ListOffsetsRequest['partitions'][number]

export async function listOffsets(
  deps: BrokerDeps,
  request: ListOffsetsRequest,
  { deadlineAtMs }: RequestContext,
): Promise<Outcome<ListOffsetsResponse>> {
  const partitions: ListedOffset[] = []
  const { isolation } = request
  for (const entry of request.partitions) {
    partitions.push(await listOne(deps, entry, { deadlineAtMs, isolation }))
  }
  return { ok: true, value: { partitions } }
}

async function listOne(
  deps: BrokerDeps,
  entry: OffsetRequest,
  options: { readonly deadlineAtMs: number; readonly isolation: Isolation | undefined },
): Promise<ListedOffset> {
  const { topicId, partition } = entry
  const hosted = deps.partitions.find(entry)
  if (hosted === undefined) {
    const unknown = { leaderEpoch: epoch(0), highWatermark: offset(0) }
    return { topicId, partition, ...unknown, error: notHosted(deps, entry) }
  }
  const leaderEpoch = hosted.state.registration()?.leaderEpoch ?? epoch(0)
  const common = { topicId, partition, leaderEpoch, highWatermark: hosted.state.highWatermark() }
  const code = validate(deps, hosted, entry)
  if (code !== undefined)
    return {
      ...common,
      error: { code, message: `cannot list the offsets of ${hosted.topicName}-${partition}` },
    }
  const found =
    entry.isLocal === true
      ? { offset: hosted.log.startOffset() }
      : await find(deps, hosted, { question: entry.question, ...options })
  if ('code' in found) return { ...common, error: found }
  if (entry.isByAge === true && entry.question.type === 'at-time') {
    const limits = { sinceMs: entry.question.timestampMs, wallMs: deps.ports.clock.wallMs() }
    return { ...common, offset: firstRetained(hosted, found, limits) }
  }
  const { datesBefore } = entry
  const dated =
    datesBefore === undefined
      ? undefined
      : appendTimesOf(hosted).find(({ next }) => next >= datesBefore)
  const offsetEpoch = entry.question.type === 'latest' ? leaderEpoch : epochAt(hosted, found.offset)
  return {
    ...common,
    ...found,
    ...(offsetEpoch !== undefined && { offsetEpoch }),
    ...(dated && { appendedAtMs: dated.atMs }),
  }
}

/** The append times of the remote and local records, in offset order. */
function appendTimesOf(hosted: HostedPartition): readonly AppendTime[] {
  const localStart = hosted.log.startOffset()
  const remote = (hosted.remote()?.objects() ?? [])
    .filter(({ base }) => base < localStart)
    .map(({ next, maxTimestampMs, appendedAtMs = maxTimestampMs }) => ({
      next,
      atMs: appendedAtMs,
    }))
  return [...remote, ...hosted.appendTimes.entries().filter(({ next }) => next > localStart)]
}

/** An upper bound of the offset from which records are kept. `byTimestamp` is the first with a timestamp from `sinceMs` on. */
function firstRetained(
  hosted: HostedPartition,
  byTimestamp: Partial<TimestampAndOffset>,
  { sinceMs, wallMs }: { readonly sinceMs: number; readonly wallMs: number },
): Offset {
  const end = hosted.state.highWatermark()
  const times = appendTimesOf(hosted)
  const at = times.findIndex(({ atMs }) => atMs >= sinceMs)
  // An entry has only the time of its last record.
  const byAppend = at === 0 ? hosted.firstOffset() : (times[at]?.next ?? end)
  const isPlausible = (byTimestamp.timestampMs ?? 0) <= wallMs + futureMsMax
  return offset(Math.min(end, byAppend, (isPlausible ? byTimestamp.offset : undefined) ?? end))
}

/** The epoch of the record at an offset. The next record, at the log end offset, gets the current epoch. */
function epochAt(hosted: HostedPartition, at: Offset | undefined): Epoch | undefined {
  if (at === undefined) return undefined
  const { log, state } = hosted
  if (at >= log.endOffset()) return state.registration()?.leaderEpoch
  return log.epochs().epochAt(at) ?? hosted.remote()?.epochAt(at)
}

function validate(
  deps: BrokerDeps,
  hosted: HostedPartition,
  entry: OffsetRequest,
): ErrorCode | undefined {
  const code = checkLeadership(deps, hosted, entry.leaderEpoch)
  if (code !== undefined) return code
  const isKnown = entry.question.type === 'earliest' || isHighWatermarkCurrent(hosted)
  return isKnown ? undefined : 'LEADER_NOT_AVAILABLE'
}

/** Returns the requested offset, with its timestamp for a lookup by time, or an error. */
async function find(
  deps: BrokerDeps,
  hosted: HostedPartition,
  query: {
    readonly question: OffsetSpec
    readonly deadlineAtMs: number
    readonly isolation: Isolation | undefined
  },
): Promise<Partial<TimestampAndOffset> | ItemError> {
  const { question, deadlineAtMs, isolation } = query
  const isCommitted = isolation === 'committed'
  const upTo = isCommitted ? hosted.lastStableOffset() : hosted.state.highWatermark()
  if (question.type === 'latest') return { offset: upTo }
  const remote = hosted.remote()
  const unknown = remote?.firstOffsetProblem()
  if (unknown !== undefined)
    return { code: 'LEADER_NOT_AVAILABLE', message: `${nameOf(hosted)}: ${unknown}` }
  if (question.type === 'earliest') return { offset: hosted.firstOffset() }
  const log = remote?.times(deadlineAtMs) ?? hosted.log
  const limits = { upTo, deadlineAtMs }
  try {
    const found =
      question.type === 'max-timestamp'
        ? await deps.timestampLookup.maxTimestamp(log, limits)
        : await deps.timestampLookup.firstAt(log, question.timestampMs, limits)
    if (found === 'none') return {}
    if (found !== 'late') return { offset: found.offset, timestampMs: found.timestampMs }
    const message = `${nameOf(hosted)}: the timestamp lookup timed out, because too many batch timestamps do not match their records: seek by offset`
    return { code: 'REQUEST_TIMED_OUT', message }
  } catch (cause) {
    if (cause instanceof ObjectStoreFault)
      return { code: 'KAFKA_STORAGE_ERROR', message: `${nameOf(hosted)}: ${cause.message}` }
    if (!(cause instanceof StorageFault)) throw cause
    const message = `${nameOf(hosted)}: ${cause.message}`
    // The log was deleted during the search.
    if (cause.code === 'not-found') return { code: 'NOT_READY', message }
    deps.storage.readFailed(hosted, cause)
    return { code: 'KAFKA_STORAGE_ERROR', message }
  }
}

function nameOf({ topicName, partition }: HostedPartition): string {
  return `${topicName}-${partition}`
}

type EpochQuery = OffsetForLeaderEpochRequest['partitions'][number]

/**
 * Handles OffsetForLeaderEpoch from the epoch history of the leader's log, which never changes below the high
 * watermark.
 */
export function offsetForLeaderEpoch(
  deps: BrokerDeps,
  { partitions }: OffsetForLeaderEpochRequest,
): Outcome<OffsetForLeaderEpochResponse> {
  return { ok: true, value: { partitions: partitions.map((query) => lookUp(deps, query)) } }
}

function lookUp(deps: BrokerDeps, query: EpochQuery): LeaderEpochEnd {
  const { topicId, partition, epoch } = query
  const id = { topicId, partition }
  const hosted = deps.partitions.find(query)
  if (hosted === undefined) return { ...id, error: notHosted(deps, query) }
  const code = checkLeadership(deps, hosted, query.leaderEpoch)
  const message = `cannot look up the leader epoch in ${hosted.topicName}-${partition}`
  if (code !== undefined) return { ...id, error: { code, message } }
  const leaderEpoch = hosted.state.registration()?.leaderEpoch
  if (leaderEpoch === undefined || epoch > leaderEpoch) return id
  const { log } = hosted
  // The history has no entry for the current epoch until its first record.
  if (epoch === leaderEpoch) return { ...id, end: { epoch, endOffset: log.endOffset() } }
  const epochs = log.epochs()
  // If retention has deleted all records of the epoch, it ends where the log's first epoch begins.
  const fallback = { epoch, endOffset: epochs.entries()[0]?.startOffset ?? log.endOffset() }
  const end = epochs.endOffsetFor(epoch, log.endOffset()) ?? hosted.remote()?.endOfEpoch(epoch)
  return { ...id, end: end ?? fallback }
}
