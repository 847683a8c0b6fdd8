/**
 * Decompresses and recompresses produced batches off the event loop, when their topic requires it. A batch is decoded
 * if:
 * - its codec differs from the topic's `compression.type`,
 * - the topic validates individual records (keys for compaction, `sluice.schema.validation`, or
 *   `message.timestamp.previous.max.ms`), or
 * - it might decompress to more than consumers accept.
 *
 * Invariants:
 * - A partition's entries are appended in call order. While one is being processed, all later ones wait.
 * - An entry whose deadline has passed is skipped. The queue is therefore limited by the callers' timeouts, even if
 *   they retry.
 * - At most `widthMax` batches are decompressed at a time. Each is limited to `decompressedBytesMax`, or to
 *   `inflatedBytesMax` if only its size is being checked.
 */
import { concatBytes } from '../../base/bytes.ts'
import { isCompacted, type TopicConfig } from '../../core/config/settings/topic-settings.ts'
import {
  batchHeaderBytes,
  declaredCompression,
  compression,
  forEachBatch,
  withCompressedRecords,
  completeBatchBytes,
} from '../../core/record/batch-header.ts'
import { inflatedBytesMax, type CompressionName } from '../../core/record/compression.ts'
import { RecordValidator, type RecordRules } from '../../core/record/record-validator.ts'
import {
  batchName,
  rejectBatch,
  validateBatches,
  type BatchLimits,
  type BatchRejection,
} from '../../core/record/batch-validator.ts'
import { type Clock } from '../ports/clock.ts'
import { type Compressor } from '../ports/compressor.ts'
import { StorageFault } from '../ports/fault.ts'
import { Semaphore } from '../runtime/semaphore.ts'
import { sleep } from '../runtime/sleep.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { type BatchToValidate, type SchemaRejection } from '../schemas/schema-validation.ts'

/** The partition that an entry is for. `config` is read when the entry reaches the head of the queue. */
export interface RecompressionTarget {
  readonly key: string
  /** Validates the schema IDs in a batch, if the topic requires it. */
  readonly validate?: (
    batch: Omit<BatchToValidate, 'topic' | 'deadlineAtMs'>,
  ) => Promise<SchemaRejection | undefined>
  readonly config: () => TopicConfig
  /** On the monotonic clock. */
  readonly deadlineAtMs: number
  /** Applies backpressure: resolves when the partition is ready for the next entry. */
  readonly awaitCapacity?: () => Promise<void>
}

/** One batch of an entry, with its name for error messages. */
interface BatchRef {
  readonly bytes: Uint8Array
  readonly at: number
  readonly length: number
  readonly name: string
}

const mib = 1024 * 1024
const widthMax = 2
/** Never reached, because at most one entry per partition waits for the semaphore. */
const waitingCountMax = 1_000_000
/** The limit on the total decompressed size of one entry's batches. */
const decompressedBytesMax = 32 * mib
const inflatedPerBatchByte = 8
/** The records validated per turn of the event loop, which takes about a millisecond. */
const recordsPerTurn = 10_000

export class Recompressor {
  readonly #compressor: Compressor
  readonly #clock: Clock
  readonly #time: SteadyTime
  readonly #semaphore = new Semaphore({ concurrencyMax: widthMax, queueCountMax: waitingCountMax })
  readonly #queues = new Map<string, Promise<unknown>>()

  constructor(parts: {
    readonly compressor: Compressor
    readonly clock: Clock
    readonly time: SteadyTime
  }) {
    this.#compressor = parts.compressor
    this.#clock = parts.clock
    this.#time = parts.time
  }

  /** Whether these records must go through `run` instead of being appended directly. */
  mustWait(partition: RecompressionTarget, records: Uint8Array): boolean {
    if (this.#queues.has(partition.key)) return true
    const config = partition.config()
    return needsRecordValidation(config) || this.#needsDecompression(records, codecOf(config))
  }

  /**
   * Calls `append` once, in order, with the records to store or a rejection, and returns its result. Returns undefined
   * without calling it if the deadline passes.
   */
  async run<T>(
    partition: RecompressionTarget,
    records: Uint8Array,
    append: (records: Uint8Array | SchemaRejection) => T,
  ): Promise<T | undefined> {
    const { key } = partition
    const turn = this.#runAfter(this.#queues.get(key), partition, async () => {
      const recompressed = await this.#recompress(partition, records)
      return recompressed === undefined ? undefined : append(recompressed)
    })
    this.#queues.set(key, turn)
    try {
      return await turn
    } finally {
      if (this.#queues.get(key) === turn) this.#queues.delete(key)
    }
  }

