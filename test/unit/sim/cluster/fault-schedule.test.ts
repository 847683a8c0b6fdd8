/** Tests when the fault schedule considers injected bit rot to have been found. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { FaultSchedule } from '../../../sim/scenarios/cluster/fault-schedule.ts'

test('a node’s downtime does not count toward the time that its scrubber needs', async () => {
  let nowMs = 0
  let flipCount = 0
  const timers: (() => void)[] = []
  const disk = {
    filePaths: () => ['/data/segments/01.segment'],
    find: () => ({ type: 'file', inode: { size: 4096 } }),
    flipBit: () => (flipCount += 1),
  }
  const node = { node: undefined as object | undefined, incarnation: 1, machine: { disk } }
  const scheduler = { nowMs: () => nowMs, after: (_: number, run: () => void) => timers.push(run) }
  const cluster = { nodes: [node], scheduler, telemetry: { note: () => undefined } }
  const rot = { pauseMs: 100, scrubMs: 1000 }
  const shape = { directories: ['/data'], faultKinds: [], faultsMs: 0, rot }
  const faults = new FaultSchedule(cluster as never, shape as never, seededRandom('rot'))
  await faults.run(() => undefined)
  timers.shift()?.()
  expect(flipCount).toBe(1)

  nowMs = 60_000
  expect(faults.isScrubComplete()).toBe(false)
  node.node = {}
  expect(faults.isScrubComplete()).toBe(false)
  nowMs += 3001
  expect(faults.isScrubComplete()).toBe(true)
})
