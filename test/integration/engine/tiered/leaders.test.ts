/** Tests a partition's manifest across leader changes and store faults. */
import { expect, test } from 'vitest'
import { checkObjectStore } from '../../../../src/app/doctor/check-object-store.ts'
import { present } from '../../../../src/base/assert.ts'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { nodeId, offset } from '../../../../src/base/id.ts'
import { objectName } from '../../../../src/core/tiered/keys.ts'
import { referencedNames } from '../../../../src/core/tiered/manifest.ts'
import { Node } from '../../../../src/engine/node/node.ts'
import { Semaphore } from '../../../../src/engine/runtime/semaphore.ts'
import { Bucket } from '../../../../src/engine/tiered/bucket.ts'
import { Sweeper } from '../../../../src/engine/tiered/sweeper.ts'
import { numbers, withTieredCluster, type TieredFixture } from './tiered-fixture.ts'

async function doctor(stage: TieredFixture): Promise<ReturnType<typeof checkObjectStore>> {
  return checkObjectStore(
    (await stage.admin.describeLogDirs(1)).map((one) => ({ ...one, broker: 1 })),
  )
}

function unreferenced(stage: TieredFixture): readonly string[] {
  const referenced = referencedNames(present(stage.manifest(), 'a manifest'))
  return stage.keys('.records').filter((key) => !referenced.has(key.split('/').at(-1) ?? ''))
}

function producersOf(stage: TieredFixture, id: number): readonly unknown[] | undefined {
  return stage
    .replica(id)
    ?.producers.describe()
    ?.map(({ producerId, lastSequence }) => ({ producerId, lastSequence }))
    .toSorted((one, other) => one.producerId - other.producerId)
}

test('a new leader first writes its epoch to the manifest, and the old leader’s late write leaves no orphans', async () => {
  await withTieredCluster(3, async (stage) => {
    await stage.create([1, 2, 3])
    await stage.send(0, 5)
    await stage.awaitLocalStart([1, 2, 3], 5)
    const writes: string[] = []
    const process = stage.node(1).machine.process()
    stage.store.faults = ({ operation, from, key }) => {
      // Pause the leader between the upload of an object and the manifest write.
      if (operation === 'put' && from === 'node-1' && writes.length === 0) process?.pause()
      const isWrite = ['put', 'swap', 'remove'].includes(operation)
      if (isWrite && from === 'node-2' && key.includes('/0/')) writes.push(key)
      return undefined
    }
    await stage.send(5, 6)
    await stage.on.until(() => stage.replica(2)?.state.leader() !== undefined)
    await stage.send(6, 10)
    await stage.awaitLocalStart([2, 3], 10)
    expect(writes[0]).toMatch(/manifest\.json$/)
    process?.resume()
    await stage.on.sleep(3000)
    expect(stage.manifest()?.leaderEpoch).toBe(stage.replica(2)?.state.registration()?.leaderEpoch)
    expect(stage.keys('.records').length).toBeGreaterThan(0)
    expect(unreferenced(stage)).toEqual([])
    expect(await stage.values()).toEqual(numbers(0, 10))
  })
})

test('a leader that does not know it is deposed deletes no object of its successor', async () => {
  await withTieredCluster(3, async (stage) => {
    await stage.create([1, 2, 3])
    await stage.send(0, 1)
    await stage.awaitLocalStart([1, 2, 3], 1)
    const stale = present(stage.manifest(), 'a manifest')
    await stage.failOver(1, 2)
    await stage.send(1, 3)
    await stage.awaitLocalStart([2, 3], 3)
    const objects = stage.keys('.records')
    const ports = stage.on.cluster.clientPorts()
    const store = present(await ports.openObjectStore?.(stage.node(1).settings), 'a store')
    const { signal } = new AbortController()
    const bucket = new Bucket({ store, clock: ports.clock, signal, timeoutMs: 1000 })
    const prefix = objects[0]?.replace(/[^/]*$/, '') ?? ''
    const own = objectName('records', {
      base: offset(1),
      leaderEpoch: stale.leaderEpoch,
      uuid: 'A'.repeat(22),
    })
    stage.store.objects.set(prefix + own, utf8('never named'))
    const controlRequests = new Semaphore({ concurrencyMax: 1, queueCountMax: 1 })
    const sweeper = new Sweeper({ bucket, controlRequests, ports }, prefix)
    await sweeper.sweep(async () => Promise.resolve(stale), 0)
    expect(objects.length).toBeGreaterThan(stale.objects.length)
    expect(stage.keys('.records')).toEqual(objects)
  })
})

