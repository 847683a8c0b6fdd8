/** Tests the validation of batches that are imported from another cluster. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { validateImported } from '../../../../../src/protocol/core/record/imported-batches.ts'
import { encodeGap } from '../../../../../src/protocol/core/record/producer-reset.ts'

type Batch = Parameters<typeof encodeBatch>[0]

/** A batch of two records at `base`. */
function pair(base: number, leaderEpoch = 0, more: Partial<Batch> = {}): Uint8Array {
  const records = [{ timestampMs: 1 }, { timestampMs: 2 }]
  return encodeBatch({
    records,
    baseOffset: offset(base),
    leaderEpoch: epoch(leaderEpoch),
    ...more,
  })
}

function changed(bytes: Uint8Array, at: number, value: number): Uint8Array {
  return bytes.with(at, value)
}

test('an offset gap belongs to the following range, and duplicate and partial batches are skipped', () => {
  const fresh = [pair(10, 3), pair(20, 3), pair(30, 5), encodeGap(offset(40))]
  const bytes = concatBytes([pair(2), ...fresh, pair(40).subarray(0, 30)])
  expect(validateImported(bytes, offset(4))).toEqual({
    ok: true,
    batches: concatBytes(fresh),
    ranges: [
      { epoch: 3, startOffset: 4, endOffset: 22 },
      { epoch: 5, startOffset: 22, endOffset: 32 },
      { epoch: 0, startOffset: 32, endOffset: 40 },
    ],
  })
})

const producer = { id: 7, epoch: 0, baseSequence: -1 }

test.each([
  ['a flipped bit', changed(pair(4), 62, 9), 'damaged'],
  ['a negative length', changed(pair(4), 8, 255), 'damaged'],
  ['offsets that straddle the log end offset', pair(3), 'overlapping'],
  ['an old format', changed(pair(4), 16, 1), 'unusable'],
  ['a producer without a sequence', pair(4, 0, { producer }), 'unusable'],
  [
    'a marker without a type',
    pair(4, 0, { producer, isControl: true, isTransactional: true }),
    'unusable',
  ],
])('a batch with %s is rejected, and the batches before it are accepted', (_, invalid, why) => {
  expect(validateImported(invalid, offset(4))).toMatchObject({ ok: false, why })
  expect(validateImported(concatBytes([pair(2), invalid]), offset(2))).toMatchObject({
    batches: pair(2),
  })
})
