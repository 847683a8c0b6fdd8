/**
 * Regular expressions for topic names, in a subset of RE2: literals, `.`, character classes, `\d \w \s`, groups, `|`,
 * `* + ? {n,m}` and anchors. A pattern must match the entire name.
 *
 * Patterns come from clients, so matching must not backtrack. The pattern is compiled to an NFA (Thompson's
 * construction), and matching takes time proportional to the pattern's size times the name's length.
 */

/** The characters and the length of a topic name. */
export const topicNamePattern = /^[A-Za-z0-9._-]{1,249}$/

/** The compiled pattern, or the reason why it is invalid. */
export type ParsedPattern =
  | {
      readonly ok: true
      readonly matches: (name: string) => boolean
      /** Returns true if the pattern matches at least one non-empty name that consists only of these characters. */
      readonly canMatch: (alphabet: string) => boolean
    }
  | { readonly ok: false; readonly message: string }

/** Maximum length of a pattern. With its repetitions expanded, it may have at most `stateCountMax` states. */
const patternLengthMax = 1000
const stateCountMax = 5000

/** Limits the work of compiling. A repeated empty group adds no states, so the limit on states does not stop it. */
const buildStepCountMax = 10 * stateCountMax

type CharTest = (code: number) => boolean

/** The position in a name at which an anchor matches. */
type Anchor = 'start' | 'end'

/**
 * An NFA state. With `test`, it consumes one matching character and moves to `next`. Without `test`, it has epsilon
 * transitions to all of `next`. With `anchor`, those transitions apply only at that position.
 */
interface PatternState {
  readonly test?: CharTest
  readonly anchor?: Anchor
  readonly next: number[]
}

type PatternNode =
  | { readonly type: 'char'; readonly test: CharTest }
  | { readonly type: 'anchor'; readonly anchor: Anchor }
  | { readonly type: 'sequence' | 'choice'; readonly parts: readonly PatternNode[] }
  | {
      readonly type: 'repeat'
      readonly part: PatternNode
      readonly min: number
      readonly max: number
    }

class PatternError extends Error {}

export function parseTopicPattern(pattern: string): ParsedPattern {
  try {
    if (pattern.length > patternLengthMax) throw new PatternError('it is too long')
    const nfa = new Nfa(new Parser(pattern).parse())
    return {
      ok: true,
      matches: (name) => nfa.matches(name),
      canMatch: (alphabet) => nfa.canMatch(alphabet),
    }
  } catch (cause) {
    if (!(cause instanceof PatternError)) throw cause
    return {
      ok: false,
      message: `The pattern ${pattern.slice(0, 100)} is invalid: ${cause.message}.`,
    }
  }
}

class Nfa {
  readonly #states: PatternState[] = []
  readonly #start: number
  readonly #end: number
  #buildStepCount = 0

  constructor(node: PatternNode) {
    this.#end = this.#add({ next: [] })
    this.#start = this.#build(node, this.#end)
  }

