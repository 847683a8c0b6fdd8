/** A record that a worker of a queue holds, from the answer that brought it until the worker has said what became of it. */
import { offset, type Offset, type TopicId } from '../../../base/id.ts'
import { type AcquiredRange } from '../../../core/api/share-groups.ts'
import { PartitionReader } from '../../../core/client/partition-reader.ts'
import { type ClusterView } from '../cluster-view.ts'
import {
  BatchIterator,
  ConsumedRecord,
  type OpenedBatch,
  type RecordAgain,
  type RecordSource,
  spareOf,
} from '../consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { openBatch } from '../reading.ts'
import { ReadingSchemas } from '../schemas/reading.ts'
import { hasSchemas } from '../schemas/schema-serde.ts'

/**
 * The records of a larger batch are copied out of it one by one. Else each job would keep the batch and a copy of it in
 * memory, up to twice 128 MiB, and a worker may get the same batch anew with each of its records.
 */
const sharedBytesMax = 1_048_576

/** The partition that a record was read from. */
export interface JobSource<K, V> extends RecordSource<K, V> {
  /** Names it in maps. */
  readonly key: string
  readonly topicId: TopicId
}

export class Job<K, V> {
  readonly source: JobSource<K, V>
  readonly record: ConsumedRecord<K, V>
  /** Grows when the record is handed to this worker again while it still has it. */
  deliveryCount: number
  takenAtMs = 0
  /** Its lock has ended, and another worker may have it. */
  isLost = false
  /** A warning has said that its handler does not end. */
  isToldStuck = false
  /** Has the record in memory that no handler sees. */
  readonly #spare: RecordAgain<K, V>
  /** Made when the handler looks at its signal: most never do. */
  #abort: AbortController | undefined
  #isAborted = false

  constructor(
    source: JobSource<K, V>,
    record: ConsumedRecord<K, V>,
    from: { readonly deliveryCount: number; readonly spare: RecordAgain<K, V> },
  ) {
    this.source = source
    this.record = record
    this.deliveryCount = from.deliveryCount
    this.#spare = from.spare
  }

  get signal(): AbortSignal {
    this.#abort ??= new AbortController()
    if (this.#isAborted) this.#abort.abort()
    return this.#abort.signal
  }

  isAborted(): boolean {
    return this.#isAborted
  }

  /** Tells its handler to stop. */
  abort(): void {
    this.#isAborted = true
    this.#abort?.abort()
  }

  /** The record as it was read, whatever a handler has done to the bytes that it got. */
  again(): ConsumedRecord<K, V> {
    return this.#spare(this.record)
  }
}

/** The second argument of a handler. */
export class JobContext<K, V> {
  /** `signal` is a field, so it survives `{ ...context }`. All share one getter: one in each literal is slower to make. */
  static readonly #signal = {
    enumerable: true,
    get(this: JobContext<unknown, unknown>): AbortSignal {
      return this.#job.signal
    },
  }
  declare readonly signal: AbortSignal
  readonly attempt: number
  readonly #job: Job<K, V>

