/**
 * Rolling upgrades from the last release to this version, under client load: the shortest scenario of `npm run upgrade`,
 * and the upgrade steps of the changelog.
 */
import { expect, test } from 'vitest'
import { buildOf, isInHistory, lastRelease } from '../rolling/releases.ts'
import { followUpgradeSteps, runUpgrade } from '../rolling/upgrade.ts'

test.runIf(await isInHistory(lastRelease))(
  'a cluster of the last release is upgraded node by node under load, and a new level waits for the last old node',
  async () => {
    const from = await buildOf(lastRelease)
    const scenario = {
      from,
      order: 'nnN',
      programs: [from],
      isFull: false,
      report: () => undefined,
    }
    expect(await runUpgrade(scenario)).toBeGreaterThan(0)
  },
)

test.runIf(await isInHistory(lastRelease)).each([
  ['and ACLs', true, undefined],
  ['without ACLs', false, 'security.exceptions=no-acls'],
])(
  'the changelog’s upgrade steps lose no job and no count in a cluster with SASL %s',
  { tags: 'release', timeout: 600_000 },
  async (_, hasAcls, exceptions) => {
    const result = await followUpgradeSteps(await buildOf(lastRelease), { hasAcls })
    expect(result.recordCount).toBeGreaterThan(0)
    expect(result.exceptions).toBe(exceptions)
  },
)
