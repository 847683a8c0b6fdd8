/**
 * Decodes the text files that users supply: records, configurations, schemas, plans and tokens. As in the WHATWG Encoding
 * Standard, a byte-order mark names the encoding, and a file without one is UTF-8.
 */
import { createRequire } from 'node:module'
import type * as Encoding from '@exodus/bytes/encoding-lite.js'

const require = createRequire(import.meta.url)

/** Completes a sentence that starts with the name of a file that `decodeText` has rejected. */
export const notText = 'is not text in UTF-8: save it as UTF-8'

/** Returns the encoding that the byte-order mark in the first three bytes names, if there is one. */
export function markedEncoding(start: Uint8Array): string | undefined {
  // Loaded on first use, because Jest cannot load an ES module, and the testkit imports this file.
  const library = require('@exodus/bytes/encoding-lite.js') as typeof Encoding
  return library.getBOMEncoding(start) ?? undefined
}

/** Returns the text of a file, or undefined if it has a byte that is invalid in its encoding, or a null character. */
export function decodeText(bytes: Uint8Array): string | undefined {
  const decoder = new TextDecoder(markedEncoding(bytes), { fatal: true })
  try {
    const text = decoder.decode(bytes)
    return text.includes('\0') ? undefined : text
  } catch {
    return undefined
  }
}

/** Replaces invalid bytes. For a file whose significant content is ASCII, and whose comments may be in any encoding. */
export function decodeLeniently(bytes: Uint8Array): string {
  return new TextDecoder(markedEncoding(bytes)).decode(bytes)
}
