/** A merge releases records by stamp, writer and offset, and its position says which ones it has released. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../../../src/base/random.ts'
import {
  decodePosition,
  encodePosition,
} from '../../../../../../src/features/streams/core/topology/time/input-report.ts'
import { type Stamped } from '../../../../../../src/features/streams/core/topology/time/stamped-queue.ts'
import {
  isProcessed,
  type MergePosition,
  WriterMerge,
} from '../../../../../../src/features/streams/core/topology/time/writer-merge.ts'

interface Item extends Stamped<Item> {
  readonly writer: number
}

const stored = (position: MergePosition): MergePosition =>
  decodePosition(['streams1', ...encodePosition(position, 0)].join(' '))

/** Restarts the merge after every third record, and returns the offsets in the order of their release. */
function merged(log: readonly Item[], writerCount: number, metadata = ''): readonly number[] {
  const offsets: number[] = []
  let committed = 0
  for (let position = decodePosition(metadata); offsets.length <= log.length;) {
    const merge = new WriterMerge<Item>(writerCount)
    for (const item of log.slice(committed))
      if (!isProcessed(position, item.writer, item)) merge.add(item.writer, { ...item })
    for (let writer = 0; writer < writerCount; writer++)
      merge.mark(writer, { watermarkMs: 9, throughMs: 9 })
    for (let count = 0; count < 3; count++) {
      const item = merge.peek()
      if (item === undefined) return offsets
      offsets.push(item.offset)
      merge.remove(item)
    }
    committed = merge.oldest()?.offset ?? log.length
    position = stored(merge.position(log.length, position))
  }
  return offsets
}

function logOf(writerCount: number): readonly Item[] {
  const random = seededRandom(writerCount)
  return Array.from({ length: 100 }, (_, offset) => {
    return {
      offset,
      stampMs: Math.floor(offset / 25),
      writer: random.below(writerCount),
      next: undefined,
    }
  })
}

const sorted = (log: readonly Item[]): readonly number[] =>
  log
    .toSorted((one, two) => one.writer - two.writer)
    .toSorted((one, two) => one.stampMs - two.stampMs)
    .map(({ offset }) => offset)

test.each([3, 256, 257, 1000])(
  'equal stamps of %i writers are sorted by writer, across restarts',
  (count) => {
    expect(merged(logOf(count), count)).toEqual(sorted(logOf(count)))
  },
)

test('a merge resumes from a position that sorted equal stamps by offset', () => {
  expect(merged(logOf(300), 300, 'streams1 s=2s c=1,z')).toEqual(sorted(logOf(300).slice(35)))
})

test('a record that sorts before one that a wide merge has released is overdue, also after a restart', () => {
  const item = { writer: 7, stampMs: 5, offset: 0, next: undefined }
  const [running, restarted] = [new WriterMerge<Item>(300), new WriterMerge<Item>(300)]
  running.add(7, item)
  running.remove(item)
  restarted.skip(7, item, { end: 2, firsts: [], cut: { stampMs: 6, writer: 0, offset: 1 } })
  for (const merge of [running, restarted])
    expect([6, 7, 8].map((writer) => merge.isOverdue(writer, { stampMs: 5, offset: 2 }))).toEqual([
      true,
      false,
      false,
    ])
})

test.each([
  { stepMs: 1, released: undefined },
  { stepMs: 0, released: 0 },
])(
  'only records of the same stamp count toward the limit of a tie: $stepMs ms apart',
  ({ stepMs, released }) => {
    const merge = new WriterMerge<Item>(2)
    merge.mark(0, { watermarkMs: 5, throughMs: 4 })
    for (let offset = 0; offset < 50_000; offset++) {
      merge.peek()
      merge.add(1, { writer: 1, stampMs: 5 + offset * stepMs, offset, next: undefined })
    }
    expect(merge.peek()?.offset).toBe(released)
  },
)
