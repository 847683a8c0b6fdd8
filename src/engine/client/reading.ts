/**
 * The reading that both kinds of consumers share: partitions take turns, batches are opened, and what was
 * handed over frees its place. The consumer decides which partitions are read, and from where.
 */
import { offset, type Offset } from '../../base/id.ts'
import { type PartitionReader, type StoredBatch } from '../../core/client/partition-reader.ts'
import { batchHeaderBytes } from '../../core/record/batch-header.ts'
import { inflatedBytesMax } from '../../core/record/compression.ts'
import { StorageFault } from '../ports/fault.ts'
import { keepAlive } from '../runtime/background.ts'
import { Bell } from '../runtime/bell.ts'
import { Turns } from '../runtime/turns.ts'
import { type ClientPorts, type ClusterView } from './cluster-view.ts'
import {
  BatchIterator,
  type OpenedBatch,
  RecordBatch,
  type RecordOwner,
} from './consumed-record.ts'
import { SluiceError } from './errors.ts'
import { Fetcher, type FetcherOptions } from './fetcher.ts'
import { type Handles } from './topic-handle.ts'
import { cancelled, handlerSliceMs } from './waiting.ts'
import { ReadingSchemas } from './schemas/reading.ts'
import { hasSchemas } from './schemas/schema-serde.ts'

/** How batches are cut. */
export interface BatchCut {
  readonly recordCountMax?: number
  readonly waitMsMax?: number
  readonly signal?: AbortSignal
  /** Where reading ends in each partition; it goes on for ever without. */
  readonly ends?: Ends | undefined
}

/** Offsets by reader: from there on nothing is handed over. */
export type Ends = ReadonlyMap<PartitionReader, Offset>

/** Reads on behalf of one consumer. */
export class Reading {
  readonly fetcher: Fetcher
  readonly schemas: ReadingSchemas
  /** Lets the event loop go on while the program works on records that were fetched before. */
  readonly turns: Turns
  readonly #cluster: ClusterView
  readonly #bufferBytesMax: number
  readonly #isOver: () => boolean
  readonly #confirmed: ((signal: AbortSignal | undefined) => Promise<unknown>) | undefined
  /** Hears what becomes of a partition's records; undefined unless a group reads. */
  readonly ownerOf: (reader: PartitionReader) => RecordOwner | undefined
  /** All readers, in the order in which they take turns. */
  #turns: readonly PartitionReader[] = []
  #turn = 0
  #failure: SluiceError | undefined
  #resting: Promise<void> | undefined

  constructor(
    cluster: ClusterView,
    options: FetcherOptions,
    host: {
      /** True once the consumer is closed: then there is nothing more. */
      readonly isOver: () => boolean
      readonly ownerOf?: (reader: PartitionReader) => RecordOwner | undefined
      /** Resolves when the partitions that are read still belong to this consumer, or it has heard that they do not. */
      readonly confirmed?: (signal: AbortSignal | undefined) => Promise<unknown>
    },
  ) {
    this.#cluster = cluster
    this.#bufferBytesMax = options.bufferBytesMax
    this.#isOver = host.isOver
    this.#confirmed = host.confirmed
    this.ownerOf = host.ownerOf ?? (() => undefined)
    this.schemas = new ReadingSchemas(cluster)
    this.fetcher = new Fetcher(cluster, options)
    this.turns = new Turns(cluster.ports.clock, handlerSliceMs)
  }

  /** The readers of all partitions that are read now. */
  get readers(): readonly PartitionReader[] {
    return this.#turns
  }

  /** Sets the readers that take turns. Whoever adds or removes one tells the fetcher. */
  arrange(readers: readonly PartitionReader[]): void {
    this.#turns = readers
    this.#turn = 0
  }

  /** Makes the read that waits, or else the next one, reject with `error`. */
  fail(error: SluiceError): void {
    this.#failure = error
    this.fetcher.arrived.ring()
  }

  /** The error that stopped the reading, given once. */
  takeFailure(): SluiceError | undefined {
    const failure = this.#failure ?? this.fetcher.takeFailure()
    this.#failure = undefined
    return failure
  }

