/**
 * Implements Subscribe: fetches from the partition leaders and streams individual records. Each partition has one
 * reader, which waits while the client falls behind. A slow client therefore holds one fetch response per partition,
 * and one decompressed batch in total.
 */
import { type Outcome, type Rejection, reject } from '../../core/api/error-code.ts'
import type { Isolation, PartitionFetched } from '../../core/api/fetch.ts'
import type { OffsetSpec } from '../../core/api/list-offsets.ts'
import type { RequestContext } from '../../core/api/request-context.ts'
import { headerCountMax, RecordCursor, type RecordView } from '../../core/record/batch-reader.ts'
import { batchBytes, compression, isControl, nextOffset } from '../../core/record/batch-header.ts'
import { verifyBatch } from '../../core/record/verify-batch.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { concatBytes, MalformedBytesError } from '../../../base/bytes.ts'
import { offset, type Offset, partitionIndex } from '../../../base/id.ts'
import type { Clock } from '../../../ports/clock.ts'
import { type Compressor, inflateBatch } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type ByteBudget, type HeldBytes, Semaphore } from '../../../runtime/semaphore.ts'
import type * as wire from '../messages.ts'
import type { WireMessage } from '../codec/wire-message.ts'
import type { PartitionLeaders, KnownPartition } from '../../../ports/partition-leaders.ts'
import { encodeSubscribed } from './records.ts'

const fetchBytesMax = 256 * 1024
const smallBatchBytesMax = 1024 * 1024
/** Records are sent together until their messages have this size. */
const chunkBytesMax = 64 * 1024
const fetchWaitMs = 500
/** How long a partition may be without a leader before the subscription ends. */
const leaderTimeoutMs = 30_000

/** The destination of a subscription's records. */
export interface RecordSink {
  /** Sends the messages of some records. Resolves when the client is ready for more. */
  readonly send: (messages: readonly WireMessage[]) => Promise<void>
  readonly signal: AbortSignal
}

export interface SubscribeDeps {
  readonly leaders: PartitionLeaders
  readonly compressor: Compressor
  /** Shared by all subscriptions of a listener. */
  readonly largeBatches: ByteBudget
  readonly clock: Clock
  /** Creates a request context whose deadline is `timeoutMs` from now. */
  readonly contextOf: (timeoutMs: number) => RequestContext
}

/**
 * Sends records until the request's limit is reached or the sink's signal aborts. Resolves with the rejection that
 * ended the subscription, if any.
 */
export async function subscribe(
  options: SubscribeDeps,
  request: wire.SubscribeRequest,
  sink: RecordSink,
): Promise<Rejection | undefined> {
  const found = await options.leaders.topic(request.topic, options.contextOf(leaderTimeoutMs))
  if (!found.ok) return found
  const topic = found.value
  const all = Array.from({ length: topic.partitionCount }, (_, index) => index)
  const requested = request.partitions.length === 0 ? all : [...new Set(request.partitions)]
  const invalid = requested.find((index) => index < 0 || index >= topic.partitionCount)
  if (invalid !== undefined) {
    const message = `The topic ${topic.name} has partitions 0 to ${topic.partitionCount - 1}, not ${invalid}.`
    return reject('UNKNOWN_TOPIC_OR_PARTITION', message)
  }
  const end = new AbortController()
  const signal = AbortSignal.any([sink.signal, end.signal])
  const count = { left: request.recordCountMax === 0 ? Infinity : request.recordCountMax }
  const decompression = new Semaphore({ concurrencyMax: 1, queueCountMax: requested.length })
  const readers = requested.map(async (index) => {
    const topicPartition = { topic, partition: partitionIndex(index) }
    const reader = new SubscribedPartition({
      ...options,
      request,
      topicPartition,
      sink,
      signal,
      count,
      decompression,
    })
    try {
      const rejection = await reader.run()
      if (rejection !== undefined || count.left === 0) end.abort()
      return rejection
    } catch (cause) {
      end.abort()
      if (!(cause instanceof StorageFault)) throw cause
      // The fault is in the records, not in this node. The client can subscribe again from a later offset.
      const name = `${topic.name}-${index}`
      return reject('CORRUPT_MESSAGE', `${name} at offset ${reader.position}: ${cause.message}.`)
    }
  })
  const rejections = await Promise.all(readers)
  return rejections.find((rejection) => rejection !== undefined)
}

interface ReaderOptions extends SubscribeDeps {
  readonly request: wire.SubscribeRequest
  readonly topicPartition: KnownPartition
  readonly sink: RecordSink
  readonly signal: AbortSignal
  readonly count: { left: number }
  /** Shared by the partitions of one call, so that only one decompressed batch is held at a time. */
  readonly decompression: Semaphore
}

class SubscribedPartition {
  readonly #options: ReaderOptions
  readonly #cursor = new RecordCursor()
  #position: Offset = offset(0)

  constructor(options: ReaderOptions) {
    this.#options = options
  }

  /** The next offset to send. */
  get position(): Offset {
    return this.#position
  }

  async run(): Promise<Rejection | undefined> {
    const { request } = this.#options
    const start = await this.#start()
    if (!start.ok) return start
    this.#position = start.value
    const end = request.untilEnd ? await this.#offsetOf({ type: 'latest' }) : undefined
    if (end?.ok === false) return end
    const endOffset = end?.value ?? Infinity
    while (this.#position < endOffset && !this.#isDone()) {
      const fetched = await this.#fetch()
      if (this.#isDone()) break
      if (!fetched.ok) return fetched
      if (fetched.value !== undefined) await this.#sendAll(fetched.value.records, endOffset)
    }
    return undefined
  }

  #isDone(): boolean {
    return this.#options.count.left === 0 || this.#options.signal.aborted
  }

