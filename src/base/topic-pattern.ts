/**
 * Regular expressions for names, in RE2 syntax as in Kafka. A pattern must match the entire name.
 *
 * Patterns come from clients, so matching must not backtrack. re2js takes time proportional to the program's size times
 * the name's length, and this file limits the size. It is the only one that imports re2js, and relies on the layout of
 * its syntax tree and its programs, so the version is pinned.
 */
import { RE2JS, RE2JSSyntaxException, RE2Set } from 're2js'
import { hasLegacyMeaning, translateLegacyPattern } from './legacy-pattern.ts'

/** The characters and the length of a topic name. */
export const topicNamePattern = /^[A-Za-z0-9._-]{1,249}$/

/** The compiled pattern, or the reason why it is invalid. */
export type ParsedPattern =
  | {
      readonly ok: true
      readonly matches: (name: string) => boolean
      /** Returns false if the pattern can match no non-empty name, or none that consists of the given characters. */
      readonly canMatch: (alphabet?: string) => boolean
    }
  | { readonly ok: false; readonly message: string }

const patternLengthMax = 1000
/** The size of a pattern with its repetitions expanded, which is about that of its program. */
const expandedSizeMax = 10_000

/** Group IDs and transactional IDs may contain a line break, which `.*` must select too. */
const flags = RE2JS.DOTALL

/** With `isRe2Only`, the spellings that only earlier releases accepted are invalid, as they are in Kafka. */
export function parseTopicPattern(pattern: string, { isRe2Only = false } = {}): ParsedPattern {
  if (pattern.length > patternLengthMax)
    return invalid(pattern, `it has more than ${patternLengthMax} characters`)
  const problem = problemOf(pattern)
  if (isRe2Only && problem !== undefined) return invalid(pattern, problem)
  const isPlainRe2 = problem === undefined && !hasLegacyMeaning.test(pattern)
  const legacy = isPlainRe2 ? undefined : translateLegacyPattern(pattern)
  const source = legacy ?? (problem === undefined ? pattern : undefined)
  if (source === undefined) return invalid(pattern, problem ?? '')
  const compiled = RE2JS.compile(source, flags)
  return {
    ok: true,
    matches: (name) => compiled.testExact(name),
    canMatch: (alphabet) => canMatch(compiled.re2().prog as Program, alphabet),
  }
}

function invalid(pattern: string, reason: string): ParsedPattern {
  return { ok: false, message: `The pattern ${pattern.slice(0, 100)} is invalid: ${reason}.` }
}

interface SyntaxNode {
  readonly op: number
  readonly subs: readonly SyntaxNode[]
  readonly runes: ArrayLike<number>
  /** The counts of a repetition, and 0 otherwise. */
  readonly min: number
  readonly max: number
}

const literalOp = 2

/** Parses without compiling, because 1,000 characters can expand to a million instructions. */
function problemOf(pattern: string): string | undefined {
  // RE2 folds a range one code point at a time, so a few wide ranges would take seconds.
  if (/\(\?[msU]*i/.test(pattern) && /[\u0100-\uffff]|\\x\{0*[1-9a-fA-F]\w\w/.test(pattern))
    return 'with the flag i, it must not contain characters beyond Latin-1'
  const set = new RE2Set(RE2Set.ANCHOR_BOTH, flags)
  try {
    set.add(pattern)
  } catch (cause) {
    if (!(cause instanceof RE2JSSyntaxException)) throw cause
    const place = cause.getPattern() ?? ''
    const isPart = place !== '' && place !== pattern
    return `${cause.getDescription()}${isPart ? ` at ${place.slice(0, 100)}` : ''}`
  }
  if (sizeOf(set.regexps as readonly SyntaxNode[]) <= expandedSizeMax) return undefined
  return `with its repetitions expanded, it has more than ${expandedSizeMax} elements`
}

function sizeOf(nodes: readonly SyntaxNode[]): number {
  let size = 0
  for (const { op, subs, runes, min, max } of nodes)
    size += Math.max(1, min, max) * ((op === literalOp ? runes.length : 1) + sizeOf(subs))
  return size
}

interface Instruction {
  readonly op: number
  readonly out: number
  /** The other branch of an alternation, or the conditions of an assertion. */
  readonly arg: number
  readonly runes: ArrayLike<number>
  readonly matchRune: (code: number) => boolean
}

interface Program {
  readonly start: number
  readonly inst: readonly Instruction[]
}

const ops = { alternative: 1, assertion: 4, fail: 5, match: 6, rune: 8, anyRune: 10 } as const
const atStartOfText = 4
const atEndOfText = 8

/** Searches the program for a path to a match. It assumes that word and line boundaries can hold anywhere. */
function canMatch({ start, inst }: Program, alphabet: string | undefined): boolean {
  const codes =
    alphabet === undefined ? undefined : Array.from(alphabet, (one) => one.charCodeAt(0))
  const consumes = (one: Instruction): boolean =>
    one.op >= ops.anyRune || (codes?.some((code) => one.matchRune(code)) ?? one.runes.length > 0)
  // A state is an instruction, and whether the path to it has consumed a character and has asserted the end.
  const [hasConsumed, hasEnded] = [1, 2]
  const states = new Set([start * 4])
  for (const state of states) {
    const one = inst[state >> 2]
    let path = state & 3
    if (one === undefined || one.op === ops.fail) continue
    if (one.op === ops.match) {
      if ((path & hasConsumed) !== 0) return true
      continue
    }
    if (one.op >= ops.rune) {
      if ((path & hasEnded) !== 0 || !consumes(one)) continue
      path |= hasConsumed
    } else if (one.op === ops.assertion) {
      if ((one.arg & atStartOfText) !== 0 && (path & hasConsumed) !== 0) continue
      if ((one.arg & atEndOfText) !== 0) path |= hasEnded
    } else if (one.op === ops.alternative) states.add(one.arg * 4 + path)
    states.add(one.out * 4 + path)
  }
  return false
}
