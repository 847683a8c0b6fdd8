/** Tests the offset by which a backup sees that a coordinator may be waiting for a marker. */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import { Transactions } from '../../../../../src/log/partitions/core/producers/transactions.ts'

test('the last marker includes one of a transaction that wrote no records to the partition', () => {
  const transactions = new Transactions()
  transactions.applyMarker({ producerId: 1, last: offset(7), isCommit: true })
  expect(transactions.lastMarker).toBe(7)
})
