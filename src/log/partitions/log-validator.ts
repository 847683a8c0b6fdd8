/**
 * Validates produced batches and converts them to the topic's codec, like Kafka's LogValidator. Headers, CRCs and the
 * records of uncompressed batches are checked in the turn in which they arrive. A compressed batch is decoded off the
 * event loop. With `sluice.record.validation=uncompressed` that happens only if:
 * - its codec differs from the topic's,
 * - the write policy has a rule for individual records,
 * - its max timestamp is unset or implausible, or
 * - it might decompress to more than consumers accept.
 *
 * Invariants:
 * - A partition's entries are appended in call order. While one is being processed, all later ones wait.
 * - An entry whose deadline has passed is skipped. The queue is therefore limited by the callers' timeouts, even if
 *   they retry.
 * - At most `widthMax` batches are decompressed at a time, each to a limited size.
 */
import { concatBytes } from '../../base/bytes.ts'
import {
  batchHeaderBytes,
  compression,
  withCompressedRecords,
} from '../../protocol/core/record/batch-header.ts'
import {
  batchName,
  parseProduced,
  rejectBatch,
  validateBatches,
  type BatchRejection,
} from '../../protocol/core/record/batch-validator.ts'
import { inflatedBytesMax } from '../../protocol/core/record/compression.ts'
import { type ParsedHeader, type ParsedBatches } from '../../protocol/core/record/parsed-batches.ts'
import {
  hasPlausibleMaxTimestamp,
  RecordValidator,
  validateUncompressed,
  type RecordRules,
} from '../../protocol/core/record/record-validator.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Compressor } from '../../ports/compressor.ts'
import { StorageFault } from '../../ports/fault.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type SteadyTime } from '../../runtime/steady-time.ts'
import { type RecordsRejection, type WritePolicy } from './write-policy.ts'

/** The batches that a request has for one partition. Validation may change their headers in place. */
export interface ProducedEntry {
  /** Identifies the partition. */
  readonly key: string
  readonly records: Uint8Array
  /** Read when the entry reaches the head of the queue. */
  readonly policy: () => WritePolicy
  /** On the monotonic clock. */
  readonly deadlineAtMs: number
}

/** The validation of one entry. */
interface Validation {
  readonly policy: WritePolicy
  readonly rules: RecordRules
  readonly deadlineAtMs: number
  /** What is left of `decompressedBytesMax`. */
  remainingBytes: number
  /** The bytes that were validated since the event loop last ran. */
  turnBytes: number
}

const mib = 1024 * 1024
const widthMax = 2
/** Never reached, because at most one entry per partition waits for the semaphore. */
const waitingCountMax = 1_000_000
/** The limit on the total decompressed size of the batches that one entry has converted or checked against a rule. */
const decompressedBytesMax = 32 * mib
const inflatedPerBatchByte = 8
/** The records validated per turn of the event loop, which takes about a millisecond. */
const recordsPerTurn = 50_000

/** The most bytes of a request whose records are validated in one turn. The tiniest records take about 20 ms. */
export const validatedBytesPerTurn = 8 * mib

export class LogValidator {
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

