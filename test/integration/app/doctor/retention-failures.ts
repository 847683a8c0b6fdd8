/** Ways in which retention meets the unfinished jobs of a queue. */
import { type MirrorFixture } from '../../features/mirrors/mirror-fixture.ts'
import { type Failure, killLeaderOf, orders } from './failure.ts'

const settings = {
  'log.retention.check.interval.ms': '5000',
  'share.coordinator.state.topic.num.partitions': '1',
}
const group = 'workers'

/** Leaves seven jobs of 1,000 bytes unfinished. */
function backlogWith(config: Readonly<Record<string, string>>): Failure['provoke'] {
  return async ({ client, brokers }) => {
    const queue = client.queue('orders', { group })
    const running = queue.run(() => undefined)
    await brokers.sleep(3000)
    await Promise.all([queue.close(), running])
    await using producer = client.producer()
    for (let count = 0; count < 7; count++)
      await producer.send('orders', { value: 'x'.repeat(1000) })
    await client.admin.alterConfig(orders, config)
  }
}

async function purge({ client }: MirrorFixture): Promise<unknown> {
  return client.admin.queues.purge('orders', { group })
}

export const retentionFailures = {
  'past-retention': [
    {
      name: 'a queue has had no worker for longer than retention.ms',
      alert: 'QueuePastRetention',
      says: /orders has unfinished jobs that are older than retention.ms/,
      settings,
      provoke: backlogWith({ 'retention.ms': '1000' }),
      repair: purge,
    },
  ],
  'retention-blocked': [
    {
      name: 'a share coordinator fails before the first retention check',
      alert: 'QueuePastRetention',
      says: /Retention deletes no records of events/,
      brokerCount: 3,
      settings: {
        ...settings,
        'log.retention.check.interval.ms': '30000',
        'share.coordinator.state.topic.replication.factor': '1',
      },
      provoke: async (on) => {
        await backlogWith({})(on)
        const config = { 'retention.ms': '1000' }
        await on.client.admin.createTopic('events', { assignments: [[1, 2, 3]], config })
        await using producer = on.client.producer()
        await producer.send('events', { value: 'x' })
        await killLeaderOf(on, '__share_group_state')
      },
    },
  ],
  'near-size-limit': [
    {
      name: 'a backlog fills most of retention.bytes',
      alert: 'QueueNearSizeLimit',
      says: /orders takes more than half of retention.bytes/,
      provoke: backlogWith({ 'retention.bytes': '10000' }),
      repair: purge,
    },
  ],
} satisfies Record<string, readonly Failure[]>
