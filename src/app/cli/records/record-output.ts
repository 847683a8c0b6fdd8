/** Prints the records of `sluice consume` on stdout, one per line, with one write for many records. */
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type PrintableRecord } from '../../operations/json-record.ts'
import { OutputBuffer } from '../../operations/output-buffer.ts'
import { escapeControlBytes } from '../terminal-escape.ts'
import { type RecordPrinter } from './rows/row-output.ts'
import { type SchemaLines } from './schema-lines.ts'

/** Output is flushed at this size, because a template can expand a megabyte of records into a gigabyte of text. */
const bufferBytesMax = 1_048_576
const lineFeed = 0x0a

export class RecordOutput {
  /** The number of records added so far. */
  count = 0
  /** Set it before the first record, if the format decodes schemas. */
  schemas: SchemaLines | undefined
  readonly #print: RecordPrinter
  readonly #isEscaped: boolean
  readonly #buffer = new OutputBuffer(65_536)

  constructor(print: RecordPrinter, { raw = false }: { readonly raw?: boolean }) {
    this.#print = print
    this.#isEscaped = process.stdout.isTTY && !raw
  }

  get isFull(): boolean {
    return this.#buffer.length >= bufferBytesMax
  }

  /** The record's schemas must be loaded. A record that cannot be printed throws, and adds nothing. */
  add(record: PrintableRecord): void {
    const buffer = this.#buffer
    const start = buffer.length
    try {
      this.#print(record, buffer, this.schemas)
    } catch (cause) {
      buffer.length = start
      throw cause
    }
    buffer.byte(lineFeed)
    this.count += 1
  }

  /** Prints one record at once, for a caller that marks it as processed afterwards. Calls may overlap. */
  async print(record: PrintableRecord): Promise<void> {
    if (this.schemas?.needsSchemas(record) === true) await this.schemas.loadSchemas(record)
    this.add(record)
    const bytes = Buffer.from(this.#shownBytes())
    this.#buffer.length = 0
    if (!process.stdout.write(bytes)) await once(process.stdout, 'drain')
  }

  /** Add no record until this resolves. `main.ts` handles the errors of stdout. */
  async flush(): Promise<void> {
    if (this.#buffer.length === 0) return
    await new Promise((resolve) => {
      process.stdout.write(this.#shownBytes(), resolve)
    })
    this.#buffer.length = 0
    // A signal can stop the command between two writes only if the event loop gets a turn.
    await nextTurn()
  }

  #shownBytes(): Uint8Array {
    const bytes = this.#buffer.written()
    return this.#isEscaped ? escapeControlBytes(bytes) : bytes
  }
}
