/**
 * Builds a partition's next object from its log and uploads it. The object is invisible to readers until the manifest
 * references it.
 *
 * Invariant: an object holds only records below the last stable offset. They are committed and their transactions are
 * decided, so the object never has to be rewritten.
 */
import { assert } from '../../../../base/assert.ts'
import { concatBytes } from '../../../../base/bytes.ts'
import { type Offset } from '../../../../base/id.ts'
import { trackBuffer, releaseSlice } from '../../../../base/buffer-refcount.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { type EpochEntry } from '../../../../protocol/core/record/epoch-history.ts'
import { encodeProducers } from '../../../../log/partitions/core/producers/producer-snapshot.ts'
import { ProducerState } from '../../../../log/partitions/core/producers/producer-state.ts'
import { bytesOf, endOf, type Manifest, type StoredObject } from '../../core/tiered/manifest.ts'
import { describeBlocks, encodeIndex } from '../../core/tiered/object-index.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type StoredPartition } from './stored-partition.ts'
import { type TierDeps } from './tier-deps.ts'

export interface Uploaded {
  readonly object: StoredObject
  readonly epochs: readonly EpochEntry[]
}

/** Reads the producer state at the end of an object. Resolves to undefined if the object does not provide it. */
type ReadProducers = (object: StoredObject) => Promise<ProducerState | undefined>

/** Blocks are large because one request costs about as much CPU time as a megabyte of its payload. */
const blockBytesMax = 4 * 1024 * 1024
const blockCountMin = 4

export class Uploader {
  readonly #deps: TierDeps
  readonly #hosted: HostedPartition
  readonly #stored: StoredPartition
  readonly #readProducers: ReadProducers
  /** The producer state at the end of the last uploaded object, kept so that it need not be read back. */
  #last: { readonly name: string; readonly producers: ProducerState } | undefined

  constructor(
    deps: TierDeps,
    hosted: HostedPartition,
    stored: StoredPartition,
    readProducers: ReadProducers,
  ) {
    this.#deps = deps
    this.#hosted = hosted
    this.#stored = stored
    this.#readProducers = readProducers
  }

  /**
   * Uploads the records that follow the manifest's end as the object `name`. Returns undefined if there are none.
   * Rejects with `ObjectStoreFault`, or with `StorageFault` if the log cannot be read.
   */
  async upload(manifest: Manifest, name: string): Promise<Uploaded | undefined> {
    const { image, nodeConfig, ports } = this.#deps
    const hosted = this.#hosted
    const producers = await this.#producersAfter(manifest)
    const base = endOf(manifest)
    const upTo = hosted.lastDecidedOffset()
    if (upTo <= base || !hosted.producers.isCurrent()) return undefined
    const abortedBefore = hosted.producers.abortedIn(base, upTo)
    const runs = await this.#readBlocks(base, upTo, producers)
    const { blocks, epochs } = describeBlocks(base, runs)
    const next = blocks.at(-1)?.next
    if (next === undefined) return undefined
    assert(next <= upTo, 'only records below the last stable offset are uploaded')
    const nowMs = ports.clock.nowMs()
    producers.expire(nowMs, dynamicSetting(image(), nodeConfig, 'producer.id.expiration.ms'))
    hosted.producers.limitCopy(producers)
    producers.transactions.startMoved(next)
    const index = encodeIndex({
      blocks,
      epochs,
      aborted: abortedBefore.filter(({ first }) => first < next),
      producers: encodeProducers(producers, nowMs),
    })
    await this.#stored.bucket.put(this.#stored.prefix + name, [...runs, index])
    // Release the buffers only after a response, because a request that timed out may still be reading them.
    for (const run of runs) releaseSlice(run)
    this.#last = { name, producers }
    const maxTimestampMs = Math.max(...blocks.map((block) => block.maxTimestampMs))
    const sizes = { bytes: bytesOf(blocks), indexBytes: index.length }
    const knownMs = hosted.appendTimes.appendedByMs(next)
    const appendedAtMs = knownMs < Infinity ? knownMs : ports.clock.wallMs()
    return { object: { name, base, next, ...sizes, maxTimestampMs, appendedAtMs }, epochs }
  }

  async #producersAfter(manifest: Manifest): Promise<ProducerState> {
    const object = manifest.objects.at(-1)
    const last = this.#last
    this.#last = undefined
    const end = endOf(manifest)
    if (last?.name === object?.name && last?.producers.endOffset() === end) return last.producers
    const stored = object && (await this.#readProducers(object))
    return stored ?? new ProducerState(end, end > 0)
  }

  /** Reads the batches of one object, and replays them into `producers`. */
  async #readBlocks(
    base: Offset,
    upTo: Offset,
    producers: ProducerState,
  ): Promise<readonly Uint8Array[]> {
    const { image, nodeConfig, ports } = this.#deps
    const objectBytes = dynamicSetting(image(), nodeConfig, 'remote.log.object.bytes')
    const blockBytes = Math.min(blockBytesMax, Math.ceil(objectBytes / blockCountMin))
    const runs: Uint8Array[] = []
    for (let from = base, bytes = 0; from < upTo && bytes < objectBytes;) {
      const run = await this.#readBlock(from, upTo, blockBytes)
      if (run.length === 0) break
      producers.replayBatches(run, ports.clock.nowMs())
      from = producers.endOffset()
      // Called for its side effect of dropping completed transactions.
      producers.transactions.lastStableOffset(from)
      runs.push(run)
      bytes += run.length
      // Records in memory are read without waiting, so yield to let produce requests run.
      await sleep(ports.clock, 0)
    }
    return runs
  }

  async #readBlock(base: Offset, upTo: Offset, blockBytes: number): Promise<Uint8Array> {
    const slices: Uint8Array[] = []
    for (let from = base, left = blockBytes; from < upTo && left > blockBytes / 8;) {
      // Verify the checksums, so that a record corrupted on this disk does not become the only copy.
      const read = await this.#hosted.log.read({ from, upTo, bytesMax: left, verifiesBodies: true })
      if (read.nextOffset <= from) break
      for (const slice of read.slices) slices.push(slice)
      from = read.nextOffset
      left -= read.bytes
    }
    const run = concatBytes(slices)
    for (const slice of slices) releaseSlice(slice)
    trackBuffer(run.buffer, [run])
    return run
  }
}
