/**
 * ApiVersions: returns the APIs and versions that this listener serves, and the cluster's feature levels. Every client
 * sends it first, so if the node does not know the features yet, it responds without them instead of failing.
 */
import { apiVersionsApi } from '../schemas/cluster.ts'
import { fixedFeatures, toKafkaLevel } from './feature-levels.ts'
import { errorNumber, kafkaApi } from './plan.ts'

/** The first version that includes feature levels. */
const featuresFrom = 3

/** The form of a client's software name and version (KIP-511). */
const softwarePattern = /^(?![.-])[a-z\d.-]+(?<![.-])$/i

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
