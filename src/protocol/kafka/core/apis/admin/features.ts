/**
 * ApiVersions, which reports the feature levels, and UpdateFeatures, with which `kafka-features.sh` changes them.
 * Sluice has its own features, whose levels an operator raises after an upgrade. It also reports some Kafka features at
 * a fixed level. An upgrade to a Kafka release lists all features of that release, so setting a fixed feature to its
 * current level succeeds without effect.
 */
import { type Rejection, reject } from '../../../../core/api/error-code.ts'
import { type Read, type Written } from '../../schema.ts'
import { updateFeaturesApi, apiVersionsApi } from '../../schemas/cluster.ts'
import { adminTimeout, errorFields, kafkaApi, errorNumber } from '../plan.ts'
import { metadataVersionMax } from '../../../../core/api/features.ts'

type KafkaFeaturesResponse = Written<typeof updateFeaturesApi.response>
type FeatureUpdate = Read<typeof updateFeaturesApi.request>['featureUpdates'][number]

const upgrade = 1
/** The first version with `upgradeType`. Version 0 has the `allowDowngrade` flag instead. */
const upgradeTypeFrom = 1

/** The first version that includes feature levels. */
const featuresFrom = 3

/** The form of a client's software name and version (KIP-511). */
const softwarePattern = /^(?![.-])[a-z\d.-]+(?<![.-])$/i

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

export const updateFeatures = kafkaApi(updateFeaturesApi, {
  needs: ['update-features'],
  plan: ({ featureUpdates, validateOnly, timeoutMs }, { version }) => {
    const respond = (rejection?: Rejection): { readonly response: KafkaFeaturesResponse } => ({
      response: {
        ...errorFields(rejection),
        results: (rejection === undefined ? featureUpdates : []).map(({ feature }) => ({
          feature,
          ...errorFields(undefined),
        })),
      },
    })
    const rejection = rejectFixedChanges(featureUpdates)
    if (rejection !== undefined) return respond(rejection)
    const changeable = featureUpdates.filter(({ feature }) => fixedLevelOf(feature) === undefined)
    return {
      operation: 'update-features',
      request: {
        updates: changeable.map(({ feature, maxVersionLevel, allowDowngrade, upgradeType }) => ({
          name: feature,
          level: fromKafkaLevel(feature, maxVersionLevel),
          mayLower: version < upgradeTypeFrom ? allowDowngrade : upgradeType !== upgrade,
        })),
        validateOnly,
      },
      ...adminTimeout(timeoutMs),
      next: (outcome) => respond(outcome.ok ? undefined : toKafkaRejection(outcome)),
    }
  },
})

/** Kafka has its own error for an unknown feature or a level that is not allowed. */
function toKafkaRejection(rejection: Rejection): Rejection {
  const { code, message } = rejection
  return code === 'INVALID_REQUEST' ? reject('INVALID_UPDATE_VERSION', message) : rejection
}

/** Rejects updates that would change the level of a fixed feature. */
function rejectFixedChanges(updates: readonly FeatureUpdate[]): Rejection | undefined {
  const invalid = updates.find(
    ({ feature, maxVersionLevel }) =>
      fixedLevelOf(feature) !== undefined && !isFixedLevel(feature, maxVersionLevel),
  )
  if (invalid === undefined) return undefined
  const { feature, maxVersionLevel } = invalid
  const message = `${feature} cannot be set to ${maxVersionLevel}: it is always at ${fixedLevelOf(feature) ?? 0}. Nothing was changed. Use --feature to update the other features.`
  return reject('INVALID_UPDATE_VERSION', message)
}

/**
 * ApiVersions: returns the APIs and versions that this listener serves, and the cluster's feature levels. Every client
 * sends it first, so if the node does not know the features yet, it responds without them instead of failing.
 */
export const apiVersions = kafkaApi(apiVersionsApi, {
  needs: [],
  plan: ({ clientSoftwareName, clientSoftwareVersion }, { served, version }) => {
    const response = { errorCode: 0, apiKeys: served }
    if (version < featuresFrom) return { response }
    if (!softwarePattern.test(clientSoftwareName) || !softwarePattern.test(clientSoftwareVersion))
      return { response: { errorCode: errorNumber('INVALID_REQUEST'), apiKeys: [] } }
    return {
      operation: 'describe-features',
      request: {},
      next: (outcome) => {
        if (!outcome.ok) return { response }
        const { metadataOffset } = outcome.value
        const sluiceFeatures = outcome.value.features.map(({ name, level, min, max }) => ({
          name,
          level: toKafkaLevel(name, level),
          min: toKafkaLevel(name, min),
          max: toKafkaLevel(name, max),
        }))
        const features = [...sluiceFeatures, ...fixedFeatures]
        return {
          response: {
            ...response,
            supportedFeatures: features.map(({ name, min: minVersion, max: maxVersion }) => ({
              name,
              minVersion,
              maxVersion,
            })),
            finalizedFeaturesEpoch: metadataOffset,
            finalizedFeatures: features.map(({ name, level }) => ({
              name,
              minVersionLevel: level,
              maxVersionLevel: level,
            })),
          },
        }
      },
    }
  },
})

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

/** Translates a level from the numbering that Kafka's tools use. */
export function fromKafkaLevel(name: string, level: number): number {
  if (name !== metadataVersion.name) return level
  if (level < metadataVersion.kafkaMax) return level - metadataVersion.ahead
  // The levels of an unknown release map above the highest one, so that the controller rejects them.
  return metadataVersionMax + Math.max(0, level - latestReleaseLevel)
}

/** Returns the level of a fixed feature, or undefined for any other feature. */
function fixedLevelOf(name: string): number | undefined {
  return Object.hasOwn(fixedLevels, name) ? fixedLevels[name] : undefined
}

/** Whether a fixed feature already does what a level asks for. `share.version` 2 adds dead-letter topics (KIP-1191). */
function isFixedLevel(name: string, level: number): boolean {
  return level === fixedLevelOf(name) || (name === 'share.version' && level === 2)
}
