/** Tests that a directory which returns to an earlier state costs no acknowledged record that another replica has. */
import { describe, expect, test } from 'vitest'
import { adviseLeaderless } from '../../../src/app/doctor/leaderless-advice.ts'
import { utf8 } from '../../../src/base/bytes.ts'
import { epoch, offset } from '../../../src/base/id.ts'
import { encodeBatch } from '../../../src/protocol/core/record/batch-writer.ts'
import { type BrokerFixture, withBrokers } from '../log/broker/broker-fixture.ts'
import {
  checkpointMs,
  copyOf,
  divergeThird,
  electReplica,
  inSync,
  leaderOf,
  start,
  stop,
  valuesOn,
  write,
} from './rollback-fixture.ts'
import { sample } from '../../sample.ts'

const all = [1, 2, 3]
const directorySets = [['/data'], ['/metadata'], ['/data', '/metadata']]
const orders = ['123', '132', '213', '231', '312', '321']
const waitMs = 5000
const settings = { 'controller.quorum.restart.wait.ms': String(waitMs), 'log.level': 'info' }

async function onCluster(body: (on: BrokerFixture) => Promise<void>, more = {}): Promise<void> {
  await withBrokers(3, body, { ...settings, ...more })
}

async function expectEverywhere(on: BrokerFixture, topic: string, ids: number[], values: string[]) {
  await inSync(on, topic, ids)
  for (const id of ids) expect(await valuesOn(on, id, topic)).toEqual(values)
}

async function coldCopyOf(on: BrokerFixture, id: number, directories?: string[]) {
  await stop(on, [id], 'shutdown')
  const copy = copyOf(on, id, directories)
  await start(on, [id])
  return copy
}

function logOf(on: BrokerFixture): string {
  return JSON.stringify(
    on.cluster.telemetry.lines().map(({ event, fields }) => [event, String(fields['cause'])]),
  )
}

function uncleanCountOf(on: BrokerFixture, id: number): number | undefined {
  return on.replica(id, 't')?.state.registration()?.uncleanElectionCount
}

describe.each(
  sample(
    directorySets.flatMap((directories) => ['hot', 'cold'].map((kind) => ({ directories, kind }))),
    2,
  ),
)(
  'node 1 returns with a $kind copy of $directories, and only node 2 has everything',
  ({ directories, kind }) => {
    test.each(sample(orders))(
      'nothing is lost if the nodes start in the order %s',
      async (order) => {
        await onCluster(async (on) => {
          await on.topic('t', all)
          await write(on, 't', all, 'old')
          const copy =
            kind === 'hot' ? copyOf(on, 1, directories) : await coldCopyOf(on, 1, directories)
          await write(on, 't', all, 'new')
          await on.sleep(checkpointMs)
          await stop(on, [3])
          await write(on, 't', [1, 2], 'newest')
          await on.topic('later', [1, 2])
          await write(on, 'later', [1, 2], 'only')
          await stop(on, [2, 1], orders.indexOf(order) % 3 === 0 ? 'shutdown' : 'kill')
          copy.restore()
          await start(on, Array.from(order, Number), 2 * waitMs)
          await expectEverywhere(on, 't', all, ['old', 'new', 'newest'])
          await expectEverywhere(on, 'later', [1, 2], ['only'])
          expect(uncleanCountOf(on, 1)).toBe(0)
        })
      },
    )
  },
)

