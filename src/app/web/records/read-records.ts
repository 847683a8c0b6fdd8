/**
 * Reads and searches a topic for the HTTP API. It resolves the request to offset ranges, and runs one search step over
 * them.
 */
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import {
  encodeCursor,
  offsetCountOf,
  type OffsetRange,
  decodeCursor,
} from '../../../protocol/http/core/offset-ranges.ts'
import { parseFilter } from '../../../protocol/http/core/record-filter.ts'
import { type StepView } from '../../../protocol/http/core/views.ts'
import { EncodedJson, HttpError } from '../../../protocol/http/routes.ts'
import { partitionLeadersOf, type VisibleTopic, topicOf, unwrap } from '../visible-topics.ts'
import { type PartitionWithLeader, offsetsAt } from '../partition-offsets.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { requirePermission } from '../status/visible-status.ts'
import { parsePosition, type StartPosition } from '../../operations/positions.ts'
import { transientErrorMessage, type Search } from './partition-search.ts'
import { RecordMatcher } from './record-matcher.ts'
import { runStep } from './search-step.ts'
import { jsonItemsOf } from './shown-record.ts'

type RecordsQuery = EndpointRequest<'GET /topics/{topic}/records'>

interface Ranges {
  readonly ranges: readonly OffsetRange[]
  /** One entry for each partition whose offsets could not be listed. */
  readonly problems: StepView['problems']
}

const stepLimits = { msMax: 3000, bytesMax: 64 * 1024 * 1024 }

/** Runs one step, and returns its records with a cursor for the rest, as the JSON of `StepView`. */
export async function readRecords(
  access: ClusterAccess,
  name: string,
  requested: RecordsQuery,
): Promise<EncodedJson> {
  const { search, topic } = await searchOf(access, name, requested)
  const from = parsePosition(requested.from ?? 'earliest', 'from')
  const until = parsePosition(requested.until ?? 'latest', 'until')
  const given = requested.cursor === undefined ? undefined : parseCursor(requested.cursor, topic)
  const selected =
    given?.map(({ partition }) => partition) ??
    (requested.partition === undefined ? undefined : [requested.partition])
  const known = await rangesOf(
    search,
    selectPartitions(topic, selected),
    given === undefined ? { from, until } : {},
  )
  const ranges = given === undefined ? known.ranges : clampRanges(given, known.ranges)
  const step = await runStep(search, topic, ranges, stepLimits)
  const left = step.left.filter((range) => range.from < range.to)
  const leftCount = offsetCountOf(left)
  const problems = [...(given === undefined ? known.problems : []), ...step.problems]
  const cursor = left.length === 0 ? null : encodeCursor(left)
  const rest: Omit<StepView, 'records'> = {
    cursor,
    passedCount: offsetCountOf(given ?? ranges) - leftCount,
    leftCount,
    problems,
    ...search.matcher.hints(),
  }
  return new EncodedJson([
    Buffer.from('{"records":['),
    ...jsonItemsOf(step.records),
    Buffer.from(`],${JSON.stringify(rest).slice(1)}`),
  ])
}

export async function searchOf(
  access: ClusterAccess,
  name: string,
  requested: RecordsQuery,
): Promise<{ readonly search: Search; readonly topic: VisibleTopic }> {
  const terms = unwrap(parseFilter(requested.where ?? ''))
  const topic = await topicOf(access, name)
  await requirePermission(access, 'read', 'topic', [name])
  const { max: countMax = 100, order = 'oldest', isolation = 'committed' } = requested
  const matcher = new RecordMatcher(access, terms, requested.logicalTypes ?? false)
  return { search: { access, topic: name, terms, countMax, order, isolation, matcher }, topic }
}

export function selectPartitions(
  topic: VisibleTopic,
  partitions: readonly number[] | undefined,
): readonly PartitionWithLeader[] {
  const targets = partitionLeadersOf(topic)
  return (
    partitions?.map((partition) => {
      const target = targets[partition]
      if (target !== undefined) return target
      throw invalid(
        `Topic ${topic.name} has partitions 0 to ${targets.length - 1}, not ${partition}.`,
      )
    }) ?? targets
  )
}

/** Resolves two positions to an offset range in each partition, clamped to the partition's current offsets. */
export async function rangesOf(
  { access, isolation }: Search,
  targets: readonly PartitionWithLeader[],
  {
    from = 'earliest',
    until = 'latest',
  }: { readonly from?: StartPosition; readonly until?: StartPosition },
): Promise<Ranges> {
  const times = async (position: StartPosition): Promise<readonly Outcome<number>[]> =>
    typeof position === 'object' && 'timestampMs' in position
      ? offsetsAt(access, targets, { type: 'at-time', ...position })
      : []
  const responses = await Promise.all([
    offsetsAt(access, targets, { type: 'earliest' }),
    offsetsAt(access, targets, { type: 'latest' }, isolation),
    times(from),
    times(until),
  ])
  const ranges: OffsetRange[] = []
  const problems: StepView['problems'][number][] = []
  for (const [index, { partition }] of targets.entries()) {
    const own = responses.map((outcomes) => outcomes[index])
    const rejection = own.find((outcome) => outcome?.ok === false)
    const [start = 0, end = 0, fromTime, untilTime] = own.map((outcome) =>
      outcome?.ok === true ? outcome.value : undefined,
    )
    const offsetOf = (
      position: StartPosition,
      atTime: number | undefined,
      least: number,
    ): number => {
      const named = position === 'earliest' ? start : position === 'latest' ? end : position
      const selected =
        typeof named === 'number'
          ? named
          : 'beforeEnd' in named
            ? end - named.beforeEnd
            : (atTime ?? end)
      return Math.max(least, Math.min(selected, end))
    }
    const first = offsetOf(from, fromTime, start)
    if (rejection === undefined)
      ranges.push({ partition, from: first, to: offsetOf(until, untilTime, first) })
    else problems.push({ partition, message: transientErrorMessage(rejection) })
  }
  return { ranges, problems }
}

/**
 * Clamps the cursor's ranges, because retention may have deleted records since. An unavailable partition keeps its
 * range.
 */
function clampRanges(
  given: readonly OffsetRange[],
  known: readonly OffsetRange[],
): readonly OffsetRange[] {
  const bounds = new Map(known.map((range) => [range.partition, range]))
  return given.map((range) => {
    const { from, to } = bounds.get(range.partition) ?? range
    const end = Math.min(range.to, to)
    return { ...range, from: Math.min(Math.max(range.from, from), end), to: end }
  })
}

export function parseCursor(cursor: string, topic: VisibleTopic): readonly OffsetRange[] {
  const ranges = decodeCursor(cursor, topic.partitions.length)
  if (ranges !== undefined) return ranges
  throw invalid(
    `Invalid cursor for topic ${topic.name}: pass the cursor of the previous response, or omit it.`,
  )
}

export function invalid(message: string): HttpError {
  return new HttpError(400, 'INVALID_ARGUMENT', message)
}
