/** Reads back the committed records of a connector's own topics. */
import { setTimeout as delay } from 'node:timers/promises'
import {
  type Client,
  type ConsumedRecord,
  type RecordBatch,
  SluiceError,
} from '../../../app/sdk/index.ts'

export type RawRecord = ConsumedRecord<Uint8Array, Uint8Array | undefined>
export type ReadingClient = Pick<Client, 'admin' | 'consumer'>

const stableTimeoutMs = 90_000

export class TopicReader {
  readonly #client: ReadingClient
  readonly #topic: string
  readonly #signal: AbortSignal

  constructor(client: ReadingClient, topic: string, signal: AbortSignal) {
    this.#client = client
    this.#topic = topic
    this.#signal = signal
  }

  /** Indexed by partition. */
  async offsets(
    type: 'earliest' | 'latest',
    isolation: 'committed' | 'uncommitted' = 'committed',
  ): Promise<readonly number[]> {
    const found = await this.#client.admin.listOffsets(
      this.#topic,
      { type },
      { isolation, signal: this.#signal },
    )
    return found
      .toSorted((one, other) => one.partition - other.partition)
      .map(({ offset }) => offset ?? 0)
  }

  /** Returns the end offsets once everything before them is readable. A commit resolves before its markers are written. */
  async stableEnds(): Promise<readonly number[]> {
    const ends = await this.offsets('latest', 'uncommitted')
    const deadlineMs = performance.now() + stableTimeoutMs
    for (let waitMs = 2; performance.now() < deadlineMs; waitMs = Math.min(500, waitMs * 2)) {
      const stable = await this.offsets('latest')
      if (ends.every((end, partition) => (stable[partition] ?? 0) >= end)) return stable
      await delay(waitMs)
    }
    throw new SluiceError(
      'TIMED_OUT',
      `a transaction is still open in ${this.#topic}. To find it: sluice transaction list`,
    )
  }

  /** Reads what a partition still has at or after `from`, to its current end. */
  async *batches(
    partition: number,
    from = 0,
    bufferBytesMax = 4_194_304,
  ): AsyncGenerator<RecordBatch<Uint8Array, Uint8Array | undefined>> {
    const limits = { bufferBytesMax, fetchBytesMax: bufferBytesMax / 4, fetchWaitMsMax: 10 }
    const consumer = this.#client.consumer({ ...limits, outOfRange: 'earliest' })
    try {
      yield* consumer.batches(this.#topic, {
        partitions: [partition],
        from: from > 0 ? from : 'earliest',
        until: 'end',
        signal: this.#signal,
      })
      // The loop also ends when the client closes, which must not look like the end of the partition.
      if (consumer.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    } finally {
      await consumer.close()
    }
  }

  /** Passes the records of a range of offsets. It reads little beyond a short range. */
  async visit(
    partition: number,
    { from, to }: { readonly from: number; readonly to: number },
    visitor: (record: RawRecord) => void,
  ): Promise<void> {
    if (from >= to) return
    for await (const batch of this.batches(partition, from, to - from < 64 ? 262_144 : undefined))
      for (const record of batch) {
        if (record.offset < to) visitor(record)
        if (record.offset + 1 >= to) return
      }
  }

  async hasRecords(): Promise<boolean> {
    for (const [partition, end] of (await this.stableEnds()).entries()) {
      if (end === 0) continue
      for await (const [first] of this.batches(partition)) if (first !== undefined) return true
    }
    return false
  }

  /** The latest value of each key that the partition has. It reads ever longer tails until it has found them all. */
  async latestValues(
    partition: number,
    end: number,
    keys: ReadonlySet<string>,
    start = 0,
  ): Promise<ReadonlyMap<string, string | undefined>> {
    const values = new Map<string, string | undefined>()
    const visit = (record: RawRecord): void => {
      const key = stringOf(record.key) ?? ''
      if (keys.has(key)) values.set(key, stringOf(record.value))
    }
    for (let length = 16, from = end; from > start && values.size < keys.size; length *= 16) {
      from = Math.max(start, end - length)
      for await (const batch of this.batches(partition, from))
        for (const record of batch) visit(record)
    }
    return values
  }
}

export function stringOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}
