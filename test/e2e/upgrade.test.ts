/** The shortest walk of `npm run upgrade`: the last release becomes this version while its programs work. */
import { expect, test } from 'vitest'
import { buildOf, isInHistory, lastRelease } from '../rolling/releases.ts'
import { walkUpgrade } from '../rolling/upgrade.ts'

test.runIf(await isInHistory(lastRelease))(
  'a cluster is upgraded node by node under load, and its features wait for the last old node',
  async () => {
    const from = await buildOf(lastRelease)
    const walk = { from, order: 'nnN', programs: [from], isWhole: false, tell: () => undefined }
    expect(await walkUpgrade(walk)).toBeGreaterThan(0)
  },
)
