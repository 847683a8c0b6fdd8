/**
 * One node's clock cannot destroy replicated state: everything that expires or fires by time, with a node that starts
 * days ahead or behind. Node 1 is the only broker, so it leads every partition and runs every coordinator.
 */
import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { inlineTableEncoder } from '../../../src/features/tables/host/inline-encoder.ts'
import { simCompressor } from '../../../src/testkit/sim/runtime/sim-compressor.ts'
import { onCluster } from '../client/cluster-fixture.ts'
import { type TableFixture, tableFixture } from '../features/tables/table-fixture.ts'
import {
  TieredFixture,
  withTieredCluster,
} from '../features/tiered-storage/tiered/tiered-fixture.ts'
import { lifetimeMs, timedSettings, timedStates, untimedSources } from './timed-state.ts'
import { sample } from '../../sample.ts'

const monthMs = 30 * 86_400_000

/** Restarts node 1, whose clock is already set. */
const starts: Readonly<Record<string, (on: TableFixture) => Promise<void>>> = {
  'as a follower of the quorum': async (on) => {
    await makeController(on, 2)
    on.restart([1])
  },
  'as the active controller': async (on) => {
    on.restart([1])
    await makeController(on, 1)
  },
  'as the active controller, with one other node up': async (on) => {
    on.on.cluster.stop(on.node(3), 'kill')
    on.restart([1])
    await makeController(on, 1)
  },
  'together with all others': async (on) => {
    on.restart([1, 2, 3])
    await makeController(on, 1)
  },
}

async function makeController(on: TableFixture, id: number): Promise<void> {
  const { nodes } = on.on.cluster
  for (;;) {
    await on.on.until(() => nodes.some(({ node }) => node?.status().isActiveController === true))
    const active = nodes.find(({ node }) => node?.status().isActiveController === true)
    if (active === on.node(id)) return
    await active?.node?.internals().quorum.resign()
    await on.on.sleep(200)
  }
}

async function withOneBroker(work: (on: TableFixture) => Promise<void>): Promise<void> {
  await onCluster(1, async (on) => work(tableFixture(new TieredFixture(on))), {
    moreNodes: [['controller'], ['controller']],
    // The quorum's wait for a third node would take a large part of each lifetime.
    settings: { ...timedSettings, 'controller.quorum.restart.wait.ms': '0' },
    ports: { tableEncoder: inlineTableEncoder(simCompressor()) },
    wallSkewMsMax: 0,
  })
}

/** Begins the states, and returns a function that lists those which have yet to expire or fire. */
async function begin(
  on: TableFixture,
  names: readonly string[],
): Promise<() => Promise<readonly string[]>> {
  const checks = await Promise.all(
    names.map(async (name) => {
      await on.admin.createTopic(name, { partitions: 1, config: timedStates[name]?.config ?? {} })
      return timedStates[name]?.begin(on, name)
    }),
  )
  return async () => {
    const results = await Promise.all(checks.map(async (isPending) => isPending?.()))
    return names.filter((_, at) => results[at] === true)
  }
}

const all = Object.keys(timedStates)

