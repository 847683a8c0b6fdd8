/**
 * Reads a partition's remote data. A read never waits: it returns the batches that are cached, and starts loading the
 * following ones for a later read.
 */
import { type Offset } from '../../base/id.ts'
import { type AbortedRange } from '../../core/replica/transactions.ts'
import { type Manifest, objectIndexAt, type StoredObject } from '../../core/tiered/manifest.ts'
import { type Block, type ObjectIndex } from '../../core/tiered/object-index.ts'
import { type RemoteQuery, type RemoteRead } from '../partitions/old-records.ts'
import { type ObjectStoreFault } from '../ports/object-store.ts'
import { sliceRun, minOffset } from '../storage/log/run.ts'
import { type StoredPartition } from './stored-partition.ts'
import { type TierDeps } from './tier-parts.ts'

/** The state of one read as it advances from block to block. */
interface Walk {
  readonly query: RemoteQuery
  readonly slices: Uint8Array[]
  /** Keyed by marker offset, because a transaction may span several objects. */
  readonly aborted: Map<Offset, AbortedRange>
  nextOffset: Offset
  bytes: number
  fault?: ObjectStoreFault
  /** Set once the result is complete. Counts what was requested from the cache since then. */
  ahead?: { count: number; bytes: number }
}

const aheadCountMax = 16
const aheadBytesMax = 16 * 1024 * 1024
/** The overhead charged for each cache entry. Without it, a million tiny objects would count as almost nothing. */
const entryBytes = 4096

export class OldReader {
  readonly #deps: TierDeps
  readonly #stored: StoredPartition
  readonly #arrived: () => void

  /** `onLoaded` is called when a read may return more than before. */
  constructor(deps: TierDeps, stored: StoredPartition, arrived: () => void) {
    this.#deps = deps
    this.#stored = stored
    this.#arrived = arrived
  }

  /** Never loads an object or block that begins at or after `localStart`. */
  read(manifest: Manifest, localStart: Offset, query: RemoteQuery): RemoteRead {
    const walk: Walk = { query, slices: [], aborted: new Map(), nextOffset: query.from, bytes: 0 }
    for (let at = objectIndexAt(manifest, query.from); !isFarEnough(walk); at++) {
      const object = manifest.objects[at]
      if (object === undefined || object.base >= localStart) break
      const index = this.#index(walk, object)
      for (const block of index?.blocks ?? []) {
        if (isFarEnough(walk) || block.base >= minOffset(localStart, object.next)) break
        if (block.next > query.from)
          this.#block(walk, { object, block, aborted: index?.aborted ?? [] })
      }
    }
    const { slices, nextOffset, bytes, fault } = walk
    const failed = fault !== undefined && slices.length === 0 && { fault }
    return { slices, nextOffset, bytes, aborted: [...walk.aborted.values()], ...failed }
  }

  #index(walk: Walk, object: StoredObject): ObjectIndex | undefined {
    const { indexes, download } = this.#deps
    const key = this.#stored.prefix + object.name
    const { value, fault } = indexes.take({
      key,
      bytes: object.indexBytes + entryBytes,
      isAhead: walk.ahead !== undefined,
      load: async () => download(object.indexBytes, async () => this.#stored.index(object)),
      arrived: this.#arrived,
    })
    if (fault !== undefined) walk.fault = fault
    if (value === undefined) goAhead(walk, object.bytes)
    else if (walk.ahead === undefined) indexes.finished(key)
    return value
  }

  #block(
    walk: Walk,
    located: { readonly object: StoredObject; readonly block: Block } & Pick<
      ObjectIndex,
      'aborted'
    >,
  ): void {
    const { blocks, download } = this.#deps
    const { object, block } = located
    const key = `${this.#stored.prefix}${object.name}@${block.position}`
    const { value, fault } = blocks.take({
      key,
      bytes: block.bytes + entryBytes,
      isAhead: walk.ahead !== undefined,
      load: async () => download(block.bytes, async () => this.#stored.block(object, block)),
      arrived: this.#arrived,
    })
    if (fault !== undefined) walk.fault = fault
    const from = walk.nextOffset
    const bound = {
      upTo: minOffset(walk.query.upTo, object.next),
      bytesMax: walk.query.bytesMax - walk.bytes,
      atLeastOne: walk.bytes === 0,
    }
    const sliced = value && walk.ahead === undefined ? sliceRun(value, from, bound) : undefined
    if (sliced !== undefined) {
      walk.slices.push(sliced.slice)
      walk.bytes += sliced.slice.length
      walk.nextOffset = sliced.next
      for (const range of located.aborted)
        if (range.last >= from && range.first < sliced.next && !walk.aborted.has(range.last))
          walk.aborted.set(range.last, range)
    }
    if (sliced?.next === block.next) blocks.finished(key)
    else goAhead(walk, block.bytes)
  }
}

function goAhead(walk: Walk, bytes: number): void {
  walk.ahead ??= { count: 0, bytes: 0 }
  walk.ahead.count += 1
  walk.ahead.bytes += bytes
}

function isFarEnough({ ahead }: Walk): boolean {
  return ahead !== undefined && (ahead.count >= aheadCountMax || ahead.bytes >= aheadBytesMax)
}
