/**
 * Measures the per-record cost of a Streams `count` as the number of keys grows. It runs the task, its stores and the
 * changelog encoding without a broker. As in an application, every thirtieth commit writes a checkpoint, so the default
 * of three million records covers one full checkpoint cycle.
 *
 *     node test/bench/store-keys.ts [memory|disk] [10000,100000,1000000] [RECORDS] [CACHED ROWS] [CACHED BYTES]
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { topicId } from '../../src/base/id.ts'
import { seededRandom } from '../../src/base/random.ts'
import { streamsDefaults } from '../../src/config/client-defaults.ts'
import { Task } from '../../src/features/streams/core/topology/task.ts'
import { type StoreSpec } from '../../src/features/streams/core/topology/stores/store.ts'
import { serde, StreamsBuilder, topic } from '../../src/features/streams/sdk/index.ts'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { openDiskState } from '../../src/features/streams/client/state/disk-state.ts'
import { changeLoggingRows } from '../../src/features/streams/client/state/change-logging-rows.ts'
import { RecordCollector } from '../../src/features/streams/client/producer/record-collector.ts'
import { memoryState, type TaskState } from '../../src/features/streams/client/state/task-state.ts'

const [
  kind = 'memory',
  counts = '10000,100000,1000000',
  recordCountText = '3000000',
  rowsMaxText = String(streamsDefaults.cachedRowsMax),
  bytesMaxText = String(streamsDefaults.cachedBytesMax),
] = process.argv.slice(2)
const recordCount = Number(recordCountText)
const rowsMax = Number(rowsMaxText)
/** Roughly the number of records that one thread processes in a second, which is the commit interval. */
const recordsPerCommit = 100_000
const recordsPerCheckpoint = 30 * recordsPerCommit

for (const keyCount of counts.split(',').map(Number)) {
  const builder = new StreamsBuilder()
  const words = topic('words', { key: serde.string, value: serde.string })
  builder.stream(words).groupByKey().count({ store: 'counts' })
  const [subtopology] = builder.build().subtopologies
  if (subtopology === undefined) throw new Error('the topology has no subtopology')
  const directory = await mkdtemp(join(tmpdir(), 'sluice-store-keys-'))
  const state =
    kind === 'disk' ? await onDisk(subtopology.stores, directory) : memoryState(subtopology.stores)
  const noopProducer = {
    sendMany: async () => Promise.resolve(),
    flush: async () => Promise.resolve(),
  }
  const outputs = new RecordCollector(noopProducer, {
    describeConfig: async () => Promise.resolve([]),
  })
  const changelog = { topic: 'changelog', partition: 0, recordBytesMax: undefined, headers: [] }
  const task = new Task(
    {
      subtopology,
      partition: 0,
      emit: () => undefined,
      rowsMax,
      continuesAfterError: false,
      isCaching: false,
      rows: (store) => changeLoggingRows(state, store, changelog, outputs),
    },
    0,
  )
  const ends = new Map(subtopology.stores.map((store) => [store, 0]))
  await state.prepare()
  const processRecords = async (count: number, keyOf: (index: number) => number): Promise<void> => {
    const value = new Uint8Array(1)
    for (let index = 0; index < count; index++) {
      const key = serde.string.serialize(`word-${keyOf(index)}`)
      task.process('words', { key, value, timestampMs: index, headers: [] }, index)
      if (index % 500 === 0) await outputs.send()
      const isFull = index % 500 === 0 && state.isFull()
      if ((index + 1) % recordsPerCommit > 0 && index + 1 < count && !isFull) continue
      task.commit()
      await outputs.flush()
      await state.save((index + 1) % recordsPerCheckpoint === recordsPerCommit ? ends : undefined)
    }
  }
  await processRecords(keyCount, (index) => index)
  const random = seededRandom(keyCount)
  const before = process.cpuUsage()
  await processRecords(recordCount, () => random.below(keyCount))
  const { user, system } = process.cpuUsage(before)
  const perRecord = ((user + system) / recordCount).toFixed(2)
  globalThis.gc?.()
  const { rss, heapUsed } = process.memoryUsage()
  console.log(
    `${kind}, ${keyCount} keys: ${perRecord} µs CPU per record, heap ${Math.round(heapUsed / 1e6)} MB, RSS ${Math.round(rss / 1e6)} MB`,
  )
  await state.close()
  await rm(directory, { recursive: true })
}

async function onDisk(stores: readonly StoreSpec[], directory: string): Promise<TaskState> {
  const end = { topicId: topicId('AAAAAAAAAAAAAAAAAAAAAA'), endOffset: 0 }
  return openDiskState(levelStores(), join(directory, 'state'), {
    changelogs: new Map(stores.map((store) => [store, end])),
    memory: { bytesMax: Number(bytesMaxText), taskCount: 0 },
    clock: systemClock(),
    telemetry: { log: () => undefined },
  })
}
