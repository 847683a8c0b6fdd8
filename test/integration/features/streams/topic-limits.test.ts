import { expect, test } from 'vitest'
import { fetchLimits } from '../../../../src/features/streams/client/plan/topic-limits.ts'

test.each([
  ['CreateTime', 1000],
  ['LogAppendTime', Infinity],
])('with %s, the timestamp limit in both directions is %d ms', async (type, limitMs) => {
  const entries = Object.entries({
    'message.timestamp.type': type,
    'message.timestamp.after.max.ms': '1000',
    'message.timestamp.before.max.ms': '1000',
  }).map(([key, value]) => ({ key, value, source: 'topic' as const, isReadOnly: false, doc: '' }))
  const limits = await fetchLimits('out', { describeConfig: async () => Promise.resolve(entries) })
  expect(limits).toMatchObject({ aheadMsMax: limitMs, behindMsMax: limitMs })
})
