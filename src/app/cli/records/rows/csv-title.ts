/**
 * Recognizes a title that has a cell for every column, so that only the form of the cells distinguishes it from a
 * header. These signs can be wrong, so they never skip a line: the caller stops, and the user decides.
 */
import { type CsvRow } from './csv-parser.ts'

const titleLinesMax = 5

const name = /^[\p{L}_#][^@:\n]*$/u
/** Two single letters, such as `n/a` or `k.A.`, stand for a missing value. */
const abbreviation = /^\p{L}[/.]\p{L}\.?$/u
const identifier = /^\p{Ll}[\p{L}\d_.]*$/u
/** A number, an amount, a date or a time; a code; an email address or a URL. */
const typedValue = /^[-+(.\p{Sc} ]*\d|\d{3}|-\d|\S@\S|:\/\//u
/** A label or a year. */
const titleText = /:( |$)|\b(19|20)\d\d\b/

/** Returns the row that looks more like the header than the first one does. */
export function headerBelowTitle(rows: readonly CsvRow[]): CsvRow | undefined {
  const [first = [], ...rest] = rows.map(({ cells }) => cells.map((cell) => cell.trim()))
  const at = rest.slice(0, titleLinesMax).findIndex((cells, index) => {
    // Below a row of data, names are a misplaced row.
    const isInTitle = rest
      .slice(0, index)
      .every((row) => row.some((cell) => /\p{L}/u.test(cell) && titleText.test(cell)))
    return (
      isInTitle && cells.length === first.length && isHeader(cells, first, rest.slice(index + 1))
    )
  })
  if (at >= 0) return rows[at + 1]
  // A comma in prose has a space after it, which the table below lacks.
  const [isProse, ...others] = rows.map(({ cells }) => hasSpaceAfterDelimiter(cells))
  return isProse === true && !others.includes(true) ? rows[1] : undefined
}

export function hasSpaceAfterDelimiter(cells: readonly string[]): boolean {
  return cells.slice(1).some((cell) => /^ +\S/.test(cell))
}

/** Programs write such headers, and people rarely write such titles. */
function areIdentifiers(cells: readonly string[]): boolean {
  return cells.every((cell) => cell === '' || identifier.test(cell))
}

function isHeader(
  cells: readonly string[],
  first: readonly string[],
  below: readonly (readonly string[])[],
): boolean {
  const names = cells.filter((_, at) => first[at] !== '')
  const isName = (cell: string): boolean => name.test(cell) && !abbreviation.test(cell)
  if (!names.every(isName) || new Set(names).size < names.length || cells.join() === first.join())
    return false
  const differsFromColumn = (isValue: (cell: string) => boolean): boolean =>
    cells.some((cell, at) => {
      const values = below
        .map((row) => row[at] ?? '')
        .filter((one) => /[\p{L}\d]/u.test(one) && !abbreviation.test(one))
      // The other cells may be a word for a missing value. Such a word can recur, which a name does not.
      const isTyped = values.length > 0 && 2 * values.filter(isValue).length >= values.length
      return isTyped && !isValue(cell) && !values.includes(cell)
    })
  if (differsFromColumn((cell) => typedValue.test(cell))) return true
  if (areIdentifiers(first) || names.some((cell) => typedValue.test(cell))) return false
  if (first.some((cell) => titleText.test(cell))) return true
  return (
    names.every((cell) => identifier.test(cell)) &&
    differsFromColumn((cell) => !identifier.test(cell))
  )
}
