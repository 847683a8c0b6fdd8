/** Tests when the controller fences unresponsive brokers: on crash evidence or after the session timeout. */
import { expect, test } from 'vitest'
import { ControllerFixture } from './controller-fixture.ts'

test('a killed broker is fenced on crash evidence, long before its session expires', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    await fixture.broker(2)
    await fixture.create('t', [1, 2])
    one.machine.kill()
    await fixture.sleep(700)
    expect(fixture.isFenced(1)).toBe(true)
    expect(fixture.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    expect(fixture.isFenced(2)).toBe(false)
  })
})

test('a paused broker still accepts connections, so only the session timeout fences it', async () => {
  const fixture = new ControllerFixture({ 'broker.session.timeout.ms': 3000 })
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    one.machine.process()?.pause()
    await fixture.sleep(2800)
    expect(fixture.isFenced(1)).toBe(false)
    await fixture.sleep(600)
    expect(fixture.isFenced(1)).toBe(true)
    one.machine.process()?.resume()
    await fixture.sleep(150)
    expect(fixture.isFenced(1)).toBe(false)
  })
})

test('an unreachable host is not crash evidence', async () => {
  const fixture = new ControllerFixture({ 'broker.session.timeout.ms': 3000 })
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    one.machine.kill()
    fixture.network.powerOff('broker1')
    await fixture.sleep(2500)
    expect(fixture.isFenced(1)).toBe(false)
    await fixture.sleep(1000)
    expect(fixture.isFenced(1)).toBe(true)
  })
})

test('with crash evidence disabled, only the session timeout fences a broker', async () => {
  const fixture = new ControllerFixture({
    'broker.session.timeout.ms': 3000,
    'controller.crash.evidence.enable': false,
  })
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    one.machine.kill()
    await fixture.sleep(2500)
    expect(fixture.isFenced(1)).toBe(false)
    await fixture.sleep(1000)
    expect(fixture.isFenced(1)).toBe(true)
  })
})

test('a new controller probes each broker that does not send heartbeats', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    fixture.log.loseLeadership()
    one.machine.kill()
    await fixture.sleep(2000)
    expect(fixture.isFenced(1)).toBe(false)
    fixture.log.becomeLeader()
    await fixture.sleep(700)
    expect(fixture.isFenced(1)).toBe(true)
  })
})

test('a controller that was paused itself does not fence the brokers', async () => {
  const fixture = new ControllerFixture({ 'broker.session.timeout.ms': 3000 })
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    const controller = fixture.machine.process()
    const broker = one.machine.process()
    fixture.sim.after(100, () => {
      controller?.pause()
      broker?.pause()
    })
    fixture.sim.after(10_100, () => controller?.resume())
    fixture.sim.after(10_150, () => broker?.resume())
    await new Promise<void>((resolve) => {
      fixture.sim.after(10_300, resolve)
    })
    expect(
      fixture.log.batches.flat().some((record) => 'isFenced' in record && record.isFenced),
    ).toBe(false)
  })
})
