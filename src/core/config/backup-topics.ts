/** Parses the setting `backup.topics`, for the controller that validates it and the brokers that apply it. */
import { type ParsedPattern, parseTopicPattern } from '../../base/topic-pattern.ts'

const topicAlphabet = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-'

/** Also rejects a pattern that no topic name can match, such as a comma-separated list. */
export function parseBackupTopics(value: string): ParsedPattern {
  const parsed = parseTopicPattern(value)
  if (parsed.ok && parsed.canMatch(topicAlphabet)) return parsed
  const shown = JSON.stringify(value.slice(0, 100))
  const message = `backup.topics must be a regular expression for topic names, such as .* or orders|payments, not ${shown}.`
  return { ok: false, message: parsed.ok ? message : `${message} ${parsed.message}` }
}
