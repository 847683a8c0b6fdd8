/** Everything that a cluster stores and that expires or fires by time. Each lasts one minute, and all fit in one cluster. */
import { present } from '../../../src/base/assert.ts'
import { type TableFixture } from '../features/tables/table-fixture.ts'
import { storeSettings, tiered } from '../features/tiered-storage/tiered/tiered-fixture.ts'

export const lifetimeMs = 60_000
const lifetime = String(lifetimeMs)

export const timedSettings = {
  ...storeSettings,
  'remote.log.manager.task.interval.ms': '1000',
  'log.retention.check.interval.ms': '1000',
  'log.cleaner.backoff.ms': '1000',
  'log.message.timestamp.type': 'LogAppendTime',
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '1000',
  'transactional.id.expiration.ms': lifetime,
  'producer.id.expiration.ms': lifetime,
  'remote.log.keep.after.delete.ms': lifetime,
  'scheduled.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'iceberg.file.delete.delay.ms': '6000',
  'backup.retention.ms': lifetime,
  'backup.interval.ms': '5000',
}

interface TimedState {
  /** The files of `src` that read the time for it. */
  readonly sources: readonly string[]
  readonly config?: Readonly<Record<string, string>>
  /** `name` is an existing topic. Returns a function that reports whether the state has yet to expire or fire. */
  readonly begin: (on: TableFixture, name: string) => Promise<() => Promise<boolean> | boolean>
}

const compacted = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': '500',
}
const table = { 'sluice.iceberg.mode': 'string', 'sluice.iceberg.commit.interval.ms': '2000' }

const untilDeleted: TimedState['begin'] = async (on, name) => {
  await on.send(0, 1, name)
  return async () => (await on.offsetOf({ type: 'earliest' }, name)) === 0
}

function isEmpty(on: TableFixture, name: string): () => Promise<boolean> {
  return async () => (await on.offsetOf({ type: 'latest' }, name)) === 0
}

/** Writes a record that compaction will remove, and then records with the key `next`, each of which causes a pass. */
function untilCompacted(value: string | null, next: string): TimedState['begin'] {
  return async (on, name) => {
    await on.client.producer().send(name, { key: 'first', value })
    const isKept = async (): Promise<boolean> => {
      await using producer = on.client.producer()
      for (let left = 3; left > 0; left--) {
        await producer.send(name, { key: next, value: 'x' })
        await on.on.sleep(1500)
      }
      await using consumer = on.client.consumer({ from: 'earliest' })
      const offsets: number[] = []
      for await (const { offset } of consumer.subscribe(name, { until: 'end' }))
        offsets.push(offset)
      return offsets.includes(0)
    }
    await isKept()
    return isKept
  }
}

