/**
 * Translates feature levels for Kafka's tools (`kafka-features.sh`). Sluice has its own features, whose levels an
 * operator raises after an upgrade. It also reports some Kafka features at a fixed level.
 */
import { metadataVersionMax } from '../../../core/api/features.ts'

/**
 * `metadata.version` is reported with a constant offset, so that it lines up with Kafka 4.3, whose protocol Sluice
 * speaks. Kafka's tools know no later level, so theirs also stands for all later levels of Sluice.
 */
const metadataVersion = { name: 'metadata.version', ahead: 26, kafkaMax: 30 } // Sluice's level 4 is Kafka's 30 (4.3-IV0).

/** Kafka 4.3 features that have a fixed level in Sluice. */
const fixedLevels: Readonly<Record<string, number>> = {
  'kraft.version': 1,
  'group.version': 1,
  'eligible.leader.replicas.version': 1,
  'streams.version': 1,
  'share.version': 1,
}

export const fixedFeatures = Object.entries(fixedLevels).map(([name, level]) => ({
  name,
  level,
  min: level,
  max: level,
}))

export function toKafkaLevel(name: string, level: number): number {
  if (name !== metadataVersion.name) return level
  return Math.min(level + metadataVersion.ahead, metadataVersion.kafkaMax)
}

export function fromKafkaLevel(name: string, level: number): number {
  if (name !== metadataVersion.name) return level
  return level === metadataVersion.kafkaMax ? metadataVersionMax : level - metadataVersion.ahead
}

/** Returns the level of a fixed feature, or undefined for any other feature. */
export function fixedLevelOf(name: string): number | undefined {
  return Object.hasOwn(fixedLevels, name) ? fixedLevels[name] : undefined
}
