/** Reads partitions from their start to a given end offset. Used to load global tables. */
import { partitionIndex } from '../../../../base/id.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { cancelled } from '../../../../client/cluster/deadline.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { PartitionInput } from './partition-input.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type KeyValueSerdes } from '../../../../client/schema-binding.ts'

const earliest = { type: 'earliest' } as const

/** A partition to read, and the callback that receives its records. */
export interface PartitionRead {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
  readonly schemas?: KeyValueSerdes | undefined
  readonly onRecord: (record: FailedRecord) => void
}

/** Resolves with the inputs once each has reached its end offset. Rejects if `signal` aborts. */
export async function readToEnd(
  reading: FetchCollector,
  partitions: readonly PartitionRead[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<readonly PartitionInput[]> {
  const inputs = partitions.map((read) => {
    const reader = new PartitionReader(read.topic, partitionIndex(read.partition))
    reading.fetcher.add(reader, earliest)
    return { read, input: new PartitionInput(reading, reader, read.schemas) }
  })
  const turns = new TimeSlicer(clock)
  let unfinished = inputs
  while (unfinished.length > 0) {
    if (signal.aborted) throw cancelled('loading a global table', 'refused')
    const failure = reading.fetcher.takeFailure()
    if (failure !== undefined) throw failure
    for (const { read, input } of unfinished) await consumeBatch(input, read, turns)
    unfinished = unfinished.filter(({ read, input }) => {
      input.reader.peek() // skips batches without records
      return (input.reader.position ?? -1) < read.endOffset
    })
    const hasMore = (): boolean => unfinished.some(({ input }) => input.needsRefill())
    if (unfinished.length > 0 && !hasMore()) await reading.fetcher.arrived.wait({ signal })
  }
  return inputs.map(({ input }) => input)
}

/** Consumes the records of the next batch. */
async function consumeBatch(
  input: PartitionInput,
  read: PartitionRead,
  turns: TimeSlicer,
): Promise<void> {
  await input.refill()
  for (let record = input.peek(); record !== undefined; record = input.peek()) {
    input.take()
    read.onRecord(record)
    if (turns.isPauseDueAfterStep()) await turns.pause()
  }
}
