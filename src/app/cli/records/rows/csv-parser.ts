/** Splits the chunks of a CSV file in UTF-8 into rows with `csv-parse`, and counts their lines. It keeps only the unfinished row. */
import { Parser } from 'csv-parse'

export interface CsvRow {
  /** The line in which it starts. */
  readonly line: number
  readonly cells: readonly string[]
  /** The row as the file has it. `cells` has U+FFFD where these bytes are not UTF-8. */
  readonly bytes: Uint8Array
}

export interface CsvDialect {
  readonly delimiter: string
  /** Otherwise the line ending of the file becomes a line feed inside a cell. */
  readonly keepCr: boolean
  /** A quote is text unless it encloses a cell. */
  readonly relaxQuotes: boolean
  /** Removes white space around cells, but not inside their quotes. */
  readonly trim: boolean | undefined
}

/** An unclosed quote must not draw the rest of the file into memory. */
const rowBytesMax = 16 * 1024 * 1024
const lineBreaks = /\r\n?|\n/g
const [quote, space, lineFeed, carriageReturn] = [0x22, 0x20, 0x0a, 0x0d]

const quoteAdvice =
  'put the whole cell in quotes and double the quotes inside it, or add --relax-quotes to read them as text'
const unclosedQuote = 'a quote is never closed'
const problems: Readonly<Record<string, string>> = {
  CSV_QUOTE_NOT_CLOSED: unclosedQuote,
  INVALID_OPENING_QUOTE: `a cell has a quote that is not its first character: ${quoteAdvice}`,
  CSV_INVALID_CLOSING_QUOTE: `a cell continues after its closing quote: ${quoteAdvice}`,
}

export class CsvParser {
  /** The line in which the next row starts. */
  line: number
  /** Why that row cannot be parsed. Where the later rows begin is then unknown. */
  problem: string | undefined
  readonly #parser: Parser
  readonly #dialect: CsvDialect
  #rows: CsvRow[] = []
  /** The input from the start of the next row, and its position in the file. */
  #unfinished: Uint8Array = new Uint8Array(0)
  #unfinishedAt = 0
  #lineEnding = '\n'

  constructor(dialect: CsvDialect, line: number) {
    this.line = line
    this.#dialect = dialect
    this.#parser = new Parser({
      delimiter: dialect.delimiter,
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      relax_quotes: dialect.relaxQuotes,
      trim: dialect.trim === true,
    })
    // Reading the stream would discard the rows before an error, and `on_record` copies the parser's state for each row.
    this.#parser.push = (cells: readonly string[] | null): boolean => {
      if (cells !== null && this.problem === undefined) this.#add(cells)
      return true
    }
    this.#parser.on('error', () => undefined) // `parse` gets it through its callback
  }

  /** Returns the rows that a chunk completes, including blank lines. Undefined is the end of the file. */
  async parse(chunk: Uint8Array | undefined): Promise<readonly CsvRow[]> {
    if (this.problem !== undefined) return []
    if (chunk !== undefined) {
      const { buffer, byteOffset, length } = Buffer.concat([this.#unfinished, chunk])
      this.#unfinished = new Uint8Array(buffer, byteOffset, length)
    }
    const error = await new Promise<Error | null | undefined>((resolve) => {
      const done = (cause?: Error | null): void => {
        resolve(cause)
      }
      if (chunk === undefined) this.#parser.end(done)
      else this.#parser.write(chunk, done)
    })
    if (error instanceof Error)
      this.problem ??= problems['code' in error ? String(error.code) : ''] ?? error.message
    else if (this.#unfinished.length > rowBytesMax)
      this.problem ??= `the row has more than ${rowBytesMax} bytes: check that its quotes are closed`
    const rows = this.#rows
    this.#rows = []
    return rows
  }

  #add(raw: readonly string[]): void {
    const length = this.#parser.info.bytes - this.#unfinishedAt
    const bytes = this.#unfinished.subarray(0, length)
    this.#unfinished = this.#unfinished.subarray(length)
    this.#unfinishedAt += length
    if (bytes[length - 1] === carriageReturn) this.#lineEnding = '\r'
    if (bytes[length - 1] === lineFeed)
      this.#lineEnding = bytes[length - 2] === carriageReturn ? '\r\n' : '\n'
    const breakCount = bytes.includes(quote) ? raw.reduce(addLineBreaks, 0) : 0
    const { keepCr, relaxQuotes } = this.#dialect
    // With relaxed quotes, an unclosed quote would silently join all rows up to the next quote.
    if (relaxQuotes && breakCount > 0 && raw.some((cell) => /^".*[\r\n]/.test(cell))) {
      this.problem = unclosedQuote
      return
    }
    const isConverted = breakCount > 0 && !keepCr
    const cells = isConverted ? raw.map((cell) => cell.replaceAll(this.#lineEnding, '\n')) : raw
    this.#rows.push({ line: this.line, cells, bytes })
    this.line += 1 + breakCount
  }
}

function addLineBreaks(count: number, cell: string): number {
  return count + (cell.match(lineBreaks)?.length ?? 0)
}

export function isBlank({ cells }: CsvRow): boolean {
  return cells.every((cell) => cell.trim() === '')
}

/** Which cells are in quotes. `csv-parse` reports that only to a callback for each cell, which is several times slower. */
export function quotedCells({ bytes }: CsvRow, delimiter: string): readonly boolean[] {
  const delimiterByte = delimiter.charCodeAt(0)
  const flags = [false]
  let [isAtStart, isInside] = [true, false]
  for (const byte of bytes) {
    if (byte === delimiterByte && !isInside) {
      flags.push(false)
      isAtStart = true
    } else if (byte !== space) {
      if (isAtStart) flags[flags.length - 1] = byte === quote
      if (byte === quote && flags.at(-1) === true) isInside = !isInside
      isAtStart = false
    }
  }
  return flags
}