  async #start(): Promise<Outcome<Offset>> {
    const { fromOffset, fromTimeMs, from } = this.#options.request
    if (fromOffset !== undefined) {
      if (Number.isSafeInteger(fromOffset) && fromOffset >= 0) {
        return { ok: true, value: offset(fromOffset) }
      }
      return reject('INVALID_REQUEST', `${fromOffset} is not a valid offset.`)
    }
    if (fromTimeMs !== undefined) {
      return this.#offsetOf({ type: 'at-time', timestampMs: fromTimeMs })
    }
    if (from === 'OFFSET_POSITION_MAX_TIMESTAMP') return this.#offsetOf({ type: 'max-timestamp' })
    return this.#offsetOf({ type: from === 'OFFSET_POSITION_EARLIEST' ? 'earliest' : 'latest' })
  }

  async #offsetOf(query: OffsetSpec): Promise<Outcome<Offset>> {
    const { leaders, topicPartition, contextOf } = this.#options
    const entry = {
      topicId: topicPartition.topic.id,
      partition: topicPartition.partition,
      question: query,
    }
    const call = { api: 'list-offsets', request: { partitions: [entry] } } as const
    const outcome = await leaders.send(topicPartition, call, contextOf(leaderTimeoutMs))
    if (!outcome.ok) return outcome
    const result = outcome.value.partitions[0]
    return { ok: true, value: result?.offset ?? result?.highWatermark ?? offset(0) }
  }

  async #fetch(): Promise<Outcome<PartitionFetched | undefined>> {
    const { leaders, topicPartition, request, contextOf } = this.#options
    const isolation: Isolation =
      request.isolation === 'ISOLATION_UNCOMMITTED' ? 'uncommitted' : 'committed'
    const fetchOffset = this.#position
    const { topic, partition } = topicPartition
    const partitions = [{ topicId: topic.id, partition, fetchOffset, bytesMax: fetchBytesMax }]
    const requested = {
      waitMsMax: fetchWaitMs,
      bytesMin: 1,
      bytesMax: fetchBytesMax,
      isolation,
      partitions,
    }
    const outcome = await leaders.send(
      topicPartition,
      { api: 'fetch', request: requested },
      contextOf(leaderTimeoutMs),
    )
    return outcome.ok ? { ok: true, value: outcome.value.partitions[0] } : outcome
  }

  async #sendAll(slices: readonly Uint8Array[], endOffset: number): Promise<void> {
    const bytes = concatBytes(slices)
    for (const slice of slices) releaseSlice(slice)
    for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
      const invalid = verifyBatch(bytes, at)
      if (invalid !== undefined) throw new MalformedBytesError(`a batch of the leader: ${invalid}`)
      const next = nextOffset(bytes, at)
      if (next > this.#position) await this.#sendBatch(bytes, at, endOffset)
      if (this.#isDone()) return
      if (next > this.#position) this.#position = next
    }
  }

  async #sendBatch(bytes: Uint8Array, at: number, endOffset: number): Promise<void> {
    if (isControl(bytes, at)) return
    if (compression(bytes, at) === 'none') {
      await this.#sendRecords(this.#cursor.open(bytes, at), endOffset)
      return
    }
    await this.#options.decompression.run(async () => {
      const decompressed = this.#isDone() ? undefined : await this.#decompress(bytes, at)
      if (decompressed === undefined) return
      // A separate cursor: the reader's own would keep the decompressed bytes in memory.
      const cursor = new RecordCursor().openInflated(bytes, at, decompressed.bytes)
      await this.#sendRecords(cursor, endOffset).finally(decompressed.release)
    })
  }

  async #sendRecords(cursor: RecordCursor, endOffset: number): Promise<void> {
    for (let hasMore = true; hasMore && !this.#isDone();) {
      const messages: WireMessage[] = []
      try {
        hasMore = this.#encodeChunk(cursor, endOffset, messages)
      } finally {
        // The records before a malformed one are delivered.
        if (messages.length > 0) await this.#options.sink.send(messages)
      }
    }
  }

  /** Returns false at the end of the batch. */
  #encodeChunk(cursor: RecordCursor, endOffset: number, messages: WireMessage[]): boolean {
    const { request, topicPartition, count } = this.#options
    const [{ partition }, { asText }] = [topicPartition, request]
    for (let bytes = 0; bytes < chunkBytesMax && count.left > 0;) {
      if (!cursor.next()) return false
      if (cursor.offset < this.#position || cursor.offset >= endOffset) continue
      const record = this.#checkHeaderCount(cursor.view())
      const message = encodeSubscribed({ partition, record, asText })
      count.left -= 1
      bytes += message.length
      messages.push(message)
    }
    return true
  }

  #checkHeaderCount(record: RecordView): RecordView {
    if (record.headerCount() <= headerCountMax) return record
    this.#position = record.offset
    const message = `the record has more than ${headerCountMax} headers: read it with Fetch, or subscribe from the next offset`
    throw new StorageFault('too-large', message)
  }

  /**
   * Decompresses a batch. A slow client holds the result for a long time, so a large result counts against the
   * listener's budget. Returns undefined if the call has ended.
   */
  async #decompress(bytes: Uint8Array, at: number): Promise<HeldBytes | undefined> {
    const { compressor, largeBatches, signal } = this.#options
    try {
      const decompressed = await inflateBatch(compressor, bytes, at, smallBatchBytesMax)
      return { bytes: decompressed, release: () => undefined }
    } catch (cause) {
      if (!(cause instanceof StorageFault) || cause.code !== 'too-large') throw cause
      const decompress = async (): Promise<Uint8Array> => inflateBatch(compressor, bytes, at)
      return await largeBatches.hold(decompress, signal)
    }
  }
}
