/** Compares the APIs and versions that Sluice advertises with those of Kafka 4.3. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { kafkaApis } from '../../../../../src/protocol/kafka/core/apis/table.ts'

/** The version ranges that differ from Kafka's, each with the reason why clients are unaffected. */
const differences = {
  AddPartitionsToTxn: '0-3', // Later versions are for brokers.
  DescribeLogDirs: '1-4', // Version 5 reports cordoned directories.
  Fetch: '4-17', // Version 18 is for followers.
  InitProducerId: '0-5', // Version 6 is for two-phase commit, which Kafka does not offer yet either.
  ListOffsets: '1-8', // Later versions query offsets in tiered storage.
  Metadata: '0-12', // Version 13 can instruct a client to rebootstrap.
  Produce: '0-13', // As in Kafka, version 0 is advertised but not served.
}

test('the advertised versions match Kafka’s, apart from the listed differences', () => {
  const advertised = kafkaApis.map(({ schema, versions, advertisedMinVersion }) => {
    const [min = '', max = min] = (versions ?? schema.versions).split('-')
    return {
      name: schema.name,
      advertised: `${advertisedMinVersion ?? min}-${max}`,
      kafkaVersions: schema.versions,
    }
  })
  const different = advertised.filter(
    ({ advertised: ours, kafkaVersions }) =>
      ours !== kafkaVersions && ours !== `${kafkaVersions}-${kafkaVersions}`,
  )
  expect(Object.fromEntries(different.map(({ name, advertised: ours }) => [name, ours]))).toEqual(
    differences,
  )
})

/** The Kafka broker APIs that Sluice does not serve. They are not advertised, so clients never send them. */
const unserved = [
  ...['Create', 'Describe', 'Expire', 'Renew'].map((verb) => `${verb}DelegationToken`),
  ...['GetTelemetrySubscriptions', 'PushTelemetry'], // Kafka advertises these only with a plugin.
  // Kafka's brokers send these only to each other.
  ...['Delete', 'Initialize', 'Read', 'Write'].map((verb) => `${verb}ShareGroupState`),
  'ReadShareGroupStateSummary',
]

test('every Kafka broker API either has a schema with Kafka’s versions or is listed as unserved', () => {
  const golden = new URL('../../../../golden/wire/apis-of-kafka-4.3.txt', import.meta.url)
  const [, ...kafkaVersions] = readFileSync(golden, 'utf8').trim().split('\n')
  const ours = kafkaApis.map(({ schema }) => `${schema.name} ${schema.versions}`)
  const missing = kafkaVersions
    .filter((line) => !ours.includes(line))
    .map((line) => line.split(' ')[0])
  expect(missing).toEqual(unserved.toSorted())
  expect(ours.filter((line) => !kafkaVersions.includes(line))).toEqual([])
})
