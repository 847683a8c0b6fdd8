/** Tests a partition's manifest across leader changes and store faults. */
import { expect, test } from 'vitest'
import { BatchWriter } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { checkObjectStore } from '../../../../../src/app/doctor/check-object-store.ts'
import { present } from '../../../../../src/base/assert.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import { nodeId, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { objectName } from '../../../../../src/features/tiered-storage/core/tiered/keys.ts'
import { referencedNames } from '../../../../../src/features/tiered-storage/core/tiered/manifest.ts'
import { Node } from '../../../../../src/node/node.ts'
import { Semaphore } from '../../../../../src/runtime/semaphore.ts'
import { Bucket } from '../../../../../src/features/tiered-storage/broker/tiered/bucket.ts'
import { Sweeper } from '../../../../../src/features/tiered-storage/broker/tiered/tier-maintenance.ts'
import { numbers, withTieredCluster, type TieredFixture } from './tiered-fixture.ts'
import { nodeFeatures } from '../../../../../src/features/node.ts'

async function doctor(fixture: TieredFixture): Promise<ReturnType<typeof checkObjectStore>> {
  return checkObjectStore(
    (await fixture.admin.describeLogDirs(1)).map((one) => ({ ...one, broker: 1 })),
  )
}

function unreferenced(fixture: TieredFixture): readonly string[] {
  const referenced = referencedNames(present(fixture.manifest(), 'a manifest'))
  return fixture.keys('.records').filter((key) => !referenced.has(key.split('/').at(-1) ?? ''))
}

function producersOf(fixture: TieredFixture, id: number): readonly unknown[] | undefined {
  return fixture
    .replica(id)
    ?.producers.describe()
    ?.map(({ producerId, lastSequence }) => ({ producerId, lastSequence }))
    .toSorted((one, other) => one.producerId - other.producerId)
}

test('a new leader first writes its epoch to the manifest, and the old leader’s late write leaves no orphans', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2, 3])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1, 2, 3], 5)
    const writes: string[] = []
    const process = fixture.node(1).machine.process()
    fixture.store.faults = ({ operation, from, key }) => {
      // Pause the leader between the upload of an object and the manifest write.
      if (operation === 'put' && from === 'node-1' && writes.length === 0) process?.pause()
      const isWrite = ['put', 'swap', 'remove'].includes(operation)
      if (isWrite && from === 'node-2' && key.includes('/0/')) writes.push(key)
      return undefined
    }
    await fixture.send(5, 6)
    await fixture.on.until(() => fixture.replica(2)?.state.leader() !== undefined)
    await fixture.send(6, 10)
    await fixture.awaitLocalStart([2, 3], 10)
    expect(writes[0]).toMatch(/manifest\.json$/)
    process?.resume()
    await fixture.on.sleep(3000)
    expect(fixture.manifest()?.leaderEpoch).toBe(
      fixture.replica(2)?.state.registration()?.leaderEpoch,
    )
    expect(fixture.keys('.records').length).toBeGreaterThan(0)
    expect(unreferenced(fixture)).toEqual([])
    expect(await fixture.values()).toEqual(numbers(0, 10))
  })
})

test('a leader that does not know it is deposed deletes no object of its successor', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2, 3])
    await fixture.send(0, 1)
    await fixture.awaitLocalStart([1, 2, 3], 1)
    const stale = present(fixture.manifest(), 'a manifest')
    await fixture.failOver(1, 2)
    await fixture.send(1, 3)
    await fixture.awaitLocalStart([2, 3], 3)
    const objects = fixture.keys('.records')
    const ports = fixture.on.cluster.clientPorts()
    const store = present(await ports.openObjectStore?.(fixture.node(1).settings), 'a store')
    const { signal } = new AbortController()
    const bucket = new Bucket({
      store,
      clock: ports.clock,
      entropy: ports.entropy,
      signal,
      timeoutMs: 1000,
    })
    const prefix = objects[0]?.replace(/[^/]*$/, '') ?? ''
    const own = objectName('records', {
      base: offset(1),
      leaderEpoch: stale.leaderEpoch,
      uuid: 'A'.repeat(22),
    })
    fixture.store.objects.set(prefix + own, utf8('never named'))
    const controlRequests = new Semaphore({ concurrencyMax: 1, queueCountMax: 1 })
    const sweeper = new Sweeper({ bucket, controlRequests, ports }, prefix)
    await sweeper.sweep(async () => Promise.resolve(stale), 0)
    expect(objects.length).toBeGreaterThan(stale.objects.length)
    expect(fixture.keys('.records')).toEqual(objects)
  })
})

