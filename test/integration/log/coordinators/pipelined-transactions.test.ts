/** Tests a transaction that begins while the previous one's marker is still being replicated. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset, partitionIndex, incarnationId, nodeId } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type PortsHook } from '../../../../src/testkit/sim/sim-cluster.ts'
import { alter, type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

const partition = partitionIndex(0)
const init = { transactionalId: 'transfers', transactionTimeoutMs: 20_000 }
const compressionMs = 500

const slowCompression: PortsHook = (_, __, ports) => ({
  ...ports,
  compressor: {
    boundOf: ports.compressor.boundOf.bind(ports.compressor),
    decompress: ports.compressor.decompress.bind(ports.compressor),
    compress: async (...input) => {
      await sleep(ports.clock, compressionMs)
      return ports.compressor.compress(...input)
    },
  },
})

/** Puts the controller, the coordinator and the three replicas of a topic on five different nodes. */
async function startCluster(fixture: BrokerFixture) {
  const described = await fixture.request(1, 'describe-quorum', {})
  const controller = present(described.ok ? described.value.leaderId : undefined, 'a controller')
  const [coordinator, ...replicas] = [1, 2, 3, 4, 5].filter((id) => id !== controller)
  const [leader, second, third] = replicas
  const moveLeader = async (topic: string, ids: readonly number[]) => {
    await fixture.request(controller, 'alter-reassignments', {
      partitions: [{ topic, partition, replicas: ids as never }],
    })
    await fixture.sleep(20)
    await fixture.request(controller, 'elect-leaders', {
      partitions: [{ topic, partition }],
    })
    await fixture.until(() => fixture.replica(ids[0], topic)?.state.leader() !== undefined)
    await fixture.sleep(50)
  }
  await fixture.request(controller, 'find-coordinator', {
    type: 'transaction',
    keys: [init.transactionalId],
  })
  await fixture.sleep(200)
  await moveLeader('__transaction_state', [coordinator])
  const topicId = await fixture.topic('t', replicas)
  await fixture.sleep(200)
  const setLink = (action: 'cut' | 'heal', from: number, to: number) => {
    fixture.cluster.network.links[action](fixture.node(from).host, fixture.node(to).host)
  }
  const hosted = (id = leader) => present(fixture.replica(id, 't'), 'the partition')
  return {
    fixture,
    controller,
    coordinator,
    leader,
    second,
    third,
    topicId,
    moveLeader,
    setLink,
    hosted,
  }
}

/** Starts a producer. Its transaction of epoch 0 has one record, at offset 0. */
async function startProducer(
  cluster: Awaited<ReturnType<typeof startCluster>>,
  transactionalId = init.transactionalId,
) {
  const { fixture, coordinator, leader, topicId } = cluster
  const begun = await fixture.request(coordinator, 'init-producer-id', { ...init, transactionalId })
  const { producerId } = present(begun.ok ? begun.value : undefined, 'a producer')
  const write = async (producerEpoch: number, fields = {}, to = topicId) => {
    const records = encodeBatch({
      records: [{ timestampMs: 1 }],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
      isTransactional: true,
      producer: { id: producerId, epoch: producerEpoch, baseSequence: 0 },
    })
    const partitions = [{ topicId: to, partition, records }]
    const outcome = await fixture.request(leader, 'produce', {
      acks: 'all',
      transactionalId,
      partitions,
      ...fields,
    })
    return outcome.ok ? outcome.value.partitions[0]?.error?.code : outcome.code
  }
  const commit = async (producerEpoch: number) => {
    const request = {
      transactionalId,
      producerId,
      producerEpoch,
      isCommit: true,
      raisesEpoch: true,
    }
    const outcome = await fixture.request(coordinator, 'end-transaction', request)
    await fixture.sleep(10)
    return outcome.ok ? undefined : outcome.code
  }
  const state = async (at = coordinator) => {
    await fixture.sleep(100)
    const outcome = await fixture.request(at, 'describe-transactions', {
      transactionalIds: [transactionalId],
    })
    return outcome.ok ? outcome.value.transactions[0]?.transaction?.state : outcome.code
  }
  expect(await write(0)).toBeUndefined()
  return { ...cluster, producerId, write, commit, state }
}

