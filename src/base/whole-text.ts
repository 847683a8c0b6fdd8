/**
 * Finds texts that UTF-8 cannot hold. `'😀'.slice(0, 1)` is half a surrogate pair, and an encoder writes U+FFFD in its
 * place without a word: two different keys become one.
 */
/// <reference lib="es2024.string" />

/** The words for such a text in a refusal, after the name of its place. */
export const halfCharacter = 'has half a character (a lone surrogate), which UTF-8 cannot hold'

/** True when the text is read back from UTF-8 as it is. V8 answers at once for a text of one byte a character. */
export function isWholeText(text: string): boolean {
  return text.isWellFormed()
}
