/**
 * Translates to RE2 the patterns that releases up to 0.3.3 accepted and RE2 rejects, which may be stored in groups,
 * mirrors and settings: stacked repetitions such as `a**`, counts above 1,000, and needless escapes such as `\é`.
 * `topic-pattern.ts` tries it after RE2 has rejected a pattern, and first for the spellings in `hasLegacyMeaning`.
 */

/**
 * RE2 accepts these with a meaning that their authors hardly intend, so a stored pattern would silently select fewer
 * topics: `[\.-_]` as a range that lacks the hyphen, and `a{02}` as literal braces.
 */
export const hasLegacyMeaning = /\\\W-[^\]]|\{(?:\d+,)?0\d/

/** A part of the pattern in RE2 syntax. */
interface Piece {
  readonly text: string
  /** The number of NFA states with its repetitions expanded, which those releases limited. */
  readonly size: number
  /** The largest product of nested counts, which RE2 limits. */
  readonly copies: number
  /** Set if the piece is `*`, `+` or `?` applied to `part`. */
  readonly loop?: { readonly part: Piece; readonly min: number; readonly max: number }
}

const sizeMax = 5000
const copiesMax = 1000
const depthMax = 50
const empty: Piece = { text: '', size: 0, copies: 1 }

class NotLegacy extends Error {}

/** Returns undefined if those releases rejected the pattern too. */
export function translateLegacyPattern(pattern: string): string | undefined {
  try {
    return new Translator(pattern).translate()
  } catch (cause) {
    if (cause instanceof NotLegacy) return undefined
    throw cause
  }
}

class Translator {
  #rest: string

  constructor(text: string) {
    this.#rest = text
  }

  translate(): string {
    const { text, size } = this.#choice(0)
    if (this.#rest !== '' || size > sizeMax) throw new NotLegacy()
    return text
  }

  #choice(depth: number): Piece {
    if (depth > depthMax) throw new NotLegacy()
    const parts = [this.#sequence(depth)]
    while (this.#take(/^\|/) !== undefined) parts.push(this.#sequence(depth))
    const { size, copies } = join(parts)
    const text = [...new Set(parts.map((part) => part.text))].join('|')
    return size === 0 ? empty : { text, size: size + Number(parts.length > 1), copies }
  }

  #sequence(depth: number): Piece {
    const parts: Piece[] = []
    while (/^[^|)]/.test(this.#rest)) {
      let piece = this.#atom(depth)
      for (let counts = this.#counts(); counts !== undefined; counts = this.#counts())
        piece = repeat(piece, ...counts)
      parts.push(piece)
    }
    return join(parts)
  }

  #counts(): readonly [min: number, max: number] | undefined {
    const [all, from, comma, to] = this.#take(/^(?:[*+?]|\{(\d{1,4})(,(\d{0,4}))?\})/) ?? []
    if (all === undefined) return undefined
    if (from === undefined) return [all === '+' ? 1 : 0, all === '?' ? 1 : Infinity]
    const max = to === '' ? Infinity : Number(comma === undefined ? from : to)
    if (max < Number(from)) throw new NotLegacy()
    return [Number(from), max]
  }

  #atom(depth: number): Piece {
    if (this.#take(/^\((?:\?:)?/) !== undefined) {
      const inner = this.#choice(depth + 1)
      this.#expect(/^\)/)
      return inner.size === 0 ? empty : { ...inner, text: `(?:${inner.text})` }
    }
    const text =
      this.#take(/^[.^$]/)?.[0] ??
      this.#characterClass() ??
      this.#escape() ??
      literal(this.#expect(/^[^*+?{]/u))
    return { text, size: 1, copies: 1 }
  }

  #characterClass(): string | undefined {
    let text = this.#take(/^\[\^?/)?.[0]
    if (text === undefined) return undefined
    do text += this.#escape() ?? this.#range()
    while (this.#take(/^\]/) === undefined)
    return `${text}]`
  }

  #range(): string {
    const from = this.#expect(/^./su)
    const to = this.#take(/^-([^\]])/u)?.[1] ?? from
    if ((to.codePointAt(0) ?? 0) < (from.codePointAt(0) ?? 0)) throw new NotLegacy()
    return `${literal(from)}-${literal(to)}`
  }

  #escape(): string | undefined {
    if (this.#take(/^\\/) === undefined) return undefined
    const name = this.#take(/^[dDwWsS]/)?.[0]
    return name === undefined ? literal(this.#expect(/^\W/u)) : `\\${name}`
  }

  #expect(expected: RegExp): string {
    const text = this.#take(expected)?.[0]
    if (text === undefined) throw new NotLegacy()
    return text
  }

  #take(expected: RegExp): RegExpExecArray | undefined {
    const match = expected.exec(this.#rest) ?? undefined
    this.#rest = this.#rest.slice(match?.[0].length ?? 0)
    return match
  }
}

function literal(character: string): string {
  return `\\x{${(character.codePointAt(0) ?? 0).toString(16)}}`
}

function join(parts: readonly Piece[]): Piece {
  return {
    text: parts.map(({ text }) => text).join(''),
    size: parts.reduce((sum, { size }) => sum + size, 0),
    copies: Math.max(1, ...parts.map(({ copies }) => copies)),
  }
}

function repeat(part: Piece, min: number, max: number): Piece {
  if (part.size === 0 || max === 0) return empty
  if (min === 1 && max === 1) return part
  if (min <= 1 && (max === 1 || max === Infinity)) {
    // RE2 limits the depth of groups, so stacked operators are merged.
    if (part.loop !== undefined)
      return repeat(part.loop.part, min * part.loop.min, max * part.loop.max)
    const text = `(?:${part.text})${max === 1 ? '?' : min === 0 ? '*' : '+'}`
    return { text, size: part.size + 1, copies: part.copies, loop: { part, min, max } }
  }
  if (max === Infinity) return join([repeat(part, min, min), repeat(part, 0, Infinity)])
  const size = min * part.size + (max - min) * (part.size + 1)
  // A larger piece stays too large unless it is repeated zero times, so its text is never used.
  if (size > sizeMax) return { text: '', size: sizeMax + 1, copies: 1 }
  const step = Math.min(max, Math.floor(copiesMax / part.copies))
  let text = ''
  for (let done = 0; done < max; done += step) {
    const count = Math.min(step, max - done)
    text += `(?:${part.text}){${Math.max(0, Math.min(count, min - done))},${count}}`
  }
  return { text, size, copies: part.copies * step }
}
