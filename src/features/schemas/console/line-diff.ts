/** Compares two texts line by line with Myers' algorithm. It does not touch the DOM. */

/** A line of the diff, with its index in the text or texts that have it. */
export interface DiffLine {
  readonly before?: number
  readonly after?: number
}

/** The time and memory of the algorithm grow with the number of changed lines. */
const editCountMax = 2000

/**
 * Returns the lines of both texts in order. If more than `editCountMax` lines differ, everything between the first and
 * the last difference is reported as replaced, and `isMinimal` is false.
 */
export function diffLines(
  before: readonly string[],
  after: readonly string[],
): { readonly lines: readonly DiffLine[]; readonly isMinimal: boolean } {
  const ids = new Map<string, number>()
  const idOf = (line: string): number => ids.get(line) ?? ids.set(line, ids.size).size - 1
  const [left, right] = [before.map(idOf), after.map(idOf)]
  const trace = shortestEdit(left, right)
  return trace === undefined
    ? { lines: replaced(left, right), isMinimal: false }
    : { lines: linesOf(trace, left.length, right.length), isMinimal: true }
}

/** For each number of edits, the furthest position in `left` on each diagonal. Diagonal k is at index (k + edits) / 2. */
function shortestEdit(
  left: readonly number[],
  right: readonly number[],
): readonly Int32Array[] | undefined {
  const trace: Int32Array[] = []
  for (let edits = 0; edits <= editCountMax; edits++) {
    const [previous, row] = [trace.at(-1), new Int32Array(edits + 1)]
    trace.push(row)
    for (let at = 0; at <= edits; at++) {
      let x = previous === undefined ? 0 : stepInto(previous, at).x
      const diagonal = 2 * at - edits
      while (x < left.length && left[x] === right[x - diagonal]) x++
      row[at] = x
      if (x === left.length && x - diagonal === right.length) return trace
    }
  }
  return undefined
}

/** The better of the two edits that lead to a diagonal, and the position after it. */
function stepInto(
  previous: Int32Array,
  at: number,
): { readonly x: number; readonly isAdded: boolean } {
  const [afterRemoval, afterAddition] = [(previous[at - 1] ?? -2) + 1, previous[at] ?? -1]
  return { x: Math.max(afterRemoval, afterAddition), isAdded: afterAddition >= afterRemoval }
}

function linesOf(trace: readonly Int32Array[], leftCount: number, rightCount: number): DiffLine[] {
  const lines: DiffLine[] = []
  let [x, y] = [leftCount, rightCount]
  for (let edits = trace.length - 1; edits >= 0; edits--) {
    const previous = trace[edits - 1]
    const step = previous && stepInto(previous, (x - y + edits) / 2)
    while (x > (step?.x ?? 0)) lines.push({ before: --x, after: --y })
    if (step !== undefined) lines.push(step.isAdded ? { after: --y } : { before: --x })
  }
  return lines.reverse()
}

function replaced(left: readonly number[], right: readonly number[]): DiffLine[] {
  const sharedMax = Math.min(left.length, right.length)
  let [head, tail] = [0, 0]
  while (head < sharedMax && left[head] === right[head]) head++
  while (head + tail < sharedMax && left.at(-1 - tail) === right.at(-1 - tail)) tail++
  const run = (length: number, lineAt: (index: number) => DiffLine): DiffLine[] =>
    Array.from({ length }, (_, index) => lineAt(index))
  return [
    ...run(head, (at) => ({ before: at, after: at })),
    ...run(left.length - head - tail, (at) => ({ before: head + at })),
    ...run(right.length - head - tail, (at) => ({ after: head + at })),
    ...run(tail, (at) => ({ before: left.length - tail + at, after: right.length - tail + at })),
  ]
}
