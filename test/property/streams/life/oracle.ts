/**
 * Judges a life by the batch result of its input, with no code of the product. A result may differ from the batch result
 * only by records that its operator wrote to the topic of dropped records, and only a record that came late may be there.
 * An application that refuses to continue must name a cause that its life has, and its results until then must be right.
 */
import { groupBy, type History, type Query, type Sent } from './history.ts'

const hourMs = 3_600_000
const defaultRetentionMs = 7 * 24 * hourMs
/** A time that is ahead by this much counts as the present. */
const skewMs = 1000
/** The time that an application may need to catch up after an outage. */
const recoveryMs = 60_000

/** One query of a life. */
interface Trial<Kind extends Query['kind'] = Query['kind']> {
  readonly history: History
  readonly query: Query & { readonly kind: Kind }
  /** In event-time order. */
  readonly batch: readonly Sent[]
  readonly output: readonly (readonly [key: string, value: unknown])[]
  /** The IDs of the records that the operator has reported as dropped. */
  readonly reported: ReadonlySet<number>
  /** False after a refusal, when results may be missing. */
  readonly isComplete: boolean
  readonly fail: (problem: string) => void
}

/** Returns what is wrong with the outcome. */
export function problemsOf(history: History): readonly string[] {
  const { plan, sent, refusal } = history
  const problems: string[] = []
  if (refusal !== undefined && !hasCause(history, refusal))
    problems.push(`it refused without a cause: ${refusal}`)
  const byTime = new Map(sent.map((record) => [record.timeMs, record]))
  for (const query of plan.queries) {
    const fail = (problem: string): void => void problems.push(`${query.name}: ${problem}`)
    const reported = new Set<number>()
    const seen = new Set<string>()
    for (const { operator, reason, timeMs } of history.dropped) {
      // A source drops a record for all queries.
      const isOwn = operator.startsWith(query.name)
      if (!isOwn && plan.queries.some(({ name }) => operator.startsWith(name))) continue
      const record = byTime.get(timeMs)
      const entry = `${operator} dropped ${record?.id} as ${reason}`
      if (record === undefined || seen.has(entry)) fail(`${entry}, twice or without such a record`)
      else if (!mayDrop(history, query, record, reason)) fail(`${entry}, but it was on time`)
      seen.add(entry)
      if (record !== undefined) reported.add(record.id)
    }
    const batch = sent.toSorted((one, other) => one.timeMs - other.timeMs)
    const output = history.outputs.get(query.name) ?? []
    const isComplete = refusal === undefined
    const trial = { history, query, batch, output, reported, isComplete, fail }
    checks[query.kind](trial as never) // each check gets a query of its kind
  }
  return problems
}

function hasCause({ plan, sent, outages, deleted }: History, refusal: string): boolean {
  if (refusal.includes('different partitioners')) {
    const places = [...groupBy(sent, ({ key }) => key).values()]
    const isRekeyed = plan.queries.some(({ by }) => by === 'user')
    return (
      places.some((records) => new Set(records.map(({ partition }) => partition)).size > 1) ||
      (isRekeyed && plan.crc32Inputs.includes('prices'))
    )
  }
  if (refusal.includes('is an instance of Date'))
    return plan.queries.some((query) => query.kind === 'latest-date' && !query.hasSerde)
  const isDeletedUnread = ({ id, sentMs }: Sent): boolean =>
    deleted.has(id) && outages.some(({ toMs }) => toMs - sentMs >= defaultRetentionMs)
  return refusal.includes('reset-offsets') && sent.some(isDeletedUnread)
}

/**
 * Returns the highest event time that the application may have taken for the present before it read the record. A time
 * in the future does not count, unless it had come when the application read it in a backlog of the same partition.
 */
function frontierMsOf({ sent, outages }: History, record: Sent): number {
  const earlier = sent.slice(0, sent.indexOf(record)).map(({ topic, partition, timeMs }) => {
    if (timeMs <= record.sentMs + skewMs) return timeMs
    const isInBacklog = outages.some(
      ({ fromMs, toMs }) => fromMs <= record.sentMs + recoveryMs && timeMs <= toMs + recoveryMs,
    )
    if (isInBacklog && topic === record.topic && partition === record.partition) return timeMs
    return record.timeMs < record.sentMs - skewMs ? record.sentMs : -Infinity
  })
  return Math.max(...earlier)
}

