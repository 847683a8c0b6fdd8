/**
 * The result of a query over its whole input, from the definitions of the operators. It knows nothing of partitions,
 * watermarks or stores, and imports nothing from the library.
 */
import {
  digest,
  eventTimes,
  isKept,
  type JoinQuery,
  type LookupQuery,
  newKeyOf,
  type Query,
  type QueryCase,
  type Row,
  shiftMsMax,
  type WindowQuery,
} from './random-query.ts'

export function batchResult(query: Query, input: QueryCase['input']): readonly Row[] {
  if (query.type === 'source') {
    const timeOf = eventTimes[query.time ?? 'same']
    return (input.get(query.name) ?? []).map((row) => ({ ...row, timeMs: timeOf(row.timeMs) }))
  }
  const sorted = (of: Query) =>
    batchResult(of, input).toSorted((one, two) => one.timeMs - two.timeMs)
  const rows = sorted(query.from)
  const others = 'other' in query ? sorted(query.other) : []
  switch (query.type) {
    case 'repartition':
    case 'through':
    case 'routed':
    case 'beside':
    case 'merge':
      return [...rows, ...others]
    case 'shift':
      return rows.map((row) => ({ ...row, timeMs: row.timeMs - (digest(row.value) % shiftMsMax) }))
    case 'filter':
      return rows.filter(({ value }) => isKept(query.name, value))
    case 'process':
      return rows.filter(({ timeMs }) => timeMs % 5 !== 1)
    case 'foreign':
      return foreignUpdates(query, rows, others)
    case 'rekey':
      return rows.map((row) => ({ ...row, key: newKeyOf(query.name, row.value) }))
    case 'running':
      return rows.map((row, at) => {
        const earlier = rows.slice(0, at + 1).filter(({ key }) => key === row.key)
        return {
          ...row,
          value: earlier.reduce((state, { value }) => `${digest(state + value)}`, ''),
        }
      })
    case 'lookup':
      return rows.flatMap((row) => {
        const found = others.findLast(({ key, timeMs }) => key === row.key && timeMs <= row.timeMs)
        if (found === undefined && query.kind === 'join') return []
        return { ...row, value: `${row.value}+${found?.value ?? ''}` }
      })
    case 'join':
      return joined(query, rows, others)
    case 'tables':
      return [...rows, ...others].flatMap((row) => {
        const [left, right] = [rows, others].map((side) =>
          side.findLast(({ key, timeMs }) => key === row.key && timeMs <= row.timeMs),
        )
        if ((!left && query.kind !== 'outerJoin') || (!right && query.kind === 'join')) return []
        return { ...row, value: `${left?.value ?? ''}+${right?.value ?? ''}` }
      })
    case 'limit':
      return byKey(rows).flatMap((own) => limited(own, query.untilMs))
    case 'window':
      return byKey([
        ...rows,
        ...others.map((row) => ({ ...row, value: `other ${row.value}` })),
      ]).flatMap((own) => windowSums(query, own))
  }
}

/** Each change of a left row, and each change of the right row that it refers to at that time. Deletions are omitted. */
function foreignUpdates(
  { name, kind }: LookupQuery,
  lefts: readonly Row[],
  rights: readonly Row[],
): readonly Row[] {
  const ofLeft = lefts.flatMap((left) => {
    const right = rights.findLast(
      ({ key, timeMs }) => key === newKeyOf(name, left.value) && timeMs <= left.timeMs,
    )
    return right === undefined && kind === 'join'
      ? []
      : { ...left, value: `${left.value}+${right?.value ?? ''}` }
  })
  const ofRight = rights.flatMap(({ key, value, timeMs }) =>
    byKey(lefts.filter((left) => left.timeMs < timeMs))
      .flatMap((versions) => versions.slice(-1))
      .filter((left) => newKeyOf(name, left.value) === key)
      .map((left) => ({ key: left.key, value: `${left.value}+${value}`, timeMs })),
  )
  return [...ofLeft, ...ofRight]
}

function byKey(rows: readonly Row[]): readonly (readonly Row[])[] {
  const sorted = rows.toSorted((one, two) => one.timeMs - two.timeMs)
  return Array.from(new Set(rows.map(({ key }) => key)), (key) =>
    sorted.filter((row) => row.key === key),
  )
}

/** The last update of each period, which begins with the first update after the previous period. */
function limited(rows: readonly Row[], untilMs: number): readonly Row[] {
  const period = rows.filter(({ timeMs }) => timeMs < (rows[0]?.timeMs ?? 0) + untilMs)
  return rows.length === 0
    ? []
    : [...period.slice(-1), ...limited(rows.slice(period.length), untilMs)]
}

function windowSums(query: WindowQuery, rows: readonly Row[]): readonly Row[] {
  const times = rows.map(({ timeMs }) => timeMs)
  return rangesOf(query, times).flatMap(([firstMs, lastMs]) => {
    const inside = rows.filter(({ timeMs }) => timeMs >= firstMs && timeMs <= lastMs)
    const sum = inside.reduce((total, { value }) => total + digest(value), 0)
    return inside.slice(-1).map((newest) => ({ ...newest, value: `${firstMs}:${sum}` }))
  })
}

/** A form in which results can be compared regardless of their order. */
export function linesOf(rows: readonly Row[]): readonly string[] {
  return rows.map(({ key, value, timeMs }) => `${timeMs} ${key} ${value}`).sort()
}

function joined(
  { kind, beforeMs, afterMs }: JoinQuery,
  lefts: readonly Row[],
  rights: readonly Row[],
): readonly Row[] {
  const isPair = (left: Row, right: Row): boolean =>
    left.key === right.key &&
    right.timeMs >= left.timeMs - beforeMs &&
    right.timeMs <= left.timeMs + afterMs
  const fromLeft = lefts.flatMap((left) => {
    const matches = rights.filter((right) => isPair(left, right))
    if (matches.length === 0 && kind !== 'join') return { ...left, value: `${left.value}+` }
    return matches.map(({ key, value, timeMs }) => {
      return { key, value: `${left.value}+${value}`, timeMs: Math.max(left.timeMs, timeMs) }
    })
  })
  const alone = rights.filter(
    (right) => kind === 'outerJoin' && !lefts.some((left) => isPair(left, right)),
  )
  return [...fromLeft, ...alone.map((right) => ({ ...right, value: `+${right.value}` }))]
}

/** Returns the first and last millisecond of the windows around these ascending times. */
function rangesOf(
  { kind, sizeMs }: WindowQuery,
  times: readonly number[],
): readonly (readonly [number, number])[] {
  if (kind === 'session') {
    const firsts = times.filter((ms, at) => ms - (times[at - 1] ?? -Infinity) > sizeMs)
    return firsts.map((ms, at) => [ms, (firsts[at + 1] ?? Infinity) - 1])
  }
  const halfMs = sizeMs / 2
  const starts = times.flatMap((ms) => {
    if (kind === 'sliding') return [ms - sizeMs, ms + 1]
    return kind === 'tumbling'
      ? [ms - (ms % sizeMs)]
      : [ms - (ms % halfMs), ms - (ms % halfMs) - halfMs]
  })
  return [...new Set(starts)].map((ms) => [ms, ms + sizeMs - (kind === 'sliding' ? 0 : 1)])
}
