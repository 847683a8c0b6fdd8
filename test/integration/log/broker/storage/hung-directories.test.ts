/** Tests that a hung directory is reported, and holds up neither the node's other directories nor its shutdown. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset, partitionIndex, type TopicId } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { readMarker } from '../../../../../src/log/storage/directory/marker.ts'
import { type Ports } from '../../../../../src/ports/ports.ts'
import { storeSettings } from '../../../features/tiered-storage/tiered/tiered-fixture.ts'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'
import { hangDirectory } from '../hang-directory.ts'

const settings = {
  'log.dirs': '/data,/more',
  'log.level': 'info',
  'log.retention.check.interval.ms': '1000',
  'log.cleaner.backoff.ms': '1000',
}
const expiring = { 'retention.ms': '3000', 'segment.ms': '1000' }
const compacted = {
  'cleanup.policy': 'compact',
  'segment.ms': '1000',
  'min.cleanable.dirty.ratio': '0.01',
}

/** Creates `hung-NAME` in /data and `NAME` in /more, on each of the replicas. */
async function createPair(
  on: BrokerFixture,
  name: string,
  configs: Readonly<Record<string, string>> = {},
  replicas = [1],
): Promise<readonly [hung: TopicId, healthy: TopicId]> {
  const hung = await on.topic(`hung-${name}`, replicas, configs)
  const healthy = await on.topic(name, replicas, configs)
  for (const id of replicas)
    expect([`hung-${name}`, name].map((one) => pathOf(on, one, id))).toEqual(['/data', '/more'])
  return [hung, healthy]
}

function pathOf(on: BrokerFixture, topic: string, id = 1): string | undefined {
  return on.replica(id, topic)?.log.directory().path
}

/** Writes the same key to each topic five times a second. */
async function produceFor(on: BrokerFixture, ms: number, topics: readonly TopicId[]) {
  for (const endAtMs = on.nowMs() + ms; on.nowMs() < endAtMs;) {
    const records = [{ key: utf8('k'), value: utf8('v'), timestampMs: 1 }]
    const bytes = (): Uint8Array =>
      encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
    await Promise.all([
      on.sleep(200),
      ...topics.map(async (id) => on.produce(1, id, { bytes: bytes(), timeoutMs: 200 })),
    ])
  }
}

async function hungSeconds(on: BrokerFixture): Promise<Record<string, number>> {
  const metrics = (await on.node(1).node?.metrics()) ?? []
  const { samples = [] } =
    metrics.find(({ name }) => name === 'sluice_directory_hung_seconds') ?? {}
  return Object.fromEntries(
    samples.map(({ labels, value }) => [labels['directory'] ?? '', value] as const),
  )
}

/** Runs a test on one node, with the events that it logs and its own view of the disk. */
async function onOneNode(
  body: (on: BrokerFixture, node: { events: string[]; files: Ports['files'] }) => Promise<void>,
  more: Readonly<Record<string, string>> = {},
): Promise<void> {
  const events: string[] = []
  let files: Ports['files'] | undefined
  await withBrokers(
    1,
    async (on) => body(on, { events, files: present(files, 'the files of the node') }),
    { ...settings, ...more },
    (_, __, ports) => {
      files = ports.files
      const log: Ports['telemetry']['log'] = (level, event, fields) => {
        events.push(`${event} ${JSON.stringify(fields)}`)
        ports.telemetry.log(level, event, fields)
      }
      return { ...ports, telemetry: { ...ports.telemetry, log } }
    },
  )
}

test.each(['/data', '/metadata'])('a single node reports that %s hangs', async (path) => {
  await onOneNode(async (on, { events }) => {
    const [hung] = await createPair(on, 't')
    const named = (name: string) => events.filter((event) => event.startsWith(name))
    hangDirectory(on.cluster, on.node(1), path, 30_000)
    await produceFor(on, 20_000, [hung])
    expect(named('disk-hung')).toEqual([expect.stringContaining(`"directory":"${path}"`)])
    expect(on.node(1).node?.whyNotServing()).toMatch(new RegExp(`${path}.* has not returned for 1`))
    const seconds = await hungSeconds(on)
    expect(seconds[path]).toBeGreaterThan(15)
    expect(seconds['/more']).toBe(0)
    const described = await on.request(1, 'describe-log-dirs', {}, { timeoutMs: 1000 })
    expect(described.ok).toBe(true)
    await on.sleep(15_000)
    expect(named('disk-responds')).toHaveLength(1)
    expect(on.node(1).node?.whyNotServing()).toBeUndefined()
    expect(await hungSeconds(on)).toEqual({ '/data': 0, '/more': 0, '/metadata': 0 })
    expect(await on.produce(1, hung)).not.toHaveProperty('error')
  })
})