type Scene = Awaited<ReturnType<typeof startProducer>>

/** Runs a test in which the third replica gets nothing until `resume` is called, so that no marker is committed. */
async function withStalledFollower(body: (scene: Scene & { resume: () => void }) => Promise<void>) {
  const run = async (fixture: BrokerFixture) => {
    const scene = await startProducer(await startCluster(fixture))
    scene.setLink('cut', scene.leader, scene.third)
    await body({
      ...scene,
      resume: () => {
        scene.setLink('heal', scene.leader, scene.third)
      },
    })
  }
  await withBrokers(
    5,
    run,
    { 'transaction.state.log.num.partitions': '1', 'auto.leader.rebalance.enable': 'false' },
    slowCompression,
  )
}

/** Makes the coordinator send its marker again. */
function loseMarkerResponse({ fixture, coordinator, leader }: Scene): void {
  fixture.cluster.network.resetBetween(fixture.node(coordinator).host, fixture.node(leader).host)
}

test('the next transaction is appended behind an uncommitted marker, without a request to the coordinator', async () => {
  await withStalledFollower(async ({ fixture, hosted, write, commit, state, resume }) => {
    const servedCount = fixture.served.length
    await commit(0)
    const written = write(1)
    expect(await state()).toBe('prepare-commit')
    expect([hosted().log.endOffset(), hosted().lastStableOffset()]).toEqual([3, 0])
    resume()
    expect(await written).toBeUndefined()
    expect(await state()).toBe('ongoing')
    expect(hosted().lastStableOffset()).toBe(2)
    expect(await commit(1)).toBeUndefined()
    expect(await state()).toBe('complete-commit')
    expect(hosted().lastStableOffset()).toBe(4)
    const apis = fixture.served.slice(servedCount).map(({ api }) => api)
    expect(apis).toContain('write-transaction-markers')
    expect(apis).not.toContain('add-partitions-to-transaction')
  })
})

test('after a transaction of two partitions, the next transaction waits for the marker', async () => {
  await withStalledFollower(async (scene) => {
    await scene.write(0, {}, await scene.fixture.topic('u', [scene.leader]))
    await scene.fixture.sleep(100)
    await scene.commit(0)
    const written = scene.write(1)
    expect(await scene.state()).toBe('prepare-commit')
    expect(scene.hosted().log.endOffset()).toBe(2)
    scene.resume()
    expect(await written).toBeUndefined()
  })
})

test.each([
  ['another transactional ID', 1, { transactionalId: 'other' }],
  ['the previous epoch', 0, {}],
  ['a later epoch', 2, {}],
  ['a producer that should have added the partition', 1, { addsPartitions: true }],
])('a write of %s begins no transaction', async (_, producerEpoch, fields) => {
  await withStalledFollower(async ({ fixture, hosted, write, commit, state, resume }) => {
    await commit(0)
    const written = write(producerEpoch, fields)
    await fixture.sleep(50)
    resume()
    expect(await written).toBeDefined()
    expect(await state()).toBe('complete-commit')
    expect(hosted().log.endOffset()).toBe(2)
  })
})

test('a fenced producer cannot use the grant of a committed marker', async () => {
  await withStalledFollower(async ({ fixture, coordinator, hosted, write, commit, resume }) => {
    resume()
    await commit(0)
    expect(await fixture.request(coordinator, 'init-producer-id', init)).toHaveProperty('ok', true)
    expect(await write(1)).toBe('PRODUCER_FENCED')
    expect(hosted().log.endOffset()).toBe(2)
  })
})

test('a commit that overtakes the response to the previous marker waits for it', async () => {
  await withStalledFollower(
    async ({ fixture, coordinator, leader, setLink, write, commit, resume }) => {
      await commit(0)
      const written = write(1)
      setLink('cut', leader, coordinator)
      await fixture.sleep(10)
      resume()
      await written
      const committed = commit(1)
      await fixture.sleep(10)
      setLink('heal', leader, coordinator)
      expect(await committed).toBeUndefined()
    },
  )
})

