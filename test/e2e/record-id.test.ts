/** Tests that `record.id` survives every way in which a job can be delivered again, and that no other record gets it. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { serde, topic } from '../../src/app/sdk/index.ts'
import { TestCluster, type TestClusterOptions } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'
import { sample } from '../sample.ts'

const jobs = topic('jobs', { value: serde.string })
const key = 'sluice.record.origins'

const logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/** The clusters of one test, and every ID that a handler has seen in any of them. */
class Journey implements AsyncDisposable {
  readonly idsByRecord = new Map<string, Set<string>>()
  readonly #stack = new AsyncDisposableStack()
  readonly #options: TestClusterOptions
  readonly url: string
  cluster!: TestCluster
  #count = 0

  constructor(directory: string, options: TestClusterOptions) {
    this.url = pathToFileURL(directory).href
    this.#options = options
    this.#stack.defer(async () => rm(directory, { recursive: true, force: true, maxRetries: 5 }))
  }

  static async start(
    options: TestClusterOptions,
    config: Record<string, string> = {},
  ): Promise<Journey> {
    const journey = new Journey(await mkdtemp(join(tmpdir(), 'sluice-ids-')), options)
    await journey.newCluster()
    for (const name of ['jobs', 'jobs.dead'])
      await journey.admin.createTopic(name, {
        partitions: name === 'jobs' ? 2 : 1,
        config: { ...config, ...(name === 'jobs' && { 'remote.storage.enable': 'true' }) },
      })
    return journey
  }

  get admin() {
    return this.cluster.client().admin
  }

