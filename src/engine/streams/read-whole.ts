/** Reads partitions from their start to a given end offset. Used to load global tables. */
import { partitionIndex } from '../../base/id.ts'
import { PartitionReader } from '../../core/client/partition-reader.ts'
import { type Reading } from '../client/reading.ts'
import { cancelled } from '../client/waiting.ts'
import { type Clock } from '../ports/clock.ts'
import { Turns } from '../runtime/turns.ts'
import { PartitionInput } from './partition-input.ts'
import { type FailedRecord } from './streams-options.ts'
import { type SchemaSides } from '../client/schemas/reading.ts'

const earliest = { type: 'earliest' } as const

/** A partition to read, and the callback that receives its records. */
export interface WholePartition {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
  readonly schemas?: SchemaSides | undefined
  readonly take: (record: FailedRecord) => void
}

/** Resolves with the inputs once each has reached its end offset. Rejects if `signal` aborts. */
export async function readWhole(
  reading: Reading,
  partitions: readonly WholePartition[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<readonly PartitionInput[]> {
  const inputs = partitions.map((whole) => {
    const reader = new PartitionReader(whole.topic, partitionIndex(whole.partition))
    reading.fetcher.add(reader, earliest)
    return { whole, input: new PartitionInput(reading, reader, whole.schemas) }
  })
  const turns = new Turns(clock)
  let open = inputs
  while (open.length > 0) {
    if (signal.aborted) throw cancelled('loading a global table', 'refused')
    const failure = reading.fetcher.takeFailure()
    if (failure !== undefined) throw failure
    for (const { whole, input } of open) await takeAll(input, whole, turns)
    open = open.filter(({ whole, input }) => {
      input.reader.peek() // skips batches without records
      return (input.reader.position ?? -1) < whole.endOffset
    })
    const hasMore = (): boolean => open.some(({ input }) => input.isWaiting())
    if (open.length > 0 && !hasMore()) await reading.fetcher.arrived.wait({ signal })
  }
  return inputs.map(({ input }) => input)
}

/** Consumes the records of the next batch. */
async function takeAll(input: PartitionInput, whole: WholePartition, turns: Turns): Promise<void> {
  await input.refill()
  for (let record = input.peek(); record !== undefined; record = input.peek()) {
    input.take()
    whole.take(record)
    if (turns.isPauseDueAfterStep()) await turns.pause()
  }
}
