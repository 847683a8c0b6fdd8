/** Tests moving logs between the directories of a broker (KIP-113), including crashes and lost reports. */
import { expect, test } from 'vitest'
import { nodeId, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { type DescribedLogDir } from '../../../../../src/protocol/core/api/log-directories.ts'
import { LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import {
  keyedBatch,
  keyedRecordsOf,
  valuesByKey,
} from '../../../../sim/scenarios/storage/keyed-log.ts'
import { withBrokers, type BrokerFixture } from '../broker-fixture.ts'

const settings = { 'log.dirs': '/data,/more', 'log.tail.cache.bytes': '100000' }
type Topic = Parameters<BrokerFixture['produce']>[1]

async function fill(fixture: BrokerFixture, topic: Topic, batchCount: number): Promise<number> {
  let end = 0
  for (let count = 0; count < batchCount; count++) {
    const response = await fixture.produce(1, topic, { values: [`v${count}`.repeat(3000)] })
    if ('baseOffset' in response && response.error === undefined) end = response.baseOffset + 1
  }
  return end
}

async function move(
  fixture: BrokerFixture,
  id: number,
  topic: string,
  path: string,
): Promise<unknown> {
  const moves = [{ topic, partition: partitionIndex(0), path }]
  const outcome = await fixture.request(id, 'alter-replica-log-dirs', { moves })
  return outcome.ok ? (outcome.value.moves[0]?.error?.code ?? 'accepted') : outcome.code
}

async function describe(fixture: BrokerFixture, id: number): Promise<readonly DescribedLogDir[]> {
  const outcome = await fixture.request(id, 'describe-log-dirs', {})
  return outcome.ok ? outcome.value.directories : []
}

function directoryOf(fixture: BrokerFixture, id: number, topic: string): string | undefined {
  return fixture.replica(id, topic)?.log.directory().path
}

function otherThan(path: string | undefined): string {
  return path === '/data' ? '/more' : '/data'
}

async function readAll(fixture: BrokerFixture, id: number, topic: string): Promise<number> {
  const log = fixture.replica(id, topic)?.log
  let at = log?.startOffset() ?? 0
  while (log !== undefined && at < log.endOffset())
    at = (await log.read({ from: at as never, bytesMax: 1_000_000 })).nextOffset
  return at
}

/** Counts a topic's logs in both directories, served or not. Extra topics provide access to the directories. */
async function countLogs(fixture: BrokerFixture, id: number, topic: Topic): Promise<number> {
  const directories = new Set<LogDirectory>()
  for (let count = 0; directories.size < 2; count++) {
    await fixture.topic(`beside-${count}`, [id])
    const home = fixture.replica(id, `beside-${count}`)?.log.directory()
    if (home instanceof LogDirectory) directories.add(home)
  }
  return [...directories]
    .flatMap((home) => home.copies())
    .filter(({ state }) => state.topicId === topic).length
}

/** Partitions broker 3 from the controller and moves its log of `t`. Returns the source directory. */
async function moveUnreported(fixture: BrokerFixture): Promise<string> {
  const { cluster } = fixture
  for (const { host } of cluster.nodes) cluster.network.links.cut(fixture.node(3).host, host)
  const from = directoryOf(fixture, 3, 't') ?? ''
  expect(await move(fixture, 3, 't', otherThan(from))).toBe('accepted')
  await fixture.until(() => directoryOf(fixture, 3, 't') !== from)
  await fixture.sleep(500)
  return from
}

test('a log moves between directories during produces, and the controller records the move', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      await fill(fixture, id, 40)
      expect(directoryOf(fixture, 1, 't')).toBe('/data')
      expect(await move(fixture, 1, 't', '/elsewhere')).toBe('INVALID_REQUEST')
      expect(await move(fixture, 1, 't', '/more')).toBe('accepted')
      const whileMoving = fill(fixture, id, 40)
      await fixture.until(() => directoryOf(fixture, 1, 't') === '/more')
      const end = await whileMoving
      expect(end).toBeGreaterThan(40)
      const other = fixture.node(1).node?.status().broker?.directories[1]?.directoryId
      await fixture.until(
        () => fixture.replica(2, 't')?.state.registration()?.directories[0] === other,
      )
      expect(await readAll(fixture, 1, 't')).toBe(fixture.replica(1, 't')?.log.endOffset())
      expect(await move(fixture, 2, 't', '/more')).toBe('accepted')
      await fixture.until(() => directoryOf(fixture, 2, 't') === '/more')
      await fill(fixture, id, 5)
      await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.isr.length === 3)
      await fixture.sleep(500)
      const [first, second] = await describe(fixture, 1)
      expect(first?.logs).toEqual([])
      expect(second?.logs).toMatchObject([{ topic: 't', partition: 0, offsetLag: 0 }])
      expect(second?.logs[0]?.bytes).toBeGreaterThan(100_000)
    },
    settings,
  )
})

