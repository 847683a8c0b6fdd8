/** The cluster-wide feature flags (KIP-584), and the levels that this build supports. */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import {
  metadataVersionFeature,
  metadataVersionMax,
  metadataVersionMin,
  safeDefaultsLevel,
  type FeatureDescription,
} from '../../../protocol/core/api/features.ts'
import { type BrokerRegistration, type FeatureLevels, type MetadataImage } from './image/image.ts'

// Clients need these too.
export { metadataVersionFeature, metadataVersionMax, metadataVersionMin, safeDefaultsLevel }

/**
 * At level 2, Kafka producers get a new epoch with each transaction, so that a delayed record of one transaction cannot
 * join the next (KIP-890). Sluice's own producers always do.
 */
const transactionVersionFeature = 'transaction.version'

/** The features that this build supports. Each broker sends them with its registration. */
export const supportedFeatures: readonly FeatureLevels[] = [
  { name: metadataVersionFeature, min: metadataVersionMin, max: metadataVersionMax },
  { name: transactionVersionFeature, min: 1, max: 2 },
]

/** The default for a feature that an image or a broker's registration does not list. */
export const firstLevel = { min: 1, max: 1 }

/**
 * Returns a rejection if `metadata.version` is below `level`. `what` is the singular subject of the message, such as 'A
 * target factor'.
 */
export function requireLevel(
  image: MetadataImage,
  level: number,
  what: string,
): Rejection | undefined {
  if ((image.features.get(metadataVersionFeature) ?? firstLevel.min) >= level) return undefined
  return reject(
    'UNSUPPORTED_VERSION',
    `${what} needs ${metadataVersionFeature} ${level}. Once all nodes run this version, run: sluice features upgrade`,
  )
}

/** The range of levels that a broker registered for a feature. */
export function levelsOfBroker({ features }: BrokerRegistration, name: string): FeatureLevels {
  return features.find((each) => each.name === name) ?? { name, ...firstLevel }
}

/** Whether this broker, as a leader, verifies the replicas that a reassignment keeps. Brokers of 0.5.0 do not. */
export function verifiesRemovals(broker: BrokerRegistration): boolean {
  return levelsOfBroker(broker, metadataVersionFeature).max >= safeDefaultsLevel
}

/** Returns each feature's finalized level, and the range that all brokers support. */
export function describeFeatures(image: MetadataImage): readonly FeatureDescription[] {
  const brokers = [...image.brokers.values()]
  return supportedFeatures.map(({ name, min, max }) => {
    const ranges = brokers.map((broker) => levelsOfBroker(broker, name))
    return {
      name,
      level: image.features.get(name) ?? firstLevel.min,
      min: Math.max(min, ...ranges.map((range) => range.min)),
      max: Math.min(max, ...ranges.map((range) => range.max)),
      newest: max,
    }
  })
}
