/** Checks the rows of a schedule against a naive model, using random logs with transactions, rewrites and restarts. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareBytes, utf8 } from '../../../../../../src/base/bytes.ts'
import { offset, partitionIndex, topicId } from '../../../../../../src/base/id.ts'
import {
  decodeEntry,
  encodeEntry,
  hasValidCrc,
  laneBytes,
  entryHeaderOf,
  type Entry,
} from '../../../../../../src/features/queues/core/schedule/entry.ts'
import { entryKey, keyTypes } from '../../../../../../src/features/queues/core/schedule/records.ts'
import {
  comparePositions,
  laneRowOf,
  RowDraft,
  Schedule,
  type Row,
} from '../../../../../../src/features/queues/core/schedule/schedule.ts'

const field = fc.option(fc.uint8Array({ maxLength: 8 }), { nil: undefined })
const entries: fc.Arbitrary<Entry> = fc.record(
  {
    topicId: fc.constant(topicId('AAAAAAAAAAAAAAAAAAAAAg')),
    partition: fc.nat(1).map(partitionIndex),
    kind: fc.constantFrom('at', 'delay', 'dead'),
    dueMs: fc.oneof(fc.nat(3), fc.maxSafeNat()),
    topic: fc.constant('jobs'),
    principal: fc.string(),
    peer: fc.string(),
    reason: fc.string({ unit: 'grapheme' }),
    timestampMs: fc.integer({ min: -1 }),
    key: field,
    value: field,
    headers: fc.array(fc.record({ name: fc.string(), value: field }, { noNullPrototype: true }), {
      maxLength: 2,
    }),
  },
  { noNullPrototype: true },
)
const producer = fc.nat(1)
const steps = fc.oneof(
  fc.record({
    type: fc.constant('send'),
    entry: entries,
    producerId: fc.option(producer, { nil: undefined }),
  }),
  fc.record({
    type: fc.constant('change'),
    id: fc.nat(20),
    entry: fc.option(entries, { nil: undefined, freq: 2 }),
  }),
  fc.record({ type: fc.constant('marker'), producerId: producer, isCommit: fc.boolean() }),
  fc.record({ type: fc.constant('restart') }),
)

test('an entry survives an encoding round trip, and its CRC detects any changed byte', async () => {
  await fc.assert(
    fc.property(entries, fc.nat(), (entry, at) => {
      const bytes = encodeEntry({ ...entry, value: utf8('v') })
      expect([hasValidCrc(bytes), decodeEntry(bytes)]).toEqual([
        true,
        { ...entry, value: utf8('v') },
      ])
      expect(
        hasValidCrc(bytes.map((byte, index) => (index === at % bytes.length ? byte ^ 4 : byte))),
      ).toBe(false)
    }),
  )
})

test('lanes contain exactly the entries that are not held, in order, even after a restart', async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 60, size: 'max' }), (all) => {
      const rows = new Map<string, Row>()
      const sorted = (): Row[] =>
        [...rows.values()].sort((left, right) => compareBytes(left.key, right.key))
      const model = new Map<number, { readonly entry: Entry; heldBy: number | undefined }>()
      let schedule = new Schedule()
      let end = 0
      for (const step of all) {
        const draft = new RowDraft()
        for (let id = 0; id < end; id++) {
          const bytes = rows.get(entryKey(id).join())?.value
          draft.headers.set(id, bytes && entryHeaderOf(bytes))
        }
        if (step.type === 'send') {
          const [id, { producerId, entry }] = [offset(end++), step]
          if (producerId !== undefined)
            schedule.hold({ producerId, from: id, to: offset(end) }, draft)
          schedule.replay({ type: 'entry', id, bytes: encodeEntry(entry) }, draft)
          model.set(id, { entry, heldBy: producerId })
        } else if (step.type === 'change' && model.has(step.id)) {
          const { id, entry } = step
          schedule.replay(
            { type: 'entry', id: offset(id), bytes: entry && encodeEntry(entry) },
            draft,
          )
          if (entry === undefined) model.delete(id)
          else model.set(id, { entry, heldBy: model.get(id)?.heldBy })
        } else if (step.type === 'marker') {
          for (let held; (held = schedule.firstHeld(step.producerId));)
            schedule.release(held, step.isCommit, draft)
          const ended = [...model].filter(([, { heldBy }]) => heldBy === step.producerId)
          for (const [, kept] of ended) kept.heldBy = undefined
          for (const [id] of step.isCommit ? [] : ended) model.delete(id)
        } else if (step.type === 'restart') {
          schedule = new Schedule()
          const restored = sorted().filter(({ key }) => key.length <= 1 + laneBytes)
          for (const row of restored) schedule.restore(row)
        }
        schedule.finish(draft)
        for (const change of draft.changes)
          if (change.type === 'put') rows.set(change.key.join(), change)
          else rows.delete(change.key.join())
      }
      const free = [...model].filter(([, { heldBy }]) => heldBy === undefined)
      const lanes = [...schedule.lanes.values()]
      expect(lanes.reduce((sum, { count }) => sum + count, 0)).toBe(free.length)
      expect(sorted().filter(({ key }) => key[0] === keyTypes.entry)).toHaveLength(model.size)
      for (const lane of lanes) {
        const found = sorted()
          .filter(({ key }) => key.join().startsWith(`${lane.key.join()},`))
          .map(laneRowOf)
        const expected = free
          .filter(([, { entry }]) => entry.kind === lane.kind && entry.partition === lane.partition)
          .map(([id, { entry }]) => ({ id: offset(id), dueMs: entry.dueMs }))
        expect(found).toMatchObject(expected.sort(comparePositions))
        expect(found.filter((row) => comparePositions(row, lane.first) < 0)).toEqual([])
      }
    }),
  )
})