test.each([
  ['init-producer-id', init],
  ['abort-transaction', { transactionalId: init.transactionalId }],
] as const)(
  '%s aborts a transaction that the coordinator does not know yet',
  async (api, request) => {
    await withStalledFollower(
      async ({ fixture, coordinator, hosted, write, commit, state, resume }) => {
        await commit(0)
        const requests = Promise.all([write(1), fixture.request(coordinator, api, request)])
        await fixture.sleep(10)
        resume()
        await requests
        expect(await state()).toBe('complete-abort')
        expect(hosted().producers.abortedIn(offset(0), offset(4))).toMatchObject([
          { first: 2, last: 3 },
        ])
        expect(await commit(1)).toBeDefined()
      },
    )
  },
)

test('a resent marker waits for its commit although the next transaction follows it, which can then time out', async () => {
  await withStalledFollower(async (scene) => {
    await scene.commit(0)
    const written = scene.write(1)
    await scene.fixture.sleep(10)
    loseMarkerResponse(scene)
    expect(await scene.state()).toBe('prepare-commit')
    scene.resume()
    await written
    expect(await scene.state()).toBe('ongoing')
    await scene.fixture.sleep(init.transactionTimeoutMs + 3000)
    expect(await scene.state()).toBe('complete-abort')
    expect(scene.hosted().lastStableOffset()).toBe(4)
  })
})

test('the coordinator knows a transaction that begins after the marker was resent', async () => {
  await withStalledFollower(async (scene) => {
    await scene.commit(0)
    loseMarkerResponse(scene)
    await scene.fixture.sleep(100)
    const written = scene.write(1)
    await scene.fixture.sleep(10)
    expect(scene.hosted().log.endOffset()).toBe(2)
    scene.resume()
    expect(await written).toBeUndefined()
    expect(await scene.commit(1)).toBeUndefined()
  })
})

test('a resent marker reports a transaction whose first records wait for compression', async () => {
  await withStalledFollower(async (scene) => {
    await alter(scene.fixture, scene.leader, 't', { key: 'compression.type', value: 'gzip' })
    await scene.commit(0)
    const written = scene.write(1)
    await scene.fixture.sleep(10)
    loseMarkerResponse(scene)
    scene.resume()
    expect(await written).toBeUndefined()
    expect(await scene.commit(1)).toBeUndefined()
  })
})

test('a new coordinator commits a pipelined transaction', async () => {
  await withStalledFollower(
    async ({
      fixture,
      controller,
      coordinator,
      moveLeader,
      hosted,
      write,
      commit,
      state,
      resume,
    }) => {
      await commit(0)
      const written = write(1)
      await moveLeader('__transaction_state', [controller])
      resume()
      await written
      await fixture.sleep(2000)
      expect(await state(controller)).toBe('ongoing')
      await moveLeader('__transaction_state', [coordinator])
      expect(await commit(1)).toBeUndefined()
      await fixture.until(() => hosted().lastStableOffset() === 4)
    },
  )
})

test('a new leader reports no next transaction only after the former leader has truncated its records', async () => {
  await withStalledFollower(async (scene) => {
    const { fixture, coordinator, leader, second, third, setLink, hosted } = scene
    await alter(fixture, leader, 't', { key: 'compression.type', value: 'gzip' })
    await scene.commit(0)
    const written = scene.write(1)
    setLink('cut', leader, coordinator)
    await fixture.sleep(10)
    scene.resume()
    await fixture.until(() => hosted(third).state.highWatermark() === 2)
    setLink('cut', leader, third)
    await fixture.until(() => hosted().log.endOffset() === 3)
    await scene.moveLeader('t', [third, leader, second])
    await fixture.sleep(400)
    // The first transaction is complete, so it delays neither the producer nor a restore point.
    expect(await scene.state()).toBe('ongoing')
    scene.resume()
    expect(await written).toBeDefined()
    await fixture.sleep(1000)
    expect(await scene.state()).toBe('complete-commit')
    expect(hosted().producers.openTransactions()).toEqual([])
  })
})

