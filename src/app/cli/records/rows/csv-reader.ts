/** Reads one CSV file as rows of named cells, in constant memory. A row that does not fit the header is an error of its line. */
import { isUtf8 } from 'node:buffer'
import { counted } from '../../../../base/counted.ts'
import { type SluiceError } from '../../../../client/errors.ts'
import { isEscapedFormula } from './csv-formulas.ts'
import {
  csvError,
  type CsvLayout,
  type CsvSample,
  type CsvSettings,
  formulaProblem,
  layoutOf,
  notUtf8,
  unnamedColumnOf,
} from './csv-layout.ts'
import { CsvParser, type CsvRow, isBlank, quotedCells } from './csv-parser.ts'
import { invalidRow } from './row-fields.ts'

/** An empty cell without quotes is null. */
export type Cells = ReadonlyMap<string, string | null>

export interface NamedRow {
  readonly line: number
  readonly cells: Cells | SluiceError
}

interface CsvFile extends CsvLayout {
  /** The rows of each chunk. They are converted lazily, so that they are garbage before a collection can promote them. */
  readonly rows: AsyncIterable<Iterable<NamedRow>>
  /** How many rows of empty cells have been skipped. Blank lines between wider rows do not count. */
  readonly emptyRowCount: () => number
}

/** The sample ends at the first of these. */
const sampleLimits = { lineCount: 20, bytes: 1024 * 1024 }

/** Throws `CommandError` if the layout is unclear, and so do the rows at the first malformed quote. */
export async function openCsv(
  chunks: AsyncIterable<Uint8Array>,
  file: string,
  settings: CsvSettings,
): Promise<CsvFile> {
  const iterator = chunks[Symbol.asyncIterator]()
  const next = async (): Promise<Uint8Array | undefined> => {
    const result = await iterator.next()
    return result.done === true ? undefined : result.value
  }
  const { declared, ...sample } = await sampleOf(next, file, settings.skippedLineCount ?? 0)
  const layout = await layoutOf(sample, { ...settings, delimiter: settings.delimiter ?? declared })
  const namer = new RowNamer(layout, settings)
  // `csv-parse` creates an error object for each row that differs in length from its first one.
  const line = layout.header?.line ?? sample.line
  const start = afterLines(Buffer.from(sample.bytes).toString('latin1'), line - sample.line)
  async function* rows(): AsyncGenerator<Iterable<NamedRow>> {
    const parser = new CsvParser({ ...settings, delimiter: layout.delimiter }, line)
    for (let chunk = start; ; chunk = await next()) {
      yield namer.named(await parser.parse(chunk))
      if (parser.problem !== undefined)
        throw csvError(file, parser.line, `${parser.problem}. The rest of the input was not read`)
      if (chunk === undefined) return
    }
  }
  return { ...layout, rows: rows(), emptyRowCount: () => namer.emptyRowCount }
}

