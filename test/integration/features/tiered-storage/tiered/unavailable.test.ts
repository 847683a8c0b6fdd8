/**
 * Tests that records in an unavailable object store are never reported as deleted, for every kind of reader and outage.
 * The Kafka protocol, the JSON API and mirrors need real ports, and are covered in
 * `test/e2e/store-unavailable.test.ts`.
 */
import { expect, test } from 'vitest'
import { checkObjectStore } from '../../../../../src/app/doctor/check-object-store.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { SimObjectStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { BrokerFixture } from '../../../log/broker/broker-fixture.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'
import {
  numbers,
  withTieredCluster,
  storeSettings,
  tiered,
  TieredFixture,
} from './tiered-fixture.ts'
import { sample } from '../../../../sample.ts'

const recordCount = 6
const topics = ['t', 'other']

/** Makes the store unavailable to the leader, and returns a function that repairs it. */
type Outage = (fixture: TieredFixture) => Promise<() => void>

function withoutUrl(ids: readonly number[]): Outage {
  return async (fixture) => {
    fixture.restart(ids, { 'remote.log.storage.url': '' })
    return Promise.resolve(() => {
      fixture.restart(ids, { 'remote.log.storage.url': storeSettings['remote.log.storage.url'] })
    })
  }
}

function failing(fault: 'refused' | 'hung', isRestarted: boolean): Outage {
  return async (fixture) => {
    fixture.store.faults = () => fault
    if (isRestarted) fixture.restart([1])
    return Promise.resolve(() => {
      fixture.store.faults = () => undefined
    })
  }
}

function replacing(suffix: string, bytes: Uint8Array | undefined, isRestarted: boolean): Outage {
  return async (fixture) => {
    const { objects } = fixture.store
    const before = [...objects].filter(([key]) => key.endsWith(suffix))
    for (const [key] of before)
      if (bytes === undefined) objects.delete(key)
      else objects.set(key, bytes)
    if (isRestarted) fixture.restart([1])
    return Promise.resolve(() => {
      for (const [key, original] of before) objects.set(key, original)
    })
  }
}

const outages: readonly (readonly [string, number, Outage, RegExp])[] = [
  ['no node has the URL', 1, withoutUrl([1]), /remote\.log\.storage\.url is not set/],
  [
    'the new leader alone lacks the URL',
    3,
    async (fixture) => {
      const repair = await withoutUrl([2])(fixture)
      await fixture.on.sleep(6000)
      await fixture.failOver(1, 2)
      return () => {
        fixture.on.cluster.start(fixture.node(1))
        repair()
      }
    },
    /remote\.log\.storage\.url is not set/,
  ],
  ['the store is empty at startup', 1, replacing('', undefined, true), /is missing/],
  ['the store becomes empty', 1, replacing('', undefined, false), /is missing/],
  ['access is denied at startup', 1, failing('refused', true), /refused/],
  ['access is revoked', 1, failing('refused', false), /refused/],
  ['requests hang', 1, failing('hung', true), /timed out/],
  ['the manifests are unreadable', 1, replacing('manifest.json', utf8('{"f'), true), /not JSON/],
  ['the objects are missing', 1, replacing('.records', undefined, false), /is missing/],
]

/** Starts every kind of reader. Each adds the offsets that it receives to its list. */
function startReaders(fixture: TieredFixture, signal: AbortSignal) {
  const { client } = fixture
  const seen = new Map<string, number[]>()
  const handler = (name: string) => {
    const offsets: number[] = []
    seen.set(name, offsets)
    return ({ offset }: { offset: number }) => {
      offsets.push(offset)
    }
  }
  const running = Object.entries({
    offset: 0,
    time: { timestampMs: 1 },
    earliest: 'earliest',
  } as const).map(async ([name, from]) => {
    const handle = handler(name)
    await using consumer = client.consumer({ from })
    for await (const record of consumer.subscribe('t')) {
      handle(record)
      if (record.offset === recordCount) break
    }
  })
  for (const group of ['committed', 'new'])
    running.push(
      client.consumer({ group, from: 'earliest' }).run('t', handler(`${group} group`), { signal }),
    )
  running.push(client.queue('t', { group: 'workers' }).run(handler('queue'), { signal }))
  return { seen, ended: Promise.all(running) }
}

test.each(sample(outages, 2))(
  'readers wait, and doctor names every topic, when %s',
  async (_, nodeCount, outage, reason) => {
    await withTieredCluster(nodeCount, async (fixture) => {
      const replicas = [1, 2, 3].slice(0, nodeCount)
      for (const topic of topics) {
        await fixture.create(replicas, {}, topic)
        await fixture.send(0, recordCount, topic)
        await fixture.awaitLocalStart(replicas, recordCount, topic)
      }
      await fixture.admin.groups.resetOffsets('committed', { offset: 0 }, { topic: 't' })
      const repair = await outage(fixture)
      await fixture.send(recordCount, recordCount + 1)
      const stop = new AbortController()
      const { seen, ended } = startReaders(fixture, stop.signal)
      const other = fixture.values('committed', 'other')
      await fixture.on.sleep(12_000)
      expect([...seen].filter(([, offsets]) => offsets.length > 0)).toEqual([])
      const broker = Math.min(nodeCount, 2)
      const directories = await fixture.admin.describeLogDirs(broker)
      const [finding] = checkObjectStore(directories.map((one) => ({ ...one, broker })))
      expect(finding?.message).toMatch(reason)
      expect(finding?.message).toContain('Affected topics: other, t.')
      repair()
      await fixture.on.until(() => [...seen.values()].every(({ length }) => length > recordCount))
      stop.abort()
      await ended
      for (const [name, offsets] of seen)
        expect([name, offsets.map(String).toSorted()]).toEqual([name, numbers(0, recordCount + 1)])
      expect(await other).toEqual(numbers(0, recordCount))
    })
  },
)

