/**
 * Tests that a group member holds a timer, and so keeps the process alive, only while a caller waits for the
 * coordinator.
 */
import { expect, test } from 'vitest'
import { Membership, type MemberProtocol } from '../../../../src/client/group/membership.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'

const protocol: MemberProtocol = {
  ownedText: () => '',
  heartbeat: async () => new Promise(() => undefined),
  lost: () => undefined,
}

// Found by container seed 22845.1.
test('waiting for the coordinator keeps the process alive, but only until the wait ends', async () => {
  const scheduler = new SimScheduler({ seed: 1, host: openSimHost() })
  const { ports } = new SimMachine(scheduler, 'client').start()
  let timerCount = 0
  const clock: Clock = {
    nowMs: () => 0,
    wallMs: () => 0,
    background: ports.clock,
    after: () => {
      timerCount += 1
      return {
        cancel: () => {
          timerCount -= 1
        },
      }
    },
  }
  const member = new Membership(
    { ports: { ...ports, clock } } as unknown as ConstructorParameters<typeof Membership>[0],
    protocol,
    { groupId: 'g', instanceId: undefined },
  )
  const end = new AbortController()
  const confirmed = member.confirm(end.signal)
  expect(timerCount).toBe(1)
  end.abort()
  await confirmed.catch(() => undefined)
  expect(timerCount).toBe(0)
})