test('an object whose manifest write was lost is uploaded again without new records, and the orphan is deleted', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.on.until(() => fixture.manifest() !== undefined)
    fixture.store.faults = ({ operation }) => (operation === 'swap' ? 'hung' : undefined)
    await fixture.send(0, 1)
    await fixture.on.until(() => unreferenced(fixture).length === 1)
    fixture.on.cluster.stop(fixture.node(1), 'kill')
    fixture.store.faults = () => undefined
    fixture.on.cluster.start(fixture.node(1))
    await fixture.awaitLocalStart([1], 1)
    await fixture.on.until(() => unreferenced(fixture).length === 0)
    expect(await fixture.values()).toEqual(['0'])
  })
})

test('a node does not start on a store that ignores write conditions, but starts on an unreachable store', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { cluster } = fixture.on
    const node = fixture.node(1)
    cluster.stop(node, 'kill')
    fixture.store.honorsConditions = false
    const { ports } = cluster.clientMachine(node.machine)
    await expect(
      Node.start({ ports, features: nodeFeatures, settings: node.settings, nodeId: nodeId(1) }),
    ).rejects.toMatchObject({
      code: 'INVALID_CONFIG',
      message: expect.stringMatching(
        /remote\.log\.storage\.url.*does not enforce conditional writes/,
      ) as unknown,
    })
    expect(fixture.keys('')).toEqual([])
    cluster.stop(node, 'kill')
    fixture.store.faults = () => 'hung'
    cluster.start(node)
    await fixture.on.until(() => node.node?.status().broker?.state === 'running')
    await fixture.create([1])
    await fixture.send(0, 3)
    // When the store finally responds, it is probed before anything is uploaded.
    fixture.store.faults = () => undefined
    await fixture.on.sleep(8000)
    expect(fixture.manifest()).toBeUndefined()
    expect((await doctor(fixture))[0]?.message).toMatch(/does not enforce conditional writes/)
  })
})

test('during a store outage records stay on disk up to the reserve, doctor reports the hours left, and uploads resume afterwards', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1], { 'segment.bytes': '65536' })
      await fixture.on.until(() => fixture.manifest() !== undefined)
      expect(await doctor(fixture)).toMatchObject([{ isOk: true }])
      fixture.store.faults = () => 'refused'
      const { disk } = fixture.node(1).machine
      disk.capacityBytes = disk.usedBytes() + 2_000_000 + 360_000_000
      const producer = fixture.client.producer({
        lingerMs: 0,
        deliveryTimeoutMs: 2000,
        requestTimeoutMs: 1000,
      })
      const send = async () => producer.send('t', { value: 'x'.repeat(10_000) })
      for (let count = 0; count < 20; count++) await Promise.all([send(), fixture.on.sleep(1000)])
      expect(fixture.replica(1)?.log.startOffset()).toBe(0)
      expect((await doctor(fixture))[0]).toMatchObject({
        isOk: false,
        message: expect.stringMatching(
          /has been failing on broker 1 for \d+ s.*will be full in (9\.\d|10|11) hours/,
        ) as unknown,
      })
      disk.capacityBytes = disk.usedBytes() + 1_950_000
      await fixture.on.sleep(1500)
      await expect(send()).rejects.toThrow(/reserve/)
      fixture.store.faults = () => undefined
      await fixture.awaitLocalStart([1], 20)
      await fixture.on.sleep(3000)
      expect(await send()).toMatchObject({ offset: 20 })
      expect(await doctor(fixture)).toMatchObject([{ isOk: true }])
    },
    { 'log.dir.reserve.bytes': '2000000', 'log.dir.ballast.bytes': '0' },
  )
})

