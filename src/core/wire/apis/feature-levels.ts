/**
 * The levels of features as Kafka's tools name them (`kafka-features.sh`). Sluice has features of its own, whose levels an
 * operator raises after an upgrade, and serves some of Kafka's without any choice.
 */

/** The newest `metadata.version` is told as that of Kafka 4.3, whose protocol Sluice speaks, and each one below it as the one before. */
const metadataVersion = { name: 'metadata.version', ahead: 26 } // level 4 here is 30 there, 4.3-IV0

/** Features of Kafka 4.3 that are always at one level here. */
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

/** The level of a feature that has this level here. */
export function toKafkaLevel(name: string, level: number): number {
  return name === metadataVersion.name ? level + metadataVersion.ahead : level
}

export function fromKafkaLevel(name: string, level: number): number {
  return name === metadataVersion.name ? level - metadataVersion.ahead : level
}

/** The level of a feature that cannot be changed; undefined for all others. */
export function fixedLevelOf(name: string): number | undefined {
  return Object.hasOwn(fixedLevels, name) ? fixedLevels[name] : undefined
}
