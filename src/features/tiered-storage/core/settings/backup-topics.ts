/** Parses the setting `backup.topics`, both to validate it and to apply it. */
import { type ParsedPattern, parseTopicPattern } from '../../../../base/topic-pattern.ts'

const topicAlphabet = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-'

/** Also rejects a pattern that no topic name can match, such as a comma-separated list. */
export function parseBackupTopics(value: string): ParsedPattern {
  const parsed = parseTopicPattern(value)
  if (!parsed.ok || parsed.canMatch(topicAlphabet)) return parsed
  return { ok: false, message: `No topic name can match the pattern ${value.slice(0, 100)}.` }
}
