/** The features whose levels the cluster agrees on, and the levels that this build knows. Source: KIP-584. */
import { type Refusal, refuse } from '../api/error-code.ts'
import { type FeatureDescription } from '../api/features.ts'
import { type BrokerRegistration, type FeatureLevels, type MetadataImage } from './image/image.ts'

/** Level of the records in the metadata log. */
export const metadataVersionFeature = 'metadata.version'

/** A new cluster begins with it; all other features begin at their first level. */
export const metadataVersionMax = 4

/**
 * From this level on partitions move to other brokers, and a broker can be taken out of the cluster. Older builds count the replicas that are being added for
 * `min.insync.replicas`: a leader and a controller that disagree on it could lose records.
 */
export const movesLevel = 2

/** From this level on the metadata log has users and access control lists, whose records older builds cannot read. */
export const securityLevel = 3

/**
 * From this level on the metadata log is cut where snapshots have made it superfluous. Older builds cannot take a
 * snapshot from the leader: they need the whole log.
 */
export const snapshotsLevel = 3

/**
 * From this level on a cluster may have the extensions: share groups, scheduled records, mirrored topics, an object store and a schema
 * registry. Older builds cannot read their records, or would treat their topics like any other.
 */
export const extensionsLevel = 4

/**
 * At level 2 producers of Kafka get a new epoch with each transaction, so that a late record of the last one cannot join the next
 * (KIP-890). Those of Sluice always do.
 */
const transactionVersionFeature = 'transaction.version'

/** The features that this build supports. Each broker sends them with its registration. */
export const supportedFeatures: readonly FeatureLevels[] = [
  { name: metadataVersionFeature, min: 1, max: metadataVersionMax },
  { name: transactionVersionFeature, min: 1, max: 2 },
]

/** Every build supports the first level of each feature, so a feature that is not named is at it. */
export const firstLevel = { min: 1, max: 1 }

/** Whether partitions may move to other brokers: every node knows of replicas that are on their way. */
export function knowsMoves(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= movesLevel
}

/** Whether the metadata log may have users and access control lists. */
export function knowsSecurity(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= securityLevel
}

/** Whether the metadata log may be cut: every node can begin with a snapshot. */
export function knowsSnapshots(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= snapshotsLevel
}

/** Whether the cluster may use what came with {@link extensionsLevel}. */
export function knowsExtensions(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= extensionsLevel
}

/**
 * The refusal of an extension in a cluster that may still have older nodes; undefined from {@link extensionsLevel} on.
 * `what` begins the sentence, in the singular: 'A share group'.
 */
export function refuseExtension(image: MetadataImage, what: string): Refusal | undefined {
  if (knowsExtensions(image)) return undefined
  return refuse(
    'UNSUPPORTED_VERSION',
    `${what} needs ${metadataVersionFeature} ${extensionsLevel}. Once all nodes run this version, run: sluice features upgrade`,
  )
}

/** The levels of a feature that a broker registered with. */
export function levelsOfBroker({ features }: BrokerRegistration, name: string): FeatureLevels {
  return features.find((each) => each.name === name) ?? { name, ...firstLevel }
}

/** The features of a cluster: their levels, and those to which they can be set because all brokers support them. */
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
