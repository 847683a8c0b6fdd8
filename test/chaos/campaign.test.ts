/** Tests the command that a failed chaos run prints to reproduce itself. */
import { expect, test } from 'vitest'
import { commandOf } from './campaign.ts'

test('the reproduction command includes every option that determined the plan', () => {
  const campaign = { seconds: 60, seed: '17' }
  expect(commandOf({ ...campaign, docker: 'is used' }, '17.3')).toBe(
    'npm run chaos -- --seconds 60 --seed 17.3',
  )
  const given = { partitionCount: 24, memberCount: 8, memberLifeMs: 5000 }
  expect(commandOf({ ...campaign, kinds: ['kill', 'cut'], given }, '17.3')).toBe(
    'npm run chaos -- --process --seconds 60 --seed 17.3 --only kill,cut --partitions 24 --members 8 --member-life 5',
  )
})