test('a new replica copies only local records, and knows the producers of remote records when it leads', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 30)
    await fixture.awaitLocalStart([1], 30)
    await fixture.alter({ 'local.retention.bytes': '-1' })
    await fixture.send(30, 32)
    const before = producersOf(fixture, 1)
    expect(before).toHaveLength(2)
    await fixture.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2] }])
    await fixture.on.until(() => fixture.replica(2)?.state.leader() !== undefined)
    expect(fixture.replica(2)?.log.startOffset()).toBe(30)
    expect(await fixture.values()).toEqual(numbers(0, 32))
    expect(producersOf(fixture, 2)).toEqual(before)
  })
})

test('a new leader that cannot load its producers from the store does not append a retry again', async () => {
  await withTieredCluster(2, async (fixture) => {
    const { admin, on, store } = fixture
    await fixture.create([1])
    const topicId = (await admin.describeTopic('t')).id
    const produce = async (id: number) => {
      const writer = new BatchWriter(new Uint8Array(200), 0, 200)
      writer.append(undefined, undefined, 1)
      const length = writer.seal({ producer: { id: 5, epoch: 0, baseSequence: 0 } })
      const records = writer.bytes.slice(0, length)
      const partitions = [{ topicId, partition: partitionIndex(0), records }]
      const outcome = await fixture.client
        .connection()
        .request(nodeId(id), 'produce', { acks: 'all', partitions }, { timeoutMs: 5000 })
      return outcome.ok ? outcome.value.partitions[0] : undefined
    }
    await on.until(() => fixture.replica(1)?.state.leader() !== undefined)
    expect(await produce(1)).toMatchObject({ baseOffset: 0 })
    await fixture.awaitLocalStart([1], 1)
    const { faults } = store
    store.faults = () => 'refused'
    await admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2] }])
    await on.until(() => fixture.replica(2)?.state.leader() !== undefined)
    expect(await produce(2)).toMatchObject({ error: { code: 'NOT_READY' } })
    store.faults = faults
    await on.sleep(2000)
    const retried = await produce(2)
    expect([retried?.error, retried?.baseOffset]).toEqual([undefined, 0])
  })
})

test('retention.bytes counts each record once under any leader, and an object leaves the manifest first and the store after a delay', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2, 3], { 'local.retention.bytes': '-2', 'retention.bytes': '20000' })
    await fixture.send(0, 50)
    await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 50)
    await fixture.failOver(1, 2)
    await fixture.on.sleep(2000)
    expect(await fixture.offsetOf({ type: 'earliest' })).toBe(0)
    await fixture.alter({ 'retention.bytes': '5000' })
    await fixture.on.until(() => (fixture.manifest()?.start ?? 0) > 0)
    await fixture.on.sleep(500)
    expect(unreferenced(fixture).length).toBeGreaterThan(0)
    await fixture.on.until(() => unreferenced(fixture).length === 0)
    const start = fixture.manifest()?.start ?? 0
    expect(start).toBeLessThanOrEqual(34)
    expect(await fixture.values()).toEqual(numbers(start, 50))
  })
})

test('retention.ms deletes remote records, and a record deletion survives a failover', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2, 3])
    await fixture.send(0, 20)
    await fixture.awaitLocalStart([1, 2, 3], 20)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 7 }])
    await fixture.failOver(1, 2)
    expect(await fixture.values()).toEqual(numbers(7, 20))
    await fixture.alter({ 'retention.ms': '1' })
    await fixture.on.until(() => fixture.keys('.records').length === 0)
    expect(await fixture.offsetOf({ type: 'earliest' })).toBe(20)
  })
})

