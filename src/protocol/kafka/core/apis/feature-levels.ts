/**
 * Translates feature levels for Kafka's tools (`kafka-features.sh`). Sluice has its own features, whose levels an
 * operator raises after an upgrade. It also reports some Kafka features at a fixed level.
 */
import { metadataVersionMax } from '../../../core/api/features.ts'

/**
 * `metadata.version` is reported with a constant offset, so that it lines up with Kafka 4.3, whose protocol Sluice
 * speaks. The tools of that release know no later level, so theirs also stands for all later levels of Sluice.
 */
const metadataVersion = { name: 'metadata.version', ahead: 26, kafkaMax: 30 } // Sluice's level 4 is Kafka's 30 (4.3-IV0).

/** The highest `metadata.version` of Kafka 4.4 (4.4-IV2), to which its tools upgrade by default. */
const latestReleaseLevel = 33

/** Kafka features that have a fixed level in Sluice. */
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
  if (level < metadataVersion.kafkaMax) return level - metadataVersion.ahead
  // The levels of an unknown release map above the highest one, so that the controller rejects them.
  return metadataVersionMax + Math.max(0, level - latestReleaseLevel)
}

/** Returns the level of a fixed feature, or undefined for any other feature. */
export function fixedLevelOf(name: string): number | undefined {
  return Object.hasOwn(fixedLevels, name) ? fixedLevels[name] : undefined
}

/** Whether a fixed feature already does what a level asks for. `share.version` 2 adds dead-letter topics (KIP-1191). */
export function isFixedLevel(name: string, level: number): boolean {
  return level === fixedLevelOf(name) || (name === 'share.version' && level === 2)
}