test('an object whose manifest write was lost is uploaded again without new records, and the orphan is deleted', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    await stage.on.until(() => stage.manifest() !== undefined)
    stage.store.faults = ({ operation }) => (operation === 'swap' ? 'hung' : undefined)
    await stage.send(0, 1)
    await stage.on.until(() => unreferenced(stage).length === 1)
    stage.on.cluster.stop(stage.node(1), 'kill')
    stage.store.faults = () => undefined
    stage.on.cluster.start(stage.node(1))
    await stage.awaitLocalStart([1], 1)
    await stage.on.until(() => unreferenced(stage).length === 0)
    expect(await stage.values()).toEqual(['0'])
  })
})

test('a node does not start on a store that ignores write conditions, but starts on an unreachable store', async () => {
  await withTieredCluster(1, async (stage) => {
    const { cluster } = stage.on
    const node = stage.node(1)
    cluster.stop(node, 'kill')
    stage.store.honorsConditions = false
    const { ports } = cluster.clientMachine(node.machine)
    await expect(
      Node.start({ ports, settings: node.settings, nodeId: nodeId(1) }),
    ).rejects.toMatchObject({
      code: 'INVALID_CONFIG',
      message: expect.stringMatching(
        /remote\.log\.storage\.url.*does not enforce conditional writes/,
      ) as unknown,
    })
    expect(stage.keys('')).toEqual([])
    cluster.stop(node, 'kill')
    stage.store.faults = () => 'hung'
    cluster.start(node)
    await stage.on.until(() => node.node?.status().broker?.state === 'running')
    await stage.create([1])
    await stage.send(0, 3)
    // When the store finally responds, it is probed before anything is uploaded.
    stage.store.faults = () => undefined
    await stage.on.sleep(8000)
    expect(stage.manifest()).toBeUndefined()
    expect((await doctor(stage))[0]?.message).toMatch(/does not enforce conditional writes/)
  })
})

test('during a store outage records stay on disk up to the reserve, doctor reports the hours left, and uploads resume afterwards', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1], { 'segment.bytes': '65536' })
      await stage.on.until(() => stage.manifest() !== undefined)
      expect(await doctor(stage)).toMatchObject([{ isOk: true }])
      stage.store.faults = () => 'refused'
      const { disk } = stage.node(1).machine
      disk.capacityBytes = disk.usedBytes() + 2_000_000 + 360_000_000
      const producer = stage.client.producer({
        lingerMs: 0,
        deliveryTimeoutMs: 2000,
        requestTimeoutMs: 1000,
      })
      const send = async () => producer.send('t', { value: 'x'.repeat(10_000) })
      for (let count = 0; count < 20; count++) await Promise.all([send(), stage.on.sleep(1000)])
      expect(stage.replica(1)?.log.startOffset()).toBe(0)
      expect((await doctor(stage))[0]).toMatchObject({
        isOk: false,
        message: expect.stringMatching(
          /has been failing on broker 1 for \d+ s.*will be full in (9\.\d|10|11) hours/,
        ) as unknown,
      })
      disk.capacityBytes = disk.usedBytes() + 1_950_000
      await stage.on.sleep(1500)
      await expect(send()).rejects.toThrow(/reserve/)
      stage.store.faults = () => undefined
      await stage.awaitLocalStart([1], 20)
      await stage.on.sleep(3000)
      expect(await send()).toMatchObject({ offset: 20 })
      expect(await doctor(stage)).toMatchObject([{ isOk: true }])
    },
    { 'log.dir.reserve.bytes': '2000000', 'log.dir.ballast.bytes': '0' },
  )
})

test('a new replica copies only local records, and knows the producers of remote records when it leads', async () => {
  await withTieredCluster(3, async (stage) => {
    await stage.create([1])
    await stage.send(0, 30)
    await stage.awaitLocalStart([1], 30)
    await stage.alter({ 'local.retention.bytes': '-1' })
    await stage.send(30, 32)
    const before = producersOf(stage, 1)
    expect(before).toHaveLength(2)
    await stage.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2] }])
    await stage.on.until(() => stage.replica(2)?.state.leader() !== undefined)
    expect(stage.replica(2)?.log.startOffset()).toBe(30)
    expect(await stage.values()).toEqual(numbers(0, 32))
    expect(producersOf(stage, 2)).toEqual(before)
  })
})