test('a throttled move shows as a future log and can be cancelled', async () => {
  const slow = { ...settings, 'replica.alter.log.dirs.io.max.bytes.per.second': '1024' }
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      await fill(fixture, id, 60)
      await move(fixture, 1, 't', '/more')
      await fixture.sleep(1000)
      const [, second] = await describe(fixture, 1)
      expect(second?.logs).toMatchObject([{ topic: 't', isFuture: true }])
      expect(await move(fixture, 1, 't', '/data')).toBe('accepted')
      await fixture.sleep(2000)
      const [first, other] = await describe(fixture, 1)
      expect(first?.logs).toMatchObject([{ topic: 't', isFuture: false }])
      expect(other?.logs).toEqual([])
    },
    slow,
  )
})

test('a follower keeps reporting its position when its move is cancelled at any point', async () => {
  await withBrokers(
    2,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2])
      for (let round = 0; round < 20; round++) {
        const from = directoryOf(fixture, 2, 't') ?? ''
        const filling = fill(fixture, id, 5)
        await move(fixture, 2, 't', otherThan(from))
        await fixture.sleep(round * 0.1)
        await move(fixture, 2, 't', from)
        const startMs = fixture.nowMs()
        await filling
        expect(fixture.nowMs() - startMs).toBeLessThan(1000)
        await fixture.sleep(100)
      }
    },
    settings,
  )
})

/** Fails the power at the given write of a move and checks recovery. Returns false if the move finished first. */
async function crashAt(write: number): Promise<boolean> {
  let hasCrashed = false
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      const end = await fill(fixture, id, 30)
      const node = fixture.node(1)
      const { faults } = node.machine.disk
      const from = faults.count('write')
      fixture.cluster.scheduler.afterEachEvent(() => {
        if (hasCrashed || faults.count('write') < from + write) return
        hasCrashed = true
        fixture.cluster.stop(node, 'power-loss')
      })
      await move(fixture, 1, 't', '/more')
      await fixture.until(() => hasCrashed || directoryOf(fixture, 1, 't') === '/more')
      await fixture.sleep(200)
      if (!hasCrashed) return
      fixture.cluster.start(node)
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      expect(await readAll(fixture, 1, 't')).toBe(end)
      await fixture.sleep(2000)
      expect(await countLogs(fixture, 1, id)).toBe(1)
      expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: end })
      expect(await readAll(fixture, 1, 't')).toBe(end + 1)
    },
    settings,
  )
  return hasCrashed
}

test('a power loss at any step of a move leaves one complete log', async () => {
  let write = 1
  while (await crashAt(write)) write += 1
  expect(write).toBeGreaterThan(10)
})

