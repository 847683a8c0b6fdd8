/**
 * Turns Kafka's settings into ours where name or value differ: `flush.messages=1` is `flush=ack`. Kafka's port does
 * so for all configs, and the controller for those of topics. A config that is ours already stays as it is.
 */
import { settings } from './settings.ts'
import { topicSettings } from './topic-settings.ts'

/** Kafka's name of a setting that has another one here: of topics, and of nodes. */
const namesOfTopics = new Map([['flush', 'flush.messages']])
const namesOfNodes = new Map([
  ['log.flush', 'log.flush.interval.messages'],
  ['file.delete.delay.ms', 'log.segment.delete.delay.ms'],
])

/** Kafka's names by ours. */
export function namesOf(type: string): ReadonlyMap<string, string> {
  return type === 'topic' ? namesOfTopics : namesOfNodes
}

interface NamedConfig {
  readonly name: string
  readonly value: string | null
}

/** Gives a config of a Kafka client our name and value. */
export function fromKafka<C extends NamedConfig>(type: string, config: C): C {
  const name = [...namesOf(type)].find(([, kafkas]) => kafkas === config.name)?.[0] ?? config.name
  return { ...config, name, value: config.value === null ? null : valueFrom(name, config.value) }
}

/** A topic's config as the controller stores it, whoever brings it. Our own `flush` takes no number, and Kafka no segment below 14 bytes. */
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
  // Kafka has wider bounds for these two. The nearest size that there is here is taken, and shown from then on.
  if (name !== 'segment.bytes' && name !== 'max.message.bytes') return value
  const { min, max } = settings[topicSettings[name]]
  return /^\d{1,10}$/.test(value) ? String(Math.min(max, Math.max(min, Number(value)))) : value
}
