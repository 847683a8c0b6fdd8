/**
 * Detects the encoding of a text file. Windows programs write a byte-order mark (BOM) or UTF-16, as PowerShell's `>`
 * does. Read as UTF-8, the BOM would become part of the first key, and UTF-16 would be garbage. All user-supplied files
 * are decoded here: records, configurations, schemas, plans, tokens and certificates.
 */

/** An encoding that `TextDecoder` supports. */
export interface Encoding {
  readonly name: 'utf-8' | 'utf-16le' | 'utf-16be'
  /** Length of the leading BOM, or 0 if there is none. */
  readonly bomBytes: number
}

/** An unsupported encoding, with its name for error messages. */
export interface UnsupportedEncoding {
  readonly rejected: string
}

const byteOrderMarks: readonly (readonly [readonly number[], Encoding | UnsupportedEncoding])[] = [
  [[0xff, 0xfe, 0, 0], { rejected: 'UTF-32' }], // Must precede the UTF-16LE BOM, which is its prefix.
  [[0, 0, 0xfe, 0xff], { rejected: 'UTF-32' }],
  [[0xef, 0xbb, 0xbf], { name: 'utf-8', bomBytes: 3 }],
  [[0xff, 0xfe], { name: 'utf-16le', bomBytes: 2 }],
  [[0xfe, 0xff], { name: 'utf-16be', bomBytes: 2 }],
]

/** Minimum number of bytes needed to detect UTF-16 without a BOM. */
const guessBytesMin = 8

/** Returns true if more bytes could still complete a BOM. */
export function isBomPrefix(start: Uint8Array): boolean {
  return byteOrderMarks.some(
    ([mark]) => start.length < mark.length && start.every((byte, at) => byte === mark[at]),
  )
}

/** Detects the encoding from the first bytes of a file. */
export function encodingOf(start: Uint8Array): Encoding | UnsupportedEncoding {
  const marked = byteOrderMarks.find(([mark]) => mark.every((byte, at) => start[at] === byte))
  if (marked !== undefined) return marked[1]
  if (looksLikeUtf16(start)) return { rejected: 'UTF-16 without a byte-order mark' }
  return { name: 'utf-8', bomBytes: 0 }
}

/** Decodes an entire file. On failure, `reason` completes a sentence that starts with the file's name. */
export function decodeText(
  bytes: Uint8Array,
): { readonly ok: true; readonly text: string } | { readonly ok: false; readonly reason: string } {
  const encoding = encodingOf(bytes)
  if ('rejected' in encoding)
    return { ok: false, reason: `is ${encoding.rejected}: save it as UTF-8` }
  const { name, bomBytes } = encoding
  try {
    const decoder = new TextDecoder(name, { fatal: true, ignoreBOM: true })
    return { ok: true, text: decoder.decode(bytes.subarray(bomBytes)) }
  } catch {
    const expected =
      name === 'utf-8' ? 'UTF-8' : 'valid UTF-16, although it has a UTF-16 byte-order mark'
    return { ok: false, reason: `is not ${expected}: save it as UTF-8` }
  }
}

/** Decodes a file whose significant content is ASCII, such as PEM. Its comments may be in any encoding. */
export function decodeLeniently(bytes: Uint8Array): string {
  const decoded = decodeText(bytes)
  return decoded.ok ? decoded.text : new TextDecoder().decode(bytes)
}

/** Returns true if every other byte is 0, as in Latin text in UTF-16 without a BOM. */
function looksLikeUtf16(start: Uint8Array): boolean {
  const sample = start.subarray(0, Math.min(start.length, 512) & ~1)
  if (sample.length < guessBytesMin) return false
  const isZeroAt = (odd: number): boolean =>
    sample.every((byte, at) => (byte === 0) === (at % 2 === odd))
  return isZeroAt(1) || isZeroAt(0)
}

/**
 * Names the first line with a no-break space outside a comment, to explain an error in a configuration file. Text that
 * is copied from a web page often has one, and it looks like a space in the error message too.
 */
export function noBreakSpaceHint(text: string, name: string): string | undefined {
  const index = text.split(/\r\n?|\n/).findIndex((line) => /^[^#]*[\u00a0\u2007\u202f]/.test(line))
  return index < 0
    ? undefined
    : `Line ${index + 1} of ${name} has a no-break space: replace it with a normal space.`
}