  /**
   * Validates an entry in this turn. Returns its batches if they can be appended now, and `enqueue` if it must go
   * through that method instead.
   */
  validateNow(
    key: string,
    records: Uint8Array,
    policy: WritePolicy,
  ): ParsedBatches | BatchRejection | 'enqueue' {
    const mustWait =
      policy.validate !== undefined ||
      (policy.awaitCapacity !== undefined && policy.hasCapacity?.() !== true)
    if (mustWait || this.#queues.has(key)) return 'enqueue'
    const rules = this.#rulesOf(policy)
    const batches = parseProduced(records)
    for (const header of batches.headers)
      if (this.#needsCodec(records, header, policy, rules)) return 'enqueue'
    return (
      validateBatches(batches, policy.batchBytesMax) ??
      validateUncompressed(batches, rules) ??
      batches
    )
  }

  /**
   * Calls `append` once, in order, with the valid batches to store or a rejection, and returns its result. Returns
   * undefined without calling it if the deadline passes.
   */
  async enqueue<T>(
    entry: ProducedEntry,
    append: (records: Uint8Array | RecordsRejection) => T,
  ): Promise<T | undefined> {
    const { key } = entry
    const turn = this.#runAfter(this.#queues.get(key), entry, append)
    this.#queues.set(key, turn)
    try {
      return await turn
    } finally {
      if (this.#queues.get(key) === turn) this.#queues.delete(key)
    }
  }

  async #runAfter<T>(
    previous: Promise<unknown> | undefined,
    entry: ProducedEntry,
    append: (records: Uint8Array | RecordsRejection) => T,
  ): Promise<T | undefined> {
    await previous?.catch(() => undefined) // Its own caller handles that failure.
    await entry.policy().awaitCapacity?.(entry.deadlineAtMs)
    if (this.#clock.nowMs() >= entry.deadlineAtMs) return undefined
    const validated = await this.#validateEntry(entry)
    return validated === undefined ? undefined : append(validated)
  }

  /** Returns undefined if the deadline passes. Each of thousands of small batches may be slow to decompress. */
  async #validateEntry(entry: ProducedEntry): Promise<Uint8Array | RecordsRejection | undefined> {
    const { records, deadlineAtMs } = entry
    const policy = entry.policy()
    const batches = parseProduced(records)
    const rejected = validateBatches(batches, policy.batchBytesMax)
    if (rejected !== undefined) return rejected
    const rules = this.#rulesOf(policy)
    const remainingBytes = decompressedBytesMax
    const validation = { policy, rules, deadlineAtMs, remainingBytes, turnBytes: 0 }
    const stored: Uint8Array[] = []
    for (const header of batches.headers) {
      if (this.#clock.nowMs() >= deadlineAtMs) return undefined
      const result = await this.#validateBatch(records, header, validation)
      if ('ok' in result)
        return {
          ...result,
          message: `${batchName(stored.length + 1, header.at)} ${result.message}`,
        }
      stored.push(result)
    }
    return stored.every(({ buffer }) => buffer === records.buffer) ? records : concatBytes(stored)
  }

  /** Returns the batch to store, which is a view of `records` unless its codec changes. */
  async #validateBatch(
    records: Uint8Array,
    header: ParsedHeader,
    validation: Validation,
  ): Promise<Uint8Array | RecordsRejection> {
    const { policy, rules } = validation
    const batch = records.subarray(header.at, header.at + header.length)
    const isCompressed = header.compression !== 'none'
    if (isCompressed && !this.#needsCodec(records, header, policy, rules)) return batch
    const done = await this.#semaphore.run(async () =>
      this.#decode(batch, { ...header, at: 0 }, validation),
    )
    if ('ok' in done) return done
    const { stored, plain } = done
    if (stored.length > policy.batchBytesMax) return tooLarge(stored, policy)
    // Validate outside the semaphore, so that a slow schema registry does not block other partitions.
    const rejected = await policy.validate?.(
      { bytes: batch, at: 0, plain },
      validation.deadlineAtMs,
    )
    return rejected ?? stored
  }

  /** Decompresses a batch, validates its records and converts it to the topic's codec. */
  async #decode(
    batch: Uint8Array,
    header: ParsedHeader,
    validation: Validation,
  ): Promise<{ readonly stored: Uint8Array; readonly plain: Uint8Array } | BatchRejection> {
    const { policy, rules } = validation
    const source = compression(batch, 0)
    const codec = policy.codec === 'producer' ? source : policy.codec
    // A topic without rules or a configured codec accepts every batch that consumers can read.
    const isLimited = codec !== source || (policy.hasRecordRules && source !== 'none')
    const plainBytesMax = isLimited
      ? Math.min(validation.remainingBytes, policy.batchBytesMax * inflatedPerBatchByte)
      : inflatedBytesMax
    const plain = await this.#inflated(batch, plainBytesMax)
    if ('ok' in plain) return plain
    if (isLimited) validation.remainingBytes -= plain.length
    validation.turnBytes += plain.length
    if (validation.turnBytes > mib) {
      validation.turnBytes = 0
      await sleep(this.#clock, 0)
    }
    const check = new RecordValidator(batch, header, rules, plain)
    let verdict = check.step(recordsPerTurn)
    for (; verdict === 'more'; verdict = check.step(recordsPerTurn)) await sleep(this.#clock, 0)
    if (verdict !== 'sound') return verdict
    if (codec === source) return { stored: batch, plain }
    const records = await this.#compressor.compress(codec, plain)
    return { stored: withCompressedRecords(batch, 0, { codec, records }), plain }
  }

  /** Whether a batch must be decompressed or compressed. */
  #needsCodec(
    bytes: Uint8Array,
    header: ParsedHeader,
    policy: WritePolicy,
    rules: RecordRules,
  ): boolean {
    const { at, length, compression: codec } = header
    if (codec === undefined) return false
    if (policy.codec !== 'producer' && codec !== policy.codec) return true
    if (codec === 'none') return false
    if (policy.hasRecordRules || policy.isValidationFull) return true
    if (!policy.isLogAppendTime && !hasPlausibleMaxTimestamp(header, rules)) return true
    const compressed = bytes.subarray(at + batchHeaderBytes, at + length)
    return this.#compressor.boundOf(codec, compressed) > inflatedBytesMax
  }

  /** The rules at this time. A temporary clock jump does not cause records to be rejected. */
  #rulesOf({ needsKeys, behindMsMax, aheadMsMax }: WritePolicy): RecordRules {
    const { earliestMs, latestMs } = this.#time.bounds()
    return {
      needsKeys,
      timestampMinMs: Math.max(earliestMs - behindMsMax, Number.MIN_SAFE_INTEGER),
      timestampMaxMs: Math.min(latestMs + aheadMsMax, Number.MAX_SAFE_INTEGER),
    }
  }

  async #inflated(batch: Uint8Array, plainBytesMax: number): Promise<Uint8Array | BatchRejection> {
    const compressed = batch.subarray(batchHeaderBytes)
    try {
      return await this.#compressor.decompress(compression(batch, 0), compressed, plainBytesMax)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'too-large') {
        const limit = `decompresses to more than the limit of ${plainBytesMax} bytes`
        return rejectBatch('MESSAGE_TOO_LARGE', `${limit}: send smaller batches`)
      }
      const problem = `cannot be decompressed: ${cause.message}`
      if (cause.code === 'no-codec') return rejectBatch('UNSUPPORTED_COMPRESSION_TYPE', problem)
      return rejectBatch('CORRUPT_MESSAGE', `${problem}; compress it again`)
    }
  }
}

function tooLarge(stored: Uint8Array, { codec, batchBytesMax }: WritePolicy): BatchRejection {
  const size = `has ${stored.length} bytes when stored with compression.type=${codec}`
  const limit = `max.message.bytes is ${batchBytesMax}: send smaller batches or raise it`
  return rejectBatch('MESSAGE_TOO_LARGE', `${size}, ${limit}`)
}
