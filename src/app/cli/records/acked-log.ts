/** Writes the file of `sluice produce --acked-log`, which has one line per acknowledged record. */
import { once } from 'node:events'
import { createWriteStream, type WriteStream } from 'node:fs'
import { CommandError } from '../../operations/failure.ts'

/** An append-only line log. After a write error, `signal` aborts and further lines are dropped. */
export class AckedLog {
  readonly #stream: WriteStream
  readonly #abort = new AbortController()
  #failure: CommandError | undefined

  /** Opens the file for appending, and creates it if needed. */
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

  /** The first open or write error, if any. */
  get failure(): CommandError | undefined {
    return this.#failure
  }

  write(line: string): void {
    if (!this.signal.aborted) this.#stream.write(`${line}\n`)
  }

  /** Resolves once all lines are written, or after a write error. */
  async close(): Promise<void> {
    this.#stream.end()
    if (!this.#stream.closed) await once(this.#stream, 'close').catch(() => undefined)
  }
}
