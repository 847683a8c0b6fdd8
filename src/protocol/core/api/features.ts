/** Describes and updates the cluster's finalized feature levels (KIP-584, Kafka's UpdateFeatures). */
import {
  count,
  flag,
  list,
  emptyMessage,
  offset,
  shape,
  text,
  type Value,
  integer,
} from './shape.ts'
import { allowAll, altersCluster } from './guards.ts'
import { onCluster } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { rejectCount } from './entry-limits.ts'

/** A feature's finalized level, and the range of levels that every broker supports. */
export const featureDescription = shape({
  name: text,
  /** The finalized level. */
  level: integer,
  /** Lowest level that every broker supports. */
  min: integer,
  /** Highest level that every broker supports. */
  max: integer,
  /** The highest level that the responding node supports. */
  newest: integer,
})
export type FeatureDescription = Value<typeof featureDescription>

export const describeFeatures = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  request: emptyMessage,
  /** The features in the responding broker's metadata image. */
  response: shape({
    /** The metadata log offset of that image. */
    metadataOffset: offset,
    features: list(featureDescription),
  }),
  permission: allowAll,
})
export type DescribeFeaturesResponse = Value<typeof describeFeatures.response>

export const updateFeatures = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Sets feature levels atomically: if one update is rejected, none is applied. */
  request: shape({
    /** The updates, at most one per feature. */
    updates: list(
      shape({
        name: text,
        /** The feature's new level. */
        level: integer,
        /** Allows a downgrade, which is otherwise rejected. */
        mayLower: flag,
      }),
    ),
    /** Validates the request without applying it. */
    validateOnly: flag,
  }),
  /** All features are now at the requested levels. */
  response: shape({
    /** Number of features whose level changed. */
    changedCount: count,
  }),
  permission: altersCluster,
  limit: ({ updates }) => rejectCount(updates.length, 'updates'),
  audit: ({ request: { updates, validateOnly } }) =>
    (validateOnly ? [] : updates).map(({ name, level }) => onCluster('alter', `${name}=${level}`)),
})
export type UpdateFeaturesRequest = Value<typeof updateFeatures.request>
export type UpdateFeaturesResponse = Value<typeof updateFeatures.response>

/** The lowest `metadata.version` that this build runs at: that of release 0.5.0. A lower stored level behaves like it. */
export const metadataVersionMin = 9

/** The highest `metadata.version` of this build. A new cluster starts at it, and at the first level of other features. */
export const metadataVersionMax = 10

/** The feature that versions the records of the metadata log. */
export const metadataVersionFeature = 'metadata.version'

/** Enables the defaults that nodes of 0.5.0 would not uphold, or whose state they cannot read. */
export const safeDefaultsLevel = 10
