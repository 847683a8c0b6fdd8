/** The APIs and versions that clients are told of, beside those of Kafka 4.3. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { kafkaApis } from '../../../../src/core/wire/apis/table.ts'

/** The differences, and why each is one that no client notices. */
const others = {
  AddPartitionsToTxn: '0-3', // later ones are for brokers
  DescribeLogDirs: '1-4', // the next one tells which directories are cordoned
  Fetch: '4-17', // the next one is for followers
  InitProducerId: '0-5', // the next one is for transactions in two phases, which Kafka does not offer yet either
  ListOffsets: '1-8', // the next ones ask for offsets in tiered storage
  Metadata: '0-12', // the next one can tell a client to look for the cluster anew
  Produce: '0-13', // version 0 is told and not served, as by Kafka
}

test('clients are told the versions of Kafka', () => {
  const told = kafkaApis.map(({ schema, versions, toldFrom }) => {
    const [min = '', max = min] = (versions ?? schema.versions).split('-')
    return { name: schema.name, told: `${toldFrom ?? min}-${max}`, kafkas: schema.versions }
  })
  const different = told.filter(
    ({ told: ours, kafkas }) => ours !== kafkas && ours !== `${kafkas}-${kafkas}`,
  )
  expect(Object.fromEntries(different.map(({ name, told: ours }) => [name, ours]))).toEqual(others)
})

/** The APIs of Kafka's brokers that are not served. Clients are not told of them, and so never send them. */
const unserved = [
  ...['AddRaftVoter', 'RemoveRaftVoter'], // `sluice quorum` changes the voters
  ...['Create', 'Describe', 'Expire', 'Renew'].map((act) => `${act}DelegationToken`),
  ...['GetTelemetrySubscriptions', 'PushTelemetry'], // Kafka tells of them only with a plugin
  // Kafka's brokers send these to each other.
  ...['Delete', 'Initialize', 'Read', 'Write'].map((act) => `${act}ShareGroupState`),
  'ReadShareGroupStateSummary',
]

test('each API of a Kafka broker is served by a schema with its versions, or is known to be missing', () => {
  const golden = new URL('../../../golden/wire/apis-of-kafka-4.3.txt', import.meta.url)
  const [, ...kafkas] = readFileSync(golden, 'utf8').trim().split('\n')
  const ours = kafkaApis.map(({ schema }) => `${schema.name} ${schema.versions}`)
  const missing = kafkas.filter((line) => !ours.includes(line)).map((line) => line.split(' ')[0])
  expect(missing).toEqual(unserved.toSorted())
  expect(ours.filter((line) => !kafkas.includes(line))).toEqual([])
})
