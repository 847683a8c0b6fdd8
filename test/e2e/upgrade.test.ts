/** The shortest scenario of `npm run upgrade`: a rolling upgrade from the last release to this version, under client load. */
import { expect, test } from 'vitest'
import { buildOf, isInHistory, lastRelease } from '../rolling/releases.ts'
import { runUpgrade } from '../rolling/upgrade.ts'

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