  async #runAfter<T>(
    previous: Promise<unknown> | undefined,
    partition: RecompressionTarget,
    work: () => Promise<T>,
  ): Promise<T | undefined> {
    await previous?.catch(() => undefined) // Its own caller handles that failure.
    if (partition.awaitCapacity !== undefined) await partition.awaitCapacity()
    return this.#clock.nowMs() < partition.deadlineAtMs ? work() : undefined
  }

  /** Returns undefined if the deadline passes. Each of thousands of small batches may be slow to decompress. */
  async #recompress(
    partition: RecompressionTarget,
    records: Uint8Array,
  ): Promise<Uint8Array | SchemaRejection | undefined> {
    const config = partition.config()
    const codec = codecOf(config)
    const batchBytesMax = config['max.message.bytes']
    const validatesRecords = needsRecordValidation(config)
    if (!validatesRecords && !this.#needsDecompression(records, codec)) return records
    const limits = batchLimitsOf(config, this.#time)
    const validated = validateBatches(records, limits)
    if (!validated.ok) return validated
    const compressed: Uint8Array[] = []
    let remainingBytes = decompressedBytesMax
    for (const batch of batchesOf(records)) {
      if (this.#clock.nowMs() >= partition.deadlineAtMs) return undefined
      const original = batch.bytes.subarray(batch.at, batch.at + batch.length)
      const sourceCodec = compression(batch.bytes, batch.at)
      const targetCodec = codec === 'producer' ? sourceCodec : codec
      if (sourceCodec === targetCodec && !validatesRecords) {
        const rejected = await this.#checkDecompressedSize(batch)
        if (rejected !== undefined) return rejected
        compressed.push(original)
        continue
      }
      const plainBytesMax = Math.min(remainingBytes, batchBytesMax * inflatedPerBatchByte)
      const done = await this.#semaphore.run(async () =>
        this.#recompressOne(batch, targetCodec, {
          plainBytesMax,
          needsKeys: isCompacted(config),
          timestampMinMs: limits.timestampMinMs,
        }),
      )
      if ('ok' in done) return { ...done, message: `${batch.name} ${done.message}` }
      if (done.bytes.length > batchBytesMax) return tooLarge(batch, done.bytes.length, config)
      // Validate outside the semaphore, so that a slow schema registry does not block other partitions.
      const schemaError = validatesSchemas(config)
        ? await partition.validate?.({ ...batch, config, plain: done.plain })
        : undefined
      if (schemaError !== undefined)
        return { ...schemaError, message: `${batch.name} ${schemaError.message}` }
      remainingBytes -= done.plain.length
      compressed.push(done.bytes)
    }
    return concatBytes(compressed)
  }

  /**
   * Whether any batch has a different codec than the topic, or may be too large for consumers. Malformed batches are
   * left to `validateBatches`.
   */
  #needsDecompression(records: Uint8Array, codec: CompressionName | 'producer'): boolean {
    for (let at = 0; ;) {
      const length = completeBatchBytes(records, at)
      if (length === undefined) return false
      const sourceCodec = declaredCompression(records, at)
      if (codec !== 'producer' && sourceCodec !== codec) return true
      if (
        sourceCodec !== undefined &&
        this.#mayBeTooLarge(records.subarray(at, at + length), sourceCodec)
      )
        return true
      at += length
    }
  }

  #mayBeTooLarge(batch: Uint8Array, codec: CompressionName): boolean {
    if (codec === 'none') return false
    return this.#compressor.boundOf(codec, batch.subarray(batchHeaderBytes)) > inflatedBytesMax
  }

  /** Rejects a batch that decompresses to more than consumers accept, because no consumer could get past it. */
  async #checkDecompressedSize(batch: BatchRef): Promise<BatchRejection | undefined> {
    const { bytes, at, length, name } = batch
    const codec = compression(bytes, at)
    if (!this.#mayBeTooLarge(bytes.subarray(at, at + length), codec)) return undefined
    const plain = await this.#semaphore.run(async () => this.#inflated(batch, inflatedBytesMax))
    return 'ok' in plain ? rejectBatch(plain.code, `${name} ${plain.message}`) : undefined
  }

  async #recompressOne(
    batch: BatchRef,
    codec: CompressionName,
    rules: RecordRules & { readonly plainBytesMax: number },
  ): Promise<{ readonly bytes: Uint8Array; readonly plain: Uint8Array } | BatchRejection> {
    const { bytes, at, length } = batch
    const plain = await this.#inflated(batch, rules.plainBytesMax)
    if ('ok' in plain) return plain
    const check = new RecordValidator(bytes, at, plain, rules)
    let verdict = check.step(recordsPerTurn)
    while (verdict === 'more') {
      await sleep(this.#clock, 0)
      verdict = check.step(recordsPerTurn)
    }
    if (verdict !== 'sound') return verdict
    if (compression(bytes, at) === codec) return { bytes: bytes.subarray(at, at + length), plain }
    const compressed = await this.#compressor.compress(codec, plain)
    const recompressed = withCompressedRecords(bytes.subarray(at, at + length), 0, {
      codec,
      records: compressed,
    })
    return { bytes: recompressed, plain }
  }

  async #inflated(batch: BatchRef, plainBytesMax: number): Promise<Uint8Array | BatchRejection> {
    const { bytes, at, length } = batch
    const sourceCodec = compression(bytes, at)
    const compressed = bytes.subarray(at + batchHeaderBytes, at + length)
    try {
      return await this.#compressor.decompress(sourceCodec, compressed, plainBytesMax)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'too-large') {
        const limit = `decompresses to more than the limit of ${plainBytesMax} bytes`
        return rejectBatch('MESSAGE_TOO_LARGE', `${limit}: send smaller batches`)
      }
      if (cause.code === 'no-codec')
        return rejectBatch(
          'UNSUPPORTED_COMPRESSION_TYPE',
          `cannot be decompressed: ${cause.message}`,
        )
      const problem = `cannot be decompressed: ${cause.message}`
      return rejectBatch('CORRUPT_MESSAGE', `${problem}; compress it again`)
    }
  }
}

