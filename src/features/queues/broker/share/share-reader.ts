/** Reads the log for the share fetches of one share-partition, and acquires the records whose turn it is. */
import { type Offset, offset } from '../../../../base/id.ts'
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { Acquisition, type FetchBudget, hasBudget } from '../../core/partition/acquisition.ts'
import { type TurnLimit } from '../../core/partition/availability.ts'
import { type KeyLocks } from '../../core/partition/key-locks.ts'
import { type PermitAllowance } from '../../core/partition/permit-allowance.ts'
import { type ShareRules } from '../../core/partition/share-partition.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { readRecords, type ReadShare } from './read-records.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  lastOffset,
  recordCount,
} from '../../../../protocol/core/record/batch-header.ts'
import { collectKeys, type ReadKeys } from '../../core/partition/key-order.ts'
import { type Compressor, openBatch } from '../../../../ports/compressor.ts'
import { StorageFault } from '../../../../ports/fault.ts'

/** The part of `LeaderSharePartition` that reads depend on. */
interface ReaderShare extends ReadShare {
  readonly permits: PermitAllowance
  readonly keyLocks: KeyLocks
  readonly isOwned: () => boolean
  readonly isDelivering: () => boolean
  readonly rules: () => ShareRules
  /** Infinity if the group has no limit. */
  readonly permitCount: () => number
  readonly queueHash: () => number | undefined
  readonly endOf: (isolation: Isolation) => number
}

interface ReadCall {
  readonly budget: FetchBudget
  readonly isolation: Isolation
  readonly context: RequestContext
}

/** Undefined if nothing was read. */
type ReadResult = { readonly error?: ItemError } | undefined

/** The most reads of records, and of keys, per partition and request. Records to redeliver may lie far apart. */
const readCountMax = 16

const keyReadBytesMax = 1_048_576
/** No further batch is opened once this many bytes are decompressed. */
const inflatedBytesMax = 16 * 1_048_576

export class ShareReader {
  isReading = false
  readonly #deps: BrokerDeps
  readonly #share: ReaderShare
  /** Serializes reads, because concurrent members would read the same records. */
  readonly #lock = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  /** Reads go by offset, so a limit stays until all its records are acquired. Otherwise the last might never be reached. */
  #turnLimit: TurnLimit | undefined
  /** A moving average of the record size, which keeps reads no larger than necessary. */
  #recordBytes = 1024

  constructor(deps: BrokerDeps, share: ReaderShare) {
    this.#deps = deps
    this.#share = share
  }

  /** Whether records could be acquired, given permits. */
  hasRecords(isolation: Isolation): boolean {
    const share = this.#share
    const rules = share.rules()
    if (share.isDelivering() && share.state.hasReserve(rules)) return true
    return this.#next(0, isolation, rules) !== undefined
  }

  /** Whether keys should be read. */
  hasKeys(isolation: Isolation): boolean {
    const share = this.#share
    if (share.state.byKey === undefined || !share.isDelivering()) return false
    return (
      this.#nextToIndex(isolation) !== undefined ||
      share.state.needsFairForm(share.endOf(isolation), share.rules())
    )
  }

  async acquire(call: ReadCall): Promise<{
    readonly acquisition: Acquisition
    readonly hasReadKeys: boolean
    readonly error?: ItemError
  }> {
    const { budget, isolation, context } = call
    return this.#lock.run(async () => {
      const acquisition = new Acquisition(this.#share.state, budget)
      this.isReading = true
      const indexed = this.#share.state.byKey && (await this.#index(call))
      this.#limitTurns(call)
      let error = indexed?.error
      for (let count = 0; count < readCountMax && hasBudget(budget); count++) {
        const from = this.#next(acquisition.position, isolation, this.#rules())
        if (from === undefined || context.signal?.aborted === true) break
        const read = await this.#acquireFrom(from, acquisition, call)
        error = read?.error ?? error
        if (read === undefined || read.error !== undefined) break
      }
      if (this.#turnLimit && this.#next(0, isolation, this.#rules()) === undefined)
        this.#turnLimit = undefined
      this.isReading = false
      return { acquisition, hasReadKeys: indexed !== undefined, ...(error && { error }) }
    })
  }

  #limitTurns({ budget, isolation }: ReadCall): void {
    const share = this.#share
    const count = Math.min(budget.remainingCount, share.permitCount())
    if (this.#turnLimit && this.#next(0, isolation, this.#rules()) === undefined)
      this.#turnLimit = undefined
    if (count > 0)
      this.#turnLimit ??= share.state.byKey?.turnLimit(count, share.endOf(isolation), share.rules())
  }

