/** Tests feature level upgrades and downgrades (KIP-584), and the operations that each `metadata.version` enables. */
import { expect, test } from 'vitest'
import { directoryId, nodeId, offset } from '../../../../src/base/id.ts'
import { type UpdateFeaturesRequest } from '../../../../src/core/api/features.ts'
import { clusterResource } from '../../../../src/core/config/effective-config.ts'
import { backupSettings } from '../../../../src/core/config/settings/backup-settings.ts'
import { validateDowngradeAgainstLog } from '../../../../src/core/controller/feature/update.ts'
import { type ControllerReplica } from '../../../../src/core/controller/soft-state.ts'
import {
  describeFeatures,
  supportsExtensions,
  requireExtensions,
  supportedFeatures,
} from '../../../../src/core/metadata/features.ts'
import { type FeatureLevels } from '../../../../src/core/metadata/image/image.ts'
import { ControllerHarness, idOf } from '../../../golden/controller/controller-harness.ts'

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
  expect(update(harness, 'metadata.version', 11)).toMatch(/^Unsupported level 11 of .*: 1 to 10/)
  expect(update(harness, 'nonsense', 1)).toMatch(
    /^Unknown feature "nonsense". Known features: metadata.version/,
  )
})

/** A voter that has fetched from the leader. It reports no `metadata.version` unless overridden. */
function controller(id: number, overrides: Partial<ControllerReplica> = {}): ControllerReplica {
  const progress = { logEndOffset: offset(9), lagMs: 0, lastFetchMs: 0 }
  return {
    nodeId: nodeId(id),
    directoryId: directoryId(idOf(`c${id}`)),
    ...progress,
    isVoter: true,
    ...overrides,
  }
}

const older = [{ name: 'metadata.version', min: 1, max: 2 }]
const unresponsive = { logEndOffset: offset(0), lastFetchMs: 60_000 }

test.each<{
  readonly who: string
  readonly brokers?: readonly [number, readonly FeatureLevels[]][]
  readonly controllers?: readonly ControllerReplica[]
  readonly expected: RegExp
}>([
  {
    who: 'controllers that report support',
    controllers: [controller(8, { metadataVersionMax: 3 })],
    expected: /^ok$/,
  },
  {
    who: 'a controller that reports a lower level',
    controllers: [
      controller(7, { metadataVersionMax: 3 }),
      controller(8, { metadataVersionMax: 2 }),
    ],
    expected: /: controller 8 supports level 2 at most\.[^]*^ {2}sluice quorum remove-voter 8$/m,
  },
  {
    who: 'a controller that reports no level supports only the current one',
    controllers: [controller(8)],
    expected: /: controller 8 supports level 2 at most\./,
  },
  {
    who: 'a controller that reports no level, but whose broker does',
    brokers: [[8, supportedFeatures]],
    controllers: [controller(8)],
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
    expected: /: controller 8 supports level 2 at most\./,
  },
  {
    who: 'an old broker that is down, and an old controller',
    brokers: [[4, older]],
    controllers: [controller(8)],
    expected:
      /: broker 4, which is down, supports level 2 at most, controller 8 supports level 2 at most\.[^]*^ {2}sluice broker decommission 4$/m,
  },
])('a metadata.version upgrade checks every node: $who', (given) => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  update(harness, 'metadata.version', 2, true)
  update(harness, 'transaction.version', 1, true)
  for (const [id, features] of given.brokers ?? []) harness.register(id, { features })
  harness.controllers = given.controllers ?? []
  expect(update(harness, 'metadata.version', 3)).toMatch(given.expected)
  expect(levelOf(harness, 'metadata.version')).toBe(given.expected.test('ok') ? 3 : 2)
})

test('at level 1 the error does not suggest decommissioning an old broker, which is unsupported', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  update(harness, 'metadata.version', 1, true)
  update(harness, 'transaction.version', 1, true)
  harness.register(4, { features: [] })
  expect(update(harness, 'metadata.version', 2)).toMatch(
    /broker 4, .*\nRun the same version .* on those nodes\.$/,
  )
})

test('an upgrade is retriable while a controller may still send its first fetch', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  update(harness, 'metadata.version', 2, true)
  harness.controllers = [controller(8, { ...unresponsive, lastFetchMs: 100 })]
  const updates = [{ name: 'metadata.version', level: 3, mayLower: false }]
  const outcome = harness.request('update-features', { updates, validateOnly: false })
  expect(outcome).toMatchObject({ ok: false, code: 'NOT_READY' })
})

