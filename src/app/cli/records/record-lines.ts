/**
 * Reads the input of `sluice produce` from files or stdin and splits it into lines. Bytes are transcoded only if a
 * byte-order mark or `--encoding` names their encoding. Lines end with LF or CRLF.
 */
import { createReadStream, fstatSync } from 'node:fs'
import { access, constants, stat } from 'node:fs/promises'
import { type Readable } from 'node:stream'
import { concatBytes, SharedBytes, utf8 } from '../../../base/bytes.ts'
import { markedEncoding } from '../../../host/system/text-file.ts'
import { CommandError } from '../../operations/failure.ts'

export interface SplitOptions {
  /** Keeps a carriage return before the line feed as part of the line. */
  readonly keepCr: boolean
  /** The bytes of a longer line are skipped and not kept in memory. */
  readonly bytesMax: number
}

type Decoder = InstanceType<typeof TextDecoder>

const lineFeed = 0x0a
const carriageReturn = 0x0d
const markBytesMax = 3
/** Each chunk passes through the thread pool and several generators. */
const chunkBytes = 256 * 1024
const stdin = '-'
const empty = Buffer.alloc(0)

/** Throws if an input is unreadable, before any record is sent. */
export async function checkInputs(files: readonly string[]): Promise<void> {
  const inputs = inputsOf(files)
  if (inputs.filter((file) => file === stdin).length > 1)
    throw new CommandError('USAGE', 'The input - (stdin) can be read only once.')
  for (const file of inputs) {
    const isDirectory =
      file === stdin ? fstatSync(0).isDirectory() : await isReadableDirectory(file)
    if (!isDirectory) continue
    throw new CommandError('USAGE', `The input ${nameOf(file)} is a directory: specify files.`)
  }
}

/**
 * Calls `read` with the bytes of each file in order, and yields its results. `-`, or an empty list, means stdin. Ends
 * early without an error when `signal` aborts.
 */
export async function* readInputs<T>(
  files: readonly string[],
  signal: AbortSignal,
  read: (chunks: AsyncIterable<Uint8Array>, name: string) => AsyncIterable<T>,
): AsyncGenerator<T> {
  const isAborted = (): boolean => signal.aborted
  for (const file of inputsOf(files)) {
    if (isAborted()) return
    const input: Readable =
      file === stdin ? process.stdin : createReadStream(file, { highWaterMark: chunkBytes })
    const end = (): void => {
      input.destroy()
    }
    signal.addEventListener('abort', end, { once: true })
    try {
      yield* read(input, nameOf(file)) // a stream without an encoding yields bytes
    } catch (cause) {
      if (isAborted()) return
      if (cause instanceof CommandError) throw cause
      throw new CommandError(
        'FAILED',
        `The input ${nameOf(file)} cannot be read: ${reasonOf(cause)}.`,
      )
    } finally {
      signal.removeEventListener('abort', end)
      input.destroy()
    }
  }
}

/** Throws unless `TextDecoder` knows the encoding. */
export function checkEncoding(label: string): string {
  try {
    return new TextDecoder(label).encoding
  } catch {
    throw new CommandError(
      'USAGE',
      `--encoding takes a name such as utf-8, utf-16le, windows-1252 or shift_jis, not '${label}'.`,
    )
  }
}

/**
 * Transcodes the input to UTF-8. A byte-order mark is stripped, and overrides `encoding` as in the WHATWG Encoding
 * Standard. UTF-8 passes through unchanged, and a format that needs text validates it line by line.
 */
export async function* toUtf8(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  encoding?: string,
): AsyncGenerator<Uint8Array> {
  let start: Uint8Array | undefined = empty
  let decoder: Decoder | undefined
  const transcoded = (bytes: Uint8Array, stream: boolean): Uint8Array => {
    if (decoder === undefined) return bytes
    try {
      return utf8(decoder.decode(bytes, { stream }))
    } catch {
      const message = `The input ${name} is not valid ${decoder.encoding}: check its encoding.`
      throw new CommandError('FAILED', message)
    }
  }
  for await (const chunk of chunks) {
    let bytes = chunk
    if (start !== undefined) {
      start = start.length === 0 ? chunk : concatBytes([start, chunk])
      // A short line that is typed at a terminal must not wait for more input.
      if (start.length < markBytesMax && !start.includes(lineFeed)) continue
      ;({ bytes, decoder } = stripByteOrderMark(start, encoding))
      start = undefined
    }
    yield transcoded(bytes, true)
  }
  let last: Uint8Array = empty
  if (start !== undefined) ({ bytes: last, decoder } = stripByteOrderMark(start, encoding))
  yield transcoded(last, false)
}