  async #acquireFrom(
    from: Offset,
    acquisition: Acquisition,
    { budget, isolation, context }: ReadCall,
  ): Promise<ReadResult> {
    const share = this.#share
    const count = Math.min(budget.remainingCount, share.permitCount())
    if (count === 0) return undefined
    const estimatedBytes = this.#bytesOf(share.state.readSpan(from, count, this.#rules()))
    const bytesMax = Math.min(budget.remainingBytes, estimatedBytes)
    const fetched = await readRecords(this.#deps, share, { from, bytesMax, isolation }, context)
    if (fetched === undefined || !share.isOwned()) return undefined
    const [countBefore, rules] = [acquisition.count, this.#rules()]
    const queueHash = share.queueHash()
    if (queueHash !== undefined) acquisition.claimKey = (at) => share.keyLocks.claim(at, queueHash)
    acquisition.permitCount = share.permitCount()
    acquisition.add(fetched, from, rules)
    if (acquisition.permitCount < Infinity)
      share.permits.use(acquisition.count - countBefore, this.#deps.ports.clock.nowMs())
    this.#noteSize(fetched.records, acquisition.position - from)
    return fetched
  }

  /** Reads keys first, so that one pass acquires the unblocked and the new records. Returns the last read. */
  async #index({ isolation, context }: ReadCall): Promise<ReadResult> {
    const share = this.#share
    share.state.adaptForm(share.endOf(isolation), share.rules())
    let last: ReadResult
    for (let count = 0; count < readCountMax && last?.error === undefined; count++) {
      const from = this.#nextToIndex(isolation)
      if (from === undefined || context.signal?.aborted === true) break
      const query = { from, isolation, recordBytes: this.#bytesOf(1) }
      const read = await indexKeys(this.#deps, this.#share, query, context)
      if (read === undefined) break
      last = read
    }
    return last
  }

  #rules(): ShareRules {
    const rules = this.#share.rules()
    return this.#turnLimit === undefined ? rules : { ...rules, turnLimit: this.#turnLimit }
  }

  #next(from: number, isolation: Isolation, rules: ShareRules): Offset | undefined {
    return this.#ifReadable(this.#share.state.next(from, rules), isolation)
  }

  #nextToIndex(isolation: Isolation): Offset | undefined {
    const share = this.#share
    const { byKey } = share.state
    if (byKey === undefined || !share.isDelivering()) return undefined
    return this.#ifReadable(byKey.nextToIndex(share.endOf(isolation), share.rules()), isolation)
  }

  #ifReadable(at: number | undefined, isolation: Isolation): Offset | undefined {
    const share = this.#share
    return at !== undefined && share.isDelivering() && at < share.endOf(isolation)
      ? offset(at)
      : undefined
  }

  #bytesOf(recordCount: number): number {
    return Math.ceil(recordCount * this.#recordBytes * 1.25)
  }

  #noteSize(slices: readonly Uint8Array[], offsetCount: number): void {
    if (offsetCount <= 0) return
    const bytes = slices.reduce((sum, slice) => sum + slice.length, 0)
    this.#recordBytes = (this.#recordBytes + bytes / offsetCount) / 2
  }
}

/**
 * Reads the keys of records for a share group with limits per key. The compressor works off the event loop. Reads
 * once from `from`, and indexes the keys. Returns undefined if it has read nothing.
 */
async function indexKeys(
  deps: BrokerDeps,
  share: ReadShare & { readonly isOwned: () => boolean; readonly rules: () => ShareRules },
  query: { readonly from: Offset; readonly isolation: Isolation; readonly recordBytes: number },
  context: RequestContext,
): Promise<{ readonly error?: ItemError } | undefined> {
  const { from, isolation, recordBytes } = query
  const { keyReadCountMax = 1, settings } = share.state.byKey ?? {}
  const countMax = Math.min(keyReadCountMax, settings?.lookaheadCount ?? 1)
  const bytesMax = Math.min(keyReadBytesMax, countMax * recordBytes)
  const fetched = await readRecords(deps, share, { from, bytesMax, isolation }, context)
  if (fetched === undefined) return undefined
  const { keys, error } = await readKeys(deps.ports.compressor, fetched.records, { from, countMax })
  if (!share.isOwned()) return undefined
  keys.last = Math.max(keys.last, (fetched.goneBefore ?? 0) - 1)
  const { nowMs } = share.rules()
  share.state.byKey?.index(keys, nowMs)
  return error === undefined || keys.last >= from ? fetched : { error }
}

/**
 * Returns the keys of up to `countMax` records from offset `from`. They end before a batch that cannot be decoded, and
 * `error` then says why: delivering its records without their keys would break the order.
 */
async function readKeys(
  compressor: Compressor,
  slices: readonly Uint8Array[],
  { from, countMax }: { readonly from: number; readonly countMax: number },
): Promise<{ readonly keys: ReadKeys; readonly error?: ItemError }> {
  const keys: ReadKeys = { first: from, last: from - 1, offsets: [], hashes: [] }
  let [remainingCount, remainingBytes] = [countMax, inflatedBytesMax]
  for (const batch of batchesOf(slices)) {
    if (remainingCount === 0 || remainingBytes <= 0) break
    try {
      if (!isControl(batch, 0) && recordCount(batch, 0) > 0) {
        const cursor = await openBatch(compressor, batch, 0)
        remainingBytes -= cursor.bytes.length
        remainingCount -= collectKeys(cursor, keys, remainingCount)
      }
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError || cause instanceof StorageFault)) throw cause
      const message = `The keys of the batch at offset ${baseOffset(batch, 0)} cannot be read, and the group has an order or limits per key: ${cause.message}`
      return { keys, error: { code: 'CORRUPT_MESSAGE', message } }
    }
    if (remainingCount > 0) keys.last = Math.max(keys.last, lastOffset(batch, 0))
  }
  return { keys }
}

function* batchesOf(slices: readonly Uint8Array[]): Generator<Uint8Array> {
  for (const slice of slices)
    for (let at = 0; at < slice.length; at += batchBytes(slice, at))
      yield slice.subarray(at, at + batchBytes(slice, at))
}
