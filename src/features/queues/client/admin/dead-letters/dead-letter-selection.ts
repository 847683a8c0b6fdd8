/**
 * Selects dead-letter records. `list`, `retry` and `delete` share this code, so the same options select the same
 * records in each. Options that cannot be understood are rejected, since ignoring one would select more.
 */
import { isSet } from '../../../../../base/builtin-types.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { checkSelector } from '../../../../../client/option-checks.ts'

/** Selects dead-letter records of a topic. A record must match every field that is given; without one, all match. */
export interface DeadLetterSelector {
  /** Records whose reason contains this string. `retry` and `delete` reject an empty string. */
  readonly reason?: string | undefined
  /** Records with exactly this reason, as in `reasons` of a list. */
  readonly exactReason?: string | undefined
  /** Records on which this group has failed. */
  readonly group?: string | undefined
  /** Records whose `id` or `jobId` is one of these. */
  readonly ids?: readonly string[] | undefined
  /** The `snapshot` of an earlier list. Records that were dead-lettered after that list are not selected. */
  readonly snapshot?: string | undefined
  /**
   * The maximum number of records, in the order of the list. `list` returns 100 by default and counts all.
   * `retry` and `delete` have no limit by default.
   */
  readonly countMax?: number | undefined
}

/** The fields of a dead-letter record that a selection looks at. */
interface Candidate {
  readonly id: string
  readonly jobId?: string
  readonly reason: string
  readonly group?: string | undefined
  readonly atMs: number
}

/** The ID of the dead-letter topic, the partition of `__scheduled` for a job of a flow, or undefined for a scheduled record. */
export type RecordSource = string | number | undefined

/** Records are listed partition by partition, each in ascending order of `[time, offset]`. */
type Position = readonly [timeMs: number, offset: number]

const optionNames = ['reason', 'exactReason', 'group', 'ids', 'snapshot', 'countMax']
const snapshotPattern = /^v1(;[\w-]*[-@]\d+:\d+:\d+)*$/

/** Remembers the last listed record of each partition. */
export class ListSnapshot {
  readonly #last = new Map<string, Position>()

  /** Throws `INVALID_ARGUMENT` for a string that `toString` did not return. */
  static parse(text: string): ListSnapshot {
    if (!snapshotPattern.test(text))
      throw invalid(`snapshot must be the snapshot of an earlier list, not '${text.slice(0, 40)}'`)
    const snapshot = new ListSnapshot()
    for (const entry of text.split(';').slice(1)) {
      const [partition = '', timeMs, offset] = entry.split(':')
      snapshot.#last.set(partition, [Number(timeMs), Number(offset)])
    }
    return snapshot
  }

  add(record: Candidate, source: RecordSource): void {
    if (!this.includes(record, source)) this.#last.set(...positionOf(record, source))
  }

  includes(record: Candidate, source: RecordSource): boolean {
    const [partition, [timeMs, offset]] = positionOf(record, source)
    const [lastTimeMs, lastOffset] = this.#last.get(partition) ?? [-1, -1]
    return timeMs === lastTimeMs ? offset <= lastOffset : timeMs < lastTimeMs
  }

  toString(): string {
    const entries = Array.from(this.#last, ([partition, last]) => [partition, ...last].join(':'))
    // Partitions respond in any order, but equal snapshots must have equal strings.
    return ['v1', ...entries.sort()].join(';')
  }
}

/** A scheduled record or a job of a flow keeps its ID when it fails, so only the time of the failure shows that it is new. */
function positionOf({ id, atMs }: Candidate, source: RecordSource): [string, Position] {
  if (typeof source === 'number') return [`flows-${source}`, [atMs, 0]]
  const [partition = '', offset] = id.split(/[-@]/)
  return source === undefined
    ? [`-${partition}`, [atMs, Number(offset)]]
    : [`${source}@${partition}`, [0, Number(offset)]]
}

/** Checks the options of the method `action`, and returns the test that they describe. It ignores `countMax`. */
export function selectorOf(
  action: 'list' | 'retry' | 'delete',
  options: DeadLetterSelector,
): (record: Candidate, source: RecordSource) => boolean {
  checkSelector(`deadLetters.${action}`, options, [
    ...optionNames,
    ...(action === 'retry' ? ['allGroups'] : []),
    ...(action === 'list' ? [] : ['validateOnly']),
  ])
  const { reason, exactReason, group, ids, snapshot, countMax = Infinity } = options
  for (const [name, value] of Object.entries<unknown>({ reason, exactReason, group, snapshot }))
    if (value !== undefined && typeof value !== 'string') throw invalid(`${name} must be a string`)
  if (reason === '' && action !== 'list')
    throw invalid(`an empty reason matches every record: omit reason to ${action} all of them`)
  if (ids !== undefined && !isCollection(ids))
    throw invalid("ids must be an array, such as ['0@17']")
  if (countMax !== Infinity && !(Number.isInteger(countMax) && countMax >= 0))
    throw invalid(`countMax must be an integer of at least 0, not ${countMax}`)
  const chosen = ids && new Set(ids)
  const listed = snapshot === undefined ? undefined : ListSnapshot.parse(snapshot)
  return (record, source) =>
    record.reason.includes(reason ?? '') &&
    record.reason === (exactReason ?? record.reason) &&
    (group === undefined || record.group === group) &&
    (chosen === undefined || chosen.has(record.id) || chosen.has(record.jobId ?? record.id)) &&
    (listed?.includes(record, source) ?? true)
}

function isCollection(value: unknown): boolean {
  return Array.isArray(value) || isSet(value)
}

function invalid(message: string): SluiceError {
  return new SluiceError('INVALID_ARGUMENT', message)
}
