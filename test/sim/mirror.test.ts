/** Runs fixed seeds of the `mirror` scenario, and tests its model of the source log. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runMirrorSeed } from './scenarios/mirror/run-mirror-seed.ts'
import { SourceLog } from './scenarios/mirror/source-log.ts'
import { expectSeeds } from './expect-seeds.ts'

test('under source and cluster faults, a mirror has each record once or has stopped', async () => {
  await expectSeeds(runMirrorSeed, { firstSeed: 1, seedCount: 3 }, { copied: 300 })
})

test('a history that the source lost keeps its compaction gaps', () => {
  const log = new SourceLog(1, () => undefined)
  log.write({ values: ['gone'], timestampMs: 1 }).isCompacted = true
  log.write({ values: ['lost'], timestampMs: 1 })
  log.elect(2, 1)
  expect(log.history).toMatchObject([{ isCompacted: false }])
  expect(log.lostHistories).toMatchObject([[{ isCompacted: true }, { isCompacted: false }]])
})

test('a mirror is checked only after its bit rot has been found and repaired', async () => {
  const { violations } = await runMirrorSeed({ seed: 179826682168257, host: openSimHost() })
  expect(violations).toEqual([])
})

test.each([
  ['a diverged log of the right length', 179852722530123],
  ['an empty log after a reassignment', 179852722530390],
])('a replica with %s is checked only after it has caught up', async (_, seed) => {
  const { violations } = await runMirrorSeed({ seed, host: openSimHost() })
  expect(violations).toEqual([])
})
