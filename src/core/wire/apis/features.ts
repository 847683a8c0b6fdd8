/**
 * UpdateFeatures, with which `kafka-features.sh` changes the levels of features. ApiVersions tells them. An upgrade to a
 * release of Kafka names all features of that release: those that are there already need nothing.
 */
import { type Refusal, refuse } from '../../api/error-code.ts'
import { type Read, type Written } from '../schema.ts'
import { updateFeaturesApi } from '../schemas/cluster.ts'
import { fixedLevelOf, fromKafkaLevel } from './feature-levels.ts'
import { errorFields, kafkaApi } from './step.ts'

type KafkaFeaturesResponse = Written<typeof updateFeaturesApi.response>
type FeatureUpdate = Read<typeof updateFeaturesApi.request>['featureUpdates'][number]

const upgrade = 1
/** In the first version, a flag says that a level may be lowered. */
const upgradeTypeFrom = 1

export const updateFeatures = kafkaApi(updateFeaturesApi, {
  needs: ['update-features'],
  plan: ({ featureUpdates, validateOnly, timeoutMs }, { version }) => {
    const respond = (refusal?: Refusal): { readonly response: KafkaFeaturesResponse } => ({
      response: {
        ...errorFields(refusal),
        results: featureUpdates.map(({ feature }) => ({ feature, ...errorFields(undefined) })),
      },
    })
    const refusal = refusalOfFixed(featureUpdates)
    if (refusal !== undefined) return respond(refusal)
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
      timeoutMs,
      next: (outcome) => respond(outcome.ok ? undefined : outcome),
    }
  },
})

/** The refusal of levels that are not the ones that their features always have. */
function refusalOfFixed(updates: readonly FeatureUpdate[]): Refusal | undefined {
  const wrong = updates.find(({ feature, maxVersionLevel }) => {
    const fixed = fixedLevelOf(feature)
    return fixed !== undefined && fixed !== maxVersionLevel
  })
  if (wrong === undefined) return undefined
  const { feature, maxVersionLevel } = wrong
  const sentence = `${feature} cannot be set to ${maxVersionLevel}: it is always at ${fixedLevelOf(feature) ?? 0}. Nothing was changed; name the others with --feature.`
  return refuse('INVALID_UPDATE_VERSION', sentence)
}
