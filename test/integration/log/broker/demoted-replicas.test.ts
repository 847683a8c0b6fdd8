/** Tests that the readers of the ISR tell a demoted broker that is caught up from one that lags. */
import { expect, test } from 'vitest'
import { checkDemotions } from '../../../../src/app/doctor/check-demotions.ts'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { nodeId, type TopicId } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type BrokerFixture, withBrokers } from './broker-fixture.ts'
import { hangDirectory } from './hang-directory.ts'

const settings = { 'broker.session.timeout.ms': '60000', 'replica.lag.time.max.ms': '5000' }
const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '1' }

/** Runs `work` with a compacted topic that broker 1 leads, and whose ISR the demoted broker 3 has left. */
async function whileDemoted(
  work: (fixture: BrokerFixture, topicId: TopicId) => Promise<void>,
): Promise<void> {
  const prepared = async (fixture: BrokerFixture): Promise<void> => {
    const topicId = await fixture.topic('t', [1, 2, 3], compacted)
    await fixture.request(1, 'demote-broker', { brokerId: nodeId(3), isDemoted: true })
    await fixture.sleep(8000)
    expect(await fixture.describe('t')).toMatchObject({ leader: 1, isr: [1, 2] })
    await work(fixture, topicId)
  }
  await withBrokers(3, prepared, settings)
}

async function put(fixture: BrokerFixture, topicId: TopicId, key: string, value?: string) {
  const record = { key: utf8(key), value: value === undefined ? undefined : utf8(value) }
  const bytes = encodeBatch({ records: [{ timestampMs: 1, ...record }] })
  expect((await fixture.produce(1, topicId, { bytes })).error).toBeUndefined()
}

async function erase(fixture: BrokerFixture, id: number): Promise<readonly string[]> {
  for (let ticket = ''; ;) {
    const outcome = await fixture.request(id, 'erase-deleted-records', { ticket })
    if (!outcome.ok) throw new Error(outcome.message)
    if (outcome.value.isDone) return outcome.value.problems
    ticket = outcome.value.ticket
  }
}

/** Whether a broker's log still has a record with this text. */
async function has(fixture: BrokerFixture, id: number, text: string): Promise<boolean> {
  const { log } = present(fixture.replica(id, 't'), 'a replica')
  for (let from = log.startOffset(); from < log.endOffset();) {
    const { slices, nextOffset } = await log.read({ from, bytesMax: 1_000_000 })
    if (Buffer.concat(slices).includes(text)) return true
    from = nextOffset
  }
  return false
}

/** One pass gives a tombstone its delete horizon, and the next removes it. */
async function eraseTwice(fixture: BrokerFixture, topicId: TopicId, ids: readonly number[]) {
  for (const value of ['a', 'b']) {
    await put(fixture, topicId, 'other', value)
    for (const id of ids) expect(await erase(fixture, id)).toEqual([])
  }
}

/** Stops the writes of broker 3's log directory for this long. */
function stall(fixture: BrokerFixture, ms: number): void {
  const endAtMs = fixture.nowMs() + ms
  fixture.node(3).machine.disk.extraLatencyMs = (_, path) =>
    path.startsWith('/data') ? Math.max(0, endAtMs - fixture.nowMs()) : 0
}

async function underReplicated(fixture: BrokerFixture): Promise<number> {
  const metrics = await fixture.node(1).node.metrics()
  return metrics.find(({ name }) => name.endsWith('underreplicatedpartitions')).samples[0].value
}

test('erasure completes, and removes a tombstone from every replica', async () => {
  await whileDemoted(async (fixture, topicId) => {
    await put(fixture, topicId, 'annabel', 'x')
    await put(fixture, topicId, 'annabel')
    await eraseTwice(fixture, topicId, [1, 2, 3])
    for (const id of [1, 2, 3]) expect(await has(fixture, id, 'annabel')).toBe(false)
  })
})