test('a pause of the process is not taken for a hung disk', async () => {
  await onOneNode(async (on, { events }) => {
    const [id] = await createPair(on, 't')
    hangDirectory(on.cluster, on.node(1), '/data', 1500)
    await on.produce(1, id, { timeoutMs: 100 })
    on.node(1).machine.process()?.pause()
    await on.sleep(20_000)
    on.node(1).machine.process()?.resume()
    await on.sleep(10_000)
    expect(events.filter((event) => event.startsWith('disk-hung'))).toEqual([])
  })
})

test('retention, compaction and checkpoints continue in the other directory', async () => {
  await onOneNode(async (on, { files }) => {
    const topics = [
      ...(await createPair(on, 'expiring', expiring)),
      ...(await createPair(on, 'compacted', compacted)),
    ]
    const checkpoint = async (): Promise<Uint8Array> =>
      (await files.open('/more/replica-checkpoint.0', { mode: 'read' })).read(0, 200)
    await produceFor(on, 5000, topics)
    hangDirectory(on.cluster, on.node(1), '/data', 600_000)
    await produceFor(on, 20_000, topics)
    const before = await checkpoint()
    await produceFor(on, 10_000, topics)
    const logOf = (name: string) => present(on.replica(1, name), name).log
    expect(logOf('expiring').endOffset()).toBeGreaterThan(150)
    expect(logOf('expiring').endOffset() - logOf('expiring').startOffset()).toBeLessThan(40)
    expect(logOf('compacted').endOffset() - logOf('compacted').cleanedTo()).toBeLessThan(25)
    expect(await checkpoint()).not.toEqual(before)
  })
})

test('an erasure pass erases the other directory, and names the hung one', async () => {
  await onOneNode(async (on) => {
    const topics = await createPair(on, 'users', { 'cleanup.policy': 'compact' })
    await produceFor(on, 2000, topics)
    hangDirectory(on.cluster, on.node(1), '/data', 600_000)
    let outcome = await on.request(1, 'erase-deleted-records', {})
    for (const endAtMs = on.nowMs() + 30_000; outcome.ok && !outcome.value.isDone;) {
      expect(on.nowMs()).toBeLessThan(endAtMs)
      outcome = await on.request(1, 'erase-deleted-records', { ticket: outcome.value.ticket })
    }
    const problems = outcome.ok ? outcome.value.problems : []
    expect(new Set(problems.map((problem) => problem.split(':')[0]))).toEqual(
      new Set(['/data hangs']),
    )
    expect(on.replica(1, 'users')?.log.cleanedTo()).toBe(10)
  })
})

test('uploads from the other directory continue, although more partitions hang than may upload at once', async () => {
  await onOneNode(async (on) => {
    const pairs = []
    for (const name of 'abcde') pairs.push(await createPair(on, name))
    await produceFor(on, 1000, pairs.flat())
    // After a restart, the records are only on disk.
    await on.node(1).node?.shutdown()
    on.cluster.stop(on.node(1), 'kill')
    on.cluster.start(on.node(1))
    await on.until(() => on.isRunning(on.node(1)))
    await on.sleep(3000)
    hangDirectory(on.cluster, on.node(1), '/data', 600_000)
    const enable = async (names: readonly string[]) => {
      const changes = [{ key: 'remote.storage.enable', value: 'true' }]
      const resources = names.map((name) => ({
        resource: { type: 'topic', name } as const,
        changes,
      }))
      await on.request(1, 'alter-configs', { resources, validateOnly: false })
    }
    await enable(['a', 'b', 'c', 'd', 'e'].map((name) => `hung-${name}`))
    await on.sleep(3000)
    await enable(['a'])
    await on.sleep(20_000)
    const described = await on.request(1, 'describe-log-dirs', {})
    const [hung, healthy] = described.ok ? described.value.directories : []
    expect(hung?.objectStore?.storedBytes).toBe(0)
    expect(healthy?.objectStore).toMatchObject({ waitingBytes: 0 })
    expect(healthy?.objectStore?.storedBytes).toBeGreaterThan(0)
  }, storeSettings)
})

