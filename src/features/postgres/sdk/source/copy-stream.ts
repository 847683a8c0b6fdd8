/**
 * Buffers the `CopyData` of one statement, and pauses the socket while the buffer is full. Payloads wait as bytes in two
 * reused buffers, so a backlog creates no long-lived objects.
 */
import { CopyDataReader } from '../../core/pgoutput.ts'
import { Notifier, type WaitOptions } from '../../../../runtime/notifier.ts'
import { type Database } from '../database.ts'

const bufferedBytesMax = 1_048_576

export function readerOf(bytes: Buffer): CopyDataReader {
  return new CopyDataReader(bytes, (from, to) => bytes.toString(undefined, from, to))
}

export class CopyStream {
  readonly #database: Database
  readonly #changed = new Notifier()
  #filling = Buffer.allocUnsafe(2 * bufferedBytesMax)
  #taken = Buffer.allocUnsafe(2 * bufferedBytesMax)
  #length = 0
  #end: 'complete' | { readonly cause: unknown } | undefined

  static open(database: Database, statement: string): CopyStream {
    const stream = new CopyStream(database)
    database.copy(statement, stream.#append).then(
      () => {
        stream.#finish('complete')
      },
      (cause: unknown) => {
        stream.#finish({ cause })
      },
    )
    return stream
  }

  private constructor(database: Database) {
    this.#database = database
  }

  get hasEnded(): boolean {
    return this.#end !== undefined
  }

  /** Returns what has arrived, which is valid until the next call. Returns undefined at the end, or after the timeout. */
  async take(wait: WaitOptions = {}): Promise<CopyDataReader | undefined> {
    const bytes = await this.takeBytes(wait)
    return bytes && readerOf(bytes)
  }

  /** Like `take`, for a caller that decodes later. */
  async takeBytes(wait: WaitOptions = {}): Promise<Buffer | undefined> {
    if (this.#length === 0 && this.#end === undefined) await this.#changed.wait(wait)
    if (typeof this.#end === 'object') throw this.#end.cause
    if (this.#length === 0) return undefined
    const bytes = this.#filling
    const arrived = bytes.subarray(0, this.#length)
    this.#filling = this.#taken
    this.#taken = bytes
    this.#length = 0
    this.#database.setPaused(false)
    return arrived
  }

  readonly #append = (payload: Buffer): void => {
    const end = this.#length + 4 + payload.length
    if (end > this.#filling.length)
      this.#filling = Buffer.concat([this.#filling], end + bufferedBytesMax)
    this.#filling.set(payload, this.#filling.writeUInt32BE(payload.length, this.#length))
    this.#length = end
    if (end >= bufferedBytesMax) this.#database.setPaused(true)
    this.#changed.notify()
  }

  #finish(end: 'complete' | { readonly cause: unknown }): void {
    this.#end = end
    this.#changed.notify()
  }
}
