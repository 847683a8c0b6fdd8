/** Commands that set one of Kafka's settings which steers nothing here say so. */
import { isIdleAtRunTime } from '../../core/config/kafka-keys.ts'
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
}
