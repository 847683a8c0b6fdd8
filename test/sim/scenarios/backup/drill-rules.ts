/**
 * The oracle of the backup drill (`drill.ts`). Each function returns the rules that the committed records of the
 * drill's topics violate.
 */
import { scheduledTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'

export interface DrillRecord {
  readonly partition: number
  readonly offset: number
  readonly key: string
  readonly value: string | undefined
}

/** The committed records by topic, in offset order within each partition. */
export type DrillTopics = ReadonlyMap<string, readonly DrillRecord[]>

/** The progress of the applications in a restore point. */
export interface DrillProgress {
  /** Whether a group's committed offset is beyond a record, or a queue has completed it. */
  readonly isConsumed: (group: string, topic: string, record: DrillRecord) => boolean
  /** The values of the scheduled records that are waiting. */
  readonly scheduled: ReadonlySet<string>
  readonly rowsEnd: number
  /** The topics that a partial restore point says it lacks. No rule relies on them. */
  readonly missing: ReadonlySet<string>
}

export function isAborted(transferId: string): boolean {
  return Number(transferId) % 7 === 6
}

export function accountOf(transferId: string): string {
  return `account-${Number(transferId) % 5}`
}

/** The record at an offset of `rows`. Keys are abandoned over time, so that a lost tombstone is never made up for. */
export function rowAt(offset: number): {
  readonly key: string
  readonly value: string | undefined
} {
  const key = String(Math.floor(offset / 40) * 4 + (offset % 4))
  return { key, value: offset % 3 === 0 ? undefined : String(offset) }
}

/** The rules for a restore point, before any application resumes. */
export function checkRestorePoint(
  topics: DrillTopics,
  progress: DrillProgress,
): readonly Violation[] {
  const noted = valuesOf(topics, 'notes')
  const consumed = (group: string, name: string): readonly string[] =>
    (topics.get(name) ?? []).flatMap((record) =>
      progress.isConsumed(group, name, record) ? (record.value ?? '') : [],
    )
  const jobs = valuesOf(topics, 'jobs')
  const isContinued = (job: string): boolean => {
    const [kind, id = ''] = job.split(' ')
    if (kind === 'follow') return noted.has(`done ${id}`)
    return jobs.has(`follow ${id}`) || progress.scheduled.has(`follow ${id}`)
  }
  const repartition = topics.keys().find((name) => name.endsWith('-repartition')) ?? ''
  const inFlight = (topics.get(repartition)?.length ?? 0) - consumed('totals', repartition).length
  const counted = [...latestOf(topics, 'totals').values()].reduce(
    (sum, one) => sum + Number(one),
    0,
  )
  const read = consumed('totals', 'debits').length
  const unaudited = consumed('audit', 'credits').filter((id) => !noted.has(`audited ${id}`))
  const { missing } = progress
  const has = (...names: readonly string[]): boolean => names.every((name) => !missing.has(name))
  // The topic of dropped records is no part of the application's state.
  const isInternal = (name: string): boolean =>
    name.startsWith('totals-') && name !== 'totals-dropped-records'
  const lostState = [...missing].filter((name) => isInternal(name))
  const lostJobs = consumed('work', 'jobs').filter((job) => !isContinued(job))
  return [
    ...checkTransfers(topics, missing),
    ...checkRows(topics, progress.rowsEnd),
    ...violation('B2 no group skips a record', 'unaudited credits', has('notes') ? unaudited : []),
    ...violation(
      'B2 no group skips a record',
      'lost jobs',
      has('notes', scheduledTopic) ? lostJobs : [],
    ),
    ...violation(
      'B7 a unit is whole or absent',
      'missing internal topics',
      topics.keys().some((name) => isInternal(name)) ? lostState : [],
    ),
    ...violation(
      'B3 state matches offsets',
      'totals',
      counted + inFlight === read || !has('debits', 'totals', ...lostState)
        ? []
        : [`${counted} counted and ${inFlight} in flight, of ${read} read`],
    ),
  ]
}

/** The rules for a restored cluster whose applications have caught up. */
export function checkResumed(topics: DrillTopics): readonly Violation[] {
  const noted = valuesOf(topics, 'notes')
  const expected = new Map<string, number>()
  for (const id of valuesOf(topics, 'debits'))
    expected.set(accountOf(id), (expected.get(accountOf(id)) ?? 0) + 1)
  const totals = latestOf(topics, 'totals')
  const wrong = [...expected].filter(([account, count]) => totals.get(account) !== String(count))
  const unaudited = [...valuesOf(topics, 'credits')].filter((id) => !noted.has(`audited ${id}`))
  const undone = [...valuesOf(topics, 'jobs')].filter(
    (job) => !noted.has(job.replace(/^\w+/, 'done')),
  )
  return [
    ...checkTransfers(topics),
    ...violation('B2 no group skips a record', 'unaudited credits', unaudited),
    ...violation('B2 no group skips a record', 'lost jobs', undone),
    ...violation(
      'B3 state matches offsets',
      'totals',
      wrong.map(([account, count]) => `${account} is ${totals.get(account) ?? 0}, not ${count}`),
    ),
  ]
}

/** `acknowledged` are transfers that were committed before the restore point began. */
export function checkIncluded(
  topics: DrillTopics,
  acknowledged: readonly string[],
): readonly Violation[] {
  const debits = valuesOf(topics, 'debits')
  const missing = acknowledged.filter((id) => !debits.has(id))
  return violation('B5 a restore point has every earlier write', 'missing transfers', missing)
}

function checkTransfers(
  topics: DrillTopics,
  missing: ReadonlySet<string> = new Set(),
): readonly Violation[] {
  const sides = ['debits', 'credits'].flatMap((name) =>
    missing.has(name) ? [] : valuesOf(topics, name),
  )
  const receipts = [...valuesOf(topics, 'notes')].flatMap(
    (note) => /^receipt (.+)/.exec(note)?.[1] ?? [],
  )
  const torn = [...new Set([...sides.flatMap((side) => [...side]), ...receipts])].filter(
    (id) => sides.some((side) => !side.has(id)) || isAborted(id),
  )
  return violation('B1 a transaction is whole or absent', 'torn or aborted transfers', torn)
}

function checkRows(topics: DrillTopics, end: number): readonly Violation[] {
  const rows = latestOf(topics, 'rows')
  const expected = new Map(Array.from({ length: end }, (_, at) => [rowAt(at).key, rowAt(at).value]))
  const wrong = [...expected].filter(([key, value]) => rows.get(key) !== value)
  const described = wrong.map(([key, value]) => `${key} is ${rows.get(key)}, not ${value}`)
  return violation('B4 a compacted topic has its state at the cut', `rows up to ${end}`, described)
}

function valuesOf(topics: DrillTopics, name: string): ReadonlySet<string> {
  return new Set((topics.get(name) ?? []).map(({ value }) => value ?? ''))
}

function latestOf(topics: DrillTopics, name: string): ReadonlyMap<string, string | undefined> {
  return new Map((topics.get(name) ?? []).map(({ key, value }) => [key, value]))
}

function violation(rule: string, what: string, items: readonly string[]): readonly Violation[] {
  return items.length === 0 ? [] : [{ rule, message: `${what}: ${items.slice(0, 5).join(', ')}` }]
}
