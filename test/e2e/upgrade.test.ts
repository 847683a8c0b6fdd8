/** The shortest walk of `npm run upgrade`: the last release becomes this version while its programs work. */
import { expect, test } from 'vitest'
import { present } from '../../src/base/assert.ts'
import { buildOf, isInHistory, releases } from '../rolling/releases.ts'
import { walkUpgrade } from '../rolling/upgrade.ts'

const last = present(releases.at(-1), 'a release')

test.runIf(await isInHistory(last))(
  'a cluster is upgraded node by node under load, and its features wait for the last old node',
  async () => {
    const from = await buildOf(last)
    const walk = { from, order: 'nnN', programs: [from], isWhole: false, tell: () => undefined }
    expect(await walkUpgrade(walk)).toBeGreaterThan(0)
  },
)
