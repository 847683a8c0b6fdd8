/** Tests a worker's acknowledgement that arrives after its lock has expired. */
import { expect, test } from 'vitest'
import { offset } from '../../../../../../src/base/id.ts'
import { PendingJobChanges } from '../../../../../../src/features/queues/core/partition/job-changes.ts'
import { initialShare } from '../../../../../../src/features/queues/core/partition/saved-share.ts'
import { SharePartition } from '../../../../../../src/features/queues/core/partition/share-partition.ts'

const record = { first: offset(0), last: offset(0) }
const workerOf = (memberId: string) => ({ memberId, isWorker: true, lockMs: 10, connectionId: 0 })
const moved = { attempts: 1, delayMs: 3_600_000 }

test.each([
  { report: moved, isRedelivered: true, isExclusive: false, events: [] },
  { report: moved, isRedelivered: true, isExclusive: true, events: [] },
  { report: moved, isRedelivered: false, isExclusive: false, events: ['moved'] },
  { report: { attempts: 1 }, isRedelivered: true, isExclusive: false, events: ['completed'] },
])(
  'only a move to the retry topic yields to a later delivery: %j',
  ({ report, isRedelivered, isExclusive, events }) => {
    const rulesAt = (nowMs: number) => ({
      nowMs,
      isExclusive,
      openCountMax: 10,
      deliveryCountMax: 5,
      releaseWaitMs: () => 0,
      hasDeadLetters: false,
    })
    const share = new SharePartition(initialShare(0), { nowMs: 0, wallMs: 0, logEndOffset: 1 })
    const jobs = new PendingJobChanges(share, { bytes: 0, isCurrent: () => true })
    share.acquire(record, { holder: workerOf('slow'), countMax: 1 }, rulesAt(0))
    share.expire(rulesAt(10))
    if (isRedelivered) share.acquire(record, { holder: workerOf('next'), countMax: 1 }, rulesAt(10))

    const ack = { ...record, type: 'accept', deliveryCount: 1, report } as const
    const lost = jobs.acknowledgeAll([ack], workerOf('slow'), rulesAt(11))

    const isIgnored = events.length === 0
    expect(jobs.beginSave().jobs?.changes.map(({ event }) => event) ?? []).toEqual(events)
    expect(lost).toEqual(isIgnored ? [record] : [])
    expect(share.openWithin(record)).toMatchObject(
      isIgnored ? [{ phase: 'held', deliveryCount: 2, isDiscarded: false }] : [],
    )
  },
)
