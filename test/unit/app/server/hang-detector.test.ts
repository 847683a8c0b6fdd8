/** Tests how `HangDetector` classifies a broker process by the time since its last heartbeat. */
import { expect, test } from 'vitest'
import { HangDetector, heartbeatMs } from '../../../../src/app/server/hang-detector.ts'

function livenessAfter(silentMs: number, detector: HangDetector): string {
  for (let ms = 0; ms < silentMs; ms += heartbeatMs) detector.tick()
  return detector.liveness()
}

test.each([
  [true, 9500, 'responsive'],
  [true, 10_000, 'unresponsive'],
  [true, 29_500, 'unresponsive'],
  [true, 30_000, 'hung'],
  [false, 299_500, 'responsive'],
  [false, 300_000, 'hung'],
])('a broker (started: %s) that is silent for %d ms is %s', (hasStarted, silentMs, liveness) => {
  const detector = new HangDetector(30_000)
  detector.onMessage(hasStarted)
  expect(livenessAfter(silentMs, detector)).toBe(liveness)
})

test('a busy broker that reports every few seconds stays responsive, and a late one recovers', () => {
  const detector = new HangDetector(30_000)
  detector.onMessage(true)
  for (let turn = 0; turn < 100; turn++) {
    expect(livenessAfter(8000, detector)).toBe('responsive')
    detector.onMessage(false)
  }
  expect(livenessAfter(20_000, detector)).toBe('unresponsive')
  detector.onMessage(false)
  expect(detector.liveness()).toBe('responsive')
})
