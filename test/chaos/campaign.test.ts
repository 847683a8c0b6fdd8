/** Tests the command that a failed chaos run prints to reproduce itself. */
import { expect, test } from 'vitest'
import { reproductionCommand } from './campaign.ts'

test('the reproduction command includes every option that determined the plan', () => {
  const campaign = { seconds: 60, seed: '17' }
  expect(reproductionCommand({ ...campaign, docker: 'is used' }, '17.3')).toBe(
    'npm run chaos -- --seconds 60 --seed 17.3',
  )
  const overrides = { partitionCount: 24, memberCount: 8, memberLifeMs: 5000 }
  expect(reproductionCommand({ ...campaign, kinds: ['kill', 'cut'], overrides }, '17.3')).toBe(
    'npm run chaos -- --process --seconds 60 --seed 17.3 --only kill,cut --partitions 24 --members 8 --member-life 5',
  )
})
