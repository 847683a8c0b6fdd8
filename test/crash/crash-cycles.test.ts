/** Runs two campaigns of six crash cycles on real files. `npm run crash` runs a thousand. */
import { expect, test } from 'vitest'
import { compiler } from './power-loss/compile.ts'
import { crashCycles } from './crash-cycles.ts'

const power = compiler === undefined ? 'kills (no C compiler, so no power loss)' : 'power losses'

test(`no acknowledged record is lost or changed by six ${power}`, async () => {
  const lines: string[] = []
  const mustCount = [
    'acknowledged',
    'kills while running',
    'kills while opening',
    'kills before a direct write',
    'compactions to less',
  ]
  if (compiler !== undefined) mustCount.push('writes lost')
  // This seed has compacted logs, long cycles and a kill during recovery, so one campaign covers all required events.
  const options = { seed: 'gate-107', cycleCount: 6, mustCount }
  const { failed, missing } = await crashCycles(options, (line) => {
    lines.push(line)
  })
  expect(failed?.violation, lines.join('\n')).toBeUndefined()
  expect(missing).toEqual([])
})

test.skipIf(compiler === undefined)(
  'logs stay correct through failed calls, wrong clocks and earlier copies',
  { tags: 'release' },
  async () => {
    // The cold copy comes first, because no copy is taken until a worker has used a restored hot one.
    const { failed, counts } = await crashCycles({ seed: 'faults-214227', cycleCount: 6 })
    expect(failed?.violation).toBeUndefined()
    expect([...counts.keys()]).toEqual(
      expect.arrayContaining([
        'failed syncs',
        'failed opens',
        'wrong clocks',
        'hot copies',
        'cold copies',
      ]),
    )
  },
)
