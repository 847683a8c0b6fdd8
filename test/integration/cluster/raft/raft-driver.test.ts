/** Tests the quorum driver on a simulated cluster: elections, failover, power loss and disk faults. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { present } from '../../../../src/base/assert.ts'
import { epoch } from '../../../../src/base/id.ts'
import { QuorumFixture } from './quorum-fixture.ts'

test('three voters elect a leader, and its proposals commit on every node', async () => {
  const fixture = new QuorumFixture({ voters: 3, observers: 1 })
  await fixture.run(async () => {
    await fixture.elected()
    const first = fixture.propose('a')
    const second = fixture.propose('b')
    expect(second?.baseOffset).toBe((first?.baseOffset ?? 0) + 1)
    expect(await first?.committed).toBe(true)
    expect(await second?.committed).toBe(true)
    expect(await fixture.converged()).toEqual(['a', 'b'])
  })
})

test('a sole voter commits on its own', async () => {
  const fixture = new QuorumFixture({ voters: 1 })
  await fixture.run(async () => {
    await fixture.elected()
    expect(await fixture.propose('alone')?.committed).toBe(true)
    expect(await fixture.converged()).toEqual(['alone'])
  })
})

test('a killed leader is replaced in under a second', async () => {
  const pauses: number[] = []
  for (let seed = 1; seed <= 10; seed++) {
    const fixture = new QuorumFixture({ voters: 3, observers: 1, seed })
    await fixture.run(async () => {
      const former = await fixture.elected()
      expect(await fixture.propose('before')?.committed).toBe(true)
      await fixture.sleep(2000)
      fixture.stop(former)
      pauses.push(await fixture.until(() => fixture.active() !== undefined))
      expect(await fixture.propose('after')?.committed).toBe(true)
      await fixture.start(former)
      expect(await fixture.converged()).toEqual(['before', 'after'])
    })
  }
  expect(Math.max(...pauses)).toBeLessThan(1000)
})

test('an observer finds the next leader even if its only bootstrap server is down', async () => {
  const fixture = new QuorumFixture({ voters: 3, observers: 1, bootstrap: [1] })
  await fixture.run(async () => {
    while ((await fixture.elected()).id !== 1) await fixture.active()?.quorum?.resign()
    expect(await fixture.propose('before')?.committed).toBe(true)
    await fixture.converged()
    fixture.stop(await fixture.elected())
    await fixture.elected()
    expect(await fixture.propose('after')?.committed).toBe(true)
    expect(await fixture.converged()).toEqual(['before', 'after'])
  })
})

test('committed records survive a power loss on all nodes', async () => {
  const fixture = new QuorumFixture({ voters: 3, observers: 1 })
  await fixture.run(async () => {
    await fixture.elected()
    const proposed = ['a', 'b', 'c'].map((text) => fixture.propose(text))
    const outcomes = proposed.map(async (one) => one?.committed)
    expect(await Promise.all(outcomes)).toEqual([true, true, true])
    for (const node of fixture.nodes) fixture.stop(node, 'power-loss')
    for (const node of fixture.nodes) await fixture.start(node)
    await fixture.elected()
    expect(await fixture.converged()).toEqual(['a', 'b', 'c'])
  })
})

test('a leader that resigns is replaced immediately', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const former = await fixture.elected()
    await fixture.sleep(1000)
    const resigned = former.quorum?.resign()
    expect(former.quorum?.leadership().isLeader).toBe(false)
    const pauseMs = await fixture.until(() => fixture.active() !== undefined)
    await resigned
    expect(pauseMs).toBeLessThan(300)
    expect(fixture.active()).not.toBe(former)
  })
})

test('a proposal for another epoch or on a non-leader is rejected', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const leader = await fixture.elected()
    const records = [utf8('x')]
    expect(leader.quorum?.propose({ epoch: epoch(77), records })).toBeUndefined()
    const other = fixture.nodes.find((node) => node !== leader)
    const now = present(leader.quorum, 'the leader').leadership().epoch
    expect(other?.quorum?.propose({ epoch: now, records })).toBeUndefined()
  })
})

test('a partitioned leader resigns, and its uncommitted proposals have an unknown outcome', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const leader = await fixture.elected()
    for (const other of fixture.nodes) {
      if (other === leader) continue
      fixture.network.links.cut(leader.machine.name, other.machine.name)
      fixture.network.links.cut(other.machine.name, leader.machine.name)
    }
    const lost = fixture.propose('lost')
    expect(await lost?.committed).toBe(false)
    expect(leader.quorum?.leadership().isLeader).toBe(false)
    await fixture.until(() => fixture.active() !== undefined)
    expect(await fixture.propose('kept')?.committed).toBe(true)
    fixture.network.links.healAll()
    expect(await fixture.converged()).toEqual(['kept'])
  })
})

test('a node whose storage fails stops and reports it, and the others continue', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const leader = await fixture.elected()
    await fixture.sleep(1000)
    leader.machine.disk.faults.inject({
      on: 'write',
      code: 'io',
      afterCount: 0,
      isPersistent: true,
    })
    leader.machine.disk.faults.inject({ on: 'sync', code: 'io', afterCount: 0, isPersistent: true })
    expect(await fixture.propose('unknown')?.committed).toBe(false)
    await fixture.until(() => leader.failure !== undefined)
    expect(leader.quorum?.leadership().isLeader).toBe(false)
    const others = fixture.nodes.filter((node) => node !== leader)
    const pauseMs = await fixture.until(() =>
      others.some((node) => node.quorum?.activeSince() !== undefined),
    )
    expect(pauseMs).toBeLessThan(1000)
    expect(await fixture.propose('after')?.committed).toBe(true)
  })
})

test('a node whose disk was full rejoins with all committed records once space is free', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const leader = await fixture.elected()
    await fixture.sleep(1000)
    expect(await fixture.propose('before')?.committed).toBe(true)
    leader.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    expect(await fixture.propose('unknown')?.committed).toBe(false)
    await fixture.until(() => fixture.active() !== undefined)
    expect(await fixture.propose('meanwhile')?.committed).toBe(true)
    await fixture.until(() => leader.quorum?.failure() === undefined)
    expect(leader.failure).toBeUndefined()
    const committed = await fixture.converged()
    expect(committed.filter((text) => text !== 'unknown')).toEqual(['before', 'meanwhile'])
  })
})

test('a sole voter whose disk was full leads again once space is free', async () => {
  const fixture = new QuorumFixture({ voters: 1 })
  await fixture.run(async () => {
    const only = await fixture.elected()
    expect(await fixture.propose('before')?.committed).toBe(true)
    only.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    expect(await fixture.propose('unknown')?.committed).toBe(false)
    await fixture.until(() => fixture.active() !== undefined)
    expect(await fixture.propose('after')?.committed).toBe(true)
    const committed = await fixture.converged()
    expect(committed.filter((text) => text !== 'unknown')).toEqual(['before', 'after'])
  })
})

test('a read error while recovering from a full disk ends in leadership or a reported failure', async () => {
  for (let readCount = 0; readCount < 40; readCount++) {
    const fixture = new QuorumFixture({ voters: 1 })
    await fixture.run(async () => {
      const only = await fixture.elected()
      const { faults } = only.machine.disk
      faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
      faults.inject({ on: 'read', code: 'io', afterCount: readCount })
      expect(await fixture.propose('unknown')?.committed).toBe(false)
      await fixture.until(() => fixture.active() !== undefined || only.failure !== undefined)
    })
  }
})

test('an idle quorum sends only one fetch per follower per wait interval', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    await fixture.elected()
    await fixture.sleep(2000)
    const before = fixture.sim.eventCount()
    const fetchesBefore = fixture.served.get('quorum-fetch') ?? 0
    await fixture.sleep(30_000)
    const fetches = (fixture.served.get('quorum-fetch') ?? 0) - fetchesBefore
    expect(fetches).toBeGreaterThan(90)
    expect(fetches).toBeLessThanOrEqual(120)
    expect(fixture.sim.eventCount() - before).toBeLessThan(3000)
  })
})

test('only the leader serves DescribeQuorum', async () => {
  const fixture = new QuorumFixture({ voters: 3, observers: 1 })
  await fixture.run(async () => {
    const leader = await fixture.elected()
    await fixture.sleep(1000)
    const described = await leader.quorum?.handle('describe-quorum', {})
    expect(described).toMatchObject({ ok: true, value: { leaderId: leader.id } })
    if (described?.ok !== true) return
    expect(described.value.voters.map((voter) => voter.logEndOffset)).toEqual([2, 2, 2])
    expect(described.value.voters.map((voter) => voter.endpoint?.listener)).toEqual(
      Array.from({ length: 3 }, () => 'CONTROLLER'),
    )
    expect(described.value.observers).toHaveLength(1)
    const other = fixture.nodes.find((node) => node !== leader)
    expect(await other?.quorum?.handle('describe-quorum', {})).toMatchObject({
      ok: false,
      code: 'NOT_CONTROLLER',
    })
  })
})
