/** Reads one CSV file as rows of named cells, in constant memory. A row that does not fit the header is an error of its line. */
import { counted } from '../../../../base/counted.ts'
import { type SluiceError } from '../../../../engine/client/errors.ts'
import {
  csvError,
  type CsvLayout,
  type CsvSample,
  type CsvSettings,
  layoutOf,
  notUtf8,
  unnamedColumnOf,
} from './csv-layout.ts'
import { CsvParser, type CsvRow } from './csv-parser.ts'
import { invalidRow } from './row-fields.ts'

interface NamedRow {
  readonly line: number
  readonly cells: ReadonlyMap<string, string> | SluiceError
}

/** The sample ends at the first of these. */
const sampleLimits = { lineCount: 20, bytes: 1024 * 1024 }

/** Throws `CommandError` if the layout is unclear, and so do the rows at the first malformed quote. */
export async function openCsv(
  chunks: AsyncIterable<Uint8Array>,
  file: string,
  settings: CsvSettings,
): Promise<CsvLayout & { readonly rows: AsyncIterable<NamedRow> }> {
  const iterator = chunks[Symbol.asyncIterator]()
  const next = async (): Promise<Uint8Array | undefined> => {
    const result = await iterator.next()
    return result.done === true ? undefined : result.value
  }
  const { declared, ...sample } = await sampleOf(next, file, settings.skippedLineCount ?? 0)
  const layout = await layoutOf(sample, { ...settings, delimiter: settings.delimiter ?? declared })
  async function* rows(): AsyncGenerator<NamedRow> {
    const parser = new CsvParser(layout.delimiter, sample.line, settings.keepCr)
    for (let chunk: Uint8Array | undefined = sample.bytes; ; chunk = await next()) {
      for (const row of await parser.parse(chunk))
        if (row.line > layout.headerLine) yield { line: row.line, cells: namedCells(layout, row) }
      if (parser.problem !== undefined)
        throw csvError(file, parser.line, `${parser.problem}. The rest of the input was not read`)
      if (chunk === undefined) return
    }
  }
  return { ...layout, rows: rows() }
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
  const skipped = new RegExp(`^(?:[^\\r\\n]*(?:\\r\\n|\\r(?!\\n)|\\n)){${line - 1}}`).exec(
    text,
  )?.[0]
  if (skipped === undefined)
    throw csvError(
      file,
      line,
      `there is no such line in the first ${sampleLimits.bytes} bytes: lower --skip-lines`,
    )
  return { file, bytes: Buffer.from(text.slice(skipped.length), 'latin1'), line, isWhole, declared }
}

function namedCells({ names }: CsvLayout, { cells, isUtf8 }: CsvRow): NamedRow['cells'] {
  if (!isUtf8) return invalidRow(notUtf8)
  if (cells.length !== names.length)
    return invalidRow(
      `the row has ${counted(cells.length, 'cell')} instead of ${names.length}: give it a cell for each column, and quote those that contain the delimiter`,
    )
  if (names.length > 1 && names.every((name, at) => name === cells[at]?.trim()))
    return invalidRow('the row repeats the column names: remove it')
  const unnamed = unnamedColumnOf(names, cells)
  if (unnamed !== undefined) return invalidRow(unnamed)
  const named = new Map<string, string>()
  for (const [at, name] of names.entries()) if (name !== '') named.set(name, cells[at] ?? '')
  return named
}
