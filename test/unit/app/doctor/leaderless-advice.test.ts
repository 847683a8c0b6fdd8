import { expect, test } from 'vitest'
import { adviseLeaderless } from '../../../../src/app/doctor/leaderless-advice.ts'

test.each([
  ['an ELR member is down', [1], [1, 2], [], /^Start broker 1\./],
  ['the directory of an ELR member is offline', [1], [2], [1], /^Repair .* of broker 1:/],
  ['an ELR member is starting', [1], [], [], /^A replica with all acknowledged records/],
  ['a replica outside the ELR is down', [], [2], [], /^Start broker 2\./],
  ['the directory of a replica outside the ELR is offline', [], [], [3], /^Repair .* of broker 3:/],
])('no unclean election is advised while %s', (...[, elr, fencedIds, faultyIds, expected]) => {
  const advice = adviseLeaderless([{ replicas: [1, 2, 3], elr }], { fencedIds, faultyIds }, 't')
  expect(advice).toMatch(expected)
  expect(advice).not.toContain('unclean')
})

test('an unclean election is advised when every replica is online and none is in the ELR', () => {
  const brokers = { fencedIds: [4], faultyIds: [5] }
  expect(adviseLeaderless([{ replicas: [1, 2, 3], elr: [] }], brokers, 't')).toMatch(
    /: sluice elect unclean --topic t$/,
  )
})
