/** Splits the chunks of a CSV file into rows with `csv-parse`, and counts their lines. It keeps only the unfinished row. */
import { isUtf8 } from 'node:buffer'
import { Parser } from 'csv-parse'

/** A row that is not empty. */
export interface CsvRow {
  /** The line in which it starts. */
  readonly line: number
  readonly cells: readonly string[]
  readonly isUtf8: boolean
}

/** An unclosed quote must not draw the rest of the file into memory. */
const rowBytesMax = 16 * 1024 * 1024
const lineBreaks = /\r\n?|\n/g

const quoteAdvice = 'put the whole cell in quotes, and double the quotes inside it'
const problems: Readonly<Record<string, string>> = {
  CSV_QUOTE_NOT_CLOSED: 'a quote is never closed',
  INVALID_OPENING_QUOTE: `a cell has a quote that is not its first character: ${quoteAdvice}`,
  CSV_INVALID_CLOSING_QUOTE: `a cell continues after its closing quote: ${quoteAdvice}`,
}

export class CsvParser {
  /** The line in which the next row starts. */
  line: number
  /** Why that row cannot be parsed. Where the later rows begin is then unknown. */
  problem: string | undefined
  readonly #parser: Parser
  readonly #keepCr: boolean
  #rows: CsvRow[] = []
  #unfinishedBytes = 0

  constructor(delimiter: string, line: number, keepCr = false) {
    this.line = line
    this.#keepCr = keepCr
    this.#parser = new Parser({
      delimiter,
      // One character per byte, because the library would replace bytes that are not UTF-8.
      encoding: 'latin1',
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      // A stream would discard the rows before an error.
      on_record: (cells) => {
        this.#add(cells)
        return null
      },
    })
    this.#parser.on('error', () => undefined) // `parse` gets it through its callback
  }

  /** Returns the rows that a chunk completes. Undefined is the end of the file. */
  async parse(chunk: Uint8Array | undefined): Promise<readonly CsvRow[]> {
    if (this.problem !== undefined) return []
    this.#unfinishedBytes += chunk?.length ?? 0
    const error = await new Promise<Error | null | undefined>((resolve) => {
      const done = (cause?: Error | null): void => {
        resolve(cause)
      }
      if (chunk === undefined) this.#parser.end(done)
      else this.#parser.write(chunk, done)
    })
    if (error instanceof Error)
      this.problem = problems['code' in error ? String(error.code) : ''] ?? error.message
    else if (this.#unfinishedBytes > rowBytesMax)
      this.problem = `the row has more than ${rowBytesMax} bytes: check that its quotes are closed`
    const rows = this.#rows
    this.#rows = []
    return rows
  }

  #add(raw: readonly string[]): void {
    const line = this.line++
    let isValid = true
    this.#unfinishedBytes = 0
    const cells = raw.map((cell) => {
      if (!/[^ -~]/.test(cell)) return cell
      const bytes = Buffer.from(cell, 'latin1')
      isValid &&= isUtf8(bytes)
      this.line += cell.match(lineBreaks)?.length ?? 0
      return this.#keepCr ? bytes.toString() : bytes.toString().replaceAll(lineBreaks, '\n')
    })
    if (cells.some((cell) => cell.trim() !== '')) this.#rows.push({ line, cells, isUtf8: isValid })
  }
}