describe('a partition whose last ISR member restarts while the other replica is down', () => {
  async function restartAlone(on: BrokerFixture, how: string, between = (): void => undefined) {
    await stop(on, [2])
    await inSync(on, 't', [1])
    await stop(on, [1], how)
    between()
    await start(on, [1])
    await on.sleep(15_000)
  }

  test('has a leader again after a controlled shutdown', async () => {
    await onCluster(async (on) => {
      await on.topic('t', [1, 2])
      await restartAlone(on, 'shutdown')
      expect([leaderOf(on, 't'), uncleanCountOf(on, 1)]).toEqual([1, 0])
    })
  })

  test('waits after a crash, names the replica, and continues on request', async () => {
    await onCluster(async (on) => {
      await on.topic('t', [1, 2])
      await restartAlone(on, 'kill')
      expect(leaderOf(on, 't')).toBeUndefined()
      const advice = adviseLeaderless([await on.describe('t')], { fencedIds: [2], faultyIds: [] })
      expect(advice).toMatch(
        /waits for broker 2, because broker 1 .* sluice elect unclean --force$/,
      )
      expect(JSON.stringify(await on.request(1, 'elect-leaders', { isUnclean: true }))).toMatch(
        /could erase records on broker 2/,
      )
      await on.request(1, 'elect-leaders', { isUnclean: true, isForced: true })
      await inSync(on, 't', [1])
    })
  })

  test('does not wait with unclean.leader.election.enable', async () => {
    await onCluster(async (on) => {
      await on.topic('t', [1, 2], { 'unclean.leader.election.enable': 'true' })
      await restartAlone(on, 'kill')
      expect(leaderOf(on, 't')).toBe(1)
    })
  })

  test('does not trust an older copy because of a later controlled shutdown', async () => {
    await onCluster(async (on) => {
      await on.topic('t', [1, 2])
      const copy = copyOf(on, 1)
      await write(on, 't', [1, 2], 'new')
      await restartAlone(on, 'shutdown', () => {
        copy.restore()
      })
      await stop(on, [1], 'shutdown')
      await start(on, [1, 2], 15_000)
      await expectEverywhere(on, 't', [1, 2], ['new'])
    })
  })
})

test.each(all)(
  'after a power loss of all nodes, the cluster recovers without node %i',
  async (lost) => {
    await onCluster(async (on) => {
      await on.topic('t', all)
      await write(on, 't', all, 'old')
      await on.sleep(checkpointMs)
      await stop(on, all, 'power-loss')
      const left = all.filter((id) => id !== lost)
      await start(on, left)
      await expectEverywhere(on, 't', left, ['old'])
      expect(left.map((id) => uncleanCountOf(on, id))).toEqual([0, 0])
    })
  },
)

test.each([4, 5, 6])(
  'of three brokers whose sessions expire together, any two recover without broker %i',
  async (lost) => {
    await withBrokers(7, async (on) => {
      const ids = [4, 5, 6]
      await on.topic('t', ids)
      await write(on, 't', ids, 'old')
      await stop(on, ids, 'power-loss')
      await on.sleep(10_000)
      const left = ids.filter((id) => id !== lost)
      await start(on, left, 5000)
      await expectEverywhere(on, 't', left, ['old'])
    })
  },
)

test.each(['-1', '20000'])(
  'with a wait of %s ms, a voter that was cut off does not elect a leader with a restored one',
  async (wait) => {
    await onCluster(
      async (on) => {
        const { links } = on.cluster.network
        await on.topic('t', all)
        await on.sleep(checkpointMs)
        for (const id of [1, 2]) {
          links.cut(on.node(3).host, on.node(id).host)
          links.cut(on.node(id).host, on.node(3).host)
        }
        await inSync(on, 't', [1, 2])
        const copy = copyOf(on, 1, ['/data', '/metadata'])
        await on.topic('later', [2])
        await write(on, 'later', [2], 'only')
        await stop(on, [1, 2])
        copy.restore()
        links.healAll()
        await start(on, [1, 2], 15_000)
        await expectEverywhere(on, 'later', [2], ['only'])
      },
      { 'controller.quorum.restart.wait.ms': wait },
    )
  },
)

test('a voter that kept running and a restarted one elect a leader after the wait', async () => {
  await onCluster(async (on) => {
    await on.topic('t', all)
    await write(on, 't', all, 'old')
    await stop(on, [1, 2])
    await on.sleep(checkpointMs)
    await start(on, [1])
    await expectEverywhere(on, 't', [1, 3], ['old'])
    expect(logOf(on)).toContain('quorum-election-delayed')
  })
})

test('with a min ISR of 1, a replica that continues the copy in a later epoch leads', async () => {
  await onCluster(async (on) => {
    await on.topic('t', [1, 2])
    await write(on, 't', [1, 2], 'old')
    await stop(on, [1], 'shutdown')
    await start(on, [1])
    await inSync(on, 't', [1, 2])
    const copy = copyOf(on, 1)
    await write(on, 't', [1, 2], 'new')
    await stop(on, [2])
    await inSync(on, 't', [1])
    await stop(on, [1])
    copy.restore()
    await start(on, [2, 1])
    await expectEverywhere(on, 't', [1, 2], ['old', 'new'])
  })
})

