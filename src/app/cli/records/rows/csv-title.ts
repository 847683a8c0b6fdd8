/**
 * Recognizes a title that has a cell for every column, so that only its content distinguishes it from a header. These
 * signs can be wrong, so they never skip a line: the caller stops or warns, and the user decides.
 */
import { type CsvRow } from './csv-parser.ts'

const titleLinesMax = 5

const missingValue = /^(|n\/?a|nan|null|nil|none|unknown|tbd|[-?]+)$/i
const name = /^[\p{L}_#][^@:\n]*$/u
const identifier = /^\p{Ll}[\p{L}\d_.]*$/u
/** A number, an amount, a date or a time; a code; a boolean; an email address or a URL. */
const typedValue = /^[-+(.\p{Sc} ]*\d|\d{3}|-\d|^(true|false|yes|no)$|\S@\S|:\/\//iu
/** A label, a year, or a word that describes a document. */
const titleText =
  /:( |$)|\b(19|20)\d\d\b|\b(report|export|list|summary|overview|confidential)$|^(page \d|as of |(generated|exported|printed)\b)/i
const commonName =
  /(^|[ _])(id|key|name|code|type|status|date|time|city|country|address|e-?mail|phone|item|product|sku|category|description|notes?|price|amount|total|quantity|qty|value)$/i

/** Returns the row that looks more like the header than the first one does. */
export function headerBelowTitle(rows: readonly CsvRow[]): CsvRow | undefined {
  const [first = [], ...rest] = rows.map(({ cells }) => cells.map((cell) => cell.trim()))
  const at = rest.slice(0, titleLinesMax).findIndex((cells, index) => {
    const above = rest.slice(0, index)
    // Below a row of data, names are a misplaced row.
    const isInTitle = above.every((row) =>
      row.some((cell) => /\p{L}/u.test(cell) && titleText.test(cell)),
    )
    return (
      cells.length === first.length &&
      isHeader(cells, { first, below: rest.slice(index + 1), isInTitle })
    )
  })
  return at < 0 ? undefined : rows[at + 1]
}

/** Programs write such headers, and people rarely write such titles. */
export function areIdentifiers(cells: readonly string[]): boolean {
  return cells.every((cell) => cell === '' || identifier.test(cell))
}

interface Surroundings {
  readonly first: readonly string[]
  readonly below: readonly (readonly string[])[]
  /** Whether the lines between the first and this one, if any, read like a title. */
  readonly isInTitle: boolean
}

function isHeader(cells: readonly string[], { first, below, isInTitle }: Surroundings): boolean {
  const names = cells.filter((_, at) => first[at] !== '')
  const isName = (cell: string): boolean => name.test(cell) && !missingValue.test(cell)
  if (!names.every(isName) || new Set(names).size < names.length || cells.join() === first.join())
    return false
  const commonCount = (row: readonly string[]): number =>
    row.filter((cell) => commonName.test(cell)).length
  const othersMax = Math.max(...[first, ...below.slice(0, 20)].map(commonCount))
  // One such word, as in `Bo,email`, is ordinary data.
  const commonCountMin = isInTitle ? Math.min(2, names.length / 2) : 2
  if (commonCount(names) > othersMax && commonCount(names) >= commonCountMin) return true
  if (!isInTitle || commonCount(first) > commonCount(names) + 1) return false
  const differsFromColumn = (isValue: (cell: string) => boolean): boolean =>
    cells.some((cell, at) => {
      const values = below.map((row) => row[at] ?? '').filter((one) => !missingValue.test(one))
      return !isValue(cell) && values.length > 0 && values.every(isValue)
    })
  if (differsFromColumn((cell) => typedValue.test(cell))) return true
  if (areIdentifiers(first) || names.some((cell) => typedValue.test(cell))) return false
  if (commonCount(first) <= commonCount(names) && first.some((cell) => titleText.test(cell)))
    return true
  return (
    names.every((cell) => identifier.test(cell)) &&
    differsFromColumn((cell) => !identifier.test(cell))
  )
}