test.each(['current', 'stale'])(
  'a broker with the wrong store does not take over a topic that enabled tiered storage while it followed with %s metadata',
  async (metadata) => {
    const work = async (fixture: TieredFixture): Promise<void> => {
      const { cluster } = fixture.on
      const wrong = new SimObjectStore(cluster.scheduler)
      const portOf = fixture.store.portOf.bind(fixture.store)
      fixture.store.portOf = (process) =>
        process.name === fixture.node(2).host ? wrong.portOf(process) : portOf(process)
      fixture.restart([2])
      await fixture.on.sleep(6000)
      await fixture.admin.createTopic('t', { assignments: [[1, 2, 3]] })
      await fixture.send(0, 5)
      await fixture.on.sleep(1000)
      for (const controller of metadata === 'stale' ? cluster.nodes.slice(3) : [])
        cluster.network.links.cut(controller.host, fixture.node(2).host)
      // Broker 2 may be unable to forward the request.
      const changes = Object.entries(tiered).map(([key, value]) => ({ key, value }))
      await new BrokerFixture(cluster, []).request(1, 'alter-configs', {
        resources: [{ resource: { type: 'topic', name: 't' }, changes }],
        validateOnly: false,
      })
      await fixture.awaitLocalStart([1, 2, 3], 5)
      await fixture.on.sleep(500)
      expect(fixture.replica(2)?.remote() === undefined).toBe(metadata === 'stale')
      cluster.network.links.healAll()
      await fixture.on.until(() => fixture.replica(2)?.remote() !== undefined)
      await fixture.failOver(1, 2)
      await fixture.on.sleep(2000)
      expect(fixture.replica(2)?.firstOffset()).toBe(0)
      expect([...wrong.objects.keys()].filter((key) => key.endsWith('manifest.json'))).toEqual([])
    }
    const settings = { ...storeSettings, 'broker.session.timeout.ms': '9000' }
    await onCluster(3, async (on) => work(new TieredFixture(on)), { isSplit: true, settings })
  },
)

test('a broker without its store deletes nothing until the operator discards the remote records', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    await withoutUrl([1])(fixture)
    await fixture.send(5, 8)
    await fixture.alter({ 'retention.bytes': '0' })
    await fixture.on.sleep(2000)
    const deletion = fixture.admin.deleteRecords('t', [{ partition: 0, before: 7 }], {
      timeoutMs: 2000,
    })
    await expect(deletion).rejects.toThrow(/remote\.log\.storage\.url is not set/)
    expect(fixture.replica(1)?.log.startOffset()).toBe(5)
    const off = { 'remote.storage.enable': 'false', 'retention.bytes': undefined }
    await expect(fixture.alter(off)).rejects.toThrow(/remote\.log\.delete\.on\.disable/)
    await fixture.alter({ ...off, 'remote.log.delete.on.disable': 'true' })
    expect(await fixture.values()).toEqual(numbers(5, 8))
  })
})

const deletions = {
  'delete-records': async (fixture: TieredFixture) => {
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 8 }])
    return 8
  },
  retention: async (fixture: TieredFixture) => {
    await fixture.alter({ 'retention.bytes': '0', 'local.retention.bytes': undefined })
    await fixture.awaitLocalStart([1, 2, 3], 10)
    await fixture.alter({ 'retention.bytes': undefined })
    return 10
  },
  'remote.log.delete.on.disable': async () => Promise.resolve(5),
}
const leaderChanges = {
  'the same leader': async () => Promise.resolve(),
  'a failover': async (fixture: TieredFixture) => fixture.failOver(1, 2),
  'a restart of all nodes': async (fixture: TieredFixture) => {
    fixture.restart([1, 2, 3])
    return Promise.resolve()
  },
}

test.each(
  sample(
    Object.entries(deletions).flatMap(([how, remove]) =>
      Object.entries(leaderChanges).map(([when, change]) => ({ how, when, remove, change })),
    ),
    2,
  ),
)(
  'records deleted by $how while tiered storage was disabled stay deleted after $when',
  async ({ remove, change }) => {
    await withTieredCluster(3, async (fixture) => {
      await fixture.create([1, 2, 3])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1, 2, 3], 5)
      await fixture.alter({ 'local.retention.bytes': '-1' })
      await fixture.send(5, 10)
      await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 10)
      fixture.store.faults = () => 'refused'
      await fixture.alter({
        'remote.storage.enable': 'false',
        'remote.log.delete.on.disable': 'true',
      })
      await fixture.on.until(() => fixture.replica(1)?.remote() === undefined)
      const start = await remove(fixture)
      await change(fixture)
      await fixture.alter({ 'remote.storage.enable': 'true' })
      await fixture.on.sleep(500)
      fixture.store.faults = () => undefined
      await fixture.send(10, 11)
      await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 11)
      expect(await fixture.values()).toEqual(numbers(start, 11))
    })
  },
)
