/** Makes text from outside safe to print on a terminal. Imports nothing, since `--help` loads it. */

/**
 * Replaces control characters, all but tabs and line feeds, by their numbers (`\\u001b`): a name or argument
 * with an escape code could otherwise move the cursor or rename the window.
 */
export function visible(text: string): string {
  return text.replaceAll(/[^\P{Cc}\t\n]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16).padStart(4, '0')
    return `\\u${code}`
  })
}

/** As `visible`, for the bytes of a record. Bytes that are not UTF-8 become replacement characters. */
export function visibleBytes(bytes: Uint8Array): Uint8Array {
  return Buffer.from(visible(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()))
}