/**
 * Splits the input at line feeds. Trailing bytes without a line feed form a last line. Yields undefined for a line that
 * is too long. Each batch has the lines that one chunk completes.
 */
export async function* lineBatches(
  chunks: AsyncIterable<Uint8Array>,
  { keepCr, bytesMax }: SplitOptions,
): AsyncGenerator<readonly (Uint8Array | undefined)[]> {
  let pieces: Uint8Array[] = []
  let lineBytes = 0
  const append = (piece: Uint8Array): void => {
    lineBytes += piece.length
    if (lineBytes > bytesMax) pieces = []
    else if (piece.length > 0) pieces.push(piece)
  }
  const take = (): Uint8Array | undefined => {
    const [only = empty] = pieces
    const line = pieces.length > 1 ? concatBytes(pieces) : only
    const isTooLong = lineBytes > bytesMax
    pieces = []
    lineBytes = 0
    return isTooLong ? undefined : line
  }
  for await (const bytes of chunks) {
    const lines: (Uint8Array | undefined)[] = []
    const shared = new SharedBytes(bytes)
    let start = 0
    for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, start)) {
      let line: Uint8Array | undefined = shared.view(start, at - start)
      if (lineBytes > 0 || line.length > bytesMax) {
        append(line)
        line = take()
      }
      lines.push(keepCr || line === undefined ? line : withoutCarriageReturn(line))
      start = at + 1
    }
    append(bytes.subarray(start))
    yield lines
  }
  if (lineBytes > 0) yield [take()]
}

function withoutCarriageReturn(line: Uint8Array): Uint8Array {
  return line.length > 0 && line[line.length - 1] === carriageReturn ? line.subarray(0, -1) : line
}

/** Returns the bytes after the byte-order mark, and their decoder unless they are UTF-8. */
function stripByteOrderMark(
  start: Uint8Array,
  given = 'utf-8',
): { readonly bytes: Uint8Array; readonly decoder: Decoder | undefined } {
  const marked = markedEncoding(start)
  const encoding = marked ?? given
  if (encoding === 'utf-8')
    return {
      bytes: marked === undefined ? start : start.subarray(markBytesMax),
      decoder: undefined,
    }
  // A decoder strips the mark itself.
  return { bytes: start, decoder: new TextDecoder(encoding, { fatal: true }) }
}

/** Throws at the end of an input whose lines end with carriage returns alone, before it is sent as one record. */
export async function* requireLineFeeds(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<Uint8Array> {
  let hasLineFeed = false
  let hasCarriageReturn = false
  for await (const chunk of chunks) {
    hasLineFeed ||= chunk.includes(lineFeed)
    hasCarriageReturn ||= !hasLineFeed && chunk.includes(carriageReturn)
    yield chunk
  }
  if (hasCarriageReturn && !hasLineFeed)
    throw new CommandError(
      'FAILED',
      `The input ${name} has carriage returns, but only a line feed ends a line: save it with LF line endings, or add --keep-cr to send it as one record.`,
    )
}

/** Whether any input is stdin. */
export function readsStdin(files: readonly string[]): boolean {
  return inputsOf(files).includes(stdin)
}

function inputsOf(files: readonly string[]): readonly string[] {
  return files.length === 0 ? [stdin] : files
}

function nameOf(file: string): string {
  return file === stdin ? 'stdin' : file
}

/** Returns whether the file is a directory. Throws if it is unreadable. */
async function isReadableDirectory(file: string): Promise<boolean> {
  try {
    await access(file, constants.R_OK)
    return (await stat(file)).isDirectory()
  } catch (cause) {
    throw new CommandError('USAGE', `The input ${file} cannot be read: ${reasonOf(cause)}.`)
  }
}

function reasonOf(cause: unknown): string {
  if (!(cause instanceof Error)) return String(cause)
  const code = 'code' in cause ? cause.code : undefined
  if (code === 'ENOENT') return 'it does not exist'
  return code === 'EACCES' ? 'permission denied' : cause.message
}
