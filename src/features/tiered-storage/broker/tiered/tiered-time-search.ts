/**
 * Finds batches by timestamp in an entire partition: first in its objects below the local start offset, then in its
 * local log. Objects and blocks whose maximum timestamp cannot match are skipped without a read. `TimestampLookup` searches
 * inside the batches.
 *
 * Invariant: the local start offset may advance while a search waits, and the log then skips records that only the
 * store has. Such a search is repeated.
 */
import { type Offset } from '../../../../base/id.ts'
import { timestampBoundOf } from '../../../../base/timestamp.ts'
import { maxTimestampMs, nextOffset } from '../../../../protocol/core/record/batch-header.ts'
import { type RetainedSegment } from '../../../../log/partitions/core/retention-plan.ts'
import { type Manifest, type StoredObject } from '../../core/tiered/manifest.ts'
import { type Block } from '../../core/tiered/object-index.ts'
import { type TimedLog } from '../../../../log/partitions/timestamp-lookup.ts'
import { type MaxTimestampQuery, type TimeQuery } from '../../../../log/storage/log-query.ts'
import { batchesOf, maxOffset, minOffset } from '../../../../log/storage/log/run.ts'
import { type StoredPartition } from './stored-partition.ts'
import { type Transfer } from './tier-deps.ts'

export type SearchedManifest = Pick<Manifest, 'start' | 'objects'>

export interface TieredTimeSearchDeps {
  readonly log: TimedLog
  readonly stored: StoredPartition
  readonly download: Transfer
  /** Throws `ObjectStoreFault` while the manifest is unknown. */
  readonly manifest: () => SearchedManifest
}

interface OffsetSpan {
  readonly from: Offset
  readonly upTo: Offset
}

export class TieredTimeSearch implements TimedLog {
  readonly #deps: TieredTimeSearchDeps

  constructor(deps: TieredTimeSearchDeps) {
    this.#deps = deps
  }

  startOffset(): Offset {
    return this.#deps.manifest().start
  }

  async batchAtTime(query: TimeQuery): Promise<Uint8Array | undefined> {
    const { log, manifest } = this.#deps
    for (let from = maxOffset(query.from, this.startOffset()); ;) {
      const localStart = log.startOffset()
      const span = { from, upTo: minOffset(localStart, query.upTo) }
      const remote = await this.#remoteBatchAt(manifest(), span, query.timestampMs)
      if (remote !== undefined) return remote
      from = maxOffset(from, localStart)
      const local = await log.batchAtTime({ ...query, from })
      if (log.startOffset() === localStart) return local
    }
  }

  async greatestTimestampMs(query: MaxTimestampQuery): Promise<number> {
    const { log, manifest } = this.#deps
    const localMs = await log.greatestTimestampMs(query)
    // Read the bounds afterwards, so that the objects cover everything that the log deleted in the meantime.
    const span = { from: this.startOffset(), upTo: minOffset(log.startOffset(), query.upTo) }
    let bestMs = localMs
    /**
     * Whether an object or block must be read to find its contribution. If not, its maximum timestamp is applied
     * directly.
     */
    const needsRead = (part: RetainedSegment): boolean => {
      if (timestampBoundOf(part) <= bestMs || !overlaps(part, span)) return false
      const isContained = part.base >= span.from && part.next <= span.upTo
      if (!isContained || timestampBoundOf(part) >= query.below) return true
      bestMs = part.maxTimestampMs
      return false
    }
    for (const object of manifest().objects.toReversed()) {
      if (!needsRead(object)) continue
      for (const block of await this.#blocksOf(object)) {
        if (!needsRead(block)) continue
        const times = (await this.#batchesIn(object, block, span)).map((one) =>
          maxTimestampMs(one, 0),
        )
        bestMs = times.reduce((best, ms) => (ms < query.below ? Math.max(best, ms) : best), bestMs)
      }
    }
    return bestMs
  }

  async #remoteBatchAt(
    { objects }: SearchedManifest,
    span: OffsetSpan,
    timestampMs: number,
  ): Promise<Uint8Array | undefined> {
    const mayHave = (part: RetainedSegment): boolean =>
      timestampBoundOf(part) >= timestampMs && overlaps(part, span)
    for (const object of objects.filter(mayHave))
      for (const block of (await this.#blocksOf(object)).filter(mayHave)) {
        const batches = await this.#batchesIn(object, block, span)
        const found = batches.find((batch) => maxTimestampMs(batch, 0) >= timestampMs)
        if (found !== undefined) return found
      }
    return undefined
  }

  async #blocksOf(object: StoredObject): Promise<readonly Block[]> {
    const { download, stored } = this.#deps
    return (await download(object.indexBytes, async () => stored.index(object))).blocks
  }

  async #batchesIn(
    object: StoredObject,
    block: Block,
    { from, upTo }: OffsetSpan,
  ): Promise<readonly Uint8Array[]> {
    const { download, stored } = this.#deps
    const bytes = await download(block.bytes, async () => stored.block(object, block))
    const end = minOffset(upTo, object.next)
    return batchesOf(bytes).filter((one) => nextOffset(one, 0) > from && nextOffset(one, 0) <= end)
  }
}

function overlaps({ base, next }: RetainedSegment, { from, upTo }: OffsetSpan): boolean {
  return next > from && base < upTo && from < upTo
}
