/** Warns when a setting that was just changed is ignored, is stored in another form, or weakens durability. */
import { ownEntry } from '../../base/own-entry.ts'
import { isIgnoredDynamicKey } from '../../config/kafka-keys.ts'
import { topicConfigOf } from '../../config/kafka-names.ts'
import { ignoredTopicSettings } from '../../config/settings/topic-settings.ts'
import { ignoredDoc } from '../../config/define.ts'
import { type Shell } from './shell.ts'

// @warning input: A topic setting is stored under its Sluice name.
/** Prints a note for each such setting in `changes`, which apply to a topic, a broker or the cluster. */
export function printConfigWarnings(
  shell: Shell,
  type: string,
  changes: Readonly<Record<string, string | undefined>>,
): void {
  const isIgnored = (key: string): boolean =>
    type === 'topic'
      ? ownEntry(ignoredTopicSettings, key)?.doc === ignoredDoc
      : isIgnoredDynamicKey(key)
  const keys = Object.keys(changes).filter((key) => changes[key] !== undefined && isIgnored(key))
  // @warning kafka: Kafka's tools set configs that have no effect in Sluice.
  if (keys.length > 0)
    shell.note(`Accepted for compatibility with Kafka, but ignored: ${keys.join(', ')}.`)
  for (const [key, value] of Object.entries(changes)) {
    const [storedKey, stored] = type === 'topic' ? topicConfigOf(key, value) : [key, value]
    if (stored !== value)
      shell.note(`${key}=${value ?? ''} is stored as ${storedKey}=${stored ?? ''}.`)
    // @warning requested: With `flush=interval`, a power loss on all replicas can lose the last interval.
    if (['flush', 'log.flush'].includes(storedKey) && stored === 'interval')
      shell.note(
        `Warning: with ${storedKey}=interval, records are acknowledged before they are synced to disk. If all in-sync replicas lose power together, up to log.flush.interval.ms of acknowledged records can be lost. The default is ${storedKey}=ack.`,
      )
  }
}
