import { expect, test } from 'vitest'
import { AdaptiveTimeouts } from '../../../../../src/cluster/raft/core/adaptive-timeouts.ts'

const times = {
  fetchTimeoutMs: 1000,
  electionTimeoutMs: 500,
  fetchWaitMsMax: 250,
  retryMs: 20,
  fetchBytesMax: 1024,
}

test.each([
  [0, 1000],
  [25_000, 1000],
  [60_000, 2400],
  [1_000_000, 4000],
])(
  'with %i partitions, the fetch timeout is %i ms while the leader is new',
  (count, fetchTimeoutMs) => {
    const timeouts = new AdaptiveTimeouts(times)
    timeouts.notePartitionCount(count)
    expect(timeouts.times()).toEqual({ ...times, fetchTimeoutMs })
    timeouts.backOff()
    expect(timeouts.times().fetchTimeoutMs).toBe(Math.max(2000, fetchTimeoutMs))
    timeouts.noteStableFor(60_000)
    expect(timeouts.times()).toEqual(times)
    timeouts.noteStableFor(0)
    expect(timeouts.times()).toEqual({ ...times, fetchTimeoutMs })
  },
)
