/**
 * Property test: a commit covers exactly the records that were marked done, for any marks in any order and however
 * consumption ends.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type ConsumedRecord } from '../../../../src/client/consumer/consumed-record.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'
import { sample } from '../../../sample.ts'

type Step =
  | { readonly type: 'read'; readonly by: 'record' | 'batch'; readonly count: number }
  | { readonly type: 'mark'; readonly pick: number; readonly how: 'done' | 'commit' }

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    type: fc.constant('read' as const),
    by: fc.constantFrom('record', 'batch'),
    count: fc.integer({ min: 1, max: 9 }),
  }),
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('mark' as const),
      pick: fc.nat(),
      how: fc.constantFrom('done', 'commit'),
    }),
  },
)

/** Joins the group. */
const first: Step = { type: 'read', by: 'record', count: 1 }

type Markable = Pick<ConsumedRecord<unknown, unknown>, 'done' | 'commit'>

/** A delivered record or batch, with the offsets that its `done` marks. */
interface Delivered {
  readonly item: Markable
  readonly offsets: readonly number[]
}

/**
 * Creates a realistic log, with compaction gaps and with aborted and committed transactions. Returns its visible
 * offsets.
 */
async function createLog(cluster: TestCluster, client: Client): Promise<readonly number[]> {
  const config = {
    'cleanup.policy': 'compact',
    'segment.bytes': '16384',
    'segment.ms': '1000',
    'min.cleanable.dirty.ratio': '0',
    'max.compaction.lag.ms': '2000',
  }
  await client.admin.createTopic('t', { partitions: 1, config })
  const value = new Uint8Array(1000)
  const keyOf = (index: number): string => `${index % 3 === 0 ? 'often' : index}`
  const records = Array.from({ length: 60 }, (_, index) => ({ key: keyOf(index), value }))
  await using producer = client.producer()
  for (let from = 0; from < records.length; from += 10) {
    await producer.sendMany('t', records.slice(from, from + 10))
    await producer.flush()
    await cluster.advance(1500) // one segment per iteration
  }
  await cluster.advance(30_000)
  const transactional = client.producer({ transactionalId: 'x' })
  for (const isAborted of [false, true, false]) {
    const ending = transactional.transaction(async (tx) => {
      await tx.sendMany('t', records.slice(0, 5))
      if (isAborted) throw new Error('undone')
    })
    await ending.catch(() => undefined)
  }
  await producer.send('t', { key: 'end', value })
  const offsets: number[] = []
  for await (const record of client.consumer({ from: 'earliest' }).subscribe('t')) {
    offsets.push(record.offset)
    if (new TextDecoder().decode(record.key) === 'end') break
  }
  return offsets
}

/** The ways to exit a loop. */
type Exit = 'break' | 'throw' | 'abort'

/** Continues reading, and exits the loop after `count` records, or after one batch of at most that many. */
async function readMore(
  consumer: GroupConsumer,
  { by, count }: Extract<Step, { type: 'read' }>,
  exit: Exit,
): Promise<readonly Delivered[]> {
  const records: Delivered[] = []
  const stop = new AbortController()
  const { signal } = stop
  const isBreak = (): boolean => {
    if (exit === 'throw') throw new Error('thrown by the body')
    if (exit === 'abort') stop.abort()
    return exit === 'break'
  }
  const loop = async (): Promise<void> => {
    if (by === 'batch')
      for await (const batch of consumer.batches('t', { recordCountMax: count, signal })) {
        for (const item of batch) records.push({ item, offsets: [item.offset] })
        records.push({ item: batch, offsets: records.flatMap(({ offsets }) => offsets) })
        if (isBreak()) break
      }
    else
      for await (const item of consumer.subscribe('t', { signal }))
        if (records.push({ item, offsets: [item.offset] }) === count && isBreak()) break
  }
  await loop().catch((cause: unknown) => {
    expect(cause).toMatchObject(
      exit === 'abort' ? { code: 'CANCELLED' } : { message: 'thrown by the body' },
    )
  })
  return records
}

/**
 * Reads and marks a log according to `steps`. `done` holds the marked offsets, and `safe` those for which `commit` has
 * resolved.
 */
