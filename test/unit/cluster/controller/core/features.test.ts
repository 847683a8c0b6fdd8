/** Tests feature level upgrades and downgrades (KIP-584). */
import { expect, test } from 'vitest'
import { directoryId, nodeId, offset } from '../../../../../src/base/id.ts'
import { type ControllerReplica } from '../../../../../src/cluster/controller/core/soft-state.ts'
import {
  describeFeatures,
  supportedFeatures,
} from '../../../../../src/cluster/metadata/core/features.ts'
import { type FeatureLevels } from '../../../../../src/cluster/metadata/core/image/image.ts'
import { ControllerHarness, idOf } from '../../../../golden/controller/controller-harness.ts'

function update(harness: ControllerHarness, name: string, level: number, mayLower = false): string {
  const updates = [{ name, level, mayLower }]
  const outcome = harness.request('update-features', { updates, validateOnly: false })
  return outcome.ok ? 'ok' : outcome.message
}

function levelOf(harness: ControllerHarness, name: string): number | undefined {
  return describeFeatures(harness.image()).find((feature) => feature.name === name)?.level
}

test('a feature starts at its highest level, and only an explicit downgrade lowers it', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  expect(levelOf(harness, 'transaction.version')).toBe(2)
  expect(update(harness, 'transaction.version', 1)).toMatch(/is at level 2: only a downgrade/)
  expect(update(harness, 'transaction.version', 1, true)).toBe('ok')
  expect(levelOf(harness, 'transaction.version')).toBe(1)
  expect(update(harness, 'transaction.version', 2)).toBe('ok')
})

test('a broker that does not support a finalized level cannot register', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  update(harness, 'transaction.version', 2)
  expect(harness.register(2, { features: [] })).toMatchObject({ code: 'UNSUPPORTED_VERSION' })
})

test('an unsupported level and an unknown feature are rejected', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  expect(update(harness, 'transaction.version', 3)).toMatch(/^Unsupported level 3 of .*: 1 to 2/)
  expect(update(harness, 'metadata.version', 11)).toMatch(/^Unsupported level 11 of .*: 9 to 10/)
  expect(update(harness, 'nonsense', 1)).toMatch(
    /^Unknown feature "nonsense". Known features: metadata.version/,
  )
})

/** A voter of release 0.5.0 that has fetched from the leader. */
function controller(id: number, overrides: Partial<ControllerReplica> = {}): ControllerReplica {
  const progress = { logEndOffset: offset(9), lagMs: 0, lastFetchMs: 0 }
  return {
    nodeId: nodeId(id),
    directoryId: directoryId(idOf(`c${id}`)),
    ...progress,
    isVoter: true,
    metadataVersionMax: 9,
    ...overrides,
  }
}

const older = [{ name: 'metadata.version', min: 1, max: 9 }]
const unresponsive = { logEndOffset: offset(0), lastFetchMs: 60_000, metadataVersionMax: undefined }

test.each<{
  readonly who: string
  readonly brokers?: readonly [number, readonly FeatureLevels[]][]
  readonly controllers?: readonly ControllerReplica[]
  readonly expected: RegExp
}>([
  {
    who: 'controllers that report support',
    controllers: [controller(8, { metadataVersionMax: 10 })],
    expected: /^ok$/,
  },
  {
    who: 'a controller that reports a lower level',
    controllers: [
      controller(7, { metadataVersionMax: 10 }),
      controller(8, { metadataVersionMax: 9 }),
    ],
    expected: /: controller 8 supports level 9 at most\.[^]*^ {2}sluice quorum remove-voter 8$/m,
  },
  {
    who: 'a controller that is down, but whose broker has registered its levels',
    brokers: [[8, supportedFeatures]],
    controllers: [controller(8, unresponsive)],
    expected: /^ok$/,
  },
  {
    who: 'a controller that is down',
    controllers: [controller(8, unresponsive)],
    expected: /: controller 8 is not responding\./,
  },
  {
    who: 'an observer',
    controllers: [controller(8, { isVoter: false })],
    expected: /: controller 8 supports level 9 at most\./,
  },
  {
    who: 'an old broker that is down, and an old controller',
    brokers: [[4, older]],
    controllers: [controller(8)],
    expected:
      /: broker 4, which is down, supports level 9 at most, controller 8 supports level 9 at most\.[^]*^ {2}sluice broker decommission 4$/m,
  },
])('a metadata.version upgrade checks every node: $who', (given) => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  update(harness, 'metadata.version', 9, true)
  update(harness, 'transaction.version', 1, true)
  for (const [id, features] of given.brokers ?? []) harness.register(id, { features })
  harness.controllers = given.controllers ?? []
  expect(update(harness, 'metadata.version', 10)).toMatch(given.expected)
  expect(levelOf(harness, 'metadata.version')).toBe(given.expected.test('ok') ? 10 : 9)
})

test('an upgrade is retriable while a controller may still send its first fetch', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  update(harness, 'metadata.version', 9, true)
  harness.controllers = [controller(8, { ...unresponsive, lastFetchMs: 100 })]
  const updates = [{ name: 'metadata.version', level: 10, mayLower: false }]
  const outcome = harness.request('update-features', { updates, validateOnly: false })
  expect(outcome).toMatchObject({ ok: false, code: 'NOT_READY' })
})

test.each([0, 1, 8])('metadata.version cannot be lowered to %i', (level) => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  expect(update(harness, 'metadata.version', level, true)).toBe(
    `metadata.version cannot be lower than 9, the oldest level that this release supports. Requested: ${level}.`,
  )
  expect(levelOf(harness, 'metadata.version')).toBe(10)
})