test('older logs are not trusted because of a current checkpoint beside them', async () => {
  await onCluster(async (on) => {
    await on.topic('t', all)
    const logs = copyOf(on, 1)
    await write(on, 't', all, 'new')
    await stop(on, [3, 2, 1], 'shutdown')
    const checkpoint = copyOf(on, 1, ['/data/replica-checkpoint.0', '/data/replica-checkpoint.1'])
    logs.restore()
    checkpoint.restore()
    await start(on, [1, 3, 2], 2 * waitMs)
    await expectEverywhere(on, 't', all, ['new'])
  })
})

test('two cold copies wait for the intact replica', async () => {
  await onCluster(async (on) => {
    await on.topic('t', all)
    const first = await coldCopyOf(on, 1)
    await inSync(on, 't', all)
    const second = await coldCopyOf(on, 2)
    await write(on, 't', all, 'new')
    await stop(on, [3, 2, 1], 'shutdown')
    first.restore()
    second.restore()
    await start(on, all, 20_000)
    expect(logOf(on)).toContain('directory-rolled-back')
    await expectEverywhere(on, 't', all, ['new'])
  })
})

test.each([
  [3, 'new'],
  [1, 'other'],
])(
  'a follower keeps committed records that its leader lacks, also after a restart, until broker %i is chosen',
  async (replica, value) => {
    await onCluster(async (on) => {
      await divergeThird(on)
      await write(on, 't', [1, 2], 'other')
      await on.sleep(10_000)
      await stop(on, [3])
      await start(on, [3])
      await on.sleep(10_000)
      expect(await valuesOn(on, 3, 't')).toEqual(['old', 'new'])
      expect(logOf(on)).toContain('replica-diverged')
      await electReplica(on, replica)
      await expectEverywhere(on, 't', all, ['old', value])
    })
  },
)

test('a diverged follower keeps its records when the leader deletes its own at those offsets, also after a restart', async () => {
  await onCluster(async (on) => {
    await divergeThird(on)
    await on.until(() => logOf(on).includes('replica-diverged'))
    for (const value of ['a', 'b']) await write(on, 't', [1, 2], value)
    const leader = await inSync(on, 't', [1, 2])
    const partitions = [{ topicId: on.replica(leader, 't')?.topicId, partition: 0, before: 3 }]
    await on.request(leader, 'delete-records', { partitions, waitMsMax: 5000 } as never)
    await on.sleep(5000)
    await stop(on, [3])
    await start(on, [3])
    await on.sleep(5000)
    expect([await valuesOn(on, leader, 't'), await valuesOn(on, 3, 't')]).toEqual([
      [],
      ['old', 'new'],
    ])
  })
})

describe('a voter whose copy was taken while the lagging voter was down', () => {
  async function startWithoutSecond(on: BrokerFixture, topicCount = 0): Promise<void> {
    await on.topic('t', all)
    await stop(on, [3])
    await inSync(on, 't', [1, 2])
    const copy = copyOf(on, 1, ['/data', '/metadata'])
    await on.topic('later', [2])
    await write(on, 'later', [2], 'only')
    await on.sleep(checkpointMs)
    await stop(on, [1, 2])
    copy.restore()
    await start(on, [1, 3])
    await on.sleep(4 * waitMs)
    for (let index = 0; index < topicCount; index++) {
      await on.topic(`more-${index}`, [1])
      await on.sleep(1000)
    }
    await start(on, [2])
  }

  test('loses nothing while the quorum waits', async () => {
    await onCluster(
      async (on) => {
        await startWithoutSecond(on)
        await expectEverywhere(on, 'later', [2], ['only'])
      },
      { 'controller.quorum.restart.wait.ms': '-1' },
    )
  })

  test.each([
    ['truncating its metadata', 0],
    ['replacing its metadata with a snapshot', 12],
  ])('stops the intact node after the wait, instead of %s', async (_, topicCount) => {
    await onCluster(
      async (on) => {
        await startWithoutSecond(on, topicCount)
        await on.sleep(5000)
        expect(on.isRunning(on.node(2))).toBe(false)
        expect(logOf(on)).toContain('run: sluice quorum restore-metadata /metadata')
      },
      topicCount === 0
        ? {}
        : {
            'metadata.log.max.record.bytes.between.snapshots': '100',
            'metadata.max.retention.bytes': '0',
          },
    )
  })
})

