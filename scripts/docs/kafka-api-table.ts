/**
 * Compares the APIs, versions and feature levels that Sluice serves with those of Kafka 4.4. The compatibility page
 * prints these tables, and the differential test derives from them how ApiVersions may differ.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { supportedFeatures } from '../../src/cluster/metadata/core/features.ts'
import { fixedFeatures, toKafkaLevel } from '../../src/protocol/kafka/core/apis/admin/features.ts'
import { controllerKafkaApis, kafkaApis } from '../../src/protocol/kafka/core/apis/table.ts'

/** Reads a golden file and splits each line into words. */
export function goldenRows(name: string): readonly (readonly string[])[] {
  const dir = join(import.meta.dirname, '../../test/golden/config')
  return readFileSync(join(dir, `${name}-of-kafka-4.4.txt`), 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => line.split(' '))
}

/** Every API of Kafka. `served` is absent if Sluice does not serve it. */
export const apiTable = goldenRows('apis').map(([key = '', name = '', inKafka = '']) => {
  const api = kafkaApis.find(({ schema }) => schema.key === Number(key))
  return { key, name, inKafka, served: api && (api.versions ?? api.schema.versions) }
})

/** The APIs that the controller listeners of both products serve. */
export const controllerApis: ReadonlySet<string> = new Set(
  goldenRows('apis').flatMap(([, name = '', , listeners = '']) =>
    listeners.includes('controller') &&
    controllerKafkaApis.some(({ schema }) => schema.name === name)
      ? name
      : [],
  ),
)

const levels = [
  ...supportedFeatures.map(({ name, min, max }) => ({
    name,
    min: toKafkaLevel(name, min),
    max: toKafkaLevel(name, max),
  })),
  ...fixedFeatures,
]

/** Every feature of Kafka, with the lowest and highest level that each of the two supports. */
export const featureTable = goldenRows('features').map(([name = '', min = '', max = '']) => ({
  name,
  inKafka: { min: Number(min), max: Number(max) },
  served: levels.find((each) => each.name === name),
}))