test('a tombstone stays until the demoted broker has it', async () => {
  await whileDemoted(async (fixture, topicId) => {
    await put(fixture, topicId, 'annabel', 'x')
    await fixture.sleep(1000)
    fixture.node(3).machine.process().pause()
    await put(fixture, topicId, 'annabel')
    await eraseTwice(fixture, topicId, [1, 2])
    for (const id of [1, 2]) expect(await has(fixture, id, 'annabel')).toBe(true)
    fixture.node(3).machine.process().resume()
    await fixture.sleep(3000)
    await eraseTwice(fixture, topicId, [1, 2, 3])
    for (const id of [1, 2, 3]) expect(await has(fixture, id, 'annabel')).toBe(false)
  })
})

test('erasure names the demotion of a broker that its leader does not confirm', async () => {
  await whileDemoted(async (fixture) => {
    fixture.cluster.network.links.cut(fixture.node(3).host, fixture.node(1).host)
    const problems = await erase(fixture, 3)
    expect(problems).toContainEqual(expect.stringMatching(/^t-0 is out of sync.*demoted/))
  })
})

test('a partition is under-replicated only while the demoted broker lags', async () => {
  await whileDemoted(async (fixture, topicId) => {
    await put(fixture, topicId, 'k', 'v')
    expect(await underReplicated(fixture)).toBe(0)
    stall(fixture, 8000)
    await put(fixture, topicId, 'k', 'v')
    await fixture.sleep(7000)
    expect(await underReplicated(fixture)).toBe(1)
  })
})

test('a restarted broker is ready once it has caught up, although it joins no ISR', async () => {
  await whileDemoted(async (fixture, topicId) => {
    const node = fixture.node(3)
    fixture.cluster.stop(node, 'kill')
    await put(fixture, topicId, 'k', 'missed')
    await fixture.sleep(1000)
    fixture.cluster.start(node)
    await fixture.until(() => fixture.isRunning(node))
    const startMs = fixture.nowMs()
    await fixture.until(() => node.node.whyNotServing() === undefined)
    expect(fixture.nowMs() - startMs).toBeLessThan(10_000)
    expect(await has(fixture, 3, 'missed')).toBe(true)
    expect((await fixture.describe('t')).isr).toEqual([1, 2])
  })
})

test('a reassignment that keeps the demoted broker completes', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    await fixture.topic('t', [1, 2, 3])
    await fixture.request(1, 'demote-broker', { brokerId: nodeId(3), isDemoted: true })
    await fixture.sleep(3000)
    const partitions = [{ topic: 't', partition: 0, replicas: [1, 4, 3] }]
    await fixture.request(1, 'alter-reassignments', { partitions })
    await fixture.sleep(5000)
    expect(await fixture.describe('t')).toMatchObject({ replicas: [1, 4, 3], isr: [1, 4] })
  }
  await withBrokers(4, work, settings)
})

test.each([
  [true, 'An operator also demoted it, so it returns only with: sluice broker reinstate 3'],
  [false, 'It returns once it has stayed healthy, or with: sluice broker reinstate 3'],
])(
  'doctor says how a broker with a hung disk returns (demoted by an operator: %s)',
  async (isDemoted, advice) => {
    const body = async (fixture: BrokerFixture): Promise<void> => {
      const topicId = await fixture.topic('t', [1, 2, 3])
      const findings = async () => {
        const outcome = await fixture.request(1, 'metadata', { topics: [] })
        return checkDemotions(present(outcome.ok ? outcome.value : undefined, 'metadata').brokers)
      }
      await fixture.request(1, 'demote-broker', { brokerId: nodeId(3), isDemoted })
      hangDirectory(fixture.cluster, fixture.node(3), '/data', 15_000)
      await put(fixture, topicId, 'key', 'value')
      await fixture.sleep(6000)
      expect(await findings()).toMatchObject([
        { condition: 'hung-disk', message: expect.stringContaining(advice) as unknown },
      ])
      await fixture.sleep(30_000)
      expect(await findings()).toHaveLength(isDemoted ? 1 : 0)
    }
    await withBrokers(3, body, { 'broker.demotion.enable': 'true' })
  },
)