test('retention.bytes counts each record once under any leader, and an object leaves the manifest first and the store after a delay', async () => {
  await withTieredCluster(3, async (stage) => {
    await stage.create([1, 2, 3], { 'local.retention.bytes': '-2', 'retention.bytes': '20000' })
    await stage.send(0, 50)
    await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 50)
    await stage.failOver(1, 2)
    await stage.on.sleep(2000)
    expect(await stage.offsetOf({ type: 'earliest' })).toBe(0)
    await stage.alter({ 'retention.bytes': '5000' })
    await stage.on.until(() => (stage.manifest()?.start ?? 0) > 0)
    await stage.on.sleep(500)
    expect(unreferenced(stage).length).toBeGreaterThan(0)
    await stage.on.until(() => unreferenced(stage).length === 0)
    const start = stage.manifest()?.start ?? 0
    expect(start).toBeLessThanOrEqual(34)
    expect(await stage.values()).toEqual(numbers(start, 50))
  })
})

test('retention.ms deletes remote records, and a record deletion survives a failover', async () => {
  await withTieredCluster(3, async (stage) => {
    await stage.create([1, 2, 3])
    await stage.send(0, 20)
    await stage.awaitLocalStart([1, 2, 3], 20)
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 7 }])
    await stage.failOver(1, 2)
    expect(await stage.values()).toEqual(numbers(7, 20))
    await stage.alter({ 'retention.ms': '1' })
    await stage.on.until(() => stage.keys('.records').length === 0)
    expect(await stage.offsetOf({ type: 'earliest' })).toBe(20)
  })
})

test('after an unclean election the leader’s history wins, and the lost history is preserved for a limited time', async () => {
  await withTieredCluster(
    3,
    async (stage) => {
      await stage.create([1, 2], {
        'unclean.leader.election.enable': 'true',
        'min.insync.replicas': '1',
      })
      await stage.send(0, 5)
      await stage.awaitLocalStart([1, 2], 5)
      stage.on.cluster.stop(stage.node(2), 'kill')
      await stage.send(5, 20)
      await stage.awaitLocalStart([1], 20)
      stage.on.cluster.start(stage.node(2))
      await stage.failOver(1, 2)
      await stage.send(105, 110)
      await stage.awaitLocalStart([2], 10)
      expect(await stage.values()).toEqual([...numbers(0, 5), ...numbers(105, 110)])
      await stage.on.sleep(3000)
      expect(stage.keys('.aside')).toHaveLength(1)
      expect(unreferenced(stage).length).toBeGreaterThan(0)
      await stage.on.until(() => unreferenced(stage).length + stage.keys('.aside').length === 0)
    },
    { 'remote.log.keep.after.delete.ms': '10000' },
  )
})

/** Afterwards broker 2 is down with offsets 0 to 4, and broker 1 has continued alone up to offset 10. */
async function leaveBehind(stage: TieredFixture): Promise<void> {
  await stage.create([1, 2], {
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  await stage.send(0, 5)
  await stage.awaitLocalStart([1, 2], 5)
  stage.on.cluster.stop(stage.node(2), 'kill')
  await stage.send(5, 10)
  await stage.awaitLocalStart([1], 10)
}

test('a deletion in a lost history removes no records of the new one, even if its first leader never reached the store', async () => {
  await withTieredCluster(3, async (stage) => {
    await leaveBehind(stage)
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 8 }])
    stage.store.faults = () => 'refused'
    stage.on.cluster.start(stage.node(2))
    await stage.failOver(1, 2)
    await stage.send(105, 110)
    stage.on.cluster.stop(stage.node(2), 'kill')
    stage.store.faults = () => undefined
    stage.on.cluster.start(stage.node(2))
    await stage.awaitLocalStart([2], 10)
    expect(await stage.values()).toEqual(numbers(105, 110))
  })
})

test.each([10, 12])(
  'a replica whose lost history ended at %i restarts with the producer state of the winning history',
  async (end) => {
    await withTieredCluster(3, async (stage) => {
      await leaveBehind(stage)
      await stage.send(10, end)
      await stage.awaitLocalStart([1], end)
      const process = stage.node(1).machine.process()
      stage.on.cluster.start(stage.node(2))
      process?.pause()
      await stage.on.until(() => stage.replica(2)?.state.leader() !== undefined)
      await stage.send(105, 110)
      await stage.awaitLocalStart([2], 10)
      process?.resume()
      await stage.on.until(() => stage.replica(2)?.state.registration()?.isr.length === 2)
      await stage.on.sleep(1000)
      expect(producersOf(stage, 1)).toEqual(producersOf(stage, 2))
    })
  },
)

