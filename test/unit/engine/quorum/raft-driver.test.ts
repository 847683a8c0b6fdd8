/** Tests the quorum driver on a simulated cluster: elections, failover, power loss and disk faults. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { present } from '../../../../src/base/assert.ts'
import { epoch } from '../../../../src/base/id.ts'
import { QuorumStage } from './quorum-stage.ts'

test('three voters elect a leader, and its proposals commit on every node', async () => {
  const stage = new QuorumStage({ voters: 3, observers: 1 })
  await stage.play(async () => {
    await stage.elected()
    const first = stage.propose('a')
    const second = stage.propose('b')
    expect(second?.baseOffset).toBe((first?.baseOffset ?? 0) + 1)
    expect(await first?.committed).toBe(true)
    expect(await second?.committed).toBe(true)
    expect(await stage.agreed()).toEqual(['a', 'b'])
  })
})

test('a sole voter commits on its own', async () => {
  const stage = new QuorumStage({ voters: 1 })
  await stage.play(async () => {
    await stage.elected()
    expect(await stage.propose('alone')?.committed).toBe(true)
    expect(await stage.agreed()).toEqual(['alone'])
  })
})

test('a killed leader is replaced in under a second', async () => {
  const pauses: number[] = []
  for (let seed = 1; seed <= 10; seed++) {
    const stage = new QuorumStage({ voters: 3, observers: 1, seed })
    await stage.play(async () => {
      const former = await stage.elected()
      expect(await stage.propose('before')?.committed).toBe(true)
      await stage.pass(2000)
      stage.stop(former)
      pauses.push(await stage.until(() => stage.active() !== undefined))
      expect(await stage.propose('after')?.committed).toBe(true)
      await stage.start(former)
      expect(await stage.agreed()).toEqual(['before', 'after'])
    })
  }
  expect(Math.max(...pauses)).toBeLessThan(1000)
})

test('an observer finds the next leader even if its only bootstrap server is down', async () => {
  const stage = new QuorumStage({ voters: 3, observers: 1, bootstrap: [1] })
  await stage.play(async () => {
    while ((await stage.elected()).id !== 1) await stage.active()?.quorum?.resign()
    expect(await stage.propose('before')?.committed).toBe(true)
    await stage.agreed()
    stage.stop(await stage.elected())
    await stage.elected()
    expect(await stage.propose('after')?.committed).toBe(true)
    expect(await stage.agreed()).toEqual(['before', 'after'])
  })
})

test('committed records survive a power loss on all nodes', async () => {
  const stage = new QuorumStage({ voters: 3, observers: 1 })
  await stage.play(async () => {
    await stage.elected()
    const proposed = ['a', 'b', 'c'].map((text) => stage.propose(text))
    const fates = proposed.map(async (one) => one?.committed)
    expect(await Promise.all(fates)).toEqual([true, true, true])
    for (const node of stage.nodes) stage.stop(node, 'power-loss')
    for (const node of stage.nodes) await stage.start(node)
    await stage.elected()
    expect(await stage.agreed()).toEqual(['a', 'b', 'c'])
  })
})

test('a leader that resigns is replaced immediately', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const former = await stage.elected()
    await stage.pass(1000)
    const resigned = former.quorum?.resign()
    expect(former.quorum?.leadership().isLeader).toBe(false)
    const pauseMs = await stage.until(() => stage.active() !== undefined)
    await resigned
    expect(pauseMs).toBeLessThan(300)
    expect(stage.active()).not.toBe(former)
  })
})

test('a proposal for another epoch or on a non-leader is rejected', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const leader = await stage.elected()
    const records = [utf8('x')]
    expect(leader.quorum?.propose({ epoch: epoch(77), records })).toBeUndefined()
    const other = stage.nodes.find((node) => node !== leader)
    const now = present(leader.quorum, 'the leader').leadership().epoch
    expect(other?.quorum?.propose({ epoch: now, records })).toBeUndefined()
  })
})

test('a partitioned leader resigns, and its uncommitted proposals have an unknown outcome', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const leader = await stage.elected()
    for (const other of stage.nodes) {
      if (other === leader) continue
      stage.network.links.cut(leader.machine.name, other.machine.name)
      stage.network.links.cut(other.machine.name, leader.machine.name)
    }
    const lost = stage.propose('lost')
    expect(await lost?.committed).toBe(false)
    expect(leader.quorum?.leadership().isLeader).toBe(false)
    await stage.until(() => stage.active() !== undefined)
    expect(await stage.propose('kept')?.committed).toBe(true)
    stage.network.links.healAll()
    expect(await stage.agreed()).toEqual(['kept'])
  })
})

test('a node whose storage fails stops and reports it, and the others continue', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const leader = await stage.elected()
    await stage.pass(1000)
    leader.machine.disk.faults.inject({
      on: 'write',
      code: 'io',
      afterCount: 0,
      isPersistent: true,
    })
    leader.machine.disk.faults.inject({ on: 'sync', code: 'io', afterCount: 0, isPersistent: true })
    expect(await stage.propose('unknown')?.committed).toBe(false)
    await stage.until(() => leader.failure !== undefined)
    expect(leader.quorum?.leadership().isLeader).toBe(false)
    const others = stage.nodes.filter((node) => node !== leader)
    const pauseMs = await stage.until(() =>
      others.some((node) => node.quorum?.activeSince() !== undefined),
    )
    expect(pauseMs).toBeLessThan(1000)
    expect(await stage.propose('after')?.committed).toBe(true)
  })
})

test('a node whose disk was full rejoins with all committed records once space is free', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const leader = await stage.elected()
    await stage.pass(1000)
    expect(await stage.propose('before')?.committed).toBe(true)
    leader.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    expect(await stage.propose('unknown')?.committed).toBe(false)
    await stage.until(() => stage.active() !== undefined)
    expect(await stage.propose('meanwhile')?.committed).toBe(true)
    await stage.until(() => leader.quorum?.failure() === undefined)
    expect(leader.failure).toBeUndefined()
    const committed = await stage.agreed()
    expect(committed.filter((text) => text !== 'unknown')).toEqual(['before', 'meanwhile'])
  })
})

test('a sole voter whose disk was full leads again once space is free', async () => {
  const stage = new QuorumStage({ voters: 1 })
  await stage.play(async () => {
    const only = await stage.elected()
    expect(await stage.propose('before')?.committed).toBe(true)
    only.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    expect(await stage.propose('unknown')?.committed).toBe(false)
    await stage.until(() => stage.active() !== undefined)
    expect(await stage.propose('after')?.committed).toBe(true)
    const committed = await stage.agreed()
    expect(committed.filter((text) => text !== 'unknown')).toEqual(['before', 'after'])
  })
})

test('a read error while recovering from a full disk ends in leadership or a reported failure', async () => {
  for (let readCount = 0; readCount < 40; readCount++) {
    const stage = new QuorumStage({ voters: 1 })
    await stage.play(async () => {
      const only = await stage.elected()
      const { faults } = only.machine.disk
      faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
      faults.inject({ on: 'read', code: 'io', afterCount: readCount })
      expect(await stage.propose('unknown')?.committed).toBe(false)
      await stage.until(() => stage.active() !== undefined || only.failure !== undefined)
    })
  }
})

test('an idle quorum sends only one fetch per follower per wait interval', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    await stage.elected()
    await stage.pass(2000)
    const before = stage.sim.eventCount()
    const fetchesBefore = stage.served.get('quorum-fetch') ?? 0
    await stage.pass(30_000)
    const fetches = (stage.served.get('quorum-fetch') ?? 0) - fetchesBefore
    expect(fetches).toBeGreaterThan(90)
    expect(fetches).toBeLessThanOrEqual(120)
    expect(stage.sim.eventCount() - before).toBeLessThan(3000)
  })
})

test('only the leader serves DescribeQuorum', async () => {
  const stage = new QuorumStage({ voters: 3, observers: 1 })
  await stage.play(async () => {
    const leader = await stage.elected()
    await stage.pass(1000)
    const described = await leader.quorum?.handle('describe-quorum', {})
    expect(described).toMatchObject({ ok: true, value: { leaderId: leader.id } })
    if (described?.ok !== true) return
    expect(described.value.voters.map((voter) => voter.logEndOffset)).toEqual([2, 2, 2])
    expect(described.value.voters.map((voter) => voter.endpoint?.listener)).toEqual(
      Array.from({ length: 3 }, () => 'CONTROLLER'),
    )
    expect(described.value.observers).toHaveLength(1)
    const other = stage.nodes.find((node) => node !== leader)
    expect(await other?.quorum?.handle('describe-quorum', {})).toMatchObject({
      ok: false,
      code: 'NOT_CONTROLLER',
    })
  })
})