test('granted records that wait for compression are rejected after another broker has led the partition', async () => {
  await withStalledFollower(
    async ({ fixture, leader, second, third, moveLeader, hosted, write, commit, resume }) => {
      await alter(fixture, leader, 't', { key: 'compression.type', value: 'gzip' })
      await commit(0)
      const written = write(1)
      await moveLeader('t', [second, leader, third])
      resume()
      await moveLeader('t', [leader, second, third])
      expect(await written).toBe('NOT_LEADER_OR_FOLLOWER')
      expect(hosted().producers.openTransactions()).toEqual([])
    },
  )
})

test('a stalled partition does not delay a pipelined transaction in another partition of its leader', async () => {
  await withStalledFollower(async (scene) => {
    const { fixture, coordinator, leader } = scene
    const other = await startProducer(
      { ...scene, topicId: await fixture.topic('u', [leader]) },
      'other',
    )
    // The two decisions arrive while a third record is being written, and so are committed together.
    fixture.node(coordinator).machine.disk.latencyFactor = 200
    const third = fixture.request(coordinator, 'init-producer-id', {
      ...init,
      transactionalId: 'third',
    })
    await fixture.sleep(1)
    await Promise.all([third, scene.commit(0), other.commit(0)])
    expect(await other.state()).toBe('complete-commit')
    expect(await scene.state()).toBe('prepare-commit')
  })
})

test('a resent marker does not report an unverified write under another transactional ID', async () => {
  await withStalledFollower(async (scene) => {
    const { fixture, coordinator, leader, producerId } = scene
    await scene.commit(0)
    scene.setLink('cut', leader, coordinator)
    const written = scene.write(1, { transactionalId: 'other' })
    await fixture.sleep(10)
    const marker = {
      producerId,
      producerEpoch: 1,
      isCommit: true,
      coordinatorEpoch: 0,
      hasNewEpoch: true,
      topics: [{ topic: 't', partitions: [partition] }],
      pipelinedTransactionalId: init.transactionalId,
    } as const
    const broker = {
      brokerId: nodeId(coordinator),
      incarnationId: incarnationId('A'.repeat(22)),
      directoryIds: [],
    }
    const hello = { protocolMin: 1, protocolMax: 1, clientId: 'coordinator', features: [], broker }
    scene.resume()
    expect(
      await fixture.request(leader, 'write-transaction-markers', { markers: [marker] }, { hello }),
    ).toMatchObject({ value: { failed: [] } })
    scene.setLink('heal', leader, coordinator)
    expect(await written).toBe('INVALID_PRODUCER_ID_MAPPING')
  })
})

test.each([
  ['use its grant', 10, false],
  ['are verified by the coordinator if it is late', 100, true],
])('records that overtake a marker %s', async (_, delayMs, isVerified) => {
  await withStalledFollower(async (scene) => {
    const { fixture, coordinator, leader } = scene
    scene.resume()
    await scene.commit(0)
    await scene.write(1)
    const servedCount = fixture.served.length
    scene.setLink('cut', coordinator, leader)
    await scene.commit(1)
    const written = scene.write(2)
    await fixture.sleep(delayMs)
    scene.setLink('heal', coordinator, leader)
    expect(await written).toBeUndefined()
    expect(await scene.commit(2)).toBeUndefined()
    const apis = fixture.served.slice(servedCount).map(({ api }) => api)
    expect(apis.includes('add-partitions-to-transaction')).toBe(isVerified)
  })
})

test('an operator must retry an abort while the coordinator cannot know whether a transaction is open', async () => {
  await withStalledFollower(async ({ fixture, coordinator, commit }) => {
    await commit(0)
    const { transactionalId } = init
    expect(
      await fixture.request(coordinator, 'abort-transaction', { transactionalId }),
    ).toHaveProperty('code', 'CONCURRENT_TRANSACTIONS')
  })
})