test('reassignment requires level 2, and blocks a downgrade while it is in progress', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2)
  harness.create('t', { assignments: [[1]] })
  expect(update(harness, 'metadata.version', 1, true)).toBe('ok')
  expect(harness.reassign('t', 0, [2])).toMatchObject({ code: 'UNSUPPORTED_VERSION' })
  update(harness, 'metadata.version', 3)
  expect(harness.reassign('t', 0, [2])).toMatchObject({ ok: true })
  expect(update(harness, 'metadata.version', 1, true)).toMatch(
    /^Older nodes do not support partition reassignment/,
  )
})

test('a new cluster supports the extensions, and at level 3 the error says how to upgrade', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  expect(requireExtensions(harness.image(), 'A share group')).toBeUndefined()
  update(harness, 'metadata.version', 3, true)
  expect(supportsExtensions(harness.image())).toBe(false)
  expect(requireExtensions(harness.image(), 'A share group')).toEqual({
    ok: false,
    code: 'UNSUPPORTED_VERSION',
    message:
      'A share group needs metadata.version 4. Once all nodes run this version, run: sluice features upgrade',
  })
})

test('a quota that older nodes would ignore requires level 4 and blocks a downgrade', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  const set = (type: 'user' | 'client', key: string, value?: string): string | undefined => {
    const changes = [{ key, ...(value !== undefined && { value }) }]
    const resources = [{ resource: { type, name: 'ann' }, changes }]
    const outcome = harness.request('alter-configs', { resources, validateOnly: false })
    return outcome.ok ? outcome.value.resources[0]?.error?.code : outcome.code
  }
  expect(set('user', 'producer_byte_rate', '10')).toBeUndefined()
  expect(update(harness, 'metadata.version', 3, true)).toMatch(
    /^Older nodes would ignore some quotas/,
  )
  set('user', 'producer_byte_rate')
  expect(set('client', 'producer_byte_rate', '10')).toBeUndefined()
  expect(update(harness, 'metadata.version', 3, true)).toBe('ok')
  expect(set('user', 'producer_byte_rate', '10')).toBe('UNSUPPORTED_VERSION')
  expect(set('client', 'request_percentage', '10')).toBe('UNSUPPORTED_VERSION')
})

const backupValues: Readonly<Record<string, string>> = { 'backup.series.id': 'B'.repeat(21) + 'A' }

test.each(Object.entries(backupSettings).filter(([, { scope }]) => scope !== 'static'))(
  'the cluster config %s requires level 5, and blocks a downgrade until it is unset',
  (key) => {
    const harness = new ControllerHarness()
    harness.startBrokers(1)
    const set = (value?: string): string | undefined => {
      const outcome = harness.configure({ type: 'cluster', name: '' }, key, value)
      return outcome.ok ? outcome.value.resources[0]?.error?.code : outcome.code
    }
    const value = backupValues[key] ?? '1000'
    expect(set(value)).toBeUndefined()
    expect(update(harness, 'metadata.version', 4, true)).toMatch(
      /^Older nodes do not support restore points/,
    )
    expect(set()).toBeUndefined()
    expect(update(harness, 'metadata.version', 4, true)).toBe('ok')
    expect(set(value)).toBe('UNSUPPORTED_VERSION')
  },
)

test('an empty backup.topics, which level 4 accepts, does not block a downgrade', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  harness.configure({ type: 'cluster', name: '' }, 'backup.topics', '')
  expect(harness.image().configs.get(clusterResource)).toHaveProperty(['backup.topics'], '')
  expect(update(harness, 'metadata.version', 4, true)).toBe('ok')
})

test('metadata.version cannot go below 3 once the metadata log has been trimmed', () => {
  const to = (level: number): UpdateFeaturesRequest => ({
    updates: [{ name: 'metadata.version', level, mayLower: true }],
    validateOnly: false,
  })
  expect(validateDowngradeAgainstLog(to(2), offset(0))).toBeUndefined()
  expect(validateDowngradeAgainstLog(to(3), offset(9))).toBeUndefined()
  expect(validateDowngradeAgainstLog(to(2), offset(9))).toMatchObject({
    ok: false,
    code: 'INVALID_REQUEST',
  })
})

test('a topic’s flush.messages is kept only from level 6, and blocks a downgrade until it is replaced', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  harness.create('t', { configs: { 'flush.messages': '500' } })
  const topic = { type: 'topic', name: 't' } as const
  expect(update(harness, 'metadata.version', 5, true)).toMatch(/flush\.messages/)
  harness.configure(topic, 'flush', 'interval')
  expect(update(harness, 'metadata.version', 5, true)).toBe('ok')
  harness.configure(topic, 'flush.messages', '500')
  expect(harness.image().configs.get('topic/t')).toEqual({
    flush: 'interval',
    'sluice.json.key.order': 'sorted',
  })
})
