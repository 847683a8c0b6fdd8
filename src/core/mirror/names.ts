/** Which topics and groups of a source a mirror takes. */
import { refuse, type Refusal } from '../api/error-code.ts'
import { type MirrorSettings } from '../api/mirrors.ts'
import { parseTopicPattern } from '../../base/topic-pattern.ts'

export type Matches = (name: string) => boolean

export interface Chosen {
  readonly ok: true
  readonly topics: Matches
  readonly groups: Matches
}

type TopicChoice = Pick<MirrorSettings, 'topics' | 'except'>

const topicLetters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-'

/** Patterns of whole names with commas between them, as MirrorMaker takes them: `orders,audit\..*`. An empty text matches nothing. */
export function parseNames(
  patterns: string,
): { readonly ok: true; readonly matches: Matches } | Refusal {
  const all: Matches[] = []
  for (const pattern of splitPatterns(patterns)) {
    const parsed = parseTopicPattern(pattern)
    if (!parsed.ok) {
      const hint = pattern.startsWith('*') ? ' To match any string, use .*' : ''
      return refuse('INVALID_REGULAR_EXPRESSION', `${parsed.message}${hint}`)
    }
    all.push(parsed.matches)
  }
  return { ok: true, matches: (name) => all.some((matches) => matches(name)) }
}

/** Names that begin with two underscores are a cluster's own, and are never taken. */
export function parseChoice(
  settings: Pick<MirrorSettings, 'topics' | 'except' | 'groups'>,
): Chosen | Refusal {
  const topics = parseNames(settings.topics)
  if (!topics.ok) return topics
  const except = parseNames(settings.except ?? '')
  if (!except.ok) return except
  const groups = parseNames(settings.groups)
  if (!groups.ok) return groups
  return {
    ok: true,
    topics: (name) => !name.startsWith('__') && topics.matches(name) && !except.matches(name),
    groups: groups.matches,
  }
}

/**
 * Refuses a pattern that no name can match: `orders;audit` for topics, `^a^b` for groups, whose names may have any letter. Only a start
 * asks: a mirror that is stored with such a pattern goes on.
 */
export function refuseImpossible(
  choice: TopicChoice & Partial<Pick<MirrorSettings, 'groups'>>,
): Refusal | undefined {
  const ofGroups = splitPatterns(choice.groups ?? '').find((pattern) => {
    const parsed = parseTopicPattern(pattern)
    return parsed.ok && !parsed.canMatch(lettersFor(pattern))
  })
  if (ofGroups !== undefined)
    return refuse(
      'INVALID_REGULAR_EXPRESSION',
      `No group can match ${ofGroups}: patterns are separated by commas, and each must match a whole name. An empty string selects no groups.`,
    )
  const wrong = splitPatterns(`${choice.topics},${choice.except ?? ''}`).find((pattern) => {
    const parsed = parseTopicPattern(pattern)
    return parsed.ok && !parsed.canMatch(topicLetters)
  })
  if (wrong === undefined) return undefined
  return refuse(
    'INVALID_REGULAR_EXPRESSION',
    `No topic can match ${wrong}: topic names contain only letters, digits, '.', '_' and '-', and patterns are separated by commas.`,
  )
}

/** Letters that stand for all: a class of the pattern begins and ends in ASCII, or at or beside one of the pattern's own letters. */
function lettersFor(pattern: string): string {
  const codes = new Set(Array.from({ length: 128 }, (_, code) => code))
  for (let index = 0; index < pattern.length; index++)
    for (const step of [-1, 0, 1]) codes.add(pattern.charCodeAt(index) + step)
  return String.fromCharCode(...codes)
}

/** A sentence for each pattern that matches none of these topics. It is not refused, since the source may get such a topic later. */
export function idlePatterns(choice: TopicChoice, names: readonly string[]): readonly string[] {
  return [
    ...idleAmong(names, choice.topics, 'matches no topic'),
    ...idleAmong(names, choice.except ?? '', 'excludes no topic'),
  ]
}

/** The same for the patterns of groups. */
export function idleGroupPatterns(patterns: string, names: readonly string[]): readonly string[] {
  return idleAmong(names, patterns, 'matches no group')
}

function idleAmong(names: readonly string[], patterns: string, what: string): readonly string[] {
  return splitPatterns(patterns).flatMap((pattern) => {
    const parsed = parseTopicPattern(pattern)
    if (!parsed.ok || names.some(parsed.matches)) return []
    return `The pattern ${pattern} ${what} currently at the source. A pattern must match a whole name. To match any string, use .*`
  })
}

function splitPatterns(patterns: string): readonly string[] {
  return patterns
    .split(/,(?!\d*\})/)
    .map((each) => each.trim())
    .filter((each) => each !== '')
}

/** The first few of many names, for a sentence. */
export function someOf(names: readonly string[], countMax = 5): string {
  const more = names.length > countMax ? ` and ${names.length - countMax} more` : ''
  return `${names.slice(0, countMax).join(', ')}${more}`
}