/** The topic's codec. `producer` keeps the codec of each batch. */
function codecOf(config: TopicConfig): CompressionName | 'producer' {
  const type = config['compression.type']
  return type === 'uncompressed' ? 'none' : type
}

/** Whether the topic has a rule that applies to individual records. */
function needsRecordValidation(config: TopicConfig): boolean {
  const isLogAppendTime = config['message.timestamp.type'] === 'LogAppendTime'
  const hasMinTimestamp = !isLogAppendTime && config['message.timestamp.before.max.ms'] !== -1
  return isCompacted(config) || hasMinTimestamp || validatesSchemas(config)
}

function validatesSchemas(config: TopicConfig): boolean {
  return config['sluice.schema.validation'] || config['sluice.schema.key.validation']
}

/** The topic's current batch limits. A temporary clock jump does not cause records to be rejected. */
export function batchLimitsOf(config: TopicConfig, time: SteadyTime): BatchLimits {
  const { earliestMs, latestMs } = time.bounds()
  const behindMs = config['message.timestamp.before.max.ms']
  const isLogAppendTime = config['message.timestamp.type'] === 'LogAppendTime'
  return {
    batchBytesMax: config['max.message.bytes'],
    timestampMinMs: behindMs === -1 || isLogAppendTime ? 0 : earliestMs - behindMs,
    timestampMaxMs: isLogAppendTime
      ? Infinity
      : latestMs + config['message.timestamp.after.max.ms'],
  }
}

function tooLarge(batch: BatchRef, length: number, config: TopicConfig): BatchRejection {
  const stored = `has ${length} bytes when stored with compression.type=${config['compression.type']}`
  const limit = `max.message.bytes is ${config['max.message.bytes']}: send smaller batches or raise it`
  return rejectBatch('MESSAGE_TOO_LARGE', `${batch.name} ${stored}, ${limit}`)
}

function batchesOf(records: Uint8Array): readonly BatchRef[] {
  const batches: BatchRef[] = []
  forEachBatch(records, (at, length) => {
    batches.push({ bytes: records, at, length, name: batchName(batches.length + 1, at) })
  })
  return batches
}
