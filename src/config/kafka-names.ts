/**
 * Translates Kafka configs whose name or value differs in Sluice: for example, `flush.messages=1` becomes `flush=ack`.
 * The Kafka protocol server translates node configs, and the controller translates topic configs. A config that is
 * already in Sluice's form is unchanged.
 */
import { settings } from './settings.ts'
import { topicSettings } from './settings/topic-settings.ts'

/** Kafka's name for a topic's `flush`, under which the controller also keeps the number that a client gave. */
export const flushCountKey = 'flush.messages'

/** Maps Sluice's name to Kafka's name where the two differ, for topic configs and for node settings. */
const topicConfigNames = new Map([['flush', flushCountKey]])
const nodeConfigNames = new Map([
  ['log.flush', 'log.flush.interval.messages'],
  ['file.delete.delay.ms', 'log.segment.delete.delay.ms'],
])

/** Maps Sluice's names to Kafka's names for a resource type. */
export function namesOf(type: string): ReadonlyMap<string, string> {
  return type === 'topic' ? topicConfigNames : nodeConfigNames
}

interface NamedConfig {
  readonly name: string
  readonly value: string | null
}

/** Translates a config from a Kafka client to Sluice's name and value. */
export function fromKafka<C extends NamedConfig>(type: string, config: C): C {
  const name =
    [...namesOf(type)].find(([, kafkaName]) => kafkaName === config.name)?.[0] ?? config.name
  return { ...config, name, value: config.value === null ? null : valueFrom(name, config.value) }
}

/**
 * Normalizes a topic config from any client to the form that the controller stores. Values that are invalid in both
 * systems are left for validation to reject: a number for `flush`, or a segment size below Kafka's minimum of 14 bytes.
 */
export function topicConfigOf<V extends string | undefined>(
  key: string,
  value: V,
): readonly [string, string | V] {
  if (key === 'flush' || (key === 'segment.bytes' && Number(value) < 14)) return [key, value]
  const config = fromKafka('topic', { name: key, value: value ?? null })
  return [config.name, config.value ?? value]
}

function valueFrom(name: string, value: string): string {
  const isFlush = name === 'flush' || name === 'log.flush'
  if (isFlush && /^\s*-?\d+\s*$/.test(value)) return Number(value) === 1 ? 'ack' : 'interval'
  // Kafka allows a wider range for these two sizes. The value is clamped to Sluice's range, and the clamped value is
  // reported from then on.
  if (name !== 'segment.bytes' && name !== 'max.message.bytes') return value
  const { min, max } = settings[topicSettings[name]]
  return /^\d{1,10}$/.test(value) ? String(Math.min(max, Math.max(min, Number(value)))) : value
}
