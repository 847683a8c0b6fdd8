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

/** Patterns of whole names with commas between them, as MirrorMaker takes them: `orders,audit\..*`. An empty text matches nothing. */
export function parseNames(
  patterns: string,
): { readonly ok: true; readonly matches: Matches } | Refusal {
  const all: Matches[] = []
  for (const pattern of patterns.split(/,(?!\d*\})/).map((each) => each.trim())) {
    if (pattern === '') continue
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

/** The first few of many names, for a sentence. */
export function someOf(names: readonly string[], countMax = 5): string {
  const more = names.length > countMax ? ` and ${names.length - countMax} more` : ''
  return `${names.slice(0, countMax).join(', ')}${more}`
}
