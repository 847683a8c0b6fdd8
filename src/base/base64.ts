/** Base64 encoding and decoding (RFC 4648, with padding). */

const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const values = new Map(Array.from(alphabet, (character, value) => [character, value]))
const pattern = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/

export function toBase64(bytes: Uint8Array): string {
  let text = ''
  for (let at = 0; at < bytes.length; at += 3) {
    const [first = 0, second = 0, third = 0] = bytes.subarray(at, at + 3)
    const bits = (first << 16) | (second << 8) | third
    const characters = [18, 12, 6, 0].map((shift) => alphabet.charAt((bits >> shift) & 63))
    const count = Math.min(3, bytes.length - at) + 1
    text += characters.slice(0, count).join('').padEnd(4, '=')
  }
  return text
}

/** Returns undefined if the string is not valid base64. */
export function fromBase64(text: string): Uint8Array | undefined {
  if (!pattern.test(text)) return undefined
  const characters = text.replace(/=+$/, '')
  const bytes = new Uint8Array(Math.floor((characters.length * 3) / 4))
  let bits = 0
  let bitCount = 0
  let at = 0
  for (const character of characters) {
    bits = ((bits << 6) | (values.get(character) ?? 0)) & 0xffff
    bitCount += 6
    if (bitCount < 8) continue
    bitCount -= 8
    bytes[at++] = (bits >> bitCount) & 255
  }
  return bytes
}
