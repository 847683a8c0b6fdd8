/**
 * The signatures that the differential test (`test/interop/differential`) expects. It fails on a difference that none
 * of them matches, and on a signature that no longer occurs. Both sources are printed on the compatibility page.
 */
import { acceptedDifferences } from './kafka-accepted-differences.ts'
import { apiTable, featureTable } from './kafka-api-table.ts'

/** Matches ApiVersions differences whose field and values are exactly one of `texts`. */
function inApiVersions(texts: readonly string[]): RegExp {
  const escaped = texts.map((text) => text.replaceAll(/[.[\]]/g, String.raw`\$&`))
  return new RegExp(String.raw`^ApiVersions \S+ (${escaped.join('|')})$`)
}

const highest = (versions: string): string => versions.split('-').at(-1) ?? ''

const unserved = [
  ...apiTable.map(({ key, inKafka, served }) =>
    served === undefined
      ? `apiKeys[${key}]: present -> absent`
      : `apiKeys[${key}].maxVersion: ${highest(inKafka)} -> ${highest(served)}`,
  ),
  ...featureTable.flatMap(({ name, inKafka, served }) => [
    `supportedFeatures[${name}].minVersion: ${inKafka.min} -> ${served?.min ?? ''}`,
    ...[
      `supportedFeatures[${name}].maxVersion`,
      `finalizedFeatures[${name}].minVersionLevel`,
      `finalizedFeatures[${name}].maxVersionLevel`,
    ].map((field) => `${field}: ${inKafka.max} -> ${served?.max ?? ''}`),
    // Below version 4, Kafka omits the features whose lowest level is 0.
    ...(inKafka.min === 0 ? [`supportedFeatures[${name}]: absent -> present`] : []),
  ]),
]

export const knownSignatures: readonly RegExp[] = [
  inApiVersions(unserved),
  ...acceptedDifferences.flatMap(({ signatures }) => signatures),
]
