import { expect, test } from 'vitest'
import { TopicCopy } from '../../../../../src/features/postgres/sdk/sink/topic-copy.ts'
import { type PointTable } from '../../../../../src/features/postgres/core/consistent-point.ts'

const names = { topic: 'shop.public.t', topicId: 'new' }
const feed = { ...names, connector: 'copy', target: 'public.t' }
const now = { atMs: 0, retentionMs: Infinity }
const awaitingSnapshot: PointTable = {
  ...names,
  id: 1,
  schema: 'public',
  name: 't',
  sqlName: 'public.t',
  columns: [],
  key: [],
  keyFields: [],
  generation: 1,
  startOffsets: [],
  endOffsets: [],
  pending: true,
  problem: null,
}

test('a sink knows its own rows while the snapshot of a recreated topic has yet to start', () => {
  const rows = new Map([[0, { ...now, nextOffset: 7, definition: null }]])
  expect(new TopicCopy(feed, awaitingSnapshot, { rows, starts: [] }, now).isNew).toBe(false)
})

test("a new sink stores a table's definition before its snapshot starts", () => {
  const copy = new TopicCopy(feed, awaitingSnapshot, { rows: new Map(), starts: [] }, now)
  expect(copy.updates).toHaveLength(1)
})
