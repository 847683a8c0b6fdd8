/** For every duty and condition of `dutyConditions`: ways to provoke it on a simulated cluster, and the alert that must fire. */
import { expect } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type Duty, type DutyCondition } from '../../../../src/protocol/core/api/health.ts'
import { retryTopicConfigs } from '../../../../src/cluster/ownership/core/names.ts'
import { RetryAfterError } from '../../../../src/client/handler/retry-policy.ts'
import { type MirrorFixture } from '../../features/mirrors/mirror-fixture.ts'
import { diskFailures } from './disk-failures.ts'
import { clockFailures } from './clock-failures.ts'
import { type Failure, healStore, keysOf, killLeaderOf, orders, send, setStore } from './failure.ts'
import { retentionFailures } from './retention-failures.ts'
import { tableFailures } from './table-failures.ts'
import { replicaFailures } from './replica-failures.ts'
import { erasureFailures } from './erasure-failures.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

const cluster = { type: 'cluster', name: '' } as const
const shareGroup = { type: 'group', name: 'workers' } as const
const hourMs = 3_600_000

async function enable({ client }: MirrorFixture, topics: string, intervalMs = 1000): Promise<void> {
  await client.admin.alterConfig(cluster, {
    'backup.topics': topics,
    'backup.interval.ms': String(intervalMs),
  })
}

export async function backUp(on: MirrorFixture, topics = '.*', intervalMs = 1000): Promise<void> {
  await enable(on, topics, intervalMs)
  await on.brokers.until(() => keysOf(on, 'head.json').length > 0)
  await on.brokers.sleep(1000)
}

function corrupt(on: MirrorFixture, suffix: string): void {
  for (const key of keysOf(on, suffix))
    on.brokers.cluster.find(SimObjectStore).objects.set(key, utf8('{"points":'))
}

async function restart({ brokers }: MirrorFixture, downMs = 0): Promise<void> {
  brokers.cluster.stop(brokers.node(1), 'kill')
  await brokers.sleep(downMs)
  brokers.cluster.start(brokers.node(1))
  await brokers.until(() => brokers.isRunning(brokers.node(1)))
}

export async function mirror(
  on: MirrorFixture,
  options: Parameters<MirrorFixture['start']>[0] = {},
): Promise<void> {
  on.fill(on.log('source'), 5)
  await on.start({ syncMs: 5000, ...options })
  await on.awaitState('caught-up', 'source')
}

const unreplicated = {
  'default.replication.factor': '1',
  'scheduled.topic.replication.factor': '1',
  'min.insync.replicas': '1',
}