  constructor(job: Job<K, V>, attempt: number) {
    this.attempt = attempt
    this.#job = job
    Object.defineProperty(this, 'signal', JobContext.#signal)
  }
}

/** The records of an answer, and the offsets that came without one. */
export interface Delivery<K, V> {
  readonly jobs: readonly Job<K, V>[]
  readonly gaps: readonly AcquiredRange[]
  /** Offsets whose batches found no room: they go back to the leader. */
  readonly unopened: readonly AcquiredRange[]
  readonly inflatedBytes: number
}

interface Opening {
  readonly signal: AbortSignal
  /** Called each time that the schema registry has not answered. */
  readonly stalled: () => void
  /** No further batch is opened once so many bytes are inflated. */
  readonly roomBytes: number
}

/** Finds the acquired records in their batches. Rejects when those cannot be read. */
export async function openDelivery<K, V>(
  cluster: ClusterView,
  source: JobSource<K, V>,
  answer: { readonly acquired: readonly AcquiredRange[]; readonly records: readonly Uint8Array[] },
  { signal, stalled, roomBytes }: Opening,
): Promise<Delivery<K, V>> {
  const { ports } = cluster
  const { acquired } = answer
  const reader = new PartitionReader(source.topic.name, source.partition)
  reader.seek(offset(0))
  for (const run of answer.records) {
    const wrong = reader.take(run)
    if (wrong !== undefined)
      throw new SluiceError('CORRUPT_MESSAGE', `${reader.topic}-${reader.partition}: ${wrong}`)
  }
  const jobs: Job<K, V>[] = []
  let at = 0
  let inflatedBytes = 0
  for (const stored of reader.ahead(Infinity)) {
    if (inflatedBytes >= roomBytes) {
      const { before, after } = splitAt(acquired, stored.baseOffset)
      return { jobs, gaps: gapsOf(before, jobs), unopened: after, inflatedBytes }
    }
    const opened =
      stored.compression === 'none' ? { stored, plain: undefined } : await openBatch(ports, stored)
    while (
      hasSchemas(source.topic) &&
      !(await new ReadingSchemas(cluster).learn(source.topic, [opened]))
    ) {
      if (signal.aborted) return { jobs: [], gaps: [], unopened: [], inflatedBytes }
      stalled()
    }
    inflatedBytes += opened.plain?.length ?? 0
    const jobOf = jobMaker(source, opened)
    const records = new BatchIterator(source, [opened], { from: 0, to: Infinity })
    for (let record = records.nextRecord(); record !== undefined; record = records.nextRecord()) {
      while ((acquired[at]?.last ?? Infinity) < record.offset) at += 1
      const range = acquired[at]
      if (range !== undefined && range.first <= record.offset)
        jobs.push(jobOf(record, range.deliveryCount))
    }
  }
  return { jobs, gaps: gapsOf(acquired, jobs), unopened: [], inflatedBytes }
}

function splitAt(
  ranges: readonly AcquiredRange[],
  at: Offset,
): Readonly<Record<'before' | 'after', readonly AcquiredRange[]>> {
  return {
    before: ranges
      .filter(({ first }) => first < at)
      .map((range) => ({ ...range, last: offset(Math.min(range.last, at - 1)) })),
    after: ranges
      .filter(({ last }) => last >= at)
      .map((range) => ({ ...range, first: offset(Math.max(range.first, at)) })),
  }
}

function jobMaker<K, V>(
  source: JobSource<K, V>,
  opened: OpenedBatch,
): (record: ConsumedRecord<K, V>, deliveryCount: number) => Job<K, V> {
  if ((opened.plain ?? opened.stored).length > sharedBytesMax)
    return (record, deliveryCount) => jobApart(source, record, deliveryCount)
  const spare = spareOf(source, [opened])
  return (record, deliveryCount) => new Job(source, record, { deliveryCount, spare })
}

/** A job that keeps nothing of its batch in memory but its own record. */
function jobApart<K, V>(
  source: JobSource<K, V>,
  record: ConsumedRecord<K, V>,
  deliveryCount: number,
): Job<K, V> {
  const kept = ConsumedRecord.copyOf(record)
  const spare = (): ConsumedRecord<K, V> => ConsumedRecord.copyOf(kept)
  return new Job(source, spare(), { deliveryCount, spare })
}

function gapsOf<K, V>(
  acquired: readonly AcquiredRange[],
  jobs: readonly Job<K, V>[],
): readonly AcquiredRange[] {
  const gaps: AcquiredRange[] = []
  let at = 0
  for (const { first, last, deliveryCount } of acquired) {
    let next: Offset = first
    while (next <= last) {
      const found = Math.min(jobs[at]?.record.offset ?? Infinity, last + 1)
      if (found > next) gaps.push({ first: next, last: offset(found - 1), deliveryCount })
      if (found <= last) at += 1
      next = offset(found + 1)
    }
  }
  return gaps
}