async function runSteps(
  consumer: GroupConsumer,
  log: readonly number[],
  steps: readonly Step[],
  exit: Exit,
) {
  const all: Delivered[] = []
  const [done, safe] = [new Set<number>(), new Set<number>()]
  for (const step of steps) {
    if (step.type === 'read') {
      const leftCount = log.length - new Set(all.flatMap(({ offsets }) => offsets)).size
      const count = Math.min(step.count, leftCount)
      if (count > 0) all.push(...(await readMore(consumer, { ...step, count }, exit)))
      continue
    }
    const { item, offsets } = all[step.pick % all.length] ?? expect.fail('nothing was read')
    if (step.how === 'done') item.done()
    else await item.commit()
    const last = offsets.at(-1) ?? -1
    const marked = step.how === 'done' ? offsets : log.filter((offset) => offset <= last)
    for (const offset of marked) done.add(offset)
    if (step.how === 'commit') for (const offset of marked) safe.add(offset)
  }
  return { all, done, safe }
}

const commitIntervalMs = 100

interface Reader {
  readonly cluster: TestCluster
  readonly consumer: GroupConsumer
  readonly group: string
  readonly all: readonly Delivered[]
  /** Blocks all further requests of the consumer. */
  readonly disconnect: () => void
}

const stayIdle = async ({ cluster }: Reader): Promise<void> => cluster.advance(2 * commitIntervalMs)

/** The ways in which consumption ends. Marked records may be redelivered only after a kill. */
const endings: Readonly<
  Record<string, { readonly exit?: Exit; readonly end: (reader: Reader) => Promise<void> }>
> = {
  close: { end: async ({ consumer }) => consumer.close() },
  break: { end: stayIdle },
  throw: { exit: 'throw', end: stayIdle },
  abort: { exit: 'abort', end: stayIdle },
  rebalance: {
    end: async ({ cluster, consumer, group, all }) => {
      await using client = cluster.client()
      const successor = client.consumer({ group, from: 'earliest' })
      successor.pause()
      const stop = new AbortController()
      const { signal } = stop
      const runs = [
        successor.run('t', () => 0, { signal }),
        consumer.run('other', () => 0, { signal }),
      ]
      await cluster.waitUntil(() => successor.assignment().length > 0)
      // Marks made after the partition was revoked have no effect.
      for (const { item } of all) await item.commit()
      stop.abort()
      await Promise.all(runs)
    },
  },
  kill: {
    end: async (reader) => {
      await reader.cluster.advance(reader.all.length % 2 === 0 ? 0 : commitIntervalMs)
      reader.disconnect()
      await stayIdle(reader)
    },
  },
}

test.each(sample(Object.entries(endings), 2))(
  '%s: a group resumes at the first unmarked record',
  async (name, { exit = 'break', end }) => {
    await using cluster = await startCluster(1, { settings: { 'log.cleaner.backoff.ms': 500 } })
    await using client = cluster.client()
    const log = await createLog(cluster, client)
    expect(log.length).toBeLessThan((log.at(-1) ?? 0) - 10) // the log has gaps
    await client.admin.createTopic('other', { partitions: 1 })
    let groupCount = 0
    const property = fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
      const group = `g${groupCount++}`
      let isDisconnected = false
      await using own = interceptedClient(cluster, async (_, forward) => {
        if (isDisconnected) await cluster.waitUntil(() => !isDisconnected)
        return forward()
      })
      const options = { group, from: 'earliest', rebalanceTimeoutMs: 0, commitIntervalMs } as const
      const consumer = own.consumer(options)
      const { all, done, safe } = await runSteps(consumer, log, [first, ...steps], exit)
      await end({ cluster, consumer, group, all, disconnect: () => (isDisconnected = true) })
      const { partitions } = await client.admin.groups.describe(group)
      isDisconnected = false
      const committed = partitions.find(({ topic }) => topic === 't')?.committed ?? 0
      const firstOf = (isOpen: (offset: number) => boolean): number => log.find(isOpen) ?? Infinity
      const next = firstOf((offset) => offset >= committed)
      const kept = name === 'kill' ? safe : done
      expect(next).toBeLessThanOrEqual(firstOf((offset) => !done.has(offset)))
      expect(next).toBeGreaterThanOrEqual(firstOf((offset) => !kept.has(offset)))
    })
    await fc.assert(property, { numRuns: name === 'close' ? 60 : 12, seed: 1 })
  },
)
