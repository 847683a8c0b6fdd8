/** Replays a sample of Kafka's recorded responses on Sluice, without Java, and tests the comparison itself. */
import { expect, test } from 'vitest'
import { minimize, replay, unlistedOf } from './campaign.ts'
import { compareSequence } from './compare.ts'
import { type Message, range } from './message.ts'
import { readSample } from './recordings.ts'
import { stalePatterns, uncovered, unlistedLines } from './report.ts'
import { type Sequence } from './sequence.ts'
import { type Exchange } from './session.ts'

test('Sluice responds as Kafka did in every API version, except for exactly the listed differences', async () => {
  const sample = readSample()
  const recorded = (sequence: Sequence): readonly Exchange[] => sample.get(sequence) ?? []
  const first = await replay([...sample.keys()], recorded)
  // As in a campaign, a difference counts if a second run repeats it.
  const passed = first.filter((result) => unlistedOf(result).length === 0)
  const suspects = first
    .filter((result) => !passed.includes(result))
    .map(({ sequence }) => sequence)
  const results = [...passed, ...(await replay(suspects, recorded))]
  expect.soft(unlistedLines(results), 'unlisted differences').toEqual([])
  expect.soft(stalePatterns(results), 'listed differences that no longer occur').toEqual([])
  expect.soft(uncovered(results), 'versions that the sample lacks').toEqual([])
})

function exchange(api: string, response: Message, request: Message = {}): Exchange {
  return { action: 0, api, version: 0, input: 'valid', request, response }
}

function signatures(kafka: readonly Exchange[], sluice: readonly Exchange[]): string[] {
  return compareSequence(kafka, sluice).differences.map(({ signature }) => signature)
}

test('a difference names its field, at any depth', () => {
  const listed = (...partitions: Message[]): Exchange[] => [
    exchange('ListOffsets', { topics: [{ name: 'a', partitions }] }),
  ]
  const kafka = listed({ partitionIndex: 0, leaderEpoch: 0 }, { partitionIndex: 1, leaderEpoch: 0 })
  expect(signatures(kafka, listed({ partitionIndex: 1, leaderEpoch: 2 }))).toEqual([
    'ListOffsets valid topics.partitions: present -> absent',
    'ListOffsets valid topics.partitions.leaderEpoch: 0 -> 2',
  ])
})

test('the comparison ends at a write that only one cluster accepted, and counts the rest as skipped', () => {
  const read = exchange('Heartbeat', { errorCode: 0 })
  const [accepted, rejected, rejectedOtherwise] = [0, 42, 48].map((errorCode) => [
    exchange('EndTxn', { errorCode }),
    read,
  ])
  expect(compareSequence(accepted, rejected)).toMatchObject({
    skippedCount: 1,
    differences: { length: 1 },
  })
  expect(compareSequence(rejected, rejectedOtherwise)).toMatchObject({
    skippedCount: 0,
    differences: { length: 1 },
  })
})

test('the comparison continues after a resent batch that only Sluice recognizes', () => {
  const [kafka, sluice] = [45, 0].map((errorCode) => [
    exchange('Produce', { responses: [{ partitionResponses: [{ errorCode }] }] }),
    exchange('Heartbeat', {}),
  ])
  expect(compareSequence(kafka, sluice).skippedCount).toBe(0)
})

test('a difference in the max timestamp is known only if Kafka’s record is deleted and Sluice’s is not', () => {
  const partition = (fields: Message): Message => ({
    topics: [{ partitions: [{ partitionIndex: 0, ...fields }] }],
  })
  const lookup = (offset: number): Exchange[] => [
    exchange('DeleteRecords', partition({ lowWatermark: 5 })),
    exchange('ListOffsets', partition({ offset }), partition({ timestamp: -3 })),
  ]
  const isListed = (kafka: number, sluice: number): boolean =>
    unlistedOf(compareSequence(lookup(kafka), lookup(sluice))).length === 0
  expect([isListed(4, 5), isListed(6, 5), isListed(4, 3)]).toEqual([true, false, false])
})

test('requests that differ without an earlier difference are reported', () => {
  const [kafka, sluice] = [1, 2].map((generationId) => [
    exchange('Heartbeat', {}, { generationId }),
  ])
  expect(signatures(kafka, sluice)).toEqual(['Heartbeat valid sent.request.generationId: 1 -> 2'])
})

test('shrinking keeps only the actions that a difference needs', async () => {
  const fails = async (actions: readonly number[]): Promise<boolean> =>
    Promise.resolve(actions.includes(7) && actions.includes(31))
  expect(await minimize(range(40), fails)).toEqual([7, 31])
})
