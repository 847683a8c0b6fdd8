/** The file of `sluice produce --acked-log`: a line for every acknowledged record. */
import { once } from 'node:events'
import { createWriteStream, type WriteStream } from 'node:fs'
import { CommandError } from '../../operations/failure.ts'

/** Appends lines. When the file cannot be written, `signal` aborts and no more lines are written. */
export class AckedLog {
  readonly #stream: WriteStream
  readonly #abort = new AbortController()
  #failure: CommandError | undefined

  /** Opens the file, making it when there is none. */
  static async open(path: string): Promise<AckedLog> {
    const stream = createWriteStream(path, { flags: 'a' })
    const log = new AckedLog(path, stream)
    await once(stream, 'open').catch(() => undefined)
    if (log.failure !== undefined) throw log.failure
    return log
  }

  private constructor(path: string, stream: WriteStream) {
    this.#stream = stream
    stream.on('error', (cause) => {
      this.#failure ??= new CommandError(
        'FAILED',
        `Cannot write the file ${path}: ${cause.message}.`,
      )
      this.#abort.abort(this.#failure)
    })
  }

  /** Aborted when the file cannot be written. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** A sentence that says why the file cannot be written; undefined while it can. */
  get failure(): CommandError | undefined {
    return this.#failure
  }

  /** Appends one line. */
  write(line: string): void {
    if (!this.signal.aborted) this.#stream.write(`${line}\n`)
  }

  /** Resolves when all lines are in the file, or when it cannot be written. */
  async close(): Promise<void> {
    this.#stream.end()
    if (!this.#stream.closed) await once(this.#stream, 'close').catch(() => undefined)
  }
}
