/** Tests when the controller fences unresponsive brokers: on crash evidence or after the session timeout. */
import { expect, test } from 'vitest'
import { Stage } from './stage.ts'

test('a killed broker is fenced on crash evidence, long before its session expires', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    const one = await stage.broker(1)
    await stage.broker(2)
    await stage.create('t', [1, 2])
    one.machine.kill()
    await stage.pause(700)
    expect(stage.isFenced(1)).toBe(true)
    expect(stage.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    expect(stage.isFenced(2)).toBe(false)
  })
})

test('a paused broker still accepts connections, so only the session timeout fences it', async () => {
  const stage = new Stage({ 'broker.session.timeout.ms': 3000 })
  await stage.play(async () => {
    const one = await stage.broker(1)
    one.machine.process()?.pause()
    await stage.pause(2800)
    expect(stage.isFenced(1)).toBe(false)
    await stage.pause(600)
    expect(stage.isFenced(1)).toBe(true)
    one.machine.process()?.resume()
    await stage.pause(150)
    expect(stage.isFenced(1)).toBe(false)
  })
})

test('an unreachable host is not crash evidence', async () => {
  const stage = new Stage({ 'broker.session.timeout.ms': 3000 })
  await stage.play(async () => {
    const one = await stage.broker(1)
    one.machine.kill()
    stage.network.powerOff('broker1')
    await stage.pause(2500)
    expect(stage.isFenced(1)).toBe(false)
    await stage.pause(1000)
    expect(stage.isFenced(1)).toBe(true)
  })
})

test('with crash evidence disabled, only the session timeout fences a broker', async () => {
  const stage = new Stage({
    'broker.session.timeout.ms': 3000,
    'controller.crash.evidence.enable': false,
  })
  await stage.play(async () => {
    const one = await stage.broker(1)
    one.machine.kill()
    await stage.pause(2500)
    expect(stage.isFenced(1)).toBe(false)
    await stage.pause(1000)
    expect(stage.isFenced(1)).toBe(true)
  })
})

test('a new controller probes each broker that does not send heartbeats', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    const one = await stage.broker(1)
    stage.log.lose()
    one.machine.kill()
    await stage.pause(2000)
    expect(stage.isFenced(1)).toBe(false)
    stage.log.lead()
    await stage.pause(700)
    expect(stage.isFenced(1)).toBe(true)
  })
})

test('a controller that was paused itself does not fence the brokers', async () => {
  const stage = new Stage({ 'broker.session.timeout.ms': 3000 })
  await stage.play(async () => {
    const one = await stage.broker(1)
    const controller = stage.machine.process()
    const broker = one.machine.process()
    stage.sim.after(100, () => {
      controller?.pause()
      broker?.pause()
    })
    stage.sim.after(10_100, () => controller?.resume())
    stage.sim.after(10_150, () => broker?.resume())
    await new Promise<void>((resolve) => {
      stage.sim.after(10_300, resolve)
    })
    expect(stage.log.batches.flat().some((record) => 'isFenced' in record && record.isFenced)).toBe(
      false,
    )
  })
})