test('a manifest stays small however many objects there are, and a new leader finds them all', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1])
      await using producer = stage.client.producer({ lingerMs: 0 })
      for (const value of numbers(0, 300)) await producer.send('t', { value: value.padEnd(1100) })
      await stage.awaitLocalStart([1], 300)
      expect(stage.manifest()?.objects).toHaveLength(300)
      const own = textOf(stage.store.objects.get(stage.keys('manifest.json')[0] ?? '') ?? utf8(''))
      expect(own.match(/\.records/g)).toHaveLength(300 - 128)
      stage.on.cluster.stop(stage.node(1), 'kill')
      stage.on.cluster.start(stage.node(1))
      expect(await stage.values()).toEqual(numbers(0, 300))
      await stage.admin.deleteRecords('t', [{ partition: 0, before: 130 }])
      await stage.on.until(
        () => stage.keys('.page').length === 0 && stage.keys('.records').length === 170,
      )
    },
    { 'remote.log.object.bytes': '1024' },
  )
})

test('an unreadable manifest is not overwritten, and causes no deletion', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
    const [key = ''] = stage.keys('manifest.json')
    const objects = stage.keys('.records')
    stage.store.objects.set(key, utf8('{"format":2}'))
    await stage.send(5, 6)
    await stage.on.sleep(5000)
    expect((await doctor(stage))[0]?.message).toMatch(/manifest\.json .* has format 2/)
    expect(stage.keys('.records')).toEqual(expect.arrayContaining([...objects]))
    expect(stage.replica(1)?.log.startOffset()).toBe(5)
  })
})

test.each([
  ['its manifest, and the leader restarts', 'manifest.json', true],
  ['everything, like an unmounted directory', '', false],
  ['everything, and the leader restarts on it', '', true],
])('nothing is reset or swept in a store that lacks %s', async (_, end, isRestarted) => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
    const { objects } = stage.store
    const taken = [...objects].filter(([key]) => key.endsWith(end))
    for (const [key] of taken) objects.delete(key)
    const left = stage.keys('.records')
    if (isRestarted) {
      stage.on.cluster.stop(stage.node(1), 'kill')
      stage.on.cluster.start(stage.node(1))
    }
    await stage.send(5, 6)
    await stage.on.sleep(5000)
    expect(stage.keys('.records')).toEqual(expect.arrayContaining([...left]))
    expect((await doctor(stage))[0]?.message).toMatch(/is missing .*manifest\.json.*restore it/)
    for (const [key, bytes] of taken) objects.set(key, bytes)
    await stage.awaitLocalStart([1], 6)
    expect(await stage.values()).toEqual(numbers(0, 6))
  })
})

/** Restarts node 1 on a store with these objects, and returns the store's previous objects. */
function restartOn(
  stage: TieredFixture,
  objects: ReadonlyMap<string, Uint8Array>,
): ReadonlyMap<string, Uint8Array> {
  stage.on.cluster.stop(stage.node(1), 'kill')
  const before = new Map(stage.store.objects)
  stage.store.objects.clear()
  for (const [key, bytes] of objects) stage.store.objects.set(key, bytes)
  stage.on.cluster.start(stage.node(1))
  return before
}

test('a store that ends below the local start offset keeps its records, and uploads resume once the missing objects are copied in', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1], { 'local.retention.bytes': '-1' })
      await stage.send(0, 5)
      await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 5)
      const right = restartOn(stage, new Map())
      await stage.alter({ 'local.retention.bytes': '0' })
      await stage.send(5, 10)
      await stage.awaitLocalStart([1], 10)
      const wrong = restartOn(stage, right)
      await stage.send(10, 11)
      await stage.on.sleep(6000)
      expect(stage.manifest()?.objects.at(-1)?.next).toBe(5)
      expect(stage.keys('')).toEqual(expect.arrayContaining([...right.keys()]))
      expect((await doctor(stage))[0]?.message).toMatch(/is missing offsets 5 to 9 of t-0/)
      restartOn(stage, new Map([...right, ...wrong]))
      await stage.awaitLocalStart([1], 11)
      expect(await stage.values()).toEqual(numbers(0, 11))
    },
    { 'remote.log.keep.after.delete.ms': '1000' },
  )
})

test('the begin-anew marker that doctor names resets a partition on an empty store, and is then removed', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
    restartOn(stage, new Map())
    await stage.send(5, 6)
    await stage.on.sleep(3000)
    expect(stage.replica(1)?.log.startOffset()).toBe(5)
    const [key] = /\S+\/begin-anew/.exec((await doctor(stage))[0]?.message ?? '') ?? []
    stage.store.objects.set(present(key, 'a key'), new Uint8Array())
    await stage.awaitLocalStart([1], 6)
    expect(await stage.values()).toEqual(['5'])
    expect(stage.keys('begin-anew')).toEqual([])
  })
})