export const failures: {
  readonly [D in Duty]: Readonly<Record<DutyCondition<D>, readonly Failure[]>>
} = {
  backups: {
    missing: [
      {
        name: 'the store has rejected every write',
        alert: 'BackupStale',
        says: /no restore point/,
        provoke: async (on) => {
          setStore(on, (operation) => operation === 'put')
          await enable(on, '.*', 24 * hourMs)
        },
        repair: healStore,
      },
    ],
    unknown: [
      {
        name: 'the broker restarts while the store is unreachable',
        alert: 'BackupStale',
        says: /unknown/,
        provoke: async (on) => {
          await backUp(on)
          setStore(on, () => true)
          await restart(on)
        },
        repair: healStore,
      },
    ],
    stale: [
      {
        name: 'the store stops responding',
        alert: 'BackupStale',
        says: /restore point is \d+ s old/,
        provoke: async (on) => {
          await backUp(on)
          on.brokers.cluster.find(SimObjectStore).faults = () => 'hung'
        },
        repair: healStore,
      },
    ],
    failing: [
      {
        name: 'the store is unreachable, long before the restore point is stale',
        alert: 'BackupFailing',
        says: /failing for .*sim:\/\/bucket/,
        provoke: async (on) => {
          await backUp(on, '.*', hourMs)
          setStore(on, () => true)
        },
        repair: healStore,
      },
    ],
    corrupt: [
      {
        name: 'the newest restore point',
        alert: 'BackupUnusable',
        says: /corrupt: .*\.point/,
        provoke: async (on) => {
          await backUp(on, '.*', hourMs)
          corrupt(on, '.point')
        },
        repair: async (on) => enable(on, '.*'),
      },
      {
        name: 'the newest restore point was deleted',
        alert: 'BackupUnusable',
        says: /corrupt: .*\.point/,
        provoke: async (on) => {
          await backUp(on, '.*', hourMs)
          for (const key of keysOf(on, '.point'))
            on.brokers.cluster.find(SimObjectStore).objects.delete(key)
        },
      },
      {
        name: 'the head',
        alert: 'BackupUnusable',
        says: /corrupt: .*head\.json/,
        provoke: async (on) => {
          await backUp(on, '.*', hourMs)
          corrupt(on, 'head.json')
        },
      },
    ],
    empty: [
      {
        name: 'the pattern has lost its backslashes',
        alert: 'BackupUnusable',
        says: /matches none: its value is orders\.vd\+/,
        provoke: async (on) => backUp(on, 'orders.vd+'),
        repair: async (on) => enable(on, 'orders'),
      },
    ],
    partial: [
      {
        name: 'a partition has no leader',
        alert: 'BackupPartial',
        says: /lacks orders\./,
        brokerCount: 3,
        provoke: async (on) => {
          await on.client.admin.createTopic('payments', { assignments: [[1]] })
          await backUp(on)
          await killLeaderOf(on, 'orders')
        },
      },
      {
        name: 'only committed offsets are unavailable',
        alert: 'BackupPartial',
        says: /lacks some topics or groups: .*__consumer_offsets/,
        brokerCount: 3,
        settings: { 'offsets.topic.replication.factor': '1', 'offsets.topic.num.partitions': '3' },
        provoke: async (on) => {
          await on.client.admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
          await backUp(on)
          on.brokers.cluster.stop(on.brokers.node(2), 'kill')
        },
      },
      {
        name: 'the pattern was widened, and the next restore point is not due',
        alert: 'BackupPartial',
        says: /lacks payments/,
        provoke: async (on) => {
          await on.client.admin.createTopic('payments', { partitions: 1 })
          await backUp(on, 'orders', hourMs)
          await enable(on, '.*', hourMs)
        },
        repair: async (on) => enable(on, '.*'),
      },
    ],
  },
  'object-store': {
    failing: [
      {
        name: 'the store is unreachable',
        alert: 'ObjectStoreFailing',
        says: /failing on broker 1/,
        provoke: async (on) => {
          await on.client.admin.alterConfig(orders, { 'remote.storage.enable': 'true' })
          setStore(on, () => true)
          await send(on)
        },
        repair: healStore,
      },
    ],
    behind: [
      {
        name: 'a record waits for half an hour',
        alert: 'UploadLag',
        says: /waiting 3\d minutes/,
        settings: {
          'remote.log.upload.interval.ms': String(2 * hourMs),
          'remote.log.object.bytes': '1000000',
          'remote.log.manager.task.interval.ms': '30000',
        },
        provoke: async (on) => {
          await on.client.admin.alterConfig(orders, { 'remote.storage.enable': 'true' })
          await send(on)
          await on.brokers.sleep(60_000)
          await send(on)
          await on.brokers.sleep(30 * 60_000)
        },
      },
    ],
  },
  restores: {
    unfinished: [
      {
        name: 'of one topic',
        alert: 'RestoreUnfinished',
        says: /writes to copy are rejected/,
        provoke: async ({ client }) =>
          client.admin.createTopic('copy', { config: { 'remote.restore.from': 'backup' } }),
        repair: async ({ client }) => client.admin.deleteTopic('copy'),
      },
      {
        name: 'of the whole cluster',
        alert: 'RestoreUnfinished',
        says: /whole cluster is being restored from series\/7\./,
        provoke: async ({ client }) =>
          client.admin.alterConfig(cluster, { 'backup.restore.from': 'series/7/copied' }),
        repair: async ({ client }) =>
          client.admin.alterConfig(cluster, { 'backup.restore.from': undefined }),
      },
    ],
  },
  mirrors: {
    stopped: [
      {
        name: 'the source has lost records',
        alert: 'MirrorStopped',
        says: /Mirroring of source has stopped/,
        provoke: async (on) => {
          await mirror(on)
          on.log('source').elect(2, 3)
        },
        repair: async (on) => on.mirrors.promote({ now: true }),
      },
    ],
    waiting: [
      {
        name: 'the source is down',
        alert: 'MirrorWaiting',
        says: /Mirroring of source is waiting: .*kafka-/,
        provoke: async (on) => {
          await mirror(on)
          for (const id of on.kafka.brokerIds) on.kafka.outages.set(id, 'down')
        },
        repair: async (on) => {
          on.kafka.outages.clear()
          return on.brokers.sleep(0)
        },
      },
      {
        name: 'the source topic was deleted',
        alert: 'MirrorWaiting',
        says: /Mirroring of source is waiting: the topic no longer exists at the source/,
        provoke: async (on) => {
          await mirror(on)
          on.kafka.topics.delete('source')
          await on.brokers.sleep(5000)
        },
      },
      {
        name: 'the mirror was stopped without a promotion',
        alert: 'MirrorWaiting',
        says: /the mirror is stopped/,
        provoke: async (on) => {
          await mirror(on)
          await on.mirrors.stop()
        },
      },
    ],
    offline: [
      {
        name: 'the only replica is down',
        alert: 'PartitionsOffline',
        says: /Mirroring of source .* no leader/,
        brokerCount: 3,
        settings: unreplicated,
        provoke: async (on) => {
          await mirror(on)
          await killLeaderOf(on, 'source')
        },
      },
    ],
    behind: [
      {
        name: 'the throttle is too low',
        alert: 'MirrorLag',
        says: /mirror of source is 1\d minutes behind/,
        provoke: async (on) => {
          on.fill(on.log('source'), 500)
          await on.start({ bytesPerSecondMax: 1, syncMs: 60_000 })
          await on.brokers.sleep(15 * 60_000)
        },
        repair: async (on) => on.start(),
      },
    ],
    partial: [
      {
        name: 'a source topic has the name of a local one',
        alert: 'MirrorPartial',
        says: /only part .*orders/,
        provoke: async (on) => {
          await mirror(on)
          on.log('orders')
        },
        repair: async ({ client }) => client.admin.deleteTopic('orders'),
      },
      {
        name: 'the retry topic of a queue is not selected',
        alert: 'MirrorPartial',
        says: /not selected: source\.work\.retry/,
        provoke: async (on) => {
          on.kafka.create('source.work.retry', 1, {
            ...retryTopicConfigs,
            'retention.ms': '1000',
            'retention.bytes': '-1',
          })
          await mirror(on, { topics: 'source' })
        },
      },
      {
        name: 'committed offsets cannot be read',
        alert: 'MirrorPartial',
        says: /Offsets of .* not copied/,
        provoke: async (on) => {
          await mirror(on)
          on.kafka.commit('billing', 'source-0', 1)
          on.kafka.outages.set(2, 'down')
        },
      },
    ],
  },
  schedules: {
    blocked: [
      {
        name: 'the topic of a monthly schedule was deleted',
        alert: 'ScheduleBlocked',
        says: /Schedules of orders are blocked: schedule report/,
        provoke: async ({ client: { admin } }) => {
          await admin.schedules.upsert('orders', 'report', { everyMs: 720 * hourMs, value: 'x' })
          await admin.deleteTopic('orders')
        },
        repair: async ({ client }) => client.admin.schedules.pause('orders', 'report'),
      },
    ],
    'dead-lettered': [
      {
        name: 'the topic no longer accepts the record',
        alert: 'ScheduledDeadLetters',
        says: /records for orders could not be delivered/,
        provoke: async (on) => {
          await send(on, 5000)
          await on.client.admin.alterConfig(orders, { 'cleanup.policy': 'compact' })
        },
      },
    ],
    skipped: [
      {
        name: 'the cluster was down for longer than catchUpMs',
        alert: 'ScheduleSkipped',
        says: /Schedules of orders skipped/,
        provoke: async (on) => {
          await on.client.admin.schedules.upsert('orders', 'tick', {
            everyMs: 1000,
            catchUpMs: 0,
            value: 'x',
          })
          await restart(on, 10_000)
        },
      },
    ],
    offline: [
      {
        name: 'the only replica of __scheduled is down',
        alert: 'PartitionsOffline',
        says: /__scheduled that has no leader/,
        brokerCount: 3,
        settings: unreplicated,
        provoke: async (on) => {
          await send(on, hourMs)
          await killLeaderOf(on, '__scheduled')
        },
      },
    ],
    late: [
      {
        name: 'the partition of the record has no leader',
        alert: 'ScheduledLate',
        says: /records for orders are \d+ s overdue/,
        brokerCount: 3,
        provoke: async (on) => {
          await send(on, 5000)
          await killLeaderOf(on, 'orders')
        },
      },
    ],
  },
  queues: {
    ...retentionFailures,
    'lookahead-full': [
      {
        name: 'as many keys as the lookahead allows have a job in a long backoff',
        alert: 'QueueLookaheadFull',
        says: /A queue on orders has so many jobs waiting for their keys/,
        provoke: async ({ client, brokers }) => {
          await client.admin.alterConfig(shareGroup, {
            'sluice.share.key.concurrency': '1',
            'sluice.share.key.lookahead': '1',
          })
          const records = ['a', 'a', 'b'].map((key) => ({ key, value: 'x' }))
          await client.producer().sendMany('orders', records)
          const queue = client.queue('orders', { group: shareGroup.name })
          let hasFailed = false
          const running = queue.run(() => {
            hasFailed = true
            throw new RetryAfterError(hourMs)
          })
          await brokers.until(() => hasFailed)
          // The leader reads keys only while a worker fetches.
          await brokers.sleep(500)
          await Promise.all([queue.close(), running])
        },
        repair: async ({ client }) =>
          client.admin.alterConfig(shareGroup, { 'sluice.share.key.lookahead': '4' }),
      },
    ],
    'lookahead-paused': [
      {
        name: 'the first jobs of many keys with a backlog are in a long backoff',
        alert: 'QueueLookaheadFull',
        says: /A queue on orders has jobs waiting for so many keys/,
        provoke: async ({ client, brokers }) => {
          await client.admin.alterConfig(shareGroup, {
            'sluice.share.key.concurrency': '1',
            'sluice.share.key.lookahead': '100000',
          })
          // The leader needs seven seconds to look past these.
          const records = Array.from({ length: 28_000 }, (_, index) => ({
            key: String(index % 128),
            value: '',
          }))
          await client.producer().sendMany('orders', records)
          const running = client.queue('orders', { group: shareGroup.name }).run(() => {
            throw new RetryAfterError(hourMs)
          })
          // Only a worker that keeps fetching is held up. The run ends with the client.
          running.catch(() => undefined)
          await brokers.sleep(500)
        },
        // It ends when the leader reaches the end of the log. Until then, a metric names the group.
        repair: async ({ brokers }) => {
          const metrics = (await brokers.node(1).node?.metrics()) ?? []
          const paused = metrics.find(({ name }) => name === 'sluice_share_group_lookahead_paused')
          expect(paused?.samples).toMatchObject([
            { labels: { consumergroup: 'workers' }, value: 1 },
          ])
          await brokers.sleep(2000)
        },
      },
    ],
  },
  erasure: erasureFailures,
  tables: tableFailures,
  replication: replicaFailures,
  clocks: clockFailures,
  'disk-io': diskFailures,
}