test('after an unclean election the leader’s history wins, and the lost history is preserved for a limited time', async () => {
  await withTieredCluster(
    3,
    async (fixture) => {
      await fixture.create([1, 2], {
        'unclean.leader.election.enable': 'true',
        'min.insync.replicas': '1',
      })
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1, 2], 5)
      fixture.on.cluster.stop(fixture.node(2), 'kill')
      await fixture.send(5, 20)
      await fixture.awaitLocalStart([1], 20)
      fixture.on.cluster.start(fixture.node(2))
      await fixture.failOver(1, 2)
      await fixture.send(105, 110)
      await fixture.awaitLocalStart([2], 10)
      expect(await fixture.values()).toEqual([...numbers(0, 5), ...numbers(105, 110)])
      await fixture.on.sleep(3000)
      expect(fixture.keys('.aside')).toHaveLength(1)
      expect(unreferenced(fixture).length).toBeGreaterThan(0)
      await fixture.on.until(
        () => unreferenced(fixture).length + fixture.keys('.aside').length === 0,
      )
    },
    { 'remote.log.keep.after.delete.ms': '10000' },
  )
})

/** Afterwards broker 2 is down with offsets 0 to 4, and broker 1 has continued alone up to offset 10. */
async function leaveBehind(fixture: TieredFixture): Promise<void> {
  await fixture.create([1, 2], {
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  await fixture.send(0, 5)
  await fixture.awaitLocalStart([1, 2], 5)
  fixture.on.cluster.stop(fixture.node(2), 'kill')
  await fixture.send(5, 10)
  await fixture.awaitLocalStart([1], 10)
}

test('a deletion in a lost history removes no records of the new one, even if its first leader never reached the store', async () => {
  await withTieredCluster(3, async (fixture) => {
    await leaveBehind(fixture)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 8 }])
    fixture.store.faults = () => 'refused'
    fixture.on.cluster.start(fixture.node(2))
    await fixture.failOver(1, 2)
    await fixture.send(105, 110)
    fixture.on.cluster.stop(fixture.node(2), 'kill')
    fixture.store.faults = () => undefined
    fixture.on.cluster.start(fixture.node(2))
    await fixture.awaitLocalStart([2], 10)
    expect(await fixture.values()).toEqual(numbers(105, 110))
  })
})

test.each([10, 12])(
  'a replica whose lost history ended at %i restarts with the producer state of the winning history',
  async (end) => {
    await withTieredCluster(3, async (fixture) => {
      await leaveBehind(fixture)
      await fixture.send(10, end)
      await fixture.awaitLocalStart([1], end)
      const process = fixture.node(1).machine.process()
      fixture.on.cluster.start(fixture.node(2))
      process?.pause()
      await fixture.on.until(() => fixture.replica(2)?.state.leader() !== undefined)
      await fixture.send(105, 110)
      await fixture.awaitLocalStart([2], 10)
      process?.resume()
      await fixture.on.until(() => fixture.replica(2)?.state.registration()?.isr.length === 2)
      await fixture.on.sleep(1000)
      expect(producersOf(fixture, 1)).toEqual(producersOf(fixture, 2))
    })
  },
)

test('a manifest stays small however many objects there are, and a new leader finds them all', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1])
      await using producer = fixture.client.producer({ lingerMs: 0 })
      for (const value of numbers(0, 300)) await producer.send('t', { value: value.padEnd(1100) })
      await fixture.awaitLocalStart([1], 300)
      expect(fixture.manifest()?.objects).toHaveLength(300)
      const own = textOf(
        fixture.store.objects.get(fixture.keys('manifest.json')[0] ?? '') ?? utf8(''),
      )
      expect(own.match(/\.records/g)).toHaveLength(300 - 128)
      fixture.on.cluster.stop(fixture.node(1), 'kill')
      fixture.on.cluster.start(fixture.node(1))
      expect(await fixture.values()).toEqual(numbers(0, 300))
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 130 }])
      await fixture.on.until(
        () => fixture.keys('.page').length === 0 && fixture.keys('.records').length === 170,
      )
    },
    { 'remote.log.object.bytes': '1024' },
  )
})