export const timedStates: Readonly<Record<string, TimedState>> = {
  records: {
    sources: ['log/partitions/log-retention.ts'],
    config: { 'retention.ms': lifetime },
    begin: untilDeleted,
  },
  'records-with-create-time': {
    sources: ['log/partitions/log-validator.ts'],
    config: { 'retention.ms': lifetime, 'message.timestamp.type': 'CreateTime' },
    begin: untilDeleted,
  },
  'tiered-records': {
    sources: ['features/tiered-storage/broker/tiered/tier-maintenance.ts'],
    config: { ...tiered, 'retention.ms': lifetime },
    begin: untilDeleted,
  },
  'objects-of-a-deleted-topic': {
    sources: ['features/tiered-storage/broker/tiered/remote-log-manager.ts'],
    config: tiered,
    begin: async (on, name) => {
      await on.send(0, 1, name)
      const { topicId } = present(on.replica(1, name), 'the replica')
      const isStored = (): boolean => on.keys('.records').some((key) => key.includes(topicId))
      await on.on.until(isStored)
      await on.admin.deleteTopic(name)
      return isStored
    },
  },
  tombstones: {
    sources: ['log/partitions/log-cleaner.ts'],
    config: { ...compacted, 'delete.retention.ms': lifetime },
    begin: untilCompacted(null, 'other'),
  },
  'compaction-lag': {
    sources: [],
    config: { ...compacted, 'min.compaction.lag.ms': lifetime },
    begin: untilCompacted('old', 'first'),
  },
  offsets: {
    sources: ['log/coordinators/group-shard-service.ts'],
    begin: async ({ admin }, name) => {
      await admin.groups.resetOffsets(name, 'earliest', { topic: name })
      return async () => (await admin.groups.list()).some(({ groupId }) => groupId === name)
    },
  },
  'producer-ids': {
    sources: [],
    begin: async (on, name) => {
      await on.send(0, 1, name)
      return () => on.replica(1, name)?.producers.describe()?.length !== 0
    },
  },
  'transactional-ids': {
    sources: ['log/coordinators/transaction-coordinator.ts'],
    begin: async ({ client, admin }, name) => {
      const producer = client.producer({ transactionalId: name })
      await producer.transaction(async (open) => open.send(name, { value: 'x' }))
      return async () =>
        (await admin.transactions.list()).some(({ transactionalId }) => transactionalId === name)
    },
  },
  transactions: {
    sources: [],
    begin: async ({ client, admin }, name) => {
      const producer = client.producer({ transactionalId: name, transactionTimeoutMs: lifetimeMs })
      await new Promise((sent, failed) => {
        producer
          .transaction(async (open) => {
            sent(await open.send(name, { value: 'x' }))
            return new Promise<never>(() => undefined)
          })
          .catch(failed)
      })
      return async () => (await admin.transactions.list({ states: ['ongoing'] })).length > 0
    },
  },
  delays: {
    sources: ['features/queues/broker/schedule/schedule-replica.ts'],
    begin: async (on, name) => {
      await on.client.producer().send(name, { value: 'x', delayMs: lifetimeMs })
      return isEmpty(on, name)
    },
  },
  'due-times': {
    sources: ['features/queues/broker/schedule/scheduled-record-manager.ts'],
    begin: async (on, name) => {
      const deliverAtMs = on.on.cluster.clock.wallMs() + lifetimeMs
      await on.client.producer().send(name, { value: 'x', deliverAtMs })
      return isEmpty(on, name)
    },
  },
  schedules: {
    sources: [],
    begin: async (on, name) => {
      await on.admin.schedules.upsert(name, 'tick', { everyMs: lifetimeMs, value: 'x' })
      return isEmpty(on, name)
    },
  },
  'retry-backoffs': {
    sources: ['features/queues/broker/share/leader-share-partition.ts'],
    begin: async (on, name) => {
      await on.send(0, 1, name)
      let attemptCount = 0
      const failOnce = (): void => {
        if (++attemptCount === 1) throw new Error('not yet')
      }
      const retry = { attempts: 2, backoff: { initialMs: lifetimeMs, maxMs: lifetimeMs } }
      on.client
        .queue(name, { group: name })
        .run(failOnce, { retry })
        .catch(() => undefined)
      await on.on.until(() => attemptCount > 0)
      return () => attemptCount === 1
    },
  },
  'job-results': {
    sources: ['features/queues/broker/share/share-coordinator.ts'],
    begin: async ({ client, admin, on }, name) => {
      const { id } = await client.producer().send(name, { value: 'x' })
      await using queue = client.queue(name, { group: name })
      queue.run(() => 'done', { results: { retentionMs: lifetimeMs } }).catch(() => undefined)
      const hasResult = async (): Promise<boolean> =>
        (await admin.queues.getJob(name, id, { group: name }))?.result !== undefined
      while (!(await hasResult())) await on.sleep(500)
      return hasResult
    },
  },
  'restore-points': {
    sources: ['features/tiered-storage/broker/backup/take-restore-point.ts'],
    begin: async (on, name) => {
      await on.admin.alterConfig({ type: 'cluster', name: '' }, { 'backup.topics': name })
      await on.on.until(() => on.keys('head.json').length > 0)
      const points = (): string =>
        new TextDecoder().decode(on.store.objects.get(on.keys('head.json')[0] ?? ''))
      const first = present(/"points":\s*\[\s*"([^"]+)"/.exec(points())?.[1], points())
      return () => points().includes(first)
    },
  },
  'table-rows': {
    sources: [
      'features/tables/broker/table-maintenance.ts',
      'features/tables/broker/owned-table.ts',
    ],
    config: { ...table, 'sluice.iceberg.retention.ms': lifetime },
    begin: async (on, name) => {
      await on.send(0, 1, name)
      await on.act('flush', name)
      return async () => (await on.rows(name)).length > 0
    },
  },
  'table-snapshots': {
    sources: [],
    config: { ...table, 'sluice.iceberg.retention.ms': lifetime },
    begin: async (on, name) => {
      for (const at of [0, 1]) {
        await on.send(at, at + 1, name)
        await on.act('flush', name)
      }
      const oldestId = (): number | undefined => on.table(name).metadata.snapshots[0]?.id
      const firstId = oldestId()
      return () => oldestId() === firstId
    },
  },
}

/** The other files that read the time, and why a wrong one destroys nothing there. */
export const untimedSources: Readonly<Record<string, string>> = {
  'features/queues/broker/share/leader-share-group.ts': 'it only chooses where a new group starts',
  'features/tables/broker/table-requests.ts': 'it only dates a deleted table',
  'features/mirrors/broker/mirror-partition.ts': 'the source keeps the records',
  'cluster/raft/snapshot-generator.ts': 'a snapshot has what is trimmed',
  'runtime/skipped-time.ts': 'it provides the time',
  'runtime/steady-time.ts': 'it provides the time',
  'features/tiered-storage/broker/tiered/tiered-partition.ts':
    'it only ends a wait for the store, and deletes nothing',
}
