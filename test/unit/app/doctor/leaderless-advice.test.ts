/** Tests the advice for leaderless partitions, in particular when it recommends an unclean leader election. */
import { expect, test } from 'vitest'
import { adviseLeaderless } from '../../../../src/app/doctor/leaderless-advice.ts'

test.each([
  ['an ELR member is down', [1], [1, 2], [], /^Start broker 1\./],
  ['the directory of an ELR member is offline', [1], [2], [1], /^Repair .* of broker 1:/],
  ['an ELR member is starting', [1], [], [], /^A replica with all acknowledged records/],
  ['a replica outside the ELR is down', [], [2], [], /^Start broker 2\./],
  ['the directory of a replica outside the ELR is offline', [], [], [3], /^Repair .* of broker 3:/],
])('no unclean election is advised while %s', (...[, elr, fencedIds, faultyIds, expected]) => {
  const advice = adviseLeaderless(
    [{ replicas: [1, 2, 3], elr, leaderEpoch: 4 }],
    { fencedIds, faultyIds },
    't',
  )
  expect(advice).toMatch(expected)
  expect(advice).not.toContain('unclean')
})

test('an unclean election is advised when every replica is online and none is in the ELR', () => {
  const brokers = { fencedIds: [4], faultyIds: [5] }
  expect(
    adviseLeaderless([{ replicas: [1, 2, 3], elr: [], leaderEpoch: 4 }], brokers, 't'),
  ).toMatch(/: sluice elect unclean --topic t$/)
})

test('after a quorum recovery the advice names awaited brokers outside the ELR, and the override', () => {
  const partition = { replicas: [1, 2, 3], elr: [1], leaderEpoch: 2_000_000 }
  expect(adviseLeaderless([partition], { fencedIds: [2, 4], faultyIds: [3] }, 't')).toMatch(
    /waits for broker 2, 3, which .*: sluice elect unclean --topic t --force$/,
  )
  expect(adviseLeaderless([partition], { fencedIds: [1, 2, 3], faultyIds: [] })).toMatch(
    /^Start broker 1\./,
  )
})
