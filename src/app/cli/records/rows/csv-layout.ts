/**
 * Finds the delimiter and the column names of a CSV file from its first lines, before any record is sent. A file that
 * can be read in two ways is rejected with the option that decides.
 */
import { counted } from '../../../../base/counted.ts'
import { repeated } from '../../../../base/repeated.ts'
import { quoted } from '../../../../core/schema/limits.ts'
import { CommandError } from '../../../operations/failure.ts'
import { CsvParser, type CsvRow } from './csv-parser.ts'
import { hasSpaceAfterDelimiter, headerBelowTitle } from './csv-title.ts'

export interface CsvSettings {
  readonly delimiter: string | undefined
  /** Set if the file has no header. */
  readonly columns: readonly string[] | undefined
  /** If it is set, even to 0, the next line is the header whatever its content. */
  readonly skippedLineCount: number | undefined
  /** The columns that options refer to. A line that has them all is the header. */
  readonly usedNames: readonly string[]
  readonly keepCr: boolean
}

export interface CsvLayout {
  readonly delimiter: string
  /** The empty string stands for a column without a name, which must be empty. */
  readonly names: readonly string[]
  /** 0 without a header. */
  readonly headerLine: number
  /** A sign that the cells are not as intended. */
  readonly warning?: string | undefined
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

export const notUtf8 = 'the line is not UTF-8: save the file as CSV UTF-8'
const delimiters = [',', ';', '\t', '|']

export function csvError(file: string, line: number, problem: string): CommandError {
  return new CommandError('FAILED', `Line ${line} of ${file}: ${problem}.`)
}

export async function layoutOf(
  sample: CsvSample,
  { delimiter, columns, skippedLineCount, usedNames }: CsvSettings,
): Promise<CsvLayout> {
  const readings = await Promise.all(
    (delimiter === undefined ? delimiters : [delimiter]).map(async (one) =>
      readingOf(sample, one, columns),
    ),
  )
  const [best, second] = readings
    .filter(({ width, fitCount }) => width > 1 && fitCount > 0)
    .toSorted((a, b) => b.fitCount - a.fitCount)
  const { rows = [], delimiter: chosen = ',' } = best ?? readings[0] ?? {}
  const [header] = rows
  const fail = (problem: string): CommandError =>
    csvError(sample.file, header?.line ?? sample.line, problem)
  if (sample.bytes.includes(0)) throw fail('this is not text in UTF-8: save the file as CSV UTF-8')
  if (best !== undefined && best.fitCount === second?.fitCount)
    throw fail(
      `both ${JSON.stringify(best.delimiter)} and ${JSON.stringify(second.delimiter)} can be the delimiter: name it with --delimiter`,
    )
  if (columns !== undefined || header === undefined)
    return { delimiter: chosen, names: columns ?? [], headerLine: 0 }
  if (!header.isUtf8) throw fail(notUtf8)
  const names = header.cells.map((name) => name.trim())
  const isConfirmed =
    skippedLineCount !== undefined ||
    (usedNames.length > 0 && usedNames.every((name) => names.includes(name)))
  const problem =
    titleProblem(names, best, readings) ??
    (isConfirmed ? undefined : fullTitleProblem(header, rows)) ??
    nameProblem(names, rows) ??
    (isConfirmed ? undefined : valueProblem(names))
  if (problem !== undefined) throw fail(problem)
  return {
    delimiter: chosen,
    names,
    headerLine: header.line,
    warning: warningOf(header, sample.file),
  }
}

/** The first row of a file without a header would be lost. */
function valueProblem(names: readonly string[]): string | undefined {
  return names.some((name) => /^[-+]?\d[\d\s.,:/TZ-]*$/.test(name))
    ? 'the header has a number or date: use --columns for a file without a header, --skip-lines N for a title, or --skip-lines 0 if it is the header'
    : undefined
}

function warningOf({ line, cells }: CsvRow, file: string): string | undefined {
  return hasSpaceAfterDelimiter(cells)
    ? `Line ${line} of ${file} has a space after a delimiter. Cells keep such spaces.`
    : undefined
}

async function readingOf(
  { bytes, line, isWhole }: CsvSample,
  delimiter: string,
  columns: readonly string[] | undefined,
): Promise<Reading> {
  const parser = new CsvParser(delimiter, line)
  const rows = [...(await parser.parse(bytes)), ...(isWhole ? await parser.parse(undefined) : [])]
  const width = (columns ?? rows[0]?.cells ?? []).length
  return {
    delimiter,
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

export function unnamedColumnOf(
  names: readonly string[],
  cells: readonly string[],
): string | undefined {
  const at = names.findIndex((name, index) => name === '' && (cells[index] ?? '').trim() !== '')
  return at < 0 ? undefined : `column ${at + 1} has a value, but no name`
}
