/** The limits on the watches that a broker keeps between the fetches of its consumers. */
import { expect, test } from 'vitest'
import { type FetchWatch } from '../../../../src/log/broker/handlers/fetch-watch.ts'
import { KeptWatches } from '../../../../src/log/broker/handlers/kept-watches.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { TimerWheel } from '../../../../src/runtime/timer-wheel.ts'

test('kept watches have at most 50,000 partitions, and are closed when their consumers stay away', () => {
  let nowMs = 0
  let fire = (): void => undefined
  const after: Clock['after'] = (_, work) => {
    fire = work
    return { cancel: () => undefined }
  }
  const clock = { nowMs: () => nowMs, wallMs: () => 0, after }
  const kept = new KeptWatches(clock, new TimerWheel({ clock, slotMs: 10 }))
  let openCount = 0
  const open = (): FetchWatch => {
    openCount += 1
    const close = (): number => (openCount -= 1)
    return { partitionCount: 10_000, canSkip: true, adopt: () => true, close } as never
  }
  for (let round = 0; round < 3; round++) {
    for (let peer = 0; peer < 8; peer++) kept.keep(`${peer}`, open())
    expect(openCount).toBe(5)
    kept.take('0', {} as never)?.close()
    for (const peer of ['1', '8']) kept.keep(peer, open())
    expect(openCount).toBe(5)
    nowMs += 5000
    fire()
    expect(openCount).toBe(0)
  }
})
