/** Storage processes on real files that are killed, and lose their power; `npm run crash` does it a thousand times. */
import { expect, test } from 'vitest'
import { compiler } from './power-loss/compile.ts'
import { crashCycles } from './crash-cycles.ts'

const power = compiler === undefined ? 'kills (no C compiler: the power stays on)' : 'power losses'

test(`six ${power}: nothing that was acknowledged is gone or changed`, async () => {
  const lines: string[] = []
  const mustCount = ['acknowledged', 'kills at work', 'kills while opening', 'compactions to less']
  if (compiler !== undefined) mustCount.push('writes lost')
  // This seed has compacted logs, long cycles and a cut while opening: no further campaign is needed to meet them all.
  const options = { seed: 'gate-107', cycleCount: 6, mustCount }
  const { broken, missing } = await crashCycles(options, (line) => {
    lines.push(line)
  })
  expect(broken?.violation, lines.join('\n')).toBeUndefined()
  expect(missing).toEqual([])
})
