import { expect, test } from 'vitest'
import { LinkState, linkSampleMs } from '../../../../src/client/core/link-state.ts'

test.each([5000, 13_000])('a silent peer is dead within %i ms of its last byte', (limitMs) => {
  const link = new LinkState(limitMs)
  link.sample(17, 0, false)
  let sampleCount = 2
  while (link.sample(0, 0, false) !== 'dead') sampleCount += 1
  expect(sampleCount * linkSampleMs).toBe(limitMs)
})

test('pings keep a connection alive, but extend no timeout', () => {
  const link = new LinkState(13_000)
  for (let ms = 0; ms < 3_600_000; ms += linkSampleMs)
    if (link.sample(ms % 7750 === 0 || ms % 30_000 === 0 ? 17 : 0, 0, false) !== 'normal')
      expect.fail(`not normal after ${ms} ms`)
  expect(link.sinceSlowMs).toBe(Infinity)
})

test('fetches have their full size again once responses are prompt', () => {
  const link = new LinkState(5000)
  for (let count = 0; count < 8; count++) link.sample(50 * linkSampleMs, 0, false)
  expect(link.responseBytesMax).toBe(150_000)
  for (let count = 0; count < 20; count++) {
    link.onResponse()
    link.sample(1e6, 0, false)
  }
  expect(link.responseBytesMax).toBe(Infinity)
})
