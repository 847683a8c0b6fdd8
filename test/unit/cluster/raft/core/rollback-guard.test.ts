import { expect, test } from 'vitest'
import { type DirectoryId, epoch, offset } from '../../../../../src/base/id.ts'
import { RollbackGuard } from '../../../../../src/cluster/raft/core/rollback-guard.ts'

test('two empty logs of three wait for the third voter, because one may be a copy from before the first election', () => {
  const guard = new RollbackGuard('a' as DirectoryId, undefined, {
    waitMs: 5000,
    knownEnd: undefined,
  })
  const round = (ids: readonly string[]) => ({
    grants: ids.map((id) => ({ directoryId: id as DirectoryId, unverifiedGeneration: 0 })),
    majorityCount: 2,
    voterCount: 3,
    awaitedCount: 3 - ids.length,
    log: { epoch: epoch(0), endOffset: offset(0) },
  })
  expect(guard.decide(round(['a', 'b', 'c']), 0)).toBe('proceed')
  const verdicts = [0, 4999, 5000].map((nowMs) => guard.decide(round(['a', 'b']), nowMs))
  expect(verdicts).toEqual(['wait', 'wait', 'unconfirmed'])
})