// Simulator seed 179826960650215, scenario `later`.
test.each([
  ['has recorded the move', false],
  ['has not recorded the move', true],
])(
  'a log that moved to a directory that fails to open is not replaced by an empty one, if the controller %s',
  async (_, isPartitioned) => {
    await withBrokers(
      3,
      async (fixture) => {
        const { cluster } = fixture
        const leader = await fixture.request(1, 'describe-quorum', {})
        const id = leader.ok && leader.value.leaderId === 3 ? 2 : 3
        const node = fixture.node(id)
        const topic = await fixture.topic('t', [id])
        await fixture.produce(id, topic)
        // Startup begins from the latest metadata snapshot, and this one predates the move.
        const hasSnapshot = (): boolean =>
          cluster.telemetry
            .lines()
            .some((line) => line.node === node.host && line.event === 'snapshot-taken')
        for (let count = 0; !hasSnapshot(); count++) await fixture.topic(`other-${count}`, [1])
        const to = otherThan(directoryOf(fixture, id, 't'))
        if (isPartitioned)
          for (const { host } of cluster.nodes) cluster.network.links.cut(node.host, host)
        expect(await move(fixture, id, 't', to)).toBe('accepted')
        await fixture.until(() => directoryOf(fixture, id, 't') === to)
        await fixture.sleep(500)
        cluster.stop(node, 'power-loss')
        cluster.network.links.healAll()
        const { faults } = node.machine.disk
        faults.inject({
          on: 'read',
          code: 'io',
          afterCount: 0,
          isPersistent: true,
          pathPrefix: `${to}/journal`,
        })
        cluster.start(node)
        await fixture.until(() => fixture.isRunning(node))
        await fixture.sleep(1000)
        expect(fixture.replica(id, 't')?.log.endOffset()).toBeUndefined()
        cluster.stop(node, 'kill')
        faults.clear()
        cluster.start(node)
        await fixture.until(() => fixture.replica(id, 't')?.state.leader() !== undefined)
        expect(await readAll(fixture, id, 't')).toBe(1)
      },
      { ...settings, 'metadata.log.max.record.bytes.between.snapshots': '3000' },
    )
  },
)

test.each([
  ['immediately', false],
  ['after a restart with both directories', true],
])(
  'a replica does not lead if the target directory of an unreported move is removed %s',
  async (_, isRestarted) => {
    await withBrokers(
      3,
      async (fixture) => {
        const { cluster } = fixture
        const [node, other] = [fixture.node(3), fixture.node(2)]
        const topic = await fixture.topic('t', [3, 2], { 'min.insync.replicas': '2' })
        await fixture.produce(3, topic)
        cluster.stop(other, 'kill')
        await fixture.until(() => fixture.replica(3, 't')?.state.registration()?.elr.length === 1)
        const from = await moveUnreported(fixture)
        if (isRestarted) {
          // The move back must wait, because its future log would overwrite the source log.
          expect(await move(fixture, 3, 't', from)).toBe('accepted')
          await fixture.sleep(500)
          expect(directoryOf(fixture, 3, 't')).toBe(otherThan(from))
          cluster.stop(node, 'kill')
          cluster.start(node)
          await fixture.sleep(1500)
        }
        cluster.stop(node, 'power-loss')
        cluster.network.links.healAll()
        Object.assign(node, { settings: { ...node.settings, 'log.dirs': [from] } })
        cluster.start(node)
        await fixture.until(() => fixture.isRunning(node))
        await fixture.sleep(500)
        expect((await fixture.describe('t')).leader).toBeUndefined()
        expect(await readAll(fixture, 3, 't')).toBe(1)
        cluster.start(other)
        await fixture.until(() => fixture.replica(2, 't')?.state.registration()?.isr.length === 2)
        for (const id of [2, 3]) expect(await readAll(fixture, id, 't')).toBe(1)
      },
      settings,
    )
  },
)

