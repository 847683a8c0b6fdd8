/** Commands that set one of Kafka's settings which steers nothing here, or is kept in another form, say so. */
import { isIdleAtRunTime } from '../../core/config/kafka-keys.ts'
import { topicConfigOf } from '../../core/config/kafka-names.ts'
import { remoteTopicSettings } from '../../core/config/remote-settings.ts'
import { idleTopicSettings } from '../../core/config/topic-settings.ts'
import { type Shell } from './shell.ts'

/** Names the keys among those that were set for a topic, a broker or the cluster. */
export function noteIdleSettings(
  shell: Shell,
  type: string,
  changes: Readonly<Record<string, string | undefined>>,
): void {
  const isIdle = (key: string): boolean =>
    type === 'topic'
      ? Object.hasOwn(idleTopicSettings, key) && !Object.hasOwn(remoteTopicSettings, key)
      : isIdleAtRunTime(key)
  const keys = Object.keys(changes).filter((key) => changes[key] !== undefined && isIdle(key))
  if (keys.length > 0)
    shell.note(`Kept for tools of Kafka, and without effect here: ${keys.join(', ')}.`)
  if (type !== 'topic') return
  for (const [key, value] of Object.entries(changes)) {
    const [keptKey, kept] = topicConfigOf(key, value)
    if (kept !== value) shell.note(`${key}=${value ?? ''} is kept as ${keptKey}=${kept ?? ''}.`)
  }
}
