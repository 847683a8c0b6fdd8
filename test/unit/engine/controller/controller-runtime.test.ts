/** Tests the controller runtime on an in-memory log: activation, commit ordering and loss of leadership. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type CreateTopicsRequest } from '../../../../src/core/api/cluster-admin.ts'
import { Stage } from './stage.ts'

function topic(name: string): CreateTopicsRequest {
  return {
    topics: [{ name, partitionCount: 1, replicationFactor: 1, configs: {} }],
    validateOnly: false,
  }
}

test('an inactive controller rejects requests with NOT_CONTROLLER', async () => {
  const stage = new Stage()
  await stage.play(
    async () => {
      expect(stage.controller.isActive()).toBe(false)
      expect(await stage.request('delete-topics', { names: [] })).toMatchObject({
        ok: false,
        code: 'NOT_CONTROLLER',
      })
    },
    { isActive: false },
  )
})

test('only the first active controller writes the bootstrap records', async () => {
  const stage = new Stage({ 'min.insync.replicas': 2 })
  await stage.play(async () => {
    expect(stage.metadata.current().features.get('metadata.version')).toBe(4)
    expect(stage.metadata.current().configs.get('cluster/')).toEqual({ 'min.insync.replicas': '2' })
    stage.log.lose()
    stage.log.lead()
    await stage.pause(10)
    expect(stage.controller.isActive()).toBe(true)
    expect(stage.log.batches).toHaveLength(1)
  })
})

test('a broker is unfenced by its first heartbeat after it has applied its registration', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    expect(stage.isFenced(1)).toBe(false)
  })
})

test('the controller keeps working after a voter change takes an offset in the log', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    stage.log.changeVoters()
    expect(await stage.request('create-topics', topic('t'))).toMatchObject({ ok: true })
    stage.log.changeVoters()
    expect(await stage.request('create-topics', topic('u'))).toMatchObject({ ok: true })
    expect(stage.controller.isActive()).toBe(true)
    expect(stage.metadata.current().topicIds.size).toBe(2)
  })
})

test('no response is sent before the commit', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    stage.log.isHeld = true
    const responses: string[] = []
    const created = stage.request('create-topics', topic('t')).then(() => responses.push('created'))
    // A rejection that is based on an uncommitted record also waits for its commit.
    const rejected = stage
      .request('create-topics', topic('t'))
      .then(() => responses.push('refused'))
    await stage.pause(50)
    expect(responses).toEqual([])
    stage.log.isHeld = false
    stage.log.commit()
    await Promise.all([created, rejected])
    expect(responses).toEqual(['created', 'refused'])
  })
})

test('losing leadership fails an uncommitted change with UNKNOWN_OUTCOME and discards its state', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    stage.log.isHeld = true
    const created = stage.request('create-topics', topic('t'))
    const repeated = stage.request('create-topics', topic('t'))
    await stage.pause(5)
    stage.log.isHeld = false
    stage.log.lose()
    expect(await created).toMatchObject({ ok: false, code: 'UNKNOWN_OUTCOME' })
    expect(await repeated).toMatchObject({ ok: false, code: 'NOT_CONTROLLER' })
    stage.log.lead()
    await stage.pause(10)
    const again = await stage.request('create-topics', topic('t'))
    expect(again).toMatchObject({ ok: true, value: { topics: [{ name: 't', partitionCount: 1 }] } })
  })
})

test('a controller resigns if the outcome of its batch is unknown', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    stage.log.isHeld = true
    const created = stage.request('create-topics', topic('t'))
    stage.log.fail()
    expect(await created).toMatchObject({ code: 'UNKNOWN_OUTCOME' })
    expect(stage.controller.isActive()).toBe(false)
    await stage.pause(1)
    expect(stage.log.leadership().isLeader).toBe(false)
  })
})

test('requests are throttled without effect while the log has no capacity', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    stage.log.isFull = true
    const before = stage.metadata.current().offset
    expect(await stage.request('create-topics', topic('t'))).toMatchObject({ code: 'THROTTLED' })
    expect(stage.metadata.current().offset).toBe(before)
  })
})

test('two concurrent requests do not create the same topic twice', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    await stage.broker(1)
    const responses = await Promise.all([
      stage.request('create-topics', topic('t')),
      stage.request('create-topics', topic('t')),
    ])
    expect(responses[0]).toMatchObject({ value: { topics: [{ name: 't', partitionCount: 1 }] } })
    expect(responses[1]).toMatchObject({
      value: { topics: [{ error: { code: 'TOPIC_ALREADY_EXISTS' } }] },
    })
  })
})

test('a restarted broker leads again only in a higher epoch', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    const broker = await stage.broker(1)
    await stage.create('t', [1])
    expect(stage.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 0 })
    broker.machine.kill()
    await broker.start()
    expect(stage.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 2 })
  })
})

test('a controlled shutdown completes once the other brokers have applied it', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    const one = await stage.broker(1)
    await stage.broker(2)
    await stage.create('t', [1, 2])
    expect(await one.beat(true)).toMatchObject({ value: { mayShutdown: false } })
    expect(stage.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    await stage.pause(150)
    expect(await one.beat(true)).toMatchObject({ value: { mayShutdown: true, isFenced: true } })
  })
})

test('leadership returns to the preferred replica some time after it rejoins the ISR', async () => {
  const stage = new Stage()
  await stage.play(async () => {
    const one = await stage.broker(1)
    const two = await stage.broker(2)
    await stage.create('t', [1, 2])
    one.machine.kill()
    await one.start()
    expect(stage.partition('t')).toMatchObject({ leader: 2, isr: [2] })
    await stage.pause(5000)
    expect(stage.partition('t').leader).toBe(2)
    const { brokers } = stage.metadata.current()
    const { leaderEpoch, partitionEpoch } = stage.partition('t')
    const present = [...brokers.values()].map(({ id, epoch }) => ({
      brokerId: id,
      brokerEpoch: epoch,
    }))
    const leader = present.find(({ brokerId }) => brokerId === nodeId(two.id))
    const topicId = stage.metadata.current().topicIds.get('t')
    if (leader === undefined || topicId === undefined)
      throw new Error('the leader or the topic is missing')
    await stage.request('alter-partition', {
      ...leader,
      partitions: [
        {
          topicId,
          partition: partitionIndex(0),
          leaderEpoch,
          partitionEpoch,
          newIsr: present,
          resigns: false,
        },
      ],
    })
    await stage.pause(1100)
    expect(stage.partition('t')).toMatchObject({ leader: 1, leaderEpoch: leaderEpoch + 1 })
  })
})
