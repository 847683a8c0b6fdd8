/** Tests how the campaign's checker judges a hot copy, and the recoveries after it. */
import { expect, test } from 'vitest'
import { keyedBatch } from '../sim/scenarios/storage/keyed-log.ts'
import { producersAfter } from '../sim/scenarios/storage/log-model.ts'
import { CampaignModel } from './campaign-model.ts'

const first = keyedBatch(0, [['key', 'old']], 1)
const second = keyedBatch(1, [['key', 'new']], 1)

/** The model of a log whose first batch compaction may remove. */
function compactedModel(isMetadata = false) {
  const model = new CampaignModel({ flushes: ['ack'], areCompacted: [true], isMetadata })
  model.apply(0, { type: 'append', base: 0, next: 1, bytes: first })
  model.apply(0, { type: 'append', base: 1, next: 2, bytes: second })
  model.apply(0, { type: 'offered', offset: 2 })
  return model
}

function recovered({
  snapshotAfter,
  markedEnd,
}: {
  snapshotAfter?: Uint8Array
  markedEnd?: object
}) {
  const producers = snapshotAfter && { endOffset: 1, bytes: producersAfter(snapshotAfter) }
  const logs = [{ start: 0, end: 2, durable: 2, bytes: second, producers }]
  return { report: { uncleanLogs: [] }, logs, flushes: ['ack'], lastEpochs: [1], markedEnd }
}

test('a producer snapshot may follow a batch that was compacted before the copy', () => {
  const model = compactedModel()
  const opened = recovered({ snapshotAfter: first })
  expect([...model.adoptHotCopy(opened), ...model.compare(opened)]).toEqual([])
})

test('a copy with a producer snapshot of another history is a violation', () => {
  const opened = recovered({ snapshotAfter: keyedBatch(0, [['key', 'other']], 0) })
  expect(compactedModel().adoptHotCopy(opened)).toEqual([
    expect.stringContaining('different history'),
  ])
})

test('only the commit mark that was copied may stay ahead of the log', () => {
  const model = compactedModel(true)
  const opened = recovered({ markedEnd: { epoch: 2, endOffset: 5 } })
  expect([...model.adoptHotCopy(opened), ...model.compare(opened)]).toEqual([])
  expect(model.compare(recovered({ markedEnd: { epoch: 2, endOffset: 6 } }))).toEqual([
    expect.stringContaining('commit mark'),
  ])
})