test('a move to a hung directory does not hold up the next move, and completes when the disk returns', async () => {
  await onOneNode(
    async (on) => {
      const topics = [...(await createPair(on, 'a')), await on.topic('b', [1])]
      await produceFor(on, 1000, topics)
      const move = async (topic: string, path: string) =>
        on.request(1, 'alter-replica-log-dirs', {
          moves: [{ topic, partition: partitionIndex(0), path }],
        })
      hangDirectory(on.cluster, on.node(1), '/data', 30_000)
      await move('a', '/data')
      await move('b', '/more')
      await on.sleep(15_000)
      expect([pathOf(on, 'a'), pathOf(on, 'b')]).toEqual(['/more', '/more'])
      await on.sleep(25_000)
      expect(pathOf(on, 'a')).toBe('/data')
      expect(on.replica(1, 'a')?.log.endOffset()).toBe(5)
    },
    { 'log.dirs': '/data,/more,/third' },
  )
})

test('a follower keeps replicating into its other directory, and catches up when the disk returns', async () => {
  await withBrokers(
    3,
    async (on) => {
      const [hung, healthy] = await createPair(on, 't', { 'min.insync.replicas': '2' }, [1, 2])
      hangDirectory(on.cluster, on.node(2), '/data', 25_000)
      await produceFor(on, 8000, [hung, healthy])
      expect(await on.produce(1, healthy, { timeoutMs: 1000 })).not.toHaveProperty('error')
      await on.sleep(30_000)
      expect(await on.produce(1, hung, { timeoutMs: 1000 })).not.toHaveProperty('error')
      expect(on.replica(2, 'hung-t')?.log.endOffset()).toBe(
        on.replica(1, 'hung-t')?.log.endOffset(),
      )
    },
    settings,
  )
})

test('new partitions avoid a directory that hangs', async () => {
  await onOneNode(async (on) => {
    const [hung] = await createPair(on, 't')
    hangDirectory(on.cluster, on.node(1), '/data', 600_000)
    await produceFor(on, 8000, [hung])
    for (const name of ['a', 'b', 'c']) {
      await on.topic(name, [1])
      expect(pathOf(on, name)).toBe('/more')
    }
  })
})

test.each([
  { path: '/data', clean: ['/more', '/metadata'], sinceMs: 10_000 },
  { path: '/data', clean: ['/more', '/metadata'], sinceMs: 0 },
  { path: '/metadata', clean: ['/data', '/more'], sinceMs: 10_000 },
])(
  'a shutdown $sinceMs ms after $path hangs names it, and marks only the others clean',
  async ({ path, clean, sinceMs }) => {
    await onOneNode(async (on, { events, files }) => {
      const topics = await createPair(on, 't')
      await produceFor(on, 1000, topics)
      hangDirectory(on.cluster, on.node(1), path, 100_000)
      await produceFor(on, sinceMs, topics)
      const startMs = on.nowMs()
      expect(await on.node(1).node?.shutdown()).toBe(false)
      expect(on.nowMs() - startMs).toBeLessThan(25_000)
      expect(events.find((event) => event.startsWith('shutdown-incomplete'))).toMatch(
        new RegExp(`"hung":\\["\\w+ of ${path}`),
      )
      await on.sleep(100_000)
      const stateOf = async (each: string) => (await readMarker(files, each)).state.type
      expect(await Promise.all([path, ...clean].map(stateOf))).toEqual([
        'running',
        'stopped',
        'stopped',
      ])
      on.cluster.stop(on.node(1), 'power-loss')
      on.cluster.start(on.node(1))
      await on.until(() => on.isRunning(on.node(1)))
      for (const name of ['hung-t', 't'])
        expect(on.replica(1, name)?.log.endOffset()).toBeGreaterThanOrEqual(5)
    })
  },
)

test('a shutdown on a disk that is slow, but never hangs, ends at its deadline', async () => {
  await onOneNode(
    async (on, { events }) => {
      await produceFor(on, 1000, await createPair(on, 't'))
      on.node(1).machine.disk.extraLatencyMs = () => 3000
      const startMs = on.nowMs()
      expect(await on.node(1).node?.shutdown()).toBe(false)
      expect(on.nowMs() - startMs).toBeCloseTo(12_000, -3)
      expect(events.at(-1)).toMatch(/^shutdown-incomplete .*"hung":\[\]/)
    },
    { 'shutdown.close.timeout.ms': '2000' },
  )
})
