/** Reads the keys of records for a share group that is ordered by key. The compressor works off the event loop. */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { type Offset } from '../../../../base/id.ts'
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  lastOffset,
  recordCount,
} from '../../../../protocol/core/record/batch-header.ts'
import { collectKeys, type ReadKeys } from '../../core/partition/key-order.ts'
import { type ShareRules } from '../../core/partition/share-partition.ts'
import { type Compressor, openBatch } from '../../../../ports/compressor.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { readRecords, type ReadShare } from './read-records.ts'

/**
 * The most records whose keys one read indexes. The lookahead can be exceeded by this many. The share of blocked records
 * grows with the number read, and each blocked record splits a range.
 */
const keyReadCountMax = 512
const keyReadBytesMax = 1_048_576
/** No further batch is opened once this many bytes are decompressed. */
const inflatedBytesMax = 16 * 1_048_576

/** Reads once from `from`, and indexes the keys. Returns undefined if it has read nothing. */
export async function indexKeys(
  deps: BrokerDeps,
  share: ReadShare & { readonly isOwned: () => boolean; readonly rules: () => ShareRules },
  query: { readonly from: Offset; readonly isolation: Isolation; readonly recordBytes: number },
  context: RequestContext,
): Promise<{ readonly error?: ItemError } | undefined> {
  const { from, isolation, recordBytes } = query
  const countMax = Math.min(keyReadCountMax, share.state.order?.settings.lookaheadCount ?? 1)
  const bytesMax = Math.min(keyReadBytesMax, countMax * recordBytes)
  const fetched = await readRecords(deps, share, { from, bytesMax, isolation }, context)
  if (fetched === undefined) return undefined
  const { keys, error } = await readKeys(deps.ports.compressor, fetched.records, { from, countMax })
  if (!share.isOwned()) return undefined
  keys.last = Math.max(keys.last, (fetched.goneBefore ?? 0) - 1)
  const { nowMs } = share.rules()
  share.state.order?.index(keys, nowMs)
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
      const message = `The keys of the batch at offset ${baseOffset(batch, 0)} cannot be read, and the group is ordered by key: ${cause.message}`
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