function mayDrop(history: History, query: Query, record: Sent, reason: string): boolean {
  const { timeMs } = record
  if (reason === 'future') return timeMs > record.sentMs + hourMs
  // A record from a fast clock may be joined before a row that was written earlier. The join must then report both.
  const isLateRow = (row: Sent): boolean =>
    timeMs > record.sentMs + skewMs &&
    history.dropped.some(
      (drop) =>
        drop.operator === query.name && drop.reason === 'late-row' && drop.timeMs === row.timeMs,
    )
  if (reason === 'newer-row')
    return !history.sent.some(
      (row) =>
        row.topic === 'prices' &&
        row.key === record[query.by] &&
        row.timeMs < timeMs &&
        row.sentMs < record.sentMs &&
        !isLateRow(row),
    )
  // The row is applied, but a record from a fast clock has been joined without it.
  const isMissed = ({ topic, key, user, sentMs, timeMs: orderMs }: Sent): boolean =>
    topic === 'orders' && [key, user].includes(record.key) && orderMs > Math.max(timeMs, sentMs + 1)
  if (reason === 'late-row' && history.sent.some(isMissed)) return true
  const frontierMs = frontierMsOf(history, record)
  if (query.kind === 'windows' && reason === 'late')
    return (startsOf(query, timeMs)[0] ?? 0) + query.sizeMs + query.graceMs <= frontierMs
  if (query.kind === 'pairs') return timeMs + query.graceMs < frontierMs
  return timeMs < frontierMs
}

/** Returns the starts of the windows that contain a time, oldest first. */
function startsOf({ sizeMs, advanceMs }: Trial<'windows'>['query'], timeMs: number): number[] {
  const count = sizeMs / advanceMs
  const lastMs = timeMs - (timeMs % advanceMs)
  return Array.from({ length: count }, (_, at) => lastMs - (count - 1 - at) * advanceMs)
}

function groupsOf({ batch, query }: Trial): Map<string, Sent[]> {
  const topics = 'isMerged' in query && query.isMerged ? ['orders', 'clicks'] : ['orders']
  const records = batch.filter(({ topic }) => topics.includes(topic))
  return groupBy(records, (record) => record[query.by])
}

/** Calls `check` with the last update and the records of each key. */
function checkRows(trial: Trial, check: (row: unknown, records: readonly Sent[]) => boolean): void {
  const [rows, groups] = [new Map(trial.output), groupsOf(trial)]
  for (const key of new Set([...rows.keys(), ...groups.keys()])) {
    const [row, records = []] = [rows.get(key), groups.get(key)]
    if (!check(row, records))
      trial.fail(`${key} is ${JSON.stringify(row)} after ${records.map(({ id }) => id).join()}`)
  }
}

/** True if `ids` are the records in their order. A reported record may be missing or elsewhere. */
function isSequence(trial: Trial, ids: readonly number[], records: readonly Sent[]): boolean {
  const all = records.map(({ id }) => id)
  if (new Set(ids).size < ids.length || ids.some((id) => !all.includes(id))) return false
  const isKept = (id: number): boolean =>
    !trial.reported.has(id) && (trial.isComplete || ids.includes(id))
  return ids.filter(isKept).join() === all.filter(isKept).join()
}

/** Returns the records that may be the last one: the newest that was not reported, and any reported one. */
function lastOf({ reported, isComplete }: Trial, records: readonly Sent[]): (Sent | undefined)[] {
  if (!isComplete) return [...records, undefined]
  const last = records.findLast(({ id }) => !reported.has(id))
  return [
    last,
    ...records.filter(({ id, timeMs }) => reported.has(id) && timeMs > (last?.timeMs ?? 0)),
  ]
}

function checkWindows(trial: Trial<'windows'>): void {
  const expected = new Map<string, Sent[]>()
  for (const [key, records] of groupsOf(trial))
    for (const record of records)
      for (const startMs of startsOf(trial.query, record.timeMs))
        expected.set(`${key} ${startMs}`, [...(expected.get(`${key} ${startMs}`) ?? []), record])
  const found = groupBy(trial.output, ([window]) => window)
  for (const window of new Set([...found.keys(), ...expected.keys()])) {
    const results = (found.get(window) ?? []).map(([, ids]) => ids as number[])
    const records = expected.get(window) ?? []
    // A closed window is final, so it must be right after a refusal too.
    const isComplete = trial.isComplete || results.length > 0
    const arrived = trial.isComplete
      ? records
      : records.filter((record) => !isLate(trial, record, results))
    if (results.length > 1 || !isSequence({ ...trial, isComplete }, results[0] ?? [], arrived))
      trial.fail(
        `${window} is ${JSON.stringify(results)} after ${records.map(({ id }) => id).join()}`,
      )
  }
}

