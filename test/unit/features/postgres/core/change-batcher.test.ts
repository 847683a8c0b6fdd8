/** The batcher against a model of a slot, which resends every transaction that commits at or after the requested LSN. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  ChangeBatcher,
  type Position,
} from '../../../../../src/features/postgres/core/change-batcher.ts'
import { type ChangeRecord } from '../../../../../src/features/postgres/core/change-records.ts'

const value = 'x'.repeat(400_000)

function* replay(
  sizes: readonly number[],
  from: Position,
  batcher: ChangeBatcher,
): Generator<undefined> {
  for (const [id, size] of sizes.entries()) {
    const commitLsn = BigInt(10 * id)
    batcher.keepalive(commitLsn)
    yield
    if (commitLsn < from.lsn) continue
    batcher.begin({ type: 'begin', commitLsn, timestampMs: 0, transactionId: id })
    for (let change = 0; change < size; change++) {
      if (!batcher.skipIfWritten()) batcher.add([{ key: `${id}.${change}`, value } as ChangeRecord])
      batcher.keepalive(commitLsn + 5n)
      yield
    }
    batcher.commit(commitLsn + 10n)
    yield
  }
}

test('a restart after any batch neither skips nor repeats a change, and only large transactions are split', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(7)), fc.array(fc.nat(25)), (sizes, crashes) => {
      let position: Position = { lsn: 0n, changeCount: 0 }
      const written: unknown[] = []
      for (const stepCount of [...crashes, Infinity]) {
        const batcher = new ChangeBatcher(position)
        const steps = replay(sizes, position, batcher)
        for (let step = 0; step < stepCount && steps.next().done !== true; step++) {
          const batch = batcher.take()
          position = batch.position
          written.push(...batch.records.map(({ key }) => key))
          expect([1, 2]).not.toContain(position.changeCount)
        }
      }
      expect(written).toEqual(
        sizes.flatMap((length, id) => Array.from({ length }, (_, change) => `${id}.${change}`)),
      )
    }),
  )
})
