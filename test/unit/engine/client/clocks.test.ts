/** Waits on a cluster whose clocks jump: each lasts as long as it says, and nothing that should stay goes early. */
import { expect, test } from 'vitest'
import { type ClusterClient } from '../../../../src/engine/client/client.ts'
import { storeSettings, tiered } from '../tiered/tiered-stage.ts'
import { onCluster, type Stage } from './cluster.ts'

const hourMs = 3_600_000
const minuteMs = 60_000

/** Something that waits for its end on a cluster, and how long it may take. */
interface Wait {
  readonly name: string
  readonly ms: number
  /** Begins to wait. Resolves with a look at whether it still does. */
  readonly begin: (client: ClusterClient, stage: Stage) => Promise<() => Promise<boolean>>
  /** Settings of the node, beside those that all have. */
  readonly more?: Readonly<Record<string, string>>
}

const settings = {
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '1000',
  'log.retention.check.interval.ms': '1000',
}

const waits: readonly Wait[] = [
  {
    name: 'a transaction whose producer is gone',
    ms: 10_000,
    begin: async (client) => {
      await client.admin.createTopic('ledger', { partitions: 1 })
      const options = { transactionalId: 'transfers', transactionTimeoutMs: 10_000 }
      const begun = new Promise<void>((resolve) => {
        const producer = client.producer(options)
        const open = producer.transaction(async (transaction) => {
          await transaction.send('ledger', { value: 'half' })
          resolve()
          return new Promise<never>(() => undefined)
        })
        open.catch(() => undefined)
      })
      await begun
      return async () => {
        const [stable] = await client.admin.listOffsets(
          'ledger',
          { type: 'latest' },
          { isolation: 'committed' },
        )
        return stable?.offset === 0
      }
    },
  },
  {
    name: 'the offsets of a group without members',
    ms: minuteMs,
    begin: async (client) => {
      await client.admin.createTopic('orders', { partitions: 1 })
      await client.admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
      return async () => (await client.admin.groups.list()).length > 0
    },
  },
  {
    name: 'records that retention deletes',
    ms: 20_000,
    begin: async (client) => {
      const config = { 'retention.ms': '20000', 'message.timestamp.type': 'LogAppendTime' }
      await client.admin.createTopic('events', { partitions: 1, config })
      await client.producer().send('events', { value: 'old' })
      return async () => {
        const [start] = await client.admin.listOffsets('events', { type: 'earliest' })
        return start?.offset === 0
      }
    },
  },
  {
    name: 'the delay of a record for later',
    ms: 20_000,
    begin: async (client) => {
      await client.admin.createTopic('jobs', { partitions: 1 })
      await client.producer().send('jobs', { value: 'later', delayMs: 20_000 })
      return async () => {
        const [end] = await client.admin.listOffsets('jobs', { type: 'latest' })
        return end?.offset === 0
      }
    },
  },
  {
    name: 'the pause of a queue before its next try',
    ms: 20_000,
    begin: async (client) => {
      await client.admin.createTopic('jobs', { partitions: 1 })
      await client.producer().send('jobs', { value: 'hard' })
      let tryCount = 0
      await new Promise<void>((resolve, reject) => {
        const fail = (): void => {
          resolve()
          if (++tryCount === 1) throw new Error('not yet')
        }
        const retry = { attempts: 2, backoff: { initialMs: 20_000, maxMs: 20_000 } }
        client.queue('jobs', { group: 'g' }).run(fail, { retry }).catch(reject)
      })
      return async () => Promise.resolve(tryCount === 1)
    },
  },
  {
    name: 'records in an object store that retention deletes',
    ms: 20_000,
    more: storeSettings,
    begin: async (client, stage) => {
      await upload(client, stage)
      return async () => {
        const [start] = await client.admin.listOffsets('events', { type: 'earliest' })
        return start?.offset === 0
      }
    },
  },
  {
    name: 'the objects of a deleted topic',
    ms: 20_000,
    more: { ...storeSettings, 'remote.log.keep.after.delete.ms': '20000' },
    begin: async (client, stage) => {
      await upload(client, stage)
      await client.admin.deleteTopic('events')
      return async () => Promise.resolve(hasUploads(stage))
    },
  },
]

/** Puts a record into the object store that is to stay for 20 s. */
async function upload(client: ClusterClient, stage: Stage): Promise<void> {
  const config = { ...tiered, 'retention.ms': '20000', 'message.timestamp.type': 'LogAppendTime' }
  await client.admin.createTopic('events', { partitions: 1, config })
  await client.producer().send('events', { value: 'old' })
  await stage.until(() => hasUploads(stage))
}

function hasUploads({ cluster }: Stage): boolean {
  return [...cluster.objectStore.objects.keys()].some((key) => key.endsWith('.records'))
}

test('records are taken though the clocks of all brokers are an hour behind for a while', async () => {
  await onCluster(1, async (stage) => {
    await using client = stage.newClient()
    await client.admin.createTopic('orders', { partitions: 1 })
    await using producer = client.producer()
    setClocks(stage, 0)
    await producer.send('orders', { value: 'one' })
    setClocks(stage, -hourMs - minuteMs)
    await producer.send('orders', { value: 'two' })
    const farMs = stage.cluster.clock.wallMs() + 2 * hourMs
    const refused = producer.send('orders', { value: 'far', timestampMs: farMs })
    await expect(refused).rejects.toMatchObject({ code: 'INVALID_TIMESTAMP' })
  })
})

function setClocks({ cluster }: Stage, aheadMs: number): void {
  for (const { machine } of cluster.nodes) machine.wallSkewMs = aheadMs
}

for (const { name, ms, begin, more } of waits) {
  test(`${name}: ends in time though all clocks were an hour ahead when it began`, async () => {
    await onCluster(
      1,
      async (stage) => {
        setClocks(stage, hourMs)
        await using client = stage.newClient()
        const goesOn = await begin(client, stage)
        await stage.sleep(ms / 2)
        setClocks(stage, 0)
        expect(await goesOn()).toBe(true)
        await stage.sleep(ms / 2 + 4000)
        expect(await goesOn()).toBe(false)
      },
      { settings: { ...settings, ...more } },
    )
  })

  test(`${name}: does not end early though all clocks are an hour ahead for a while`, async () => {
    await onCluster(
      1,
      async (stage) => {
        setClocks(stage, 0)
        await using client = stage.newClient()
        const goesOn = await begin(client, stage)
        await stage.sleep(ms / 4)
        setClocks(stage, hourMs)
        await stage.sleep(ms / 2)
        expect(await goesOn()).toBe(true)
        setClocks(stage, 0)
        await stage.sleep(ms / 4 + 4000)
        expect(await goesOn()).toBe(false)
      },
      { settings: { ...settings, ...more } },
    )
  })
}
