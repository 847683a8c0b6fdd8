import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runMirrorSeed } from '../../src/sim/mirror/run-mirror-seed.ts'
import { SourceLog } from '../../src/sim/mirror/source-log.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('copies of a source that misbehaves, on a cluster that fails, have its records once or have stopped', async () => {
  const verdict = await runSeeds(runMirrorSeed, { firstSeed: 1, seedCount: 3 }, openSimHost())
  expect(verdict.broken).toBeUndefined()
  expect(verdict.counts['copied']).toBeGreaterThan(300)
})

test('a history that the source has lost stays as its copies saw it, with its gaps', () => {
  const log = new SourceLog(1, () => undefined)
  log.write({ values: ['gone'], timestampMs: 1 }).isCompacted = true
  log.write({ values: ['lost'], timestampMs: 1 })
  log.elect(2, 1)
  expect(log.history).toMatchObject([{ isCompacted: false }])
  expect(log.lostHistories).toMatchObject([[{ isCompacted: true }, { isCompacted: false }]])
})

test('a copy is judged only when flipped bits in its records were found and mended', async () => {
  const { violations } = await runMirrorSeed({ seed: 179826682168257, host: openSimHost() })
  expect(violations).toEqual([])
})

test('the logs of a copy are read only when no node is about to close them', async () => {
  const { violations } = await runMirrorSeed({ seed: 179832960792905, host: openSimHost() })
  expect(violations).toEqual([])
})
