/**
 * Checks sliding and session windows when records were reprocessed after a crash. Which of these windows exist depends
 * on their records, so a late record that the batch drops may enter a window when it is reprocessed. With a time
 * difference of 10 and a grace period of 2, at stream time 30:
 *
 *     late@22 arrives: its window [12, 22] is closed, and there is no other    no result
 *     next@31 arrives                                                          [21, 31] next
 *     late@22 is reprocessed: [21, 31] is open                                 [21, 31] next late, [23, 33] next
 *
 * Kafka Streams behaves the same way. Records that were not late must count exactly as in the batch.
 */
import { type OperatorPlan } from './planned-topology.ts'
import { type InputRecords, type Results } from './results.ts'

/** An input record. When it first arrived, windows that end before `closedMs` were closed. */
interface Arrival {
  readonly name: string
  readonly timestampMs: number
  readonly closedMs: number
}

/** The last result for a window. */
interface Result {
  readonly window: string
  readonly key: string
  readonly startMs: number
  readonly endMs: number
  readonly names: ReadonlySet<string>
}

/** Describes the first window that reprocessing cannot explain. Returns undefined if there is none. */
export function repeatedDifference(
  found: Results,
  batch: Results,
  { operators, lefts }: { readonly operators: OperatorPlan; readonly lefts: InputRecords },
): string | undefined {
  const [written, expected] = [lastResults(found), lastResults(batch)]
  const arrivals = arrivalsByKey(operators, lefts)
  for (const key of new Set([...written.keys(), ...expected.keys()])) {
    const [actual, reference] = [written.get(key) ?? [], expected.get(key) ?? []]
    const difference =
      findLost(actual, reference, operators) ??
      findUnexplained(actual, reference, { operators, arrivals: arrivals.get(key) ?? [] })
    if (difference !== undefined) return difference
  }
  return undefined
}

/**
 * Checks that each batch result was written for the same window, with the same names in the same order, possibly with
 * late names in between. A session may have been merged into a longer one.
 */
function findLost(
  written: readonly Result[],
  expected: readonly Result[],
  { window: kind }: OperatorPlan,
): string | undefined {
  const byWindow = new Map(written.map((result) => [result.window, result]))
  for (const result of expected) {
    const same = byWindow.get(result.window)
    if (same !== undefined && contains(same, result)) continue
    const isPart = written.some((longer) => isIn(result, longer) && contains(longer, result))
    if (kind === 'session' && isPart) continue
    return `window '${result.window}' is ${display(same)}, expected ${display(result)}`
  }
  return undefined
}

/**
 * Checks that each written result has all on-time records, and only those late records that arrived while the window
 * was open. Only a late record can create a window that the batch lacks.
 */
function findUnexplained(
  written: readonly Result[],
  expected: readonly Result[],
  options: { readonly operators: OperatorPlan; readonly arrivals: readonly Arrival[] },
): string | undefined {
  const { window: kind, emit, sizeMs } = options.operators
  const ofBatch = new Set(expected.map(({ window }) => window))
  const late = options.arrivals.filter(isLate)
  for (const result of written) {
    const { window, startMs, endMs, names } = result
    const lost = options.arrivals.find(
      (one) => !isLate(one) && isBetween(one, startMs, endMs) && !names.has(one.name),
    )
    if (lost !== undefined) return `window '${window}' is ${display(result)}, without ${lost.name}`
    // A late record may have no sliding window that starts right after it. The next window is then copied from one that
    // contains the record, and so includes it despite starting later. Kafka Streams behaves the same way.
    const fromMs = kind === 'session' ? startMs : startMs - sizeMs
    const mayHave = options.arrivals.filter((one) =>
      isLate(one)
        ? one.closedMs <= endMs && isBetween(one, fromMs, endMs)
        : isBetween(one, startMs, endMs),
    )
    const unexpected = [...names].find((name) => !mayHave.some((one) => one.name === name))
    if (unexpected !== undefined) return `${unexpected} cannot be in window '${window}'`
    // A late record lies inside the session that it created, or just before the sliding window that it created.
    const isCreatedBy = ({ name, timestampMs }: Arrival): boolean =>
      kind === 'session' ? names.has(name) : timestampMs === startMs - 1
    if (!ofBatch.has(window) && !late.some(isCreatedBy))
      return `window '${window}' is ${display(result)}, expected nothing`
    // A final result is not retracted, even if its session grows during reprocessing.
    const outer = written.find((reference) => reference !== result && isIn(result, reference))
    if (kind === 'session' && emit === 'changes' && outer !== undefined)
      return `window '${window}' still exists, but was merged into '${outer.window}'`
  }
  return undefined
}

/** Whether the windows that end with the record were closed when it first arrived. */
function isLate({ timestampMs, closedMs }: Arrival): boolean {
  return timestampMs < closedMs
}

function isBetween({ timestampMs }: Arrival, fromMs: number, toMs: number): boolean {
  return timestampMs >= fromMs && timestampMs <= toMs
}

function contains({ names }: Result, part: Result): boolean {
  return [...names].filter((name) => part.names.has(name)).join(' ') === display(part)
}

function isIn(inner: Result, outer: Result): boolean {
  return inner.startMs >= outer.startMs && inner.endMs <= outer.endMs
}

/** Returns the last result of each window, by key. Deleted windows are omitted. */
function lastResults(results: Results): ReadonlyMap<string, readonly Result[]> {
  const byKey = new Map<string, Result[]>()
  for (const [window, values] of results.get('windows') ?? []) {
    const names = new Set(values.at(-1)?.split(' ').filter(Boolean))
    if (names.size === 0) continue
    const [key = '', startMs, endMs] = window.split(' ')
    const result = { window, key, startMs: Number(startMs), endMs: Number(endMs), names }
    byKey.getOrInsert(key, []).push(result)
  }
  return byKey
}

function arrivalsByKey(
  { window, sizeMs, graceMs }: OperatorPlan,
  input: InputRecords,
): ReadonlyMap<string, readonly Arrival[]> {
  const byKey = new Map<string, Arrival[]>()
  const openMs = window === 'session' ? graceMs + sizeMs : graceMs
  for (const records of input.values()) {
    let streamMs = 0
    for (const { key, value: name, timestampMs } of records) {
      streamMs = Math.max(streamMs, timestampMs)
      byKey.getOrInsert(key, []).push({ name, timestampMs, closedMs: streamMs - openMs })
    }
  }
  return byKey
}

function display(result: Result | undefined): string {
  return result === undefined ? 'nothing' : [...result.names].join(' ')
}