  /** Returns the previous cluster. */
  async newCluster(): Promise<TestCluster> {
    const previous = this.cluster
    const settings = {
      'remote.log.storage.url': this.url,
      'remote.log.upload.interval.ms': 50,
      'remote.log.manager.task.interval.ms': this.#options.ports === undefined ? 5000 : 50,
      'backup.topics': 'jobs',
      'scheduled.topic.num.partitions': 1,
    }
    const seed = this.#options.ports === undefined && { seed: this.#count++, fullSpeed: true }
    this.cluster = this.#stack.use(
      await TestCluster.start({ brokers: 1, settings, ...seed, ...this.#options }),
    )
    return previous
  }

  /** Sends a new job to each partition, and returns their values. */
  async send(): Promise<readonly string[]> {
    await using producer = this.cluster.client().producer()
    const values = [0, 1].map(() => `job ${this.#count++}`)
    for (const [partition, value] of values.entries())
      await producer.send(jobs, { value, partition })
    return values
  }

  /** Runs a worker until it has seen `values`. With `failure`, they fail and are dead-lettered or retried after that delay. */
  async work(
    values: readonly string[],
    {
      group = `group ${this.#count++}`.replace(' ', '-'),
      failure,
    }: { group?: string; failure?: 'dead' | number } = {},
  ): Promise<void> {
    const [left, stop] = [new Set(values), new AbortController()]
    const delayMs = typeof failure === 'number' ? failure : 1
    const retry = {
      attempts: failure === 'dead' ? 1 : 9,
      backoff: { initialMs: delayMs, maxMs: delayMs },
    }
    const running = this.cluster
      .client({ logger })
      .queue(jobs, { group, from: 'earliest' })
      .run(
        ({ id, value, offset, headers }) => {
          expect(headers).toEqual([])
          // A dead-letter retry writes a new record with the same value.
          const record = `${value} at ${offset}`
          this.idsByRecord.set(record, (this.idsByRecord.get(record) ?? new Set()).add(id))
          if (left.delete(value) && failure !== undefined) throw new Error('failed')
        },
        { signal: stop.signal, retry, deadLetter: 'jobs.dead' },
      )
    await this.cluster.waitUntil(() => left.size === 0, { timeoutMs: 200_000 })
    stop.abort()
    await running
  }

  /** Runs `lose` on a cluster that continues after its copy was made, and reuses the offsets of what it wrote then. */
  async diverge(lose: () => Promise<void>): Promise<void> {
    for (let left = 3; left > 0; left--) await this.send()
    await this.work(await this.send())
    await lose()
    for (let left = 3; left > 0; left--) await this.send()
  }

  async cli(...args: readonly string[]): Promise<void> {
    const result = await sluice([...args, '--bootstrap', this.cluster.bootstrap])
    expect(result).toMatchObject({ status: 0 })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync()
  }
}

/** Each step leaves `values` in the topic, so that a new group receives them again. */
const steps = {
  'a retry in place': async (journey, values) => {
    await journey.work(values, { group: 'quick', failure: 10 })
    await journey.work(values, { group: 'quick' })
  },
  'the retry topic': async (journey, values) => {
    await journey.work(values, { group: 'slow', failure: 130_000 })
    await journey.work(values, { group: 'slow' })
    expect((await journey.admin.deadLetters.list('jobs.dead')).count).toBe(0)
  },
  'a dead-letter retry': async (journey, values) => {
    await journey.work(values, { group: 'dying', failure: 'dead' })
    await journey.admin.deadLetters.retry('jobs.dead', { allGroups: true })
    await journey.work(values, { group: 'dying', failure: 'dead' })
    await journey.admin.deadLetters.retry('jobs.dead', { allGroups: true })
    await journey.work(values, { group: 'dying' })
  },
  'a cluster restore': async (journey) => {
    const backup = await journey.cluster.backup()
    await journey.diverge(async () => {
      await (await journey.newCluster()).close()
      await journey.cluster.restore(backup)
    })
  },
  'a cluster restore while jobs wait in the retry topic': async (journey, values) => {
    await journey.work(values, { group: 'waiting', failure: 130_000 })
    await steps['a cluster restore'](journey, values)
    await journey.work(values, { group: 'waiting' })
  },
  'a cluster restore of dead-letter records': async (journey, values) => {
    await journey.work(values, { group: 'dead', failure: 'dead' })
    await steps['a cluster restore'](journey, values)
    await journey.admin.deadLetters.retry('jobs.dead', { allGroups: true })
    await journey.work(values, { group: 'dead' })
  },
  'a topic restore from a restore point': async (journey) => {
    const { id } = await journey.cluster.backup()
    await journey.diverge(async () => {
      await journey.admin.deleteTopic('jobs')
      await journey.cli('backup', 'restore', 'jobs', '--point', id, '--store', journey.url)
    })
  },
  'a restore from tiered storage': async (journey) => {
    const { id } = await journey.admin.describeTopic('jobs')
    const ends = (await journey.admin.listOffsets('jobs', { type: 'latest' })).map(
      (one) => one.offset,
    )
    await journey.cluster.waitUntil(async () => {
      const { stdout } = await sluice(['backup', 'list', '--json', '--store', journey.url])
      const listed = JSON.parse(stdout) as { id: string; partitions: { end: number }[] }[]
      return (
        listed
          .find((one) => one.id === id)
          ?.partitions.map(({ end }) => end)
          .join() === ends.join()
      )
    })
    await journey.admin.alterConfig(
      { type: 'topic', name: 'jobs' },
      { 'remote.log.copy.disable': 'true' },
    )
    await journey.diverge(async () => {
      await (await journey.newCluster()).close()
      await journey.admin.createTopic('jobs.dead')
      await journey.cli('backup', 'restore', id, '--store', journey.url)
    })
  },
  'a mirror promotion': async (journey, values) => {
    const source = await journey.newCluster()
    const target = journey.cluster
    await journey.admin.mirrors.start({ from: source.bootstrap, topics: 'jobs.*', syncMs: 200 })
    // The share groups of earlier steps do not continue on the mirror.
    await journey.admin.mirrors.promote({ force: true })
    await journey.work(values)
    journey.cluster = source
    await journey.diverge(async () => {
      journey.cluster = target
      await source.close()
    })
  },
} satisfies Record<string, (journey: Journey, values: readonly string[]) => Promise<void>>

const paths: readonly (readonly (keyof typeof steps)[])[] = [
  ['a retry in place', 'the retry topic', 'a dead-letter retry'],
  [
    'a cluster restore',
    'a cluster restore',
    'the retry topic',
    'a dead-letter retry',
    'a cluster restore',
  ],
  [
    'a cluster restore while jobs wait in the retry topic',
    'a cluster restore of dead-letter records',
  ],
  [
    'a restore from tiered storage',
    'a topic restore from a restore point',
    'a mirror promotion',
    'a cluster restore',
  ],
]

test('every step is on a path', () => {
  expect(new Set(paths.flat())).toEqual(new Set(Object.keys(steps)))
})

test.each(sample(paths.map((path) => [path.join(', then '), path] as const)))(
  'record.id stays the same, and is not reused, through %s',
  async (_, path) => {
    await using journey = await Journey.start(
      path.includes('a mirror promotion') ? { ports: 'auto' } : {},
    )
    const values = [...(await journey.send())]
    await journey.work(values)
    // These are the IDs of release 0.3.3.
    const { id } = await journey.admin.describeTopic('jobs')
    expect([...journey.idsByRecord.values()].flatMap((ids) => [...ids]).toSorted()).toEqual([
      `${id}:0:0`,
      `${id}:1:0`,
    ])
    for (const step of path) {
      await steps[step](journey, values)
      values.push(...(await journey.send()))
      await journey.work(values)
      expect(
        [...journey.idsByRecord].filter(([, ids]) => ids.size > 1),
        step,
      ).toEqual([])
      const ids = [...journey.idsByRecord.values()].flatMap((one) => [...one])
      expect(new Set(ids).size, step).toBe(ids.length)
    }
  },
)

test('a retried dead-letter record is a new record with a new ID', async () => {
  await using journey = await Journey.start({})
  const values = await journey.send()
  await journey.work(values, { group: 'workers', failure: 'dead' })
  await journey.admin.deadLetters.retry('jobs.dead', { allGroups: true })
  await journey.work(values, { group: 'workers' })
  expect(new Set([...journey.idsByRecord.values()].flatMap((ids) => [...ids])).size).toBe(4)
})

test('the origins of a restored topic can be neither copied nor removed', async () => {
  await using journey = await Journey.start({})
  await journey.send()
  const backup = await journey.cluster.backup()
  await journey.newCluster()
  const { admin } = journey
  await journey.cluster.restore(backup)
  const resource = { type: 'topic', name: 'jobs' } as const
  const entry = (await admin.describeConfig(resource)).find((one) => one.key === key)
  expect(entry).toMatchObject({ isReadOnly: true, source: 'default' })
  const readOnly = {
    code: 'INVALID_CONFIG',
    message: expect.stringContaining('read-only') as unknown,
  }
  await expect(
    admin.createTopic('copy', { config: { [key]: entry?.value ?? '' } }),
  ).rejects.toMatchObject(readOnly)
  await expect(admin.alterConfig(resource, { [key]: undefined })).rejects.toMatchObject(readOnly)
})
