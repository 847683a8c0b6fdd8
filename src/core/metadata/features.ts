/** The cluster-wide feature flags (KIP-584), the levels that this build supports, and what each level enables. */
import { type Rejection } from '../api/error-code.ts'
import {
  jobOptionsLevel,
  levelRejection,
  metadataVersionFeature,
  metadataVersionMax,
  metadataVersionMin,
  safeDefaultsLevel,
  type FeatureDescription,
} from '../api/features.ts'
import { type BrokerRegistration, type FeatureLevels, type MetadataImage } from './image/image.ts'

// Clients need these too.
export {
  jobOptionsLevel,
  metadataVersionFeature,
  metadataVersionMax,
  metadataVersionMin,
  safeDefaultsLevel,
}

/**
 * Enables partition reassignment and unregistering brokers. Older builds count adding replicas when they compute
 * `min.insync.replicas`, and a leader and a controller that disagree on it could lose records.
 */
export const reassignmentLevel = 2

/** Enables users and ACLs, whose records older builds cannot read. */
export const securityLevel = 3

/**
 * Enables deleting the prefix of the metadata log that snapshots cover. Older builds cannot fetch a snapshot from the
 * leader and need the whole log.
 */
export const snapshotsLevel = 3

/**
 * Enables the extensions: share groups, scheduled records, mirror topics, tiered storage and the schema registry. Older
 * builds cannot read their records, or would treat their topics as ordinary ones.
 */
export const extensionsLevel = 4

/**
 * Enables schedules (repeating jobs) and deduplication IDs. Older builds cannot read their entries in `__scheduled`.
 */
export const schedulesLevel = 5

/**
 * Enables partial restore points, which older builds cannot read, and the origins of restored and mirrored topics, which
 * they would ignore.
 */
export const continuityLevel = 6

/**
 * Enables order per key, the limits of a whole share group, and discarding its records. Older builds would ignore the
 * configs, and cannot read the share state.
 */
export const queueLimitsLevel = 6

/** Enables job statuses. Older partition leaders write none, so their failed jobs would read as completed. */
export const jobStatusLevel = 6

/**
 * Enables the guarantees that span a job's life: retention that spares unfinished jobs, key locks across priority
 * levels, and IDs that follow a retried or replaced job. Older builds cannot read those statuses and receipts.
 */
export const jobLifecycleLevel = 9

/** Whether the cluster may use the features of {@link jobLifecycleLevel}. */
export function supportsJobLifecycle(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= jobLifecycleLevel
}

/** Enables `sluice.deletion.protection`, which older controllers and partition leaders would ignore. */
export const protectionLevel = 8

/** Enables Iceberg tables. Older builds would delete and compact records that a table has not read. */
export const tablesLevel = 6

/** Enables format 2 of Iceberg tables. Older writers would ignore its settings, its columns and a rebuild in progress. */
export const tableFormat2Level = 9

/** Enables the start marks of tiered partitions, which older controllers would leave behind when a topic is deleted. */
export const startMarksLevel = 9

/** Enables keeping a topic's `flush.messages`. Older controllers would leave it behind when `flush` changes. */
export const flushCountLevel = 6

/**
 * Enables pipelined transactions. An older leader treats a marker as committed if the next transaction's records follow
 * it.
 */
export const pipeliningLevel = 7

/** Whether a transaction may begin before the previous one's marker is committed. */
export function supportsPipelining(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= pipeliningLevel
}

/** Enables demoting brokers. Older builds cannot read its record, and serve neither probes nor health reports. */
export const demotionLevel = 9

export function supportsDemotion(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= demotionLevel
}

/** Whether the share coordinator keeps job statuses. */
export function supportsJobStatus(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= jobStatusLevel
}

/** Builds that support this level serve consumers as followers (KIP-392), whichever level is finalized. */
const followerReadsLevel = 5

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

/** Every build supports the first level of each feature, so it is the default for an unlisted feature. */
export const firstLevel = { min: 1, max: 1 }

/** Whether partitions may be reassigned, which requires every node to understand adding and removing replicas. */
export function supportsReassignment(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= reassignmentLevel
}

/** Whether the metadata log may contain users and ACLs. */
export function supportsSecurity(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= securityLevel
}

/** Whether the metadata log's prefix may be deleted, which requires every node to be able to start from a snapshot. */
export function supportsSnapshots(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= snapshotsLevel
}

/** Whether the cluster may use the features of {@link extensionsLevel}. */
export function supportsExtensions(image: MetadataImage): boolean {
  return (image.features.get(metadataVersionFeature) ?? firstLevel.min) >= extensionsLevel
}

/**
 * Returns a rejection below {@link extensionsLevel}. `what` is the singular subject of the message, such as 'A share
 * group'.
 */
export function requireExtensions(image: MetadataImage, what: string): Rejection | undefined {
  return requireLevel(image, extensionsLevel, what)
}

/** Like {@link requireExtensions}, for any level of `metadata.version`. */
export function requireLevel(
  image: MetadataImage,
  level: number,
  what: string,
): Rejection | undefined {
  if ((image.features.get(metadataVersionFeature) ?? firstLevel.min) >= level) return undefined
  return levelRejection(level, what)
}

/** The range of levels that a broker registered for a feature. */
export function levelsOfBroker({ features }: BrokerRegistration, name: string): FeatureLevels {
  return features.find((each) => each.name === name) ?? { name, ...firstLevel }
}

/** Whether a consumer may be redirected to this broker. Older builds reject its fetches unless they are the leader. */
export function servesFollowerReads(broker: BrokerRegistration): boolean {
  return levelsOfBroker(broker, metadataVersionFeature).max >= followerReadsLevel
}

/** Whether this broker, as a leader, verifies the replicas that a reassignment keeps. Older builds never report that. */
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
