/**
 * UpdateFeatures, which `kafka-features.sh` uses to change feature levels. ApiVersions reports the levels. An upgrade
 * to a Kafka release lists all features of that release, so setting a fixed feature to its current level succeeds
 * without effect.
 */
import { type Rejection, reject } from '../../../core/api/error-code.ts'
import { type Read, type Written } from '../schema.ts'
import { updateFeaturesApi } from '../schemas/cluster.ts'
import { fixedLevelOf, fromKafkaLevel, isFixedLevel } from './feature-levels.ts'
import { adminTimeout, errorFields, kafkaApi } from './plan.ts'

type KafkaFeaturesResponse = Written<typeof updateFeaturesApi.response>
type FeatureUpdate = Read<typeof updateFeaturesApi.request>['featureUpdates'][number]

const upgrade = 1
/** The first version with `upgradeType`. Version 0 has the `allowDowngrade` flag instead. */
const upgradeTypeFrom = 1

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
