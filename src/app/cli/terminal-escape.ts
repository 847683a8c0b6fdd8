/** Makes untrusted text safe to print on a terminal. This module has no imports, because `--help` loads it. */

/**
 * Escapes all control characters except tab and line feed (`\\u001b`). An escape sequence in a name or argument could
 * otherwise move the cursor or retitle the window.
 */
export function escapeControls(text: string): string {
  return text.replaceAll(/[^\P{Cc}\t\n]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16).padStart(4, '0')
    return `\\u${code}`
  })
}

/** Like `escapeControls`, for the bytes of a record. Invalid UTF-8 becomes replacement characters. */
export function escapeControlBytes(bytes: Uint8Array): Uint8Array {
  return Buffer.from(
    escapeControls(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()),
  )
}
