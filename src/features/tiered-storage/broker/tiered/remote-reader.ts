/**
 * Reads a partition's remote data. A read never waits: it returns the batches that are cached, and starts loading the
 * following ones for a later read.
 */
import { type Offset } from '../../../../base/id.ts'
import { type AbortedRange } from '../../../../log/partitions/core/producers/transactions.ts'
import { type Manifest, objectIndexAt, type StoredObject } from '../../core/tiered/manifest.ts'
import { type Block, type ObjectIndex } from '../../core/tiered/object-index.ts'
import { type RemoteQuery, type RemoteRead } from '../../../../log/partitions/remote-records.ts'
import { type ObjectStoreFault } from '../../../../ports/fault.ts'
import { sliceRun, minOffset } from '../../../../log/storage/log/run.ts'
import { type StoredPartition } from './stored-partition.ts'
import { type TierDeps } from './tier-deps.ts'

/** The state of one read as it advances from block to block. */
interface ReadState {
  readonly query: RemoteQuery
  readonly slices: Uint8Array[]
  /** Keyed by marker offset, because a transaction may span several objects. */
  readonly aborted: Map<Offset, AbortedRange>
  nextOffset: Offset
  bytes: number
  fault?: ObjectStoreFault
  /** Set once the result is complete. Counts what was requested from the cache since then. */
  readAhead?: { count: number; bytes: number }
}

const readAheadCountMax = 16
const readAheadBytesMax = 16 * 1024 * 1024
/** The overhead charged for each cache entry. Without it, a million tiny objects would count as almost nothing. */
const entryOverheadBytes = 4096

export class RemoteReader {
  readonly #deps: TierDeps
  readonly #stored: StoredPartition
  readonly #onLoaded: () => void

  /** `onLoaded` is called when a read may return more than before. */
  constructor(deps: TierDeps, stored: StoredPartition, onLoaded: () => void) {
    this.#deps = deps
    this.#stored = stored
    this.#onLoaded = onLoaded
  }

  /** Never loads an object or block that begins at or after `localStart`. */
  read(manifest: Manifest, localStart: Offset, query: RemoteQuery): RemoteRead {
    const state: ReadState = {
      query,
      slices: [],
      aborted: new Map(),
      nextOffset: query.from,
      bytes: 0,
    }
    for (let at = objectIndexAt(manifest, query.from); !isReadAheadFull(state); at++) {
      const object = manifest.objects[at]
      if (object === undefined || object.base >= localStart) break
      const index = this.#index(state, object)
      for (const block of index?.blocks ?? []) {
        if (isReadAheadFull(state) || block.base >= minOffset(localStart, object.next)) break
        if (block.next > query.from)
          this.#block(state, { object, block, aborted: index?.aborted ?? [] })
      }
    }
    const { slices, nextOffset, bytes, fault } = state
    const failed = fault !== undefined && slices.length === 0 && { fault }
    return { slices, nextOffset, bytes, aborted: [...state.aborted.values()], ...failed }
  }

  #index(state: ReadState, object: StoredObject): ObjectIndex | undefined {
    const { indexes, download } = this.#deps
    const key = this.#stored.prefix + object.name
    const { value, fault } = indexes.get({
      key,
      bytes: object.indexBytes + entryOverheadBytes,
      isReadAhead: state.readAhead !== undefined,
      load: async () => download(object.indexBytes, async () => this.#stored.index(object)),
      onLoaded: this.#onLoaded,
    })
    if (fault !== undefined) state.fault = fault
    if (value === undefined) countReadAhead(state, object.bytes)
    else if (state.readAhead === undefined) indexes.release(key)
    return value
  }

  #block(
    state: ReadState,
    located: { readonly object: StoredObject; readonly block: Block } & Pick<
      ObjectIndex,
      'aborted'
    >,
  ): void {
    const { blocks, download } = this.#deps
    const { object, block } = located
    const key = `${this.#stored.prefix}${object.name}@${block.position}`
    const { value, fault } = blocks.get({
      key,
      bytes: block.bytes + entryOverheadBytes,
      isReadAhead: state.readAhead !== undefined,
      load: async () => download(block.bytes, async () => this.#stored.block(object, block)),
      onLoaded: this.#onLoaded,
    })
    if (fault !== undefined) state.fault = fault
    const from = state.nextOffset
    const limits = {
      upTo: minOffset(state.query.upTo, object.next),
      bytesMax: state.query.bytesMax - state.bytes,
      atLeastOne: state.bytes === 0,
    }
    const sliced =
      value && state.readAhead === undefined ? sliceRun(value, from, limits) : undefined
    if (sliced !== undefined) {
      state.slices.push(sliced.slice)
      state.bytes += sliced.slice.length
      state.nextOffset = sliced.next
      for (const range of located.aborted)
        if (range.last >= from && range.first < sliced.next && !state.aborted.has(range.last))
          state.aborted.set(range.last, range)
    }
    if (sliced?.next === block.next) blocks.release(key)
    else countReadAhead(state, block.bytes)
  }
}

function countReadAhead(state: ReadState, bytes: number): void {
  state.readAhead ??= { count: 0, bytes: 0 }
  state.readAhead.count += 1
  state.readAhead.bytes += bytes
}

function isReadAheadFull({ readAhead }: ReadState): boolean {
  return (
    readAhead !== undefined &&
    (readAhead.count >= readAheadCountMax || readAhead.bytes >= readAheadBytesMax)
  )
}
