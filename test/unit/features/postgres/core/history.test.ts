import { expect, test } from 'vitest'
import { ChangeBatcher } from '../../../../../src/features/postgres/core/change-batcher.ts'
import {
  confirmableLsnOf,
  HeartbeatSchedule,
  isProvenBy,
  positionOfNewSlot,
  proofOf,
  provenPartOf,
} from '../../../../../src/features/postgres/core/history.ts'
import { type Begin } from '../../../../../src/features/postgres/core/pgoutput.ts'

const begin: Begin = { type: 'begin', commitLsn: 500n, transactionId: 7, timestampMs: 1000 }

test('a position is confirmed only up to its last transaction, and resumes right after it', () => {
  const batcher = new ChangeBatcher(positionOfNewSlot(100n))
  const confirmedAndResumed = (): bigint[] => {
    const { position } = batcher.take()
    return [confirmableLsnOf(position), provenPartOf(position).lsn]
  }
  batcher.keepalive(300n)
  expect(confirmedAndResumed()).toEqual([100n, 100n])
  batcher.begin(begin)
  batcher.add([])
  batcher.split()
  expect(confirmedAndResumed()).toEqual([500n, 500n])
  batcher.commit(550n)
  batcher.keepalive(9000n)
  expect(confirmedAndResumed()).toEqual([500n, 501n])
})

test('only the same transaction proves a history, however far the WAL has advanced', () => {
  const proof = proofOf(begin)
  expect(isProvenBy(proof, begin)).toBe(true)
  for (const other of [{ commitLsn: 508n }, { transactionId: 8 }, { timestampMs: 1001 }])
    expect(isProvenBy(proof, { ...begin, ...other })).toBe(false)
  expect(isProvenBy(proof, { type: 'keepalive', endLsn: 500n })).toBeUndefined()
  expect(isProvenBy(proof, { type: 'keepalive', endLsn: 501n })).toBe(false)
})

test('heartbeats follow the WAL of other tables, and end on an idle server', () => {
  const schedule = new HeartbeatSchedule()
  let endLsn = 0n
  /** The server writes a snapshot record after each heartbeat. */
  const heartbeatCount = (otherBytes: bigint): number => {
    let count = 0
    for (let tick = 0; tick < 20; tick++) {
      schedule.observe({ type: 'keepalive', endLsn: (endLsn += otherBytes) })
      if (!schedule.tick()) continue
      count += 1
      expect(schedule.tick()).toBe(false)
      schedule.observe({ type: 'commit', endLsn: (endLsn += 100n) })
      endLsn += 50n
    }
    return count
  }
  expect([0n, 0n, 5000n, 0n, 0n].map(heartbeatCount)).toEqual([3, 0, 20, 2, 0])
})
