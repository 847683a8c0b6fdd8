/**
 * Finds the delimiter and the column names of a CSV file from its first lines, before any record is sent. A file that
 * can be read in two ways is rejected with the option that decides.
 */
import { isUtf8 } from 'node:buffer'
import { counted } from '../../../../base/counted.ts'
import { repeated } from '../../../../base/repeated.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { CommandError } from '../../../operations/failure.ts'
import { type CsvDialect, CsvParser, type CsvRow, isBlank, quotedCells } from './csv-parser.ts'
import { isEscapedFormula } from './csv-formulas.ts'
import { type FormulaMode } from './row-options.ts'

export interface CsvSettings extends Omit<CsvDialect, 'delimiter'> {
  readonly delimiter: string | undefined
  /** Set if the file has no header. */
  readonly columns: readonly string[] | undefined
  /** If it is set, even to 0, the next line is the header whatever its content. */
  readonly skippedLineCount: number | undefined
  /** The columns that options refer to. A line that has them all is the header. */
  readonly usedNames: readonly string[]
  /** If either of these is not set, a file for which it matters is rejected. */
  readonly emptyRows: 'keep' | 'skip' | undefined
  readonly formulas: FormulaMode | undefined
}

export interface CsvLayout {
  readonly delimiter: string
  /** The empty string stands for a column without a name. Only the first column may then have values. */
  readonly names: readonly string[]
  readonly header: CsvRow | undefined
}

/** The start of a file, after the skipped lines. */
export interface CsvSample {
  readonly file: string
  readonly bytes: Uint8Array
  readonly line: number
  readonly isWhole: boolean
}

/** The sample as one delimiter splits it. */
interface Reading {
  readonly delimiter: string
  readonly rows: readonly CsvRow[]
  readonly width: number
  /** The rows that have `width` cells. */
  readonly fitCount: number
}

export const notUtf8 =
  'the line is not UTF-8: name the encoding of the file, such as --encoding windows-1252'
const delimiters = [',', ';', '\t', '|']

export function csvError(file: string, line: number, problem: string): CommandError {
  return new CommandError('FAILED', `Line ${line} of ${file}: ${problem}.`)
}

/** Why a cell is rejected unless `--formulas` is given. */
export function formulaProblem(cell: string): string {
  return `the leading ' of ${quoted(cell)} may be an escape for spreadsheets: add --formulas escaped to remove it, as for an exported topic, or --formulas exact to keep it`
}

export async function layoutOf(sample: CsvSample, settings: CsvSettings): Promise<CsvLayout> {
  const { delimiter, columns, skippedLineCount, usedNames, formulas } = settings
  const readings = await Promise.all(
    (delimiter === undefined ? delimiters : [delimiter]).map(async (one) =>
      readingOf(sample, { ...settings, delimiter: one }, columns),
    ),
  )
  const [best, second] = readings
    .filter(({ width, fitCount }) => width > 1 && fitCount > 0)
    .toSorted((a, b) => b.fitCount - a.fitCount)
  const { rows = [], delimiter: chosen = ',' } = best ?? readings[0] ?? {}
  const [header] = rows
  const fail = (problem: string): CommandError =>
    csvError(sample.file, header?.line ?? sample.line, problem)
  if ((header ?? sample).bytes.includes(0))
    throw fail('this is not text in UTF-8: save the file as CSV, or name its --encoding')
  if (best !== undefined && best.fitCount === second?.fitCount)
    throw fail(
      `both ${JSON.stringify(best.delimiter)} and ${JSON.stringify(second.delimiter)} can be the delimiter: name it with --delimiter`,
    )
  if (columns !== undefined || header === undefined)
    return { delimiter: chosen, names: columns ?? [], header: undefined }
  if (!isUtf8(header.bytes)) throw fail(notUtf8)
  const names = namesOf(header, chosen, formulas)
  const isConfirmed =
    skippedLineCount !== undefined ||
    (usedNames.length > 0 && usedNames.every((name) => names.includes(name)))
  const problem =
    titleProblem(names, best, readings) ??
    (isConfirmed ? undefined : fullTitleProblem(header, rows)) ??
    nameProblem(names, rows) ??
    (isConfirmed ? undefined : valueProblem(names)) ??
    (settings.trim === undefined ? spaceProblem(header, chosen) : undefined)
  if (problem !== undefined) throw fail(problem)
  const escaped = formulas === undefined ? names.find(isEscapedFormula) : undefined
  if (escaped !== undefined) throw fail(formulaProblem(escaped))
  return { delimiter: chosen, names, header }
}

/** White space around a name counts only inside quotes. */
function namesOf(
  row: CsvRow,
  delimiter: string,
  formulas: FormulaMode | undefined,
): readonly string[] {
  const isQuoted = quotedCells(row, delimiter)
  return row.cells
    .map((name, at) => (isQuoted[at] === true ? name : name.trim()))
    .map((name) => (formulas === 'escaped' && isEscapedFormula(name) ? name.slice(1) : name))
}

