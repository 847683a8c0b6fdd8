/** Parses and validates the patterns that select which topics and groups of the source are mirrored. */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type MirrorSettings } from '../../../protocol/core/api/mirror-state.ts'
import { parseTopicPattern } from '../../../base/topic-pattern.ts'
import { hasInternalPrefix } from '../../../protocol/core/api/internal-topics.ts'

export type Matches = (name: string) => boolean

export interface MirrorSelection {
  readonly ok: true
  readonly topics: Matches
  /** The topics that are excluded on purpose. */
  readonly except: Matches
  readonly groups: Matches
}

type TopicPatterns = Pick<MirrorSettings, 'topics' | 'except'>

const topicNameCharacters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-'

/**
 * Parses comma-separated patterns in MirrorMaker's syntax, such as `orders,audit\..*`. Each must match an entire name.
 * An empty string matches nothing.
 */
export function parseNames(
  patterns: string,
): { readonly ok: true; readonly matches: Matches } | Rejection {
  const all: Matches[] = []
  for (const pattern of splitPatterns(patterns)) {
    const parsed = parseTopicPattern(pattern)
    if (!parsed.ok) {
      const hint = pattern.startsWith('*') ? ' To match any string, use .*' : ''
      return reject('INVALID_REGULAR_EXPRESSION', `${parsed.message}${hint}`)
    }
    all.push(parsed.matches)
  }
  return { ok: true, matches: (name) => all.some((matches) => matches(name)) }
}

/** Topics whose names begin with two underscores are internal to the source, and are never selected. */
export function parseSelection(
  settings: Pick<MirrorSettings, 'topics' | 'except' | 'groups'>,
): MirrorSelection | Rejection {
  const topics = parseNames(settings.topics)
  if (!topics.ok) return topics
  const except = parseNames(settings.except ?? '')
  if (!except.ok) return except
  const groups = parseNames(settings.groups)
  if (!groups.ok) return groups
  return {
    ok: true,
    topics: (name) => !hasInternalPrefix(name) && topics.matches(name) && !except.matches(name),
    except: except.matches,
    groups: groups.matches,
  }
}

/**
 * Rejects a pattern that no name can match, such as `orders;audit` for topics or `^a^b` for groups, whose names may
 * contain any character. This is checked only when a mirror is started, so a mirror already stored with such a pattern
 * keeps running.
 */
export function rejectUnmatchable(
  selection: TopicPatterns & Partial<Pick<MirrorSettings, 'groups'>>,
): Rejection | undefined {
  const groupPattern = splitPatterns(selection.groups ?? '').find((pattern) => {
    const parsed = parseTopicPattern(pattern)
    return parsed.ok && !parsed.canMatch()
  })
  if (groupPattern !== undefined)
    return reject(
      'INVALID_REGULAR_EXPRESSION',
      `No group can match ${groupPattern}: patterns are separated by commas, and each must match a whole name. An empty string selects no groups.`,
    )
  const topicPattern = splitPatterns(`${selection.topics},${selection.except ?? ''}`).find(
    (pattern) => {
      const parsed = parseTopicPattern(pattern)
      return parsed.ok && !parsed.canMatch(topicNameCharacters)
    },
  )
  if (topicPattern === undefined) return undefined
  return reject(
    'INVALID_REGULAR_EXPRESSION',
    `No topic can match ${topicPattern}: topic names contain only letters, digits, '.', '_' and '-', and patterns are separated by commas.`,
  )
}

// @warning input: A topic pattern of a mirror matches no topic yet.
/**
 * Returns a warning for each pattern that matches none of these topics. This is not an error, because a matching topic
 * may be created later.
 */
export function unmatchedTopicWarnings(
  selection: TopicPatterns,
  names: readonly string[],
): readonly string[] {
  return [
    ...unmatchedWarnings(names, selection.topics, 'matches no topic'),
    ...unmatchedWarnings(names, selection.except ?? '', 'excludes no topic'),
  ]
}

// @warning input: A group pattern of a mirror matches no group yet.
/** Returns a warning for each pattern that matches none of these groups. */
export function unmatchedGroupWarnings(
  patterns: string,
  names: readonly string[],
): readonly string[] {
  return unmatchedWarnings(names, patterns, 'matches no group')
}

// @warning none: Builds the two warnings above.
function unmatchedWarnings(
  names: readonly string[],
  patterns: string,
  what: string,
): readonly string[] {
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
