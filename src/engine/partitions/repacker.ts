/**
 * Decompresses and recompresses produced batches off the event loop, when their topic requires it. A batch is decoded
 * if:
 * - its codec differs from the topic's `compression.type`,
 * - the topic validates individual records (keys for compaction, `sluice.schema.validation`, or
 *   `message.timestamp.before.max.ms`), or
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
import { isCompacted, type TopicConfig } from '../../core/config/topic-settings.ts'
import {
  batchHeaderBytes,
  claimedCompression,
  compression,
  forEachBatch,
  repackBatch,
  wholeBatchBytes,
} from '../../core/record/batch-header.ts'
import { inflatedBytesMax, type CompressionName } from '../../core/record/compression.ts'
import { RecordCheck, type RecordRules } from '../../core/record/record-check.ts'
import {
  batchName,
  rejectBatch,
  validateClaim,
  type ClaimLimits,
  type BatchRejection,
} from '../../core/record/validate.ts'
import { type Clock } from '../ports/clock.ts'
import { type Compressor } from '../ports/compressor.ts'
import { StorageFault } from '../ports/fault.ts'
import { Gate } from '../runtime/gate.ts'
import { sleep } from '../runtime/sleep.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { type BatchToValidate, type SchemaRejection } from '../schemas/schema-validation.ts'

/** The partition that an entry is for. `config` is read when the entry reaches the head of the queue. */
export interface RepackFor {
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
interface OneBatch {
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
const openedBytesMax = 32 * mib
const inflatedPerBatchByte = 8
/** The records validated per turn of the event loop, which takes about a millisecond. */
const recordsPerTurn = 10_000

export class Repacker {
  readonly #compressor: Compressor
  readonly #clock: Clock
  readonly #time: SteadyTime
  readonly #gate = new Gate({ widthMax, queueCountMax: waitingCountMax })
  readonly #turns = new Map<string, Promise<unknown>>()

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
  mustWait(partition: RepackFor, records: Uint8Array): boolean {
    if (this.#turns.has(partition.key)) return true
    const config = partition.config()
    return looksInside(config) || this.#hasToOpen(records, codecOf(config))
  }

  /**
   * Calls `append` once, in order, with the records to store or a rejection, and returns its result. Returns undefined
   * without calling it if the deadline passes.
   */
  async run<T>(
    partition: RepackFor,
    records: Uint8Array,
    append: (records: Uint8Array | SchemaRejection) => T,
  ): Promise<T | undefined> {
    const { key } = partition
    const turn = this.#takeTurn(this.#turns.get(key), partition, async () => {
      const repacked = await this.#repack(partition, records)
      return repacked === undefined ? undefined : append(repacked)
    })
    this.#turns.set(key, turn)
    try {
      return await turn
    } finally {
      if (this.#turns.get(key) === turn) this.#turns.delete(key)
    }
  }

  async #takeTurn<T>(
    before: Promise<unknown> | undefined,
    partition: RepackFor,
    work: () => Promise<T>,
  ): Promise<T | undefined> {
    await before?.catch(() => undefined) // Its own caller handles that failure.
    if (partition.awaitCapacity !== undefined) await partition.awaitCapacity()
    return this.#clock.nowMs() < partition.deadlineAtMs ? work() : undefined
  }

  /** Returns undefined if the deadline passes. Each of thousands of small batches may be slow to decompress. */
  async #repack(
    partition: RepackFor,
    records: Uint8Array,
  ): Promise<Uint8Array | SchemaRejection | undefined> {
    const config = partition.config()
    const codec = codecOf(config)
    const batchBytesMax = config['max.message.bytes']
    const isEach = looksInside(config)
    if (!isEach && !this.#hasToOpen(records, codec)) return records
    const limits = claimLimitsOf(config, this.#time)
    const sound = validateClaim(records, limits)
    if (!sound.ok) return sound
    const packed: Uint8Array[] = []
    let leftBytes = openedBytesMax
    for (const batch of batchesOf(records)) {
      if (this.#clock.nowMs() >= partition.deadlineAtMs) return undefined
      const whole = batch.bytes.subarray(batch.at, batch.at + batch.length)
      const came = compression(batch.bytes, batch.at)
      const wanted = codec === 'producer' ? came : codec
      if (came === wanted && !isEach) {
        const rejected = await this.#tooLong(batch)
        if (rejected !== undefined) return rejected
        packed.push(whole)
        continue
      }
      const plainBytesMax = Math.min(leftBytes, batchBytesMax * inflatedPerBatchByte)
      const done = await this.#gate.run(async () =>
        this.#repackOne(batch, wanted, {
          plainBytesMax,
          needsKeys: isCompacted(config),
          timestampMinMs: limits.timestampMinMs,
        }),
      )
      if ('ok' in done) return { ...done, message: `${batch.name} ${done.message}` }
      if (done.bytes.length > batchBytesMax) return tooLarge(batch, done.bytes.length, config)
      // Validate outside the semaphore, so that a slow schema registry does not block other partitions.
      const schemaError = validates(config)
        ? await partition.validate?.({ ...batch, config, plain: done.plain })
        : undefined
      if (schemaError !== undefined)
        return { ...schemaError, message: `${batch.name} ${schemaError.message}` }
      leftBytes -= done.plain.length
      packed.push(done.bytes)
    }
    return concatBytes(packed)
  }