/** The first row of a file without a header would be lost. */
function valueProblem(names: readonly string[]): string | undefined {
  return names.some((name) => /^[-+]?\d[\d\s.,:/TZ-]*$/.test(name))
    ? 'the header has a number or date: use --columns for a file without a header, --skip-lines N for a title, or --skip-lines 0 if it is the header'
    : undefined
}

function spaceProblem(header: CsvRow, delimiter: string): string | undefined {
  const isQuoted = quotedCells(header, delimiter)
  return hasSpaceAfterDelimiter(header.cells.map((cell, at) => (isQuoted[at] === true ? '' : cell)))
    ? 'a delimiter has a space after it: add --trim to remove the spaces around cells, or --no-trim to keep them'
    : undefined
}

async function readingOf(
  { bytes, line, isWhole }: CsvSample,
  dialect: CsvDialect,
  columns: readonly string[] | undefined,
): Promise<Reading> {
  const parser = new CsvParser(dialect, line)
  const all = [...(await parser.parse(bytes)), ...(isWhole ? await parser.parse(undefined) : [])]
  const rows = all.filter((row) => !isBlank(row))
  const width = (columns ?? rows[0]?.cells ?? []).length
  return {
    delimiter: dialect.delimiter,
    rows,
    width,
    fitCount: rows.filter(({ cells }) => cells.length === width).length,
  }
}

/** A title has fewer cells than the table below it, or another delimiter. A spreadsheet pads it with empty cells. */
function titleProblem(
  names: readonly string[],
  best: Reading | undefined,
  readings: readonly Reading[],
): string | undefined {
  const filledCount = (cells: readonly string[]): number =>
    cells.filter((cell) => cell.trim() !== '').length
  const nameCount = filledCount(names)
  const [, next] = best?.rows ?? []
  const isLikeNext = next === undefined || next.cells.length === names.length
  const isLikeMost =
    best !== undefined &&
    2 * best.fitCount >= best.rows.length + Number(!isLikeNext) &&
    (isLikeNext || !readings.some(isTableBelowTitle))
  const below = (isLikeMost ? [best] : readings).flatMap(({ rows }) => rows.slice(1))
  const widest = below.reduce((max, { cells }) => Math.max(max, filledCount(cells)), 0)
  const isOneColumn = best === undefined && widest <= 1
  const isPadded = names.at(-1) === '' && widest > nameCount
  if (isOneColumn || (isLikeMost && !isPadded)) return undefined
  const { line = 2 } =
    below.toSorted((a, b) => a.line - b.line).find(({ cells }) => filledCount(cells) === widest) ??
    {}
  return `the header has ${counted(nameCount, 'name')}, which the lines below do not match. If this is a title and the header is line ${line}, add --skip-lines ${line - 1}. Otherwise correct the file, or name its --delimiter`
}

function fullTitleProblem(first: CsvRow, rows: readonly CsvRow[]): string | undefined {
  const line = headerBelowTitle(rows)?.line
  if (line === undefined) return undefined
  return `this looks like a title, because line ${line} looks like the header. If so, add --skip-lines ${line - 1}. If line ${first.line} is the header, add --skip-lines ${first.line - 1}`
}

function isTableBelowTitle({ rows: [, header, ...rest] }: Reading): boolean {
  const width = header?.cells.length ?? 0
  return width > 1 && rest.every(({ cells }) => cells.length === width)
}

function nameProblem(names: readonly string[], rows: readonly CsvRow[]): string | undefined {
  const advice = `Correct the header, or replace it with --skip-lines ${rows[0]?.line} and --columns`
  const [twice] = repeated(names.filter((name) => name !== ''))
  if (twice !== undefined) return `two columns have the name ${quoted(twice)}. ${advice}`
  const unnamed = rows
    .map(({ cells }) => unnamedColumnOf(names, cells))
    .find((one) => one !== undefined)
  return unnamed === undefined ? undefined : `${unnamed}. ${advice}`
}

/** The first column needs no name, because pandas and R write their index there. */
export function unnamedColumnOf(
  names: readonly string[],
  cells: readonly string[],
): string | undefined {
  const at = names.findIndex(
    (name, index) => name === '' && index > 0 && (cells[index] ?? '').trim() !== '',
  )
  return at < 0 ? undefined : `column ${at + 1} has a value, but no name`
}

// Recognizes a title that has a cell for every column, so that only the form of the cells distinguishes it from a
// header. These signs can be wrong, so they never skip a line: the caller stops, and the user decides.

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
function headerBelowTitle(rows: readonly CsvRow[]): CsvRow | undefined {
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

function hasSpaceAfterDelimiter(cells: readonly string[]): boolean {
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
