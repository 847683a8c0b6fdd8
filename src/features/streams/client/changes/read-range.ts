/** Reads the committed records in an offset range of one partition, independently of any task's input. */
import { offset, partitionIndex } from '../../../../base/id.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { remainingRecordsOptions } from '../../../../config/client-defaults.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { cancelled } from '../../../../client/cluster/deadline.ts'
import { FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { type KeyValueSerdes } from '../../../../client/schema-binding.ts'
import { type FailedRecord } from '../streams-options.ts'
import { PartitionInput } from '../tasks/partition-input.ts'

interface Range {
  readonly topic: string
  readonly partition: number
  readonly from: number
  /** Exclusive. */
  readonly to: number
  readonly schemas?: KeyValueSerdes | undefined
  /** The application ID, to read the records that its tasks would receive. */
  readonly group?: string
}

/** Yields the records batch by batch. Rejects if `signal` aborts. */
export async function* readRange(
  cluster: ClusterView,
  { topic, partition, from, to, schemas, group }: Range,
  signal: AbortSignal,
): AsyncGenerator<readonly FailedRecord[]> {
  if (from >= to) return
  const options = { ...remainingRecordsOptions, ...(group !== undefined && { group }) }
  const reading = new FetchCollector(cluster, options, { isClosed: () => signal.aborted })
  const reader = new PartitionReader(topic, partitionIndex(partition))
  const input = new PartitionInput(reading, reader, schemas)
  cluster.use(topic)
  reading.fetcher.add(
    reader,
    from === 0 ? { type: 'earliest' } : { type: 'offset', offset: offset(from) },
  )
  try {
    for (;;) {
      if (signal.aborted) throw cancelled(`reading ${topic}`, 'refused')
      const failure = reading.fetcher.takeFailure()
      if (failure !== undefined) throw failure
      const hasBatch = input.needsRefill() // also skips batches without records
      if ((reader.position ?? 0) >= to) return
      await (hasBatch ? input.refill() : reading.fetcher.arrived.wait({ signal }))
      const records = takeBatch(input).filter((record) => record.offset < to)
      if (records.length > 0) yield records
    }
  } finally {
    await reading.fetcher.close()
    cluster.release(topic)
  }
}

function takeBatch(input: PartitionInput): readonly FailedRecord[] {
  const records: FailedRecord[] = []
  for (let record = input.peek(); record !== undefined; record = input.peek()) {
    records.push(record)
    input.take()
  }
  return records
}