/** `declared` is the delimiter of Excel's first line `sep=;`. */
async function sampleOf(
  next: () => Promise<Uint8Array | undefined>,
  file: string,
  skippedLineCount: number,
): Promise<CsvSample & { readonly declared: string | undefined }> {
  let [text, isWhole] = ['', false]
  const lineCount = (): number => text.match(/[^\s,;|"][^\r\n]*/g)?.length ?? 0
  while (
    !isWhole &&
    text.length < sampleLimits.bytes &&
    lineCount() <= skippedLineCount + sampleLimits.lineCount
  ) {
    const chunk = await next()
    if (chunk === undefined) isWhole = true
    else text += Buffer.from(chunk).toString('latin1')
  }
  const declared = /^"?sep=([\t,;|])"?[\r\n]/i.exec(text)?.[1]
  const line = 1 + Math.max(skippedLineCount, Number(declared !== undefined))
  const bytes = afterLines(text, line - 1)
  if (bytes === undefined)
    throw csvError(
      file,
      line,
      `there is no such line in the first ${sampleLimits.bytes} bytes: lower --skip-lines`,
    )
  return { file, bytes, line, isWhole, declared }
}

/** `text` has one character per byte. Returns undefined if it has fewer lines. */
function afterLines(text: string, count: number): Uint8Array | undefined {
  const lines = new RegExp(`^(?:[^\\r\\n]*(?:\\r\\n|\\r(?!\\n)|\\n)){${count}}`).exec(text)?.[0]
  return lines === undefined ? undefined : Buffer.from(text.slice(lines.length), 'latin1')
}

const emptyRowProblem =
  'the row has only empty cells: add --empty-rows skip if it is a gap in the table, or --empty-rows keep if it is a record'

/** Gives the cells below the header their names. */
class RowNamer {
  emptyRowCount = 0
  readonly #layout: CsvLayout
  readonly #settings: CsvSettings
  readonly #headerQuotes: readonly boolean[] | undefined
  /** In a file of one column, the first blank line since the last row. At the end of the file it is no row. */
  #blankLine: number | undefined

  constructor(layout: CsvLayout, settings: CsvSettings) {
    this.#layout = layout
    this.#settings = settings
    this.#headerQuotes = layout.header && quotedCells(layout.header, layout.delimiter)
  }

  *named(rows: readonly CsvRow[]): Generator<NamedRow> {
    const { names, header } = this.#layout
    const { emptyRows } = this.#settings
    for (const row of rows) {
      const { line } = row
      const isEmpty = this.#isEmpty(row)
      if (line === header?.line || (isEmpty && row.cells.length !== names.length)) continue
      if (!isEmpty || emptyRows === 'keep') {
        if (this.#blankLine !== undefined)
          yield { line: this.#blankLine, cells: invalidRow(emptyRowProblem) }
        this.#blankLine = undefined
        yield { line, cells: this.#problemOf(row) ?? this.#cellsOf(row) }
      } else if (emptyRows === 'skip') this.emptyRowCount += 1
      else if (names.length === 1) this.#blankLine ??= line
      else yield { line, cells: invalidRow(emptyRowProblem) }
    }
  }

  /** Quotes make an empty cell a value, unless the program that wrote the file quotes every cell. */
  #isEmpty(row: CsvRow): boolean {
    if (!isBlank(row)) return false
    const isAllQuoted = row.cells.length > 1 && this.#headerQuotes?.includes(false) === false
    return isAllQuoted || !quotedCells(row, this.#layout.delimiter).includes(true)
  }

  #problemOf(row: CsvRow): SluiceError | undefined {
    const { names } = this.#layout
    const { cells } = row
    if (!isUtf8(row.bytes)) return invalidRow(notUtf8)
    if (cells.length !== names.length)
      return invalidRow(
        `the row has ${counted(cells.length, 'cell')} instead of ${names.length}: give it a cell for each column, and quote those that contain the delimiter`,
      )
    if (this.#repeatsHeader(row))
      return invalidRow(
        'the row repeats the column names: remove it, or quote its cells if it is a record',
      )
    const escaped = this.#settings.formulas === undefined ? cells.find(isEscapedFormula) : undefined
    const problem = escaped === undefined ? unnamedColumnOf(names, cells) : formulaProblem(escaped)
    return problem === undefined ? undefined : invalidRow(problem)
  }

  #repeatsHeader(row: CsvRow): boolean {
    const { names, header, delimiter } = this.#layout
    const given = header?.cells ?? names
    if (names.length < 2 || row.cells.some((cell, at) => cell.trim() !== given[at]?.trim()))
      return false
    const isQuoted = quotedCells(row, delimiter)
    return this.#headerQuotes?.every((one, at) => one || isQuoted[at] === false) ?? true
  }

  #cellsOf(row: CsvRow): Cells {
    const { names, delimiter } = this.#layout
    const isUnescaped = this.#settings.formulas === 'escaped'
    const isQuoted = row.cells.includes('') ? quotedCells(row, delimiter) : undefined
    const named = new Map<string, string | null>()
    for (let at = 0; at < names.length; at++) {
      const name = names[at] ?? ''
      const cell = row.cells[at] ?? ''
      if (name === '' && (at > 0 || cell.trim() === '')) continue
      if (cell === '' && isQuoted?.[at] !== true) named.set(name, null)
      else named.set(name, isUnescaped && isEscapedFormula(cell) ? cell.slice(1) : cell)
    }
    return named
  }
}
