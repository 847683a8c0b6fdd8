/** Tests the controller runtime on an in-memory log: activation, commit ordering and loss of leadership. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type CreateTopicsRequest } from '../../../../src/protocol/core/api/cluster-admin.ts'
import { ControllerFixture } from './controller-fixture.ts'

function topic(name: string): CreateTopicsRequest {
  return {
    topics: [{ name, partitionCount: 1, replicationFactor: 1, configs: {} }],
    validateOnly: false,
  }
}

test('an inactive controller rejects requests with NOT_CONTROLLER', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(
    async () => {
      expect(fixture.controller.isActive()).toBe(false)
      expect(await fixture.request('delete-topics', { names: [] })).toMatchObject({
        ok: false,
        code: 'NOT_CONTROLLER',
      })
    },
    { isActive: false },
  )
})

test('only the first active controller writes the bootstrap records', async () => {
  const fixture = new ControllerFixture({ 'min.insync.replicas': 2 })
  await fixture.run(async () => {
    expect(fixture.metadata.current().features.get('metadata.version')).toBe(10)
    expect(fixture.metadata.current().configs.get('cluster/')).toEqual({
      'min.insync.replicas': '2',
    })
    fixture.log.loseLeadership()
    fixture.log.becomeLeader()
    await fixture.sleep(10)
    expect(fixture.controller.isActive()).toBe(true)
    expect(fixture.log.batches).toHaveLength(1)
  })
})

test('a broker is unfenced by its first heartbeat after it has applied its registration', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    expect(fixture.isFenced(1)).toBe(false)
  })
})

test('the controller keeps working after a voter change takes an offset in the log', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    fixture.log.changeVoters()
    expect(await fixture.request('create-topics', topic('t'))).toMatchObject({ ok: true })
    fixture.log.changeVoters()
    expect(await fixture.request('create-topics', topic('u'))).toMatchObject({ ok: true })
    expect(fixture.controller.isActive()).toBe(true)
    expect(fixture.metadata.current().topicIds.size).toBe(2)
  })
})

test('no response is sent before the commit', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    fixture.log.isHeld = true
    const responses: string[] = []
    const created = fixture
      .request('create-topics', topic('t'))
      .then(() => responses.push('created'))
    // A rejection that is based on an uncommitted record also waits for its commit.
    const rejected = fixture
      .request('create-topics', topic('t'))
      .then(() => responses.push('refused'))
    await fixture.sleep(50)
    expect(responses).toEqual([])
    fixture.log.isHeld = false
    fixture.log.commit()
    await Promise.all([created, rejected])
    expect(responses).toEqual(['created', 'refused'])
  })
})

test('losing leadership fails an uncommitted change with UNKNOWN_OUTCOME and discards its state', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    fixture.log.isHeld = true
    const created = fixture.request('create-topics', topic('t'))
    const repeated = fixture.request('create-topics', topic('t'))
    await fixture.sleep(5)
    fixture.log.isHeld = false
    fixture.log.loseLeadership()
    expect(await created).toMatchObject({ ok: false, code: 'UNKNOWN_OUTCOME' })
    expect(await repeated).toMatchObject({ ok: false, code: 'NOT_CONTROLLER' })
    fixture.log.becomeLeader()
    await fixture.sleep(10)
    const again = await fixture.request('create-topics', topic('t'))
    expect(again).toMatchObject({ ok: true, value: { topics: [{ name: 't', partitionCount: 1 }] } })
  })
})

test('a controller resigns if the outcome of its batch is unknown', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    fixture.log.isHeld = true
    const created = fixture.request('create-topics', topic('t'))
    fixture.log.fail()
    expect(await created).toMatchObject({ code: 'UNKNOWN_OUTCOME' })
    expect(fixture.controller.isActive()).toBe(false)
    await fixture.sleep(1)
    expect(fixture.log.leadership().isLeader).toBe(false)
  })
})

test('requests are throttled without effect while the log has no capacity', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    fixture.log.isFull = true
    const before = fixture.metadata.current().offset
    expect(await fixture.request('create-topics', topic('t'))).toMatchObject({ code: 'THROTTLED' })
    expect(fixture.metadata.current().offset).toBe(before)
  })
})

test('two concurrent requests do not create the same topic twice', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    await fixture.broker(1)
    const responses = await Promise.all([
      fixture.request('create-topics', topic('t')),
      fixture.request('create-topics', topic('t')),
    ])
    expect(responses[0]).toMatchObject({ value: { topics: [{ name: 't', partitionCount: 1 }] } })
    expect(responses[1]).toMatchObject({
      value: { topics: [{ error: { code: 'TOPIC_ALREADY_EXISTS' } }] },
    })
  })
})

test('a restarted broker leads again only in a higher epoch', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    const broker = await fixture.broker(1)
    await fixture.create('t', [1])
    expect(fixture.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 0 })
    broker.machine.kill()
    await broker.start()
    expect(fixture.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 2 })
  })
})

test('a controlled shutdown completes once the other brokers have applied it', async () => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    await fixture.broker(2)
    await fixture.create('t', [1, 2])
    expect(await one.heartbeat(true)).toMatchObject({ value: { mayShutdown: false } })
    expect(fixture.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    await fixture.sleep(150)
    expect(await one.heartbeat(true)).toMatchObject({
      value: { mayShutdown: true, isFenced: true },
    })
  })
})

test.each([
  { when: 'some time after it rejoins the ISR', busyRoundCount: 0 },
  { when: 'once the metadata log no longer grows quickly', busyRoundCount: 4 },
])('leadership returns to the preferred replica $when', async ({ busyRoundCount }) => {
  const fixture = new ControllerFixture()
  await fixture.run(async () => {
    const one = await fixture.broker(1)
    const two = await fixture.broker(2)
    await fixture.create('t', [1, 2])
    one.machine.kill()
    await one.start()
    expect(fixture.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    await fixture.sleep(5000)
    expect(fixture.partition('t').leader).toBe(2)
    const { brokers } = fixture.metadata.current()
    const { leaderEpoch, partitionEpoch } = fixture.partition('t')
    const members = [...brokers.values()].map(({ id, epoch }) => ({
      brokerId: id,
      brokerEpoch: epoch,
    }))
    const leader = members.find(({ brokerId }) => brokerId === nodeId(two.id))
    const topicId = fixture.metadata.current().topicIds.get('t')
    if (leader === undefined || topicId === undefined)
      throw new Error('the leader or the topic is missing')
    await fixture.request('alter-partition', {
      ...leader,
      partitions: [
        {
          topicId,
          partition: partitionIndex(0),
          leaderEpoch,
          partitionEpoch,
          newIsr: members,
          resigns: false,
        },
      ],
    })
    for (let round = 0; round < busyRoundCount; round++) {
      const wide = {
        name: `wide-${round}`,
        partitionCount: 1000,
        replicationFactor: 1,
        configs: {},
      }
      await fixture.request('create-topics', { topics: [wide], validateOnly: false })
      await fixture.sleep(500)
      expect(fixture.partition('t').leader).toBe(2)
    }
    await fixture.sleep(busyRoundCount === 0 ? 1100 : 2100)
    expect(fixture.partition('t')).toMatchObject({ leader: 1, leaderEpoch: leaderEpoch + 1 })
  })
})
