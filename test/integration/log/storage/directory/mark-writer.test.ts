/** Tests when the commit mark is written, and what its callers learn of a failure. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { StorageFault } from '../../../../../src/ports/fault.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { MarkWriter } from '../../../../../src/log/storage/directory/mark-writer.ts'
import { TwoSlotFile } from '../../../../../src/log/storage/directory/two-slot-file.ts'
import { WriteGuard } from '../../../../../src/log/storage/directory/write-guard.ts'
import { SimMachine } from '../../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../../../../src/testkit/sim/runtime/sim-scheduler.ts'

async function setUp(sim: SimScheduler) {
  const { clock, files } = new SimMachine(sim, 'node').start().ports
  await files.makeDirectory('/data')
  const file = await TwoSlotFile.create(files, '/data/mark')
  const guard = new WriteGuard('/data', { level: () => 'roomy' })
  const state = { value: 0 }
  const encoded: number[] = []
  const encode = (value: number): Uint8Array => {
    encoded.push(value)
    return Uint8Array.of(value)
  }
  const writer = new MarkWriter(0, { file, clock, guard, encode, state: () => state.value })
  const change = (): void => {
    state.value += 1
    writer.writeSoon()
  }
  return { clock, file, guard, writer, encoded, change }
}

test('changes share a background write, and none is written after the writer has stopped', async () => {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  await sim.run(async () => {
    const { clock, file, writer, encoded, change } = await setUp(sim)
    const stop = new AbortController()
    const running = writer.run(stop.signal)
    for (let index = 0; index < 5; index++) change()
    await sleep(clock, 1000)
    expect([encoded, writer.written, file.load()?.[0]]).toEqual([[5], 5, 5])
    change()
    stop.abort()
    await running
    await sleep(clock, 1000)
    expect(encoded).toEqual([5])
  })
})

test('a request that arrives during a write waits for the next one, and a later change is not forgotten', async () => {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  await sim.run(async () => {
    const { clock, writer, encoded, change } = await setUp(sim)
    const stop = new AbortController()
    const running = writer.run(stop.signal)
    change()
    const first = writer.write('one')
    change()
    await Promise.all([first, writer.write('one'), writer.write('both')])
    expect([encoded, writer.written]).toEqual([[1, 2], 2])
    await sleep(clock, 1000)
    const third = writer.write('one')
    change()
    await third
    await sleep(clock, 1000)
    expect(writer.written).toBe(3)
    stop.abort()
    await running
  })
})

test('a failed write fails the directory and every later request', async () => {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  await sim.run(async () => {
    const { file, guard, writer, encoded, change } = await setUp(sim)
    await file.close()
    change()
    await expect(writer.write('one')).rejects.toThrow(StorageFault)
    await expect(writer.write('one')).rejects.toBe(guard.failure())
    expect([encoded, writer.written]).toEqual([[1], 0])
  })
})