test.each([
  ['is kept while the partition has no leader', false],
  ['is replaced by the leader’s records', true],
])(
  'the source log of an unclean replica whose target directory fails to open %s',
  async (_, hasLeader) => {
    await withBrokers(
      3,
      async (fixture) => {
        const { cluster } = fixture
        const [node, other] = [fixture.node(3), fixture.node(2)]
        const registration = () => fixture.replica(3, 't')?.state.registration()
        const topic = await fixture.topic('t', [3, 2], {
          'min.insync.replicas': '2',
          flush: 'interval',
        })
        await fixture.produce(3, topic)
        await other.node?.close()
        cluster.stop(other, 'kill')
        await fixture.until(() => registration()?.elr.length === 1)
        await fixture.sleep(2000)
        const restart = async (): Promise<void> => {
          // A heartbeat that the cut link has held back would report the move.
          for (const { host } of cluster.nodes) cluster.network.resetBetween(node.host, host)
          cluster.stop(node, 'power-loss')
          cluster.network.links.healAll()
          cluster.start(node)
          await fixture.until(() => fixture.isRunning(node))
          await fixture.sleep(500)
        }
        await restart()
        expect(registration()?.lastKnownElr).toEqual([3])
        const from = await moveUnreported(fixture)
        const pathPrefix = `${otherThan(from)}/journal`
        node.machine.disk.faults.inject({
          on: 'read',
          code: 'io',
          afterCount: 0,
          isPersistent: true,
          pathPrefix,
        })
        await restart()
        if (hasLeader) {
          cluster.start(other)
          await fixture.until(() => registration()?.isr.length === 2)
        } else {
          Object.assign(node, { settings: { ...node.settings, 'log.dirs': [from] } })
          await restart()
        }
        expect(await readAll(fixture, 3, 't')).toBe(1)
      },
      settings,
    )
  },
)

test('DescribeLogDirs omits the source log of a completed move', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      await fixture.topic('t', [3])
      const from = await moveUnreported(fixture)
      const described = await describe(fixture, 3)
      expect(described.flatMap(({ path, logs }) => logs.map(() => path))).toEqual([otherThan(from)])
    },
    settings,
  )
})

test('the source log of a move is deleted after a restart, even if the move is requested again', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const { cluster } = fixture
      const node = fixture.node(3)
      const topic = await fixture.topic('t', [3])
      const to = otherThan(await moveUnreported(fixture))
      const own = () => cluster.partsOf(node)?.metadata.current().brokers.get(nodeId(3))
      const before = own()?.incarnationId
      cluster.stop(node, 'kill')
      cluster.network.links.healAll()
      cluster.start(node)
      // The request overtakes the resumption of moves. It bypasses the listener, which rejects it while the broker is fenced.
      while ((own()?.incarnationId ?? before) === before) await fixture.sleep(0.1)
      for (const { host } of cluster.nodes) cluster.network.links.cut(node.host, host)
      const moves = [{ topic: 't', partition: partitionIndex(0), path: to }]
      const context = {
        principal: '',
        listener: '',
        clientId: '',
        peer: '',
        deadlineAtMs: Infinity,
      }
      const broker = cluster.partsOf(node)?.broker()
      const outcome = await broker?.handle('alter-replica-log-dirs', { moves }, context)
      expect(outcome).toEqual({ ok: true, value: { moves: [{ topic: 't', partition: 0 }] } })
      expect(own()?.isFenced).toBe(true)
      cluster.network.links.healAll()
      await fixture.sleep(3000)
      expect(await countLogs(fixture, 3, topic)).toBe(1)
    },
    settings,
  )
})

test('a move of a deleted topic does not block the next move', async () => {
  const slow = { ...settings, 'replica.alter.log.dirs.io.max.bytes.per.second': '4096' }
  await withBrokers(
    1,
    async (fixture) => {
      const first = await fixture.topic('first', [1])
      const second = await fixture.topic('second', [1])
      await fill(fixture, first, 20)
      await fill(fixture, second, 1)
      await move(fixture, 1, 'first', otherThan(directoryOf(fixture, 1, 'first')))
      await fixture.sleep(1000)
      await fixture.request(1, 'delete-topics', { names: ['first'] })
      await fixture.until(() => fixture.replica(1, 'first') === undefined)
      const to = otherThan(directoryOf(fixture, 1, 'second'))
      expect(await move(fixture, 1, 'second', to)).toBe('accepted')
      await fixture.until(() => directoryOf(fixture, 1, 'second') === to)
    },
    slow,
  )
})