  /**
   * Whether any batch has a different codec than the topic, or may be too large for consumers. Malformed batches are
   * left to `validateBatches`.
   */
  #hasToOpen(records: Uint8Array, codec: CompressionName | 'producer'): boolean {
    for (let at = 0; ;) {
      const length = wholeBatchBytes(records, at)
      if (length === undefined) return false
      const came = claimedCompression(records, at)
      if (codec !== 'producer' && came !== codec) return true
      if (came !== undefined && this.#mayBeTooLong(records.subarray(at, at + length), came))
        return true
      at += length
    }
  }

  #mayBeTooLong(batch: Uint8Array, codec: CompressionName): boolean {
    if (codec === 'none') return false
    return this.#compressor.boundOf(codec, batch.subarray(batchHeaderBytes)) > inflatedBytesMax
  }

  /** Rejects a batch that decompresses to more than consumers accept, because no consumer could get past it. */
  async #tooLong(batch: OneBatch): Promise<BatchRejection | undefined> {
    const { bytes, at, length, name } = batch
    const codec = compression(bytes, at)
    if (!this.#mayBeTooLong(bytes.subarray(at, at + length), codec)) return undefined
    const plain = await this.#gate.run(async () => this.#inflated(batch, inflatedBytesMax))
    return 'ok' in plain ? rejectBatch(plain.code, `${name} ${plain.message}`) : undefined
  }

  async #repackOne(
    batch: OneBatch,
    codec: CompressionName,
    how: RecordRules & { readonly plainBytesMax: number },
  ): Promise<{ readonly bytes: Uint8Array; readonly plain: Uint8Array } | BatchRejection> {
    const { bytes, at, length } = batch
    const plain = await this.#inflated(batch, how.plainBytesMax)
    if ('ok' in plain) return plain
    const check = new RecordCheck(bytes, at, plain, how)
    let verdict = check.step(recordsPerTurn)
    while (verdict === 'more') {
      await sleep(this.#clock, 0)
      verdict = check.step(recordsPerTurn)
    }
    if (verdict !== 'sound') return verdict
    if (compression(bytes, at) === codec) return { bytes: bytes.subarray(at, at + length), plain }
    const packed = await this.#compressor.compress(codec, plain)
    const repacked = repackBatch(bytes.subarray(at, at + length), 0, { codec, records: packed })
    return { bytes: repacked, plain }
  }

  async #inflated(batch: OneBatch, plainBytesMax: number): Promise<Uint8Array | BatchRejection> {
    const { bytes, at, length } = batch
    const came = compression(bytes, at)
    const packed = bytes.subarray(at + batchHeaderBytes, at + length)
    try {
      return await this.#compressor.decompress(came, packed, plainBytesMax)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'too-large') {
        const bound = `decompresses to more than the limit of ${plainBytesMax} bytes`
        return rejectBatch('MESSAGE_TOO_LARGE', `${bound}: send smaller batches`)
      }
      if (cause.code === 'no-codec')
        return rejectBatch(
          'UNSUPPORTED_COMPRESSION_TYPE',
          `cannot be decompressed: ${cause.message}`,
        )
      const wrong = `cannot be decompressed: ${cause.message}`
      return rejectBatch('CORRUPT_MESSAGE', `${wrong}; compress it again`)
    }
  }
}

/** The topic's codec. `producer` keeps the codec of each batch. */
function codecOf(config: TopicConfig): CompressionName | 'producer' {
  const type = config['compression.type']
  return type === 'uncompressed' ? 'none' : type
}

/** Whether the topic has a rule that applies to individual records. */
function looksInside(config: TopicConfig): boolean {
  const isBrokerTime = config['message.timestamp.type'] === 'LogAppendTime'
  const hasOldest = !isBrokerTime && config['message.timestamp.before.max.ms'] !== -1
  return isCompacted(config) || hasOldest || validates(config)
}

function validates(config: TopicConfig): boolean {
  return config['sluice.schema.validation'] || config['sluice.schema.key.validation']
}

/** The topic's current batch limits. A temporary clock jump does not cause records to be rejected. */
export function claimLimitsOf(config: TopicConfig, time: SteadyTime): ClaimLimits {
  const { earliestMs, latestMs } = time.bounds()
  const behindMs = config['message.timestamp.before.max.ms']
  const isBrokerTime = config['message.timestamp.type'] === 'LogAppendTime'
  return {
    batchBytesMax: config['max.message.bytes'],
    timestampMinMs: behindMs === -1 || isBrokerTime ? 0 : earliestMs - behindMs,
    timestampMaxMs: isBrokerTime ? Infinity : latestMs + config['message.timestamp.after.max.ms'],
  }
}

function tooLarge(batch: OneBatch, length: number, config: TopicConfig): BatchRejection {
  const stored = `has ${length} bytes when stored with compression.type=${config['compression.type']}`
  const bound = `max.message.bytes is ${config['max.message.bytes']}: send smaller batches or raise it`
  return rejectBatch('MESSAGE_TOO_LARGE', `${batch.name} ${stored}, ${bound}`)
}

function batchesOf(records: Uint8Array): readonly OneBatch[] {
  const batches: OneBatch[] = []
  forEachBatch(records, (at, length) => {
    batches.push({ bytes: records, at, length, name: batchName(batches.length + 1, at) })
  })
  return batches
}