test('every file that decides by the time has a case', () => {
  const cwd = new URL('../../../src/', import.meta.url)
  const found = globSync('**/*.ts', {
    cwd,
    exclude: ['**/core/**', 'app/**', 'protocol/**'],
  }).filter((path) =>
    /time\.(now|bounds)\(|momentOf\(/.test(readFileSync(new URL(path, cwd), 'utf8')),
  )
  const listed = Object.values(timedStates).flatMap(({ sources }) => sources)
  expect(found.toSorted()).toEqual([...listed, ...Object.keys(untimedSources)].toSorted())
})

test.each(sample(Object.entries(starts)))(
  'nothing ends early or stays when a node starts a month ahead %s',
  async (_, start) => {
    await withOneBroker(async (on) => {
      const pending = await begin(on, all)
      on.node(1).machine.wallSkewMs = monthMs
      await start(on)
      await on.on.sleep(lifetimeMs / 3)
      expect(await pending()).toEqual(all)
      await on.on.sleep(lifetimeMs)
      expect(await pending()).toEqual([])
    })
  },
)

test.each(sample(Object.entries(starts)))(
  'a right clock ends nothing early that a node stored after it started a month behind %s',
  async (_, start) => {
    await withOneBroker(async (on) => {
      on.node(1).machine.wallSkewMs = -monthMs
      await start(on)
      const pending = await begin(on, all)
      on.node(1).machine.wallSkewMs = 0
      on.restart([1])
      await on.on.sleep(lifetimeMs / 3)
      expect(await pending()).toEqual(all)
      await on.on.sleep(lifetimeMs)
      expect(await pending()).toEqual([])
    })
  },
)

test.each(sample([monthMs, -monthMs]))(
  'two nodes that start %i ms apart keep serving and end nothing early, until a third decides',
  async (skewMs) => {
    await withOneBroker(async (on) => {
      // Old state is at risk from a clock that is ahead, and new state from one that is behind.
      const names = all.filter((name) => skewMs > 0 || name !== 'schedules')
      const before = skewMs > 0 ? await begin(on, names) : undefined
      on.on.cluster.stop(on.node(3), 'kill')
      on.node(1).machine.wallSkewMs = skewMs
      on.restart([1, 2])
      await on.on.until(() => on.node(1).node?.status().broker?.state === 'running')
      const pending = before ?? (await begin(on, names))
      await on.on.sleep(lifetimeMs / 6)
      expect(await pending()).toEqual(names)
      on.restart([3])
      await on.on.sleep(lifetimeMs / 6)
      expect(await pending()).toEqual(names)
      await on.on.sleep(lifetimeMs + 5000)
      expect(await pending()).toEqual([])
    })
  },
)

test('a table that is written while two clocks disagree gets no date in the future, and is dated once a third decides', async () => {
  await withOneBroker(async (on) => {
    await on.createTable([[1]], {}, 'old')
    await on.act('flush', 'old')
    on.on.cluster.stop(on.node(3), 'kill')
    on.node(1).machine.wallSkewMs = monthMs
    on.restart([1, 2])
    await on.on.until(() => on.node(1).node?.status().broker?.state === 'running')
    await on.createTable([[1]], {}, 'new')
    const agesMs = async (): Promise<number[]> =>
      Promise.all(
        ['old', 'new'].map(async (name) => {
          await on.send(0, 1, name)
          await on.act('flush', name)
          return on.on.cluster.clock.wallMs() - (on.table(name).metadata.snapshots[0]?.atMs ?? NaN)
        }),
      )
    expect(Math.min(...(await agesMs()))).toBeGreaterThanOrEqual(0)
    on.restart([3])
    await on.on.sleep(10_000)
    expect(Math.max(...(await agesMs()).map(Math.abs))).toBeLessThan(15_000)
  })
})

test('the only controller deletes nothing when it starts a month ahead, before the other brokers', async () => {
  const options = { moreNodes: [['broker'], ['broker']] as const, settings: timedSettings }
  await onCluster(
    1,
    async (fixture) => {
      const on = new TieredFixture(fixture)
      await fixture.sleep(2000)
      await on.admin.createTopic('t', { assignments: [[1]] })
      await on.send(0, 3)
      for (const id of [2, 3]) fixture.cluster.stop(on.node(id), 'kill')
      on.node(1).machine.wallSkewMs = monthMs
      on.restart([1])
      await fixture.sleep(10_000)
      on.restart([2, 3])
      await fixture.sleep(10_000)
      expect(await on.values()).toHaveLength(3)
    },
    options,
  )
})

test.each([
  [[1], 'shutdown'],
  [[1], 'crash'],
  [[1, 2, 3], 'shutdown'],
  [[1, 2, 3], 'crash'],
])('records expire during a month in which all of %j are down after a %s', async (ids, how) => {
  await withTieredCluster(ids.length, async (on) => {
    await on.admin.createTopic('t', { assignments: [ids] })
    await on.send(0, 3)
    // A crash loses the append times of its last seconds, and those records then age from the restart.
    if (how === 'crash') await on.on.sleep(11_000)
    else await Promise.all(ids.map(async (id) => on.node(id).node?.shutdown()))
    for (const id of ids) on.node(id).machine.wallSkewMs = monthMs
    on.restart(ids)
    await on.on.sleep(10_000)
    expect(await on.offsetOf({ type: 'earliest' })).toBe(3)
  })
})

const dayMs = 86_400_000

/** Starts timers of a day in a job queue, and returns a function that lists those which have ended. */
async function beginDay({ client, on }: TableFixture): Promise<() => readonly string[]> {
  const ended: string[] = []
  let failedCount = 0
  const retry = { attempts: 2, backoff: { initialMs: dayMs, maxMs: dayMs, jitter: false } }
  const jobs = await client.jobs<string>('plain', { retry, deduplicationWindowMs: dayMs })
  const ordered = await client.jobs<string>('ordered', { retry, orderBy: (name) => name })
  for (const queue of [jobs, ordered])
    queue.work(({ value: data }, { attempt }) => {
      if (data.endsWith('backoff') && attempt === 1) throw new Error(`failure ${++failedCount}`)
      if (data !== 'first') ended.push(data)
    })
  await jobs.add('delay', { delayMs: dayMs })
  await jobs.add('first', { deduplicationId: 'window' })
  await jobs.add('backoff')
  await ordered.add('ordered backoff')
  await on.until(() => failedCount === 2)
  await on.sleep(2000)
  return () => ended.toSorted()
}

test.each(
  sample([
    { verdict: 'comes at once', restartCount: 0 },
    { verdict: 'is delayed', restartCount: 1 },
    { verdict: 'is delayed beyond another restart', restartCount: 2 },
  ]),
)(
  'an outage of all nodes counts toward delays, backoffs and windows when the first verdict $verdict',
  async ({ restartCount }) => {
    await withOneBroker(async (on) => {
      const ended = await beginDay(on)
      const jobs = await on.client.jobs<string>('plain', { partitions: 1 })
      for (const id of [1, 2, 3]) {
        on.on.cluster.stop(on.node(id), 'kill')
        on.node(id).machine.wallSkewMs = 2 * dayMs
      }
      on.node(2).machine.wallSkewMs = restartCount === 0 ? 2 * dayMs : monthMs
      for (let left = restartCount; left > 0; left--) {
        on.restart([1, 2])
        await on.on.sleep(20_000)
        expect(ended()).toEqual([])
      }
      if (restartCount === 0) on.restart([1, 2])
      const added = [
        jobs.add('new delay', { delayMs: 3_600_000 }),
        jobs.add('window', { deduplicationId: 'window' }),
      ]
      await on.on.sleep(3000)
      on.restart([3])
      await Promise.all(added)
      await on.on.sleep(30_000)
      expect(ended()).toEqual(['backoff', 'delay', 'ordered backoff', 'window'])
    })
  },
)

test('the records that a node writes as a client have the cluster time', async () => {
  await withTieredCluster(
    3,
    async (on) => {
      on.node(1).machine.wallSkewMs = -monthMs
      on.restart([1])
      await on.on.sleep(5000)
      await using client = on.on.newClient({ bootstrap: ['node-1:7092'] })
      const request = { topics: [{ name: 't', configs: {} }], validateOnly: false }
      await client
        .connection()
        .requestAt({ host: 'node-1', port: 7092 }, 'create-topics', request, { timeoutMs: 5000 })
      await on.on.sleep(5000)
      await using consumer = client.consumer({ from: 'earliest' })
      const agesMs: number[] = []
      for await (const { value, timestampMs } of consumer.subscribe('audit', { until: 'end' }))
        if (new TextDecoder().decode(value).includes('"node":1'))
          agesMs.push(on.on.cluster.clock.wallMs() - timestampMs)
      expect(agesMs).not.toEqual([])
      expect(Math.max(...agesMs)).toBeLessThan(2 * lifetimeMs)
    },
    { 'audit.log.topic': 'audit' },
  )
})