// Simulator seed 179829027920634, scenario `transactions`.
test('a future log is deleted at the next start if its topic was deleted while its directory was offline', async () => {
  const slow = { ...settings, 'replica.alter.log.dirs.io.max.bytes.per.second': '4096' }
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      await fill(fixture, id, 20)
      const to = otherThan(directoryOf(fixture, 1, 't'))
      await move(fixture, 1, 't', to)
      await fixture.sleep(1000)
      const node = fixture.node(1)
      node.machine.disk.faults.inject({ on: 'write', code: 'io', afterCount: 0, pathPrefix: to })
      await fixture.sleep(3000)
      await fixture.request(1, 'delete-topics', { names: ['t'] })
      await fixture.sleep(1000)
      fixture.cluster.stop(node, 'kill')
      fixture.cluster.start(node)
      await fixture.sleep(90_000) // `file.delete.delay.ms` is one minute.
      expect(await countLogs(fixture, 1, id)).toBe(0)
    },
    slow,
  )
})

test('a node survives the deletion of a topic during a move', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      for (let round = 0; round < 20; round++) {
        const topic = `t${round}`
        const id = await fixture.topic(topic, [1])
        await fill(fixture, id, 5)
        expect(await move(fixture, 1, topic, otherThan(directoryOf(fixture, 1, topic)))).toBe(
          'accepted',
        )
        const producing = fixture.produce(1, id, { values: ['v'.repeat(3000)] })
        await fixture.sleep(round * 0.25)
        await fixture.request(1, 'delete-topics', { names: [topic] })
        await producing
        await fixture.sleep(50)
        const lines = fixture.cluster.telemetry.lines()
        const failures = lines.filter(({ event }) => event === 'node-failed')
        expect(failures.map(({ fields }) => String(fields['cause']))).toEqual([])
      }
    },
    settings,
  )
})

test.each([
  ['is open', false],
  ['is temporarily offline', true],
])(
  'a key that was deleted during a move stays deleted, if the target directory %s',
  async (_, isOffline) => {
    const config = {
      'cleanup.policy': 'compact',
      'message.timestamp.type': 'LogAppendTime',
      'segment.bytes': '16384',
      'min.cleanable.dirty.ratio': '0',
      'delete.retention.ms': '1000',
    }
    await withBrokers(
      1,
      async (fixture) => {
        const id = await fixture.topic('t', [1], config)
        const put = async (key: string, value?: string): Promise<void> => {
          await fixture.produce(1, id, { bytes: keyedBatch(0, [[key, value]]) })
        }
        await put('secret', 'old')
        for (let count = 0; count < 40; count++) await put(`k${count % 5}`, 'x'.repeat(5000))
        const path = otherThan(directoryOf(fixture, 1, 't'))
        expect(await move(fixture, 1, 't', path)).toBe('accepted')
        await fixture.sleep(200)
        const node = fixture.node(1)
        const { faults } = node.machine.disk
        const restart = async (): Promise<void> => {
          fixture.cluster.stop(node, 'kill')
          fixture.cluster.start(node)
          await fixture.until(() => fixture.isRunning(node))
          await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
        }
        if (isOffline) {
          const pathPrefix = `${path}/journal`
          faults.inject({ on: 'read', code: 'io', afterCount: 0, isPersistent: true, pathPrefix })
          await restart()
        }
        await put('secret')
        for (let round = 0; round < 6; round++) {
          for (let count = 0; count < 8; count++) await put(`k${count % 5}`, 'x'.repeat(5000))
          await fixture.sleep(1500) // Long enough for compaction to remove the value and then the tombstone.
        }
        faults.clear()
        if (isOffline) await restart()
        await fixture.until(() => directoryOf(fixture, 1, 't') === path)
        const log = fixture.replica(1, 't')?.log
        const slices: Uint8Array[] = []
        let at = log?.startOffset() ?? offset(0)
        while (log !== undefined && at < log.endOffset()) {
          const read = await log.read({ from: at, bytesMax: 1_000_000 })
          slices.push(...read.slices)
          at = read.nextOffset
        }
        expect(valuesByKey(keyedRecordsOf(slices)).get('secret')).toBeUndefined()
      },
      {
        'log.dirs': '/data,/more',
        'log.tail.cache.bytes': '0',
        'log.cleaner.backoff.ms': '200',
        'replica.alter.log.dirs.io.max.bytes.per.second': '1024',
      },
    )
  },
)
