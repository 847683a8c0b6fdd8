/** Strict base64 (RFC 4648, with padding). `Uint8Array.fromBase64` alone also accepts whitespace and missing padding. */

const pattern = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/

/** Returns undefined if the string is not valid base64. */
export function fromBase64(text: string): Uint8Array | undefined {
  return pattern.test(text) ? Uint8Array.fromBase64(text) : undefined
}
