/** Which topics and groups of a source a mirror takes. */
import { refuse, type Refusal } from '../api/error-code.ts'
import { type MirrorSettings } from '../api/mirrors.ts'
import { parseTopicPattern } from '../coordinator/group/topic-pattern.ts'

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
      const hint = pattern.startsWith('*') ? ' Any text is written .*' : ''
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
 * Refuses a pattern of topics that no name can match, such as `orders;audit`. Only a start asks: a mirror that is stored with such a
 * pattern goes on.
 */
export function refuseImpossible(choice: TopicChoice): Refusal | undefined {
  const wrong = splitPatterns(`${choice.topics},${choice.except ?? ''}`).find((pattern) => {
    const parsed = parseTopicPattern(pattern)
    return parsed.ok && !parsed.canMatch(topicLetters)
  })
  if (wrong === undefined) return undefined
  return refuse(
    'INVALID_REGULAR_EXPRESSION',
    `No topic can match ${wrong}: names have letters, digits, '.', '_' and '-', and patterns have commas between them.`,
  )
}

/** A sentence for each pattern that matches none of these topics. It is not refused, since the source may get such a topic later. */
export function idlePatterns(choice: TopicChoice, names: readonly string[]): readonly string[] {
  const idle = (patterns: string, what: string): readonly string[] =>
    splitPatterns(patterns).flatMap((pattern) => {
      const parsed = parseTopicPattern(pattern)
      if (!parsed.ok || names.some(parsed.matches)) return []
      return `The pattern ${pattern} ${what} no topic that the source has now: it has to match a whole name, and any text is written .*`
    })
  return [...idle(choice.topics, 'takes'), ...idle(choice.except ?? '', 'leaves out')]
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
