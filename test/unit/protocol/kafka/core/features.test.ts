/** Tests UpdateFeatures as `kafka-features.sh upgrade --release-version` sends it. */
import { expect, test } from 'vitest'
import { updateFeatures } from '../../../../../src/protocol/kafka/core/apis/features.ts'
import { runPlan } from './run-plan.ts'

const done = { ok: true, value: { changedCount: 0 } } as const

function updatesOf(levels: Readonly<Record<string, number>>): object {
  const featureUpdates = Object.entries(levels).map(([feature, maxVersionLevel]) => ({
    feature,
    maxVersionLevel,
    allowDowngrade: false,
    upgradeType: 1,
  }))
  return { featureUpdates, validateOnly: false, timeoutMs: 1 }
}

test('an upgrade to a release raises the mutable features and accepts the fixed ones', () => {
  const levels = { 'metadata.version': 30, 'transaction.version': 2 }
  const fixed = { 'kraft.version': 1, 'group.version': 1, 'streams.version': 1, 'share.version': 1 }
  const updates = [
    { name: 'metadata.version', level: 10, mayLower: false },
    { name: 'transaction.version', level: 2, mayLower: false },
  ]
  expect(runPlan(updateFeatures, updatesOf({ ...levels, ...fixed }), done)).toMatchObject([
    { updates, validateOnly: false },
    { response: { errorCode: 0 } },
  ])
})

test.each([
  [{ 'metadata.version': 30, 'share.version': 2 }, /^share.version cannot .* always at 1/],
  [{ 'group.version': 0 }, /^group.version cannot .* always at 1/],
])('nothing changes if a fixed feature is set to another level: %j', (levels, errorMessage) => {
  expect(runPlan(updateFeatures, updatesOf(levels), done)).toMatchObject([
    { response: { errorCode: 95, errorMessage: expect.stringMatching(errorMessage) as string } },
  ])
})
