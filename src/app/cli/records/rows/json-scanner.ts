/**
 * Checks that bytes are JSON and locates the members of the outermost object, without building a value. Most rows can
 * then be copied as they are. Whatever it does not accept is left to `parseJson`, which also words the errors.
 */
import { isUtf8 } from 'node:buffer'

/** A top-level member. Its name lies inside its quotes, and its value includes any quotes. */
export interface JsonMember {
  nameAt: number
  nameEnd: number
  valueAt: number
  valueEnd: number
  /** What the strings in the value contain: a sum of `hasEscape` and `hasMarked`, among others. */
  flags: number
}

export const hasEscape = 1
export const hasMarked = 2
const hasNonAscii = 4
/** A quote, a backslash or a control character. */
const endsRun = 8

const failed = -1
/** Below the limit of `parseJson`. */
const depthMax = 100
const [quote, backslash, comma, colon, minus, plus, point, zero, nine] = [
  0x22, 0x5c, 0x2c, 0x3a, 0x2d, 0x2b, 0x2e, 0x30, 0x39,
]
const [openArray, closeArray, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d]
const keywords = ['true', 'false', 'null'].map((word) => Buffer.from(word))
const canonicalEscapes = new Set(Buffer.from('"\\bfnrt'))

export class JsonScanner {
  /** Whether the last text has no white space, and only the escapes that `printJson` writes. */
  isCanonical = true
  isObject = false
  /** Whether the name of a top-level member has an escape, and so cannot be compared as bytes. */
  hasEscapedName = false
  memberCount = 0
  /** Only the first `memberCount` describe the last text. They are reused. */
  readonly members: JsonMember[] = []
  readonly #classes = new Uint8Array(256).fill(endsRun, 0, 0x20).fill(hasNonAscii, 0x80)
  #flags = 0

  /** `marked` are the ASCII characters that `hasMarked` reports. */
  constructor(marked = '') {
    for (const byte of Buffer.from(marked)) if (byte >= 0x20) this.#classes[byte] = hasMarked
    this.#classes[quote] = endsRun
    this.#classes[backslash] = endsRun
  }

  /** Returns true only for one JSON value in UTF-8, without white space around it. */
  scan(bytes: Uint8Array): boolean {
    this.isCanonical = true
    this.isObject = byteAt(bytes, 0) === openObject
    this.hasEscapedName = false
    this.memberCount = 0
    this.#flags = 0
    if (this.#afterValue(bytes, 0, 0) !== bytes.length) return false
    return (this.#flags & hasNonAscii) === 0 || isUtf8(bytes)
  }

  #afterValue(bytes: Uint8Array, at: number, depth: number): number {
    const first = byteAt(bytes, at)
    if (first === quote) return this.#afterString(bytes, at)
    if (first !== openObject && first !== openArray) return afterLiteral(bytes, at)
    const close = first === openObject ? closeObject : closeArray
    let next = this.#afterSpace(bytes, at + 1)
    if (byteAt(bytes, next) === close) return next + 1
    while (depth < depthMax) {
      next =
        first === openObject
          ? this.#afterMember(bytes, next, depth + 1)
          : this.#afterValue(bytes, next, depth + 1)
      if (next === failed) break
      next = this.#afterSpace(bytes, next)
      if (byteAt(bytes, next) === close) return next + 1
      if (byteAt(bytes, next) !== comma) break
      next = this.#afterSpace(bytes, next + 1)
    }
    return failed
  }

  #afterMember(bytes: Uint8Array, at: number, depth: number): number {
    if (byteAt(bytes, at) !== quote) return failed
    const earlierFlags = this.#flags
    this.#flags = 0
    const afterName = this.#afterString(bytes, at)
    if (afterName === failed) return failed
    const colonAt = this.#afterSpace(bytes, afterName)
    if (byteAt(bytes, colonAt) !== colon) return failed
    const nameFlags = this.#flags
    this.#flags = 0
    const valueAt = this.#afterSpace(bytes, colonAt + 1)
    const valueEnd = this.#afterValue(bytes, valueAt, depth)
    if (depth === 1) {
      const member = (this.members[this.memberCount++] ??= newMember())
      member.nameAt = at + 1
      member.nameEnd = afterName - 1
      member.valueAt = valueAt
      member.valueEnd = valueEnd
      member.flags = this.#flags
      if ((nameFlags & hasEscape) !== 0) this.hasEscapedName = true
    }
    this.#flags |= earlierFlags | nameFlags
    return valueEnd
  }

  #afterString(bytes: Uint8Array, start: number): number {
    const classes = this.#classes
    let flags = 0
    for (let at = start + 1; at < bytes.length; at++) {
      const found = classes[bytes[at] ?? 0] ?? 0
      if (found !== endsRun) flags |= found
      else if (bytes[at] === quote) {
        this.#flags |= flags
        return at + 1
      } else if (bytes[at] === backslash && this.#isEscape(bytes, ++at)) flags |= hasEscape
      else break
    }
    return failed
  }

  /** `at` follows a backslash. */
  #isEscape(bytes: Uint8Array, at: number): boolean {
    const letter = byteAt(bytes, at)
    if (canonicalEscapes.has(letter)) return true
    this.isCanonical = false
    if (letter !== 0x75) return letter === 0x2f
    for (let index = at + 1; index <= at + 4; index++) {
      const byte = byteAt(bytes, index)
      if (!isDigit(byte) && ((byte | 0x20) < 0x61 || (byte | 0x20) > 0x66)) return false
    }
    return true
  }

  #afterSpace(bytes: Uint8Array, from: number): number {
    let at = from
    while (isSpace(byteAt(bytes, at))) at++
    if (at > from) this.isCanonical = false
    return at
  }
}

export function hasName(bytes: Uint8Array, member: JsonMember, name: Uint8Array): boolean {
  return member.nameEnd - member.nameAt === name.length && hasBytesAt(bytes, member.nameAt, name)
}

function newMember(): JsonMember {
  return { nameAt: 0, nameEnd: 0, valueAt: 0, valueEnd: 0, flags: 0 }
}

/** Zero beyond the end. Reading there would make V8 discard the optimized code. */
function byteAt(bytes: Uint8Array, at: number): number {
  return at < bytes.length ? (bytes[at] ?? 0) : 0
}

function isSpace(byte: number): boolean {
  return byte <= 0x20 && (byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d)
}

function isDigit(byte: number): boolean {
  return byte >= zero && byte <= nine
}

function hasBytesAt(bytes: Uint8Array, at: number, wanted: Uint8Array): boolean {
  for (let index = 0; index < wanted.length; index++)
    if (byteAt(bytes, at + index) !== wanted[index]) return false
  return true
}

function afterLiteral(bytes: Uint8Array, start: number): number {
  const first = byteAt(bytes, start)
  if (first > nine) {
    for (const word of keywords) if (hasBytesAt(bytes, start, word)) return start + word.length
    return failed
  }
  let at = first === minus ? start + 1 : start
  at = byteAt(bytes, at) === zero ? at + 1 : afterDigits(bytes, at)
  if (at !== failed && byteAt(bytes, at) === point) at = afterDigits(bytes, at + 1)
  if (at === failed || (byteAt(bytes, at) | 0x20) !== 0x65) return at
  const sign = byteAt(bytes, at + 1)
  return afterDigits(bytes, sign === plus || sign === minus ? at + 2 : at + 1)
}

function afterDigits(bytes: Uint8Array, from: number): number {
  let at = from
  while (isDigit(byteAt(bytes, at))) at++
  return at > from ? at : failed
}
