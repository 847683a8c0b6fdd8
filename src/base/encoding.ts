/**
 * Finds out how a text file is encoded. Windows programs put a byte-order mark first or write UTF-16
 * (PowerShell's `>`); read as UTF-8, such bytes would be part of the first key, or nonsense. Used for all
 * files of the user: records, configurations, schemas, plans, tokens and certificates.
 */

/** An encoding that `TextDecoder` knows, and the length of the byte-order mark. */
export interface Encoding {
  readonly name: 'utf-8' | 'utf-16le' | 'utf-16be'
  /** Length of the byte-order mark at the start. */
  readonly markBytes: number
}

/** An encoding that is not supported, with its name for people. */
export interface RefusedEncoding {
  readonly refused: string
}

const marks: readonly (readonly [readonly number[], Encoding | RefusedEncoding])[] = [
  [[0xff, 0xfe, 0, 0], { refused: 'UTF-32' }], // before the mark of UTF-16, which it begins with
  [[0, 0, 0xfe, 0xff], { refused: 'UTF-32' }],
  [[0xef, 0xbb, 0xbf], { name: 'utf-8', markBytes: 3 }],
  [[0xff, 0xfe], { name: 'utf-16le', markBytes: 2 }],
  [[0xfe, 0xff], { name: 'utf-16be', markBytes: 2 }],
]

/** A text without a mark is taken for UTF-16 only if it has at least this many bytes. */
const guessBytesMin = 8

/** True while further bytes could still complete a mark. */
export function mayBecomeMark(start: Uint8Array): boolean {
  return marks.some(
    ([mark]) => start.length < mark.length && start.every((byte, at) => byte === mark[at]),
  )
}

/** The encoding of a text that begins with these bytes. */
export function encodingOf(start: Uint8Array): Encoding | RefusedEncoding {
  const marked = marks.find(([mark]) => mark.every((byte, at) => start[at] === byte))
  if (marked !== undefined) return marked[1]
  if (isWide(start)) return { refused: 'UTF-16 without a byte-order mark' }
  return { name: 'utf-8', markBytes: 0 }
}

/** The text of a whole file, or the end of a sentence that says what is wrong with its bytes. */
export function decodeText(
  bytes: Uint8Array,
): { readonly ok: true; readonly text: string } | { readonly ok: false; readonly reason: string } {
  const encoding = encodingOf(bytes)
  if ('refused' in encoding)
    return { ok: false, reason: `is ${encoding.refused}: save it as UTF-8` }
  const { name, markBytes } = encoding
  try {
    const decoder = new TextDecoder(name, { fatal: true, ignoreBOM: true })
    return { ok: true, text: decoder.decode(bytes.subarray(markBytes)) }
  } catch {
    const expected = name === 'utf-8' ? 'UTF-8' : 'the UTF-16 that its byte-order mark promises'
    return { ok: false, reason: `is not ${expected}: save it as UTF-8` }
  }
}

/** The text of a file whose parts that count are ASCII, such as PEM: comments beside them may have any encoding. */
export function decodeLoosely(bytes: Uint8Array): string {
  const decoded = decodeText(bytes)
  return decoded.ok ? decoded.text : new TextDecoder().decode(bytes)
}

/** Whether the bytes look like Latin letters in UTF-16 without a mark: every other byte is 0. */
function isWide(start: Uint8Array): boolean {
  const whole = start.subarray(0, Math.min(start.length, 512) & ~1)
  if (whole.length < guessBytesMin) return false
  const isZeroAt = (odd: number): boolean =>
    whole.every((byte, at) => (byte === 0) === (at % 2 === odd))
  return isZeroAt(1) || isZeroAt(0)
}