  /** The next partition with something to hand over; undefined when the consumer was closed, or all is read. */
  async nextReader(
    signal: AbortSignal | undefined,
    ends?: Ends,
  ): Promise<PartitionReader | undefined> {
    for (;;) {
      if (signal?.aborted === true) throw cancelled('reading', 'refused')
      if (this.#isOver()) return undefined
      const failure = this.takeFailure()
      if (failure !== undefined) throw failure
      for (let look = 0; look < this.#turns.length; look++) {
        const reader = this.#turns[(this.#turn + look) % this.#turns.length]
        if (reader === undefined || reader.isPaused || reader.isHeld) continue
        if (reader.peek() === undefined || isAtEnd(reader, ends)) continue
        this.#turn = (this.#turn + look + 1) % this.#turns.length
        return reader
      }
      if (ends !== undefined && this.#turns.every((reader) => isAtEnd(reader, ends)))
        return undefined
      await this.news(signal)
    }
  }

  /**
   * Waits until there may be something to hand over, or one of `others` rings. Fetching holds no program,
   * this does.
   */
  async news(signal: AbortSignal | undefined, others: readonly Bell[] = []): Promise<void> {
    const staying = keepAlive(this.#cluster.ports.clock)
    await Bell.any([this.fetcher.arrived, ...others], signal === undefined ? {} : { signal })
    staying?.cancel()
    this.turns.restart()
  }

  /**
   * Lets the event loop go on after a program has worked for a while. A program that worked, or slept, for longer than
   * its session may have lost its partitions by then: it hears so before it gets another record.
   */
  async rest(signal?: AbortSignal): Promise<void> {
    // One for all who ask meanwhile: they go on in the order in which they came.
    this.#resting ??= this.#rest(signal)
    await this.#resting
  }

  /** Whether nobody gets another record before a `rest`. */
  isRestDue(): boolean {
    return this.#resting !== undefined || this.turns.isPauseDue()
  }

  async #rest(signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.turns.pause()
      await this.#confirmed?.(signal)
    } finally {
      this.#resting = undefined
    }
  }

  /** Hands over nothing of a partition for `ms`. */
  hold(reader: PartitionReader, ms: number): void {
    reader.isHeld = true
    this.#cluster.ports.clock.after(ms, () => {
      reader.isHeld = false
      this.fetcher.arrived.ring()
    })
  }

  /** The next records of a partition at once; undefined when the consumer was closed. */
  async nextBatch<K, V>(
    handles: Handles<K, V>,
    cut: BatchCut,
  ): Promise<RecordBatch<K, V> | undefined> {
    const countMax = cut.recordCountMax ?? Infinity
    for (;;) {
      if (this.isRestDue()) await this.rest(cut.signal)
      const reader = await this.nextReader(cut.signal, cut.ends)
      if (reader === undefined) return undefined
      await this.#fill(reader, cut)
      const { generation, position } = reader
      const given = handles.get(reader.topic)
      if (position === undefined || given === undefined) continue
      const parts = await this.#openSome(reader.ahead(countMax))
      const last = parts.at(-1)?.stored
      if (last === undefined) continue
      const topic = hasSchemas(given) ? await this.schemas.topicFor(given, parts) : given
      if (topic === undefined || reader.generation !== generation || reader.isPaused) continue
      // A stop may have come during one of the waits above.
      if (cut.signal?.aborted === true || this.#isOver()) continue
      const owner = this.ownerOf(reader)
      const source = { topic, partition: reader.partition, owner }
      const whole = { from: position, to: last.nextOffset }
      // After compaction the next record may be a million offsets away.
      const first = Number.isFinite(countMax)
        ? new BatchIterator(source, parts, whole).nextRecord()?.offset
        : position
      const to = offset(Math.min((first ?? last.nextOffset) + countMax, last.nextOffset))
      reader.advance(to)
      if (first !== undefined) owner?.batchHandedOver(position)
      this.fetcher.reconsider()
      if (first !== undefined) return new RecordBatch(source, parts, { from: position, to })
    }
  }

  /** A stored batch whose records can be read. */
  async open(stored: StoredBatch): Promise<OpenedBatch> {
    return openBatch(this.#cluster.ports, stored)
  }

  /** Waits a while for as many records as the caller would like at once. */
  async #fill(reader: PartitionReader, cut: BatchCut): Promise<void> {
    const { recordCountMax, waitMsMax, signal } = cut
    if (recordCountMax === undefined || waitMsMax === undefined) return
    const { clock } = this.#cluster.ports
    const { fetcher } = this
    await fetcher.arrived.until(
      () => this.#isOver() || reader.bufferedOffsets() >= recordCountMax || fetcher.isAhead(),
      { ...(signal && { signal }), timeout: { clock, ms: waitMsMax } },
    )
  }

  /** Opens batches until they fill the consumer's memory: 1 MiB of compressed ones may inflate to gigabytes. */
  async #openSome(batches: readonly StoredBatch[]): Promise<readonly OpenedBatch[]> {
    if (batches.every((batch) => batch.compression === 'none')) {
      return batches.map((stored) => ({ stored, plain: undefined }))
    }
    const parts: OpenedBatch[] = []
    let inflatedBytes = 0
    for (const batch of batches) {
      const part = await this.open(batch)
      parts.push(part)
      inflatedBytes += part.plain?.length ?? 0
      if (inflatedBytes >= this.#bufferBytesMax) break
    }
    return parts
  }
}

/** A stored batch whose records can be read. */
export async function openBatch(
  { compressor }: ClientPorts,
  stored: StoredBatch,
): Promise<OpenedBatch> {
  const { bytes, at, length, compression } = stored
  if (compression === 'none') return { stored, plain: undefined }
  const packed = bytes.subarray(at + batchHeaderBytes, at + length)
  try {
    return { stored, plain: await compressor.decompress(compression, packed, inflatedBytesMax) }
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    if (cause.code === 'no-codec')
      throw new SluiceError('UNSUPPORTED_COMPRESSION_TYPE', cause.message, { cause })
    const { baseOffset: first, nextOffset: next } = stored
    const message = `the batch at offset ${first} cannot be decompressed: ${cause.message}; the next batch starts at offset ${next}`
    throw new SluiceError('CORRUPT_MESSAGE', message, { cause })
  }
}

/** A partition that was added since the ends were asked for is not read. */
function isAtEnd(reader: PartitionReader, ends: Ends | undefined): boolean {
  return ends !== undefined && (reader.position ?? -1) >= (ends.get(reader) ?? -1)
}
