/**
 * Tests that records in an unavailable object store are never reported as deleted, for every kind of reader and outage.
 * The Kafka protocol, the JSON API and mirrors need real ports, and are covered in
 * `test/e2e/store-unavailable.test.ts`.
 */
import { expect, test } from 'vitest'
import { checkObjectStore } from '../../../../src/app/doctor/check-object-store.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { SimObjectStore } from '../../../../src/sim/network/sim-object-store.ts'
import {
  numbers,
  withTieredCluster,
  storeSettings,
  tiered,
  type TieredFixture,
} from './tiered-fixture.ts'

const recordCount = 6
const topics = ['t', 'other']

/** Makes the store unavailable to the leader, and returns a function that repairs it. */
type Outage = (stage: TieredFixture) => Promise<() => void>

function withoutUrl(ids: readonly number[]): Outage {
  return async (stage) => {
    stage.restart(ids, { 'remote.log.storage.url': '' })
    return Promise.resolve(() => {
      stage.restart(ids, { 'remote.log.storage.url': storeSettings['remote.log.storage.url'] })
    })
  }
}

function failing(fault: 'refused' | 'hung', isRestarted: boolean): Outage {
  return async (stage) => {
    stage.store.faults = () => fault
    if (isRestarted) stage.restart([1])
    return Promise.resolve(() => {
      stage.store.faults = () => undefined
    })
  }
}

function replacing(suffix: string, bytes: Uint8Array | undefined, isRestarted: boolean): Outage {
  return async (stage) => {
    const { objects } = stage.store
    const before = [...objects].filter(([key]) => key.endsWith(suffix))
    for (const [key] of before)
      if (bytes === undefined) objects.delete(key)
      else objects.set(key, bytes)
    if (isRestarted) stage.restart([1])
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
    async (stage) => {
      const repair = await withoutUrl([2])(stage)
      await stage.on.sleep(6000)
      await stage.failOver(1, 2)
      return () => {
        stage.on.cluster.start(stage.node(1))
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
function startReaders(stage: TieredFixture, signal: AbortSignal) {
  const { client } = stage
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

test.each(outages)(
  'readers wait, and doctor names every topic, when %s',
  async (_, nodeCount, outage, reason) => {
    await withTieredCluster(nodeCount, async (stage) => {
      const replicas = [1, 2, 3].slice(0, nodeCount)
      for (const topic of topics) {
        await stage.create(replicas, {}, topic)
        await stage.send(0, recordCount, topic)
        await stage.awaitLocalStart(replicas, recordCount, topic)
      }
      await stage.admin.groups.resetOffsets('committed', { offset: 0 }, { topic: 't' })
      const repair = await outage(stage)
      await stage.send(recordCount, recordCount + 1)
      const stop = new AbortController()
      const { seen, ended } = startReaders(stage, stop.signal)
      const other = stage.values('committed', 'other')
      await stage.on.sleep(12_000)
      expect([...seen].filter(([, offsets]) => offsets.length > 0)).toEqual([])
      const broker = Math.min(nodeCount, 2)
      const directories = await stage.admin.describeLogDirs(broker)
      const [finding] = checkObjectStore(directories.map((one) => ({ ...one, broker })))
      expect(finding?.message).toMatch(reason)
      expect(finding?.message).toContain('Affected topics: other, t.')
      repair()
      await stage.on.until(() => [...seen.values()].every(({ length }) => length > recordCount))
      stop.abort()
      await ended
      for (const [name, offsets] of seen)
        expect([name, offsets.map(String).toSorted()]).toEqual([name, numbers(0, recordCount + 1)])
      expect(await other).toEqual(numbers(0, recordCount))
    })
  },
)

test('a broker with the wrong store does not take over a topic that enabled tiered storage while it followed', async () => {
  await withTieredCluster(3, async (stage) => {
    const { cluster } = stage.on
    const wrong = new SimObjectStore(cluster.scheduler)
    const portOf = stage.store.portOf.bind(stage.store)
    stage.store.portOf = (process) =>
      process.name === stage.node(2).host ? wrong.portOf(process) : portOf(process)
    stage.restart([2])
    await stage.on.sleep(6000)
    await stage.admin.createTopic('t', { assignments: [[1, 2, 3]] })
    await stage.send(0, 5)
    await stage.on.sleep(1000)
    await stage.alter(tiered)
    await stage.awaitLocalStart([1, 2, 3], 5)
    await stage.failOver(1, 2)
    await stage.on.sleep(2000)
    expect(stage.replica(2)?.firstOffset()).toBe(0)
    expect([...wrong.objects.keys()].filter((key) => key.endsWith('manifest.json'))).toEqual([])
  })
})

test('a broker without its store deletes nothing until the operator discards the remote records', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
    await withoutUrl([1])(stage)
    await stage.send(5, 8)
    await stage.alter({ 'retention.bytes': '0' })
    await stage.on.sleep(2000)
    const deletion = stage.admin.deleteRecords('t', [{ partition: 0, before: 7 }], {
      timeoutMs: 2000,
    })
    await expect(deletion).rejects.toThrow(/remote\.log\.storage\.url is not set/)
    expect(stage.replica(1)?.log.startOffset()).toBe(5)
    const off = { 'remote.storage.enable': 'false', 'retention.bytes': undefined }
    await expect(stage.alter(off)).rejects.toThrow(/remote\.log\.delete\.on\.disable/)
    await stage.alter({ ...off, 'remote.log.delete.on.disable': 'true' })
    expect(await stage.values()).toEqual(numbers(5, 8))
  })
})

const deletions = {
  'delete-records': async (stage: TieredFixture) => {
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 8 }])
    return 8
  },
  retention: async (stage: TieredFixture) => {
    await stage.alter({ 'retention.bytes': '0', 'local.retention.bytes': undefined })
    await stage.awaitLocalStart([1, 2, 3], 10)
    await stage.alter({ 'retention.bytes': undefined })
    return 10
  },
  'remote.log.delete.on.disable': async () => Promise.resolve(5),
}
const leaderChanges = {
  'the same leader': async () => Promise.resolve(),
  'a failover': async (stage: TieredFixture) => stage.failOver(1, 2),
  'a restart of all nodes': async (stage: TieredFixture) => {
    stage.restart([1, 2, 3])
    return Promise.resolve()
  },
}

test.each(
  Object.entries(deletions).flatMap(([how, remove]) =>
    Object.entries(leaderChanges).map(([when, change]) => ({ how, when, remove, change })),
  ),
)(
  'records deleted by $how while tiered storage was disabled stay deleted after $when',
  async ({ remove, change }) => {
    await withTieredCluster(3, async (stage) => {
      await stage.create([1, 2, 3])
      await stage.send(0, 5)
      await stage.awaitLocalStart([1, 2, 3], 5)
      await stage.alter({ 'local.retention.bytes': '-1' })
      await stage.send(5, 10)
      await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 10)
      stage.store.faults = () => 'refused'
      await stage.alter({
        'remote.storage.enable': 'false',
        'remote.log.delete.on.disable': 'true',
      })
      await stage.on.until(() => stage.replica(1)?.remote() === undefined)
      const start = await remove(stage)
      await change(stage)
      await stage.alter({ 'remote.storage.enable': 'true' })
      await stage.on.sleep(500)
      stage.store.faults = () => undefined
      await stage.send(10, 11)
      await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 11)
      expect(await stage.values()).toEqual(numbers(start, 11))
    })
  },
)