/** True for a record that an application that refused may have yet to report. */
function isLate(
  { history }: Trial,
  record: Sent,
  results: readonly (readonly number[])[] = [],
): boolean {
  return !results.flat().includes(record.id) && record.timeMs < frontierMsOf(history, record)
}

/** Returns the orders, each with the other sides of its results. Null stands for a result without a match. */
function matchesOf(trial: Trial): (readonly [order: Sent, matches: (number | null)[]])[] {
  const pairs = trial.output.map(([, pair]) => pair as readonly [number, number | null])
  const orders = trial.batch.filter(({ topic }) => topic === 'orders')
  for (const [id] of pairs)
    if (!orders.some((order) => order.id === id)) trial.fail(`${id} is no order`)
  return orders.map((order) => [order, pairs.filter(([id]) => id === order.id).map(([, id]) => id)])
}

/** True if the absence of this record from a result is accounted for. */
function isExcused(trial: Trial, record: Sent): boolean {
  return trial.reported.has(record.id) || (!trial.isComplete && isLate(trial, record))
}

function checkLookups(trial: Trial<'lookup'>): void {
  const { query, batch, reported } = trial
  for (const [order, matches] of matchesOf(trial)) {
    if (matches.length === 0 && (reported.has(order.id) || !trial.isComplete)) continue
    const rows = batch.filter(
      ({ topic, key, timeMs }) =>
        topic === 'prices' && key === order[query.by] && timeMs < order.timeMs,
    )
    // An application that refused may have yet to report the rows that a record from a fast clock has missed.
    const mayPrecedeRows = !trial.isComplete && order.timeMs > order.sentMs + skewMs
    const settled = mayPrecedeRows ? -1 : rows.findLastIndex((row) => !isExcused(trial, row))
    const valid = [
      ...(settled < 0 ? [null] : []),
      ...rows.slice(Math.max(0, settled)).map(({ id }) => id),
    ]
    const results = valid.map((id) => JSON.stringify(id === null && !query.isLeft ? [] : [id]))
    if (!results.includes(JSON.stringify(matches)))
      trial.fail(`${order.id} found ${JSON.stringify(matches)}, and not ${results.join(' or ')}`)
  }
}

function checkPairs(trial: Trial<'pairs'>): void {
  const { query, batch, isComplete } = trial
  for (const [order, matches] of matchesOf(trial)) {
    const clicks = batch.filter(
      (click) =>
        click.topic === 'clicks' &&
        click[query.by] === order[query.by] &&
        Math.abs(click.timeMs - order.timeMs) <= query.withinMs,
    )
    const due = isExcused(trial, order) ? [] : clicks.filter((click) => !isExcused(trial, click))
    const isRight = matches.includes(null)
      ? matches.length === 1 && due.length === 0
      : new Set(matches).size === matches.length &&
        matches.every((id) => clicks.some((click) => click.id === id)) &&
        (!isComplete || due.every(({ id }) => matches.includes(id))) &&
        (!isComplete || matches.length > 0 || trial.reported.has(order.id))
    if (!isRight)
      trial.fail(
        `${order.id} found ${JSON.stringify(matches)} of [${clicks.map(({ id }) => id).join()}]`,
      )
  }
}

const checks: { readonly [Kind in Query['kind']]: (trial: Trial<Kind>) => void } = {
  count: (trial) => {
    checkRows(trial, (count = 0, records) => {
      const keptCount = records.filter(({ id }) => !trial.reported.has(id)).length
      return trial.isComplete ? count === keptCount : Number(count) <= records.length
    })
  },
  sequence: (trial) => {
    checkRows(trial, (ids = [], records) => isSequence(trial, ids as number[], records))
  },
  last: (trial) => {
    checkRows(trial, (id, records) => lastOf(trial, records).some((last) => last?.id === id))
  },
  'latest-date': (trial) => {
    checkRows(trial, (ms, records) => lastOf(trial, records).some((last) => last?.timeMs === ms))
  },
  windows: checkWindows,
  lookup: checkLookups,
  pairs: checkPairs,
}
