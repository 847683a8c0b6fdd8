/** Only a marker that ends a commit's own transaction may reject it. */
import { expect, test } from 'vitest'
import { CommitsInFlight } from '../../../../src/log/coordinators/group-coordinator.ts'

test.each([
  ['its transaction', { producerId: 7, producerEpoch: 1 }, true],
  ['a timeout of its transaction', { producerId: 7, producerEpoch: 2, hasNewEpoch: true }, true],
  [
    'the timeout that gave it its epoch',
    { producerId: 7, producerEpoch: 1, hasNewEpoch: true },
    false,
  ],
  ['another producer', { producerId: 8, producerEpoch: 1 }, false],
] as const)('a commit in flight and the marker of %s', (_, marker, isRejected) => {
  const transaction = {
    transactionalId: 't',
    producerId: 7,
    producerEpoch: 1,
    addsGroup: true,
  } as const
  const request = { groupId: 'billing', transaction, partitions: [] }
  const commits = new CommitsInFlight()
  commits.add(request)
  commits.onMarker({ ...marker, isCommit: false })
  expect(commits.rejectOvertaken(request) !== undefined).toBe(isRejected)
})