  matches(name: string): boolean {
    const anchorsAt = (index: number) => ({ start: index === 0, end: index === name.length })
    let current = this.#closure([this.#start], anchorsAt(0))
    for (let index = 0; index < name.length && current.size > 0; index++) {
      const code = name.charCodeAt(index)
      const next: number[] = []
      for (const at of current) {
        const state = this.#states[at]
        if (state?.test?.(code) === true) next.push(...state.next)
      }
      current = this.#closure(next, anchorsAt(index + 1))
    }
    return current.has(this.#end)
  }

  canMatch(alphabet: string): boolean {
    const codes = Array.from({ length: alphabet.length }, (_, index) => alphabet.charCodeAt(index))
    const visited = this.#closure([this.#start], { start: true, end: false })
    const afterCharacter: number[] = []
    // The states of a repetition share one test, so `[…]{2000}` is evaluated once.
    const tests = new Set(this.#states.flatMap(({ test }) => test ?? []))
    const passed = new Set([...tests].filter((test) => codes.some(test)))
    for (const at of visited) {
      const { test, anchor, next = [] } = this.#states[at] ?? {}
      if (anchor !== undefined || (test !== undefined && !passed.has(test))) continue
      if (test !== undefined) afterCharacter.push(...next)
      for (const one of next) visited.add(one)
    }
    return this.#closure(afterCharacter, { start: false, end: true }).has(this.#end)
  }

  /**
   * Returns the epsilon closure of `from`: all states that are reachable at this position without consuming a
   * character.
   */
  #closure(from: readonly number[], isAt: Readonly<Record<Anchor, boolean>>): Set<number> {
    const reached = new Set(from)
    for (const at of reached) {
      const state = this.#states[at]
      if (state === undefined || state.test !== undefined) continue
      if (state.anchor !== undefined && !isAt[state.anchor]) continue
      for (const next of state.next) reached.add(next)
    }
    return reached
  }

  #add(state: PatternState): number {
    if (this.#states.length >= stateCountMax)
      throw new PatternError('its repetition counts are too large')
    return this.#states.push(state) - 1
  }

  /** Adds the states for a node, which continue at `next`, and returns the entry state. */
  #build(node: PatternNode, next: number): number {
    if (++this.#buildStepCount > buildStepCountMax)
      throw new PatternError('its repetition counts are too large')
    switch (node.type) {
      case 'char':
        return this.#add({ test: node.test, next: [next] })
      case 'anchor':
        return this.#add({ anchor: node.anchor, next: [next] })
      case 'sequence':
        return node.parts.reduceRight((after, part) => this.#build(part, after), next)
      case 'choice':
        return this.#add({ next: node.parts.map((part) => this.#build(part, next)) })
      case 'repeat':
        return this.#buildRepeat(node, next)
    }
  }

  #buildRepeat(node: PatternNode & { readonly type: 'repeat' }, next: number): number {
    let first = next
    if (node.max === Infinity) {
      const loop: number[] = [next]
      first = this.#add({ next: loop })
      loop.push(this.#build(node.part, first))
    } else {
      for (let count = node.min; count < node.max; count++) {
        first = this.#add({ next: [next, this.#build(node.part, first)] })
      }
    }
    for (let count = 0; count < node.min; count++) first = this.#build(node.part, first)
    return first
  }
}

const digit: CharTest = (code) => code >= 0x30 && code <= 0x39
const wordCharacter: CharTest = (code) =>
  digit(code) || (code >= 0x41 && code <= 0x5a) || (code >= 0x61 && code <= 0x7a) || code === 0x5f
const space: CharTest = (code) => code === 0x20 || (code >= 0x09 && code <= 0x0d)

const escapes: Readonly<Record<string, CharTest>> = {
  d: digit,
  D: (code) => !digit(code),
  w: wordCharacter,
  W: (code) => !wordCharacter(code),
  s: space,
  S: (code) => !space(code),
}

class Parser {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  parse(): PatternNode {
    const node = this.#choice(0)
    if (this.#at < this.#text.length) throw new PatternError('a ) has no matching (')
    return node
  }

  #choice(depth: number): PatternNode {
    if (depth > 50) throw new PatternError('its groups are nested too deeply')
    const parts = [this.#sequence(depth)]
    while (this.#take('|')) parts.push(this.#sequence(depth))
    return parts.length === 1 && parts[0] !== undefined ? parts[0] : { type: 'choice', parts }
  }

  #sequence(depth: number): PatternNode {
    const parts: PatternNode[] = []
    while (this.#at < this.#text.length && !'|)'.includes(this.#text.charAt(this.#at))) {
      parts.push(this.#repeats(this.#atom(depth)))
    }
    return { type: 'sequence', parts }
  }

  #repeats(part: PatternNode): PatternNode {
    let node = part
    for (;;) {
      if (this.#take('*')) node = { type: 'repeat', part: node, min: 0, max: Infinity }
      else if (this.#take('+')) node = { type: 'repeat', part: node, min: 1, max: Infinity }
      else if (this.#take('?')) node = { type: 'repeat', part: node, min: 0, max: 1 }
      else if (this.#text.charAt(this.#at) === '{') node = this.#counted(node)
      else return node
    }
  }

  #counted(part: PatternNode): PatternNode {
    const counts = /^\{(\d{1,4})(,(\d{0,4}))?\}/.exec(this.#text.slice(this.#at, this.#at + 12))
    if (counts === null) throw new PatternError('a { is not followed by a repetition count')
    this.#at += counts[0].length
    const min = Number(counts[1])
    const upTo = counts[3] === '' ? Infinity : Number(counts[3])
    const max = counts[2] === undefined ? min : upTo
    if (max < min) throw new PatternError('a repetition has a minimum above its maximum')
    return { type: 'repeat', part, min, max }
  }

  #atom(depth: number): PatternNode {
    const character = this.#text.charAt(this.#at++)
    if (character === '(') {
      if (this.#take('?') && !this.#take(':')) throw new PatternError('a (? is not supported')
      const node = this.#choice(depth + 1)
      if (!this.#take(')')) throw new PatternError('a ( is not closed')
      return node
    }
    if (character === '[') return { type: 'char', test: this.#characterClass() }
    if (character === '^') return { type: 'anchor', anchor: 'start' }
    if (character === '$') return { type: 'anchor', anchor: 'end' }
    if (character === '.') return { type: 'char', test: () => true }
    if (character === '\\') return { type: 'char', test: this.#escape() }
    if ('*+?{'.includes(character)) throw new PatternError(`unexpected ${character}`)
    const code = character.charCodeAt(0)
    return { type: 'char', test: (other) => other === code }
  }

  #escape(): CharTest {
    const character = this.#text.charAt(this.#at++)
    const known = escapes[character]
    if (known !== undefined) return known
    if (character === '' || wordCharacter(character.charCodeAt(0))) {
      throw new PatternError(`\\${character} is not supported`)
    }
    const code = character.charCodeAt(0)
    return (other) => other === code
  }

  #characterClass(): CharTest {
    const isNegated = this.#take('^')
    const tests: CharTest[] = []
    do {
      if (this.#at >= this.#text.length) throw new PatternError('a [ is not closed')
      if (this.#take('\\')) {
        tests.push(this.#escape())
        continue
      }
      const from = this.#text.charCodeAt(this.#at++)
      let to = from
      const isRange = this.#text.charAt(this.#at) === '-' && this.#text.charAt(this.#at + 1) !== ']'
      if (isRange && this.#at + 1 < this.#text.length) {
        to = this.#text.charCodeAt(this.#at + 1)
        this.#at += 2
        if (to < from) throw new PatternError('a character range is out of order')
      }
      tests.push((code) => code >= from && code <= to)
    } while (!this.#take(']'))
    return (code) => tests.some((test) => test(code)) !== isNegated
  }

  #take(character: string): boolean {
    if (this.#text.charAt(this.#at) !== character) return false
    this.#at += 1
    return true
  }
}
