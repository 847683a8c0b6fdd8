/**
 * Topics whose old records leave the brokers: by retention, to the object store, and by compaction. Each is read again
 * from its beginning throughout the run.
 */
import { serde, topic } from '../../../src/app/sdk/index.ts'
import { CompactedTable, type KeyedRecord } from '../checkers/compacted-table.ts'
import { type Workload } from '../soak.ts'
import { LedgerTopic, readerOptions, writerOptions } from './ledger-topic.ts'

const scanPauseMs = 40_000
/** A log is checkpointed once the journal holds this much of it. */
const journalBytesMax = 64 * 1024

/** Writes about 200 KB/s, so that journal and segment files reach their full size and are reused within minutes. */
export const retention: Workload = async (soak) => {
  const { findings, worker } = soak
  const options = { topic: 'metrics', partitionCount: 2, retentionMs: 20_000, paddingBytes: 8000 }
  const metrics = await LedgerTopic.create(soak, options, { 'segment.ms': '5000' })
  const producer = worker.producer(writerOptions)
  soak.writer('metrics', 1000, async (random) => {
    // Small batches pass through the journal, and large ones bypass it.
    await metrics.send(producer, random.below(2), random.chance(0.1) ? 60 : 20)
  })
  const follower = metrics.follow()
  const deleted = findings.activity('records deleted by retention')
  let deletedCount = 0
  soak.writer('retention check', soak.scaled(scanPauseMs), async () => {
    await metrics.scan(follower)
    const starts = await worker.admin.listOffsets(metrics.handle, { type: 'earliest' })
    const count = starts.reduce((sum, { offset = 0 }) => sum + offset, 0)
    deleted(Math.max(0, count - deletedCount))
    deletedCount = Math.max(count, deletedCount)
  })
}

export const tiering: Workload = async (soak) => {
  const { findings, worker, operator } = soak
  const paddingBytes = 1000
  const archive = await LedgerTopic.create(
    soak,
    { topic: 'archive', partitionCount: 1, paddingBytes },
    { 'remote.storage.enable': 'true', 'local.retention.ms': '5000', 'segment.ms': '5000' },
  )
  const producer = worker.producer(writerOptions)
  soak.writer('archive', 2000, async () => {
    await archive.send(producer, 0, 20)
  })
  const follower = archive.follow()
  const remote = findings.activity('records read from tiered storage')
  soak.writer('tiering check', soak.scaled(scanPauseMs), async () => {
    const [before = 0] = follower.positions()
    const { partitions } = await worker.admin.describeTopic(archive.handle)
    const leader = partitions[0]?.leader
    if (leader === undefined) return
    const directories = await operator.admin.describeLogDirs(leader, { topics: [archive.handle] })
    const localBytes = directories.flatMap(({ logs }) => logs)[0]?.bytes ?? Infinity
    const count = await archive.scan(follower)
    // Records that are neither new nor among the leader's local bytes must have come from the store.
    const [after = 0] = follower.positions()
    const localCount = Math.ceil((localBytes + journalBytesMax) / paddingBytes)
    remote(Math.max(0, count - (after - before) - localCount))
  })
}

/** Some keys are written once, some all the time, and ever new ones are written and then deleted. */
export const compaction: Workload = async (soak) => {
  const { findings, worker } = soak
  const profiles = topic('profiles', { key: serde.string, value: serde.nullable(serde.string) })
  await soak.createTopic(profiles.name, 1, {
    'cleanup.policy': 'compact',
    'segment.ms': '5000',
    'min.cleanable.dirty.ratio': '0.1',
  })
  const table = new CompactedTable(findings.violate)
  const producer = worker.producer(writerOptions)
  const put = async (key: string, value: string | undefined): Promise<void> =>
    soak.retry(`${key} is written`, async () => {
      const { offset } = await producer.send(profiles, { key, value })
      table.apply({ key, value, offset })
    })
  const removed = findings.activity('records removed by compaction')
  const roundsPerScan = Math.ceil(soak.scaled(scanPauseMs) / 2000)
  let [round, removedCount] = [0, 0]
  soak.writer('profiles', 2000, async (random) => {
    round += 1
    const value = `value ${round}`
    await Promise.all([
      put(round <= 20 ? `permanent-${round}` : `rare-${random.below(200)}`, value),
      put(`frequent-${random.below(5)}`, value),
      put(`temporary-${round}`, value),
      put(`temporary-${round - 10}`, undefined),
    ])
    if (round % roundsPerScan !== 0) return
    const records: KeyedRecord[] = []
    await using consumer = worker.consumer(readerOptions)
    for await (const record of consumer.subscribe(profiles, { until: 'end' }))
      records.push({
        key: record.key ?? '',
        value: record.value ?? undefined,
        offset: record.offset,
      })
    table.check(records)
    const count = (records.at(-1)?.offset ?? -1) + 1 - records.length
    removed(Math.max(0, count - removedCount))
    removedCount = Math.max(count, removedCount)
  })
}
