/**
 * Detects strings that UTF-8 cannot encode. `'😀'.slice(0, 1)` is a lone surrogate, which an encoder silently replaces
 * with U+FFFD, so two different keys would become the same key.
 */
/// <reference lib="es2024.string" />

/** The end of the error message for such a string. The caller prepends the name of the field. */
export const loneSurrogateMessage = 'contains a lone surrogate, which UTF-8 cannot encode'

/** Returns true if the string survives a UTF-8 round trip. V8 checks a one-byte string in constant time. */
export function isWellFormed(text: string): boolean {
  return text.isWellFormed()
}