test('an unreadable manifest is not overwritten, and causes no deletion', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    const [key = ''] = fixture.keys('manifest.json')
    const objects = fixture.keys('.records')
    fixture.store.objects.set(key, utf8('{"format":2}'))
    await fixture.send(5, 6)
    await fixture.on.sleep(5000)
    expect((await doctor(fixture))[0]?.message).toMatch(/manifest\.json .* has format 2/)
    expect(fixture.keys('.records')).toEqual(expect.arrayContaining([...objects]))
    expect(fixture.replica(1)?.log.startOffset()).toBe(5)
  })
})

test.each([
  ['its manifest, and the leader restarts', 'manifest.json', true],
  ['everything, like an unmounted directory', '', false],
  ['everything, and the leader restarts on it', '', true],
])('nothing is reset or swept in a store that lacks %s', async (_, end, isRestarted) => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    const { objects } = fixture.store
    const taken = [...objects].filter(([key]) => key.endsWith(end))
    for (const [key] of taken) objects.delete(key)
    const left = fixture.keys('.records')
    if (isRestarted) {
      fixture.on.cluster.stop(fixture.node(1), 'kill')
      fixture.on.cluster.start(fixture.node(1))
    }
    await fixture.send(5, 6)
    await fixture.on.sleep(5000)
    expect(fixture.keys('.records')).toEqual(expect.arrayContaining([...left]))
    expect((await doctor(fixture))[0]?.message).toMatch(/is missing .*manifest\.json.*restore it/)
    for (const [key, bytes] of taken) objects.set(key, bytes)
    await fixture.awaitLocalStart([1], 6)
    expect(await fixture.values()).toEqual(numbers(0, 6))
  })
})

/** Restarts node 1 on a store with these objects, and returns the store's previous objects. */
function restartOn(
  fixture: TieredFixture,
  objects: ReadonlyMap<string, Uint8Array>,
): ReadonlyMap<string, Uint8Array> {
  fixture.on.cluster.stop(fixture.node(1), 'kill')
  const before = new Map(fixture.store.objects)
  fixture.store.objects.clear()
  for (const [key, bytes] of objects) fixture.store.objects.set(key, bytes)
  fixture.on.cluster.start(fixture.node(1))
  return before
}

test('a store that ends below the local start offset keeps its records, and uploads resume once the missing objects are copied in', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1], { 'local.retention.bytes': '-1' })
      await fixture.send(0, 5)
      await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 5)
      const mark = `remote.log.mark.tiered.${fixture.replica(1)?.topicId}`
      const right = restartOn(fixture, new Map())
      await fixture.alter({ 'local.retention.bytes': '0' })
      // The operator accepts the wrong store.
      await fixture.admin.alterConfig({ type: 'cluster', name: '' }, { [mark]: undefined })
      await fixture.send(5, 10)
      await fixture.awaitLocalStart([1], 10)
      const wrong = restartOn(fixture, right)
      await fixture.send(10, 11)
      await fixture.on.sleep(6000)
      expect(fixture.manifest()?.objects.at(-1)?.next).toBe(5)
      expect(fixture.keys('')).toEqual(expect.arrayContaining([...right.keys()]))
      expect((await doctor(fixture))[0]?.message).toMatch(/is missing offsets 5 to 9 of t-0/)
      restartOn(fixture, new Map([...right, ...wrong]))
      await fixture.awaitLocalStart([1], 11)
      expect(await fixture.values()).toEqual(numbers(0, 11))
    },
    { 'remote.log.keep.after.delete.ms': '1000' },
  )
})

test('the begin-anew marker that doctor names resets a partition on an empty store, and is then removed', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    restartOn(fixture, new Map())
    await fixture.send(5, 6)
    await fixture.on.sleep(3000)
    expect(fixture.replica(1)?.log.startOffset()).toBe(5)
    const [key] = /\S+\/begin-anew/.exec((await doctor(fixture))[0]?.message ?? '') ?? []
    fixture.store.objects.set(present(key, 'a key'), new Uint8Array())
    await fixture.awaitLocalStart([1], 6)
    expect(await fixture.values()).toEqual(['5'])
    expect(fixture.keys('begin-anew')).toEqual([])
  })
})
