/** Tests UpdateFeatures as `kafka-features.sh upgrade --release-version` sends it. */
import { expect, test } from 'vitest'
import { metadataVersionMax } from '../../../../../src/protocol/core/api/features.ts'
import {
  updateFeatures,
  fromKafkaLevel,
} from '../../../../../src/protocol/kafka/core/apis/admin/features.ts'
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

test.each([
  ['4.3', 30, 1],
  ['4.4', 33, 2],
])(
  'an upgrade to release %s raises the mutable features and accepts the fixed ones',
  (_, metadata, share) => {
    const levels = { 'metadata.version': metadata, 'transaction.version': 2 }
    const fixed = {
      'kraft.version': 1,
      'group.version': 1,
      'streams.version': 1,
      'share.version': share,
    }
    const updates = [
      { name: 'metadata.version', level: 10, mayLower: false },
      { name: 'transaction.version', level: 2, mayLower: false },
    ]
    expect(runPlan(updateFeatures, updatesOf({ ...levels, ...fixed }), done)).toMatchObject([
      { updates, validateOnly: false },
      { response: { errorCode: 0 } },
    ])
  },
)

test('the level of an unknown release is not taken for a level of Sluice', () => {
  expect(fromKafkaLevel('metadata.version', 34)).toBeGreaterThan(metadataVersionMax)
})

test.each([
  [{ 'metadata.version': 30, 'share.version': 3 }, /^share.version cannot .* always at 1/],
  [{ 'group.version': 0 }, /^group.version cannot .* always at 1/],
])('nothing changes if a fixed feature is set to another level: %j', (levels, errorMessage) => {
  expect(runPlan(updateFeatures, updatesOf(levels), done)).toMatchObject([
    { response: { errorCode: 95, errorMessage: expect.stringMatching(errorMessage) as string } },
  ])
})
