/** Tests `Pacer`, which sends records at a steady rate and holds them back until each planned kill has happened. */
import { expect, test } from 'vitest'
import { Pacer } from '../../../scripts/failover-demo/pacer.ts'

const newPace = (): Pacer => new Pacer({ recordCount: 1000, recordsPerSecond: 100, nowMs: 50 })

test('records are sent at a steady rate, and wait for a kill that is late', () => {
  const pace = newPace()
  expect([50, 1050, 1055, 1060].map((nowMs) => pace.due(nowMs))).toEqual([0, 100, 100, 101])
  expect(pace.due(60_000)).toBe(400)
  pace.killed()
  expect([61_000, 61_010].map((nowMs) => pace.due(nowMs))).toEqual([500, 501])
  expect(pace.due(120_000)).toBe(800)
  pace.killed()
  expect(pace.due(121_000)).toBe(900)
  expect(pace.due(180_000)).toBe(1000)
})

test('the workload still finishes when the kills fail', () => {
  const pace = newPace()
  pace.endKills()
  expect(pace.due(60_000)).toBe(1000)
})