test('a single node does not start with metadata that is older than its records', async () => {
  await withBrokers(
    1,
    async (on) => {
      const older = copyOf(on, 1, ['/metadata'])
      await on.topic('t', [1])
      await write(on, 't', [1], 'only')
      await stop(on, [1], 'shutdown')
      const current = copyOf(on, 1, ['/metadata'])
      older.restore()
      await start(on, [1])
      await on.sleep(3000)
      expect(on.isRunning(on.node(1))).toBe(false)
      await stop(on, [1])
      current.restore()
      await start(on, [1])
      await expectEverywhere(on, 't', [1], ['only'])
    },
    { 'file.delete.delay.ms': '100' },
  )
})

test('an older copy of a compacted log does not bring back a key whose tombstone has expired', async () => {
  await onCluster(
    async (on) => {
      const topicId = await on.topic('t', all, {
        'cleanup.policy': 'compact',
        'segment.ms': '100',
        'min.cleanable.dirty.ratio': '0',
        'delete.retention.ms': '100',
      })
      const put = async (key: string, value?: string): Promise<void> => {
        const records = [
          { key: utf8(key), value: value === undefined ? undefined : utf8(value), timestampMs: 1 },
        ]
        await on.produce(1, topicId, {
          bytes: encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) }),
        })
      }
      await put('gone', 'deleted')
      const copy = copyOf(on, 3)
      await put('gone')
      while ((await valuesOn(on, 1, 't')).includes('')) {
        await put('other', 'kept')
        await on.sleep(500)
      }
      await stop(on, [3])
      copy.restore()
      await start(on, [3])
      await inSync(on, 't', all)
      await on.sleep(2000)
      expect(new Set(await valuesOn(on, 3, 't'))).toEqual(new Set(['kept']))
    },
    { 'log.cleaner.backoff.ms': '100' },
  )
})

test.each(['stays', 'resigns'])(
  'a voter that missed the addition of a third one does not erase it together with a restored leader that %s',
  async (leadership) => {
    await onCluster(
      async (on) => {
        const quorum = await on.request(1, 'describe-quorum', {})
        const leader = quorum.ok ? quorum.value.leaderId : 0
        const [lagging = 0, added = 0] = all.filter((id) => id !== leader)
        const change = { nodeId: added } as never
        await on.topic('t', all)
        expect(await on.request(leader, 'remove-voter', change)).toMatchObject({ ok: true })
        await on.sleep(checkpointMs)
        const copy = copyOf(on, leader, ['/data', '/metadata'])
        await stop(on, [lagging])
        const addition = await on.request(leader, 'add-voter', change, { timeoutMs: 5000 })
        expect(addition.ok).toBe(false)
        if (leadership === 'resigns') await on.node(leader).node?.internals().quorum.resign()
        await on.sleep(10_000)
        await stop(on, [leader, added])
        copy.restore()
        await start(on, [leader, lagging, added], 3000)
        await write(on, 't', all, 'new')
      },
      { 'controller.quorum.restart.wait.ms': '20000' },
    )
  },
)

test('the addition of a voter is committed after the wait, if an old voter fails just before it', async () => {
  await onCluster(async (on) => {
    const quorum = await on.request(1, 'describe-quorum', {})
    const leader = quorum.ok ? quorum.value.leaderId : 0
    const [failed = 0, added = 0] = all.filter((id) => id !== leader)
    await on.request(leader, 'remove-voter', { nodeId: added } as never)
    await on.sleep(checkpointMs)
    await stop(on, [failed])
    expect(await on.request(leader, 'add-voter', { nodeId: added } as never)).toMatchObject({
      ok: true,
    })
  })
})
