/**
 * Makes the next object of a partition from its log, and uploads it. The object is of no use to anybody until the manifest names it.
 *
 * Invariant: only records below the last stable offset go into an object. They are committed, and each of their transactions is decided, so
 * the object never has to be written again.
 */
import { assert } from '../../base/assert.ts'
import { concatBytes } from '../../base/bytes.ts'
import { type Offset } from '../../base/id.ts'
import { lend, letGo } from '../../base/lent-memory.ts'
import { dynamicSetting } from '../../core/config/effective-config.ts'
import { type EpochEntry } from '../../core/record/epoch-history.ts'
import { encodeProducers } from '../../core/replica/producer-snapshot.ts'
import { ProducerState } from '../../core/replica/producer-state.ts'
import { bytesOf, endOf, type Manifest, type StoredObject } from '../../core/tiered/manifest.ts'
import { describeBlocks, encodeIndex } from '../../core/tiered/object-index.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { sleep } from '../runtime/sleep.ts'
import { type StoredPartition } from './stored-partition.ts'
import { type TierParts } from './tier-parts.ts'

export interface Uploaded {
  readonly object: StoredObject
  readonly epochs: readonly EpochEntry[]
}

/** Reads the producers at the end of an object; undefined when the object does not tell. */
type ReadProducers = (object: StoredObject) => Promise<ProducerState | undefined>

/** A request costs about as much processor time as a megabyte in it does. */
const blockBytesMax = 4 * 1024 * 1024
const blockCountMin = 4

export class Uploader {
  readonly #parts: TierParts
  readonly #hosted: HostedPartition
  readonly #stored: StoredPartition
  readonly #readProducers: ReadProducers
  /** The producers at the end of the object that was uploaded last, so that they need not be read back. */
  #last: { readonly name: string; readonly producers: ProducerState } | undefined

  constructor(
    parts: TierParts,
    hosted: HostedPartition,
    stored: StoredPartition,
    readProducers: ReadProducers,
  ) {
    this.#parts = parts
    this.#hosted = hosted
    this.#stored = stored
    this.#readProducers = readProducers
  }

  /**
   * Uploads the records that follow on the manifest under `name`; undefined when there are none. Rejects with `ObjectStoreFault`, or with
   * `StorageFault` when the log cannot be read.
   */
  async upload(manifest: Manifest, name: string): Promise<Uploaded | undefined> {
    const { image, viewer, ports } = this.#parts
    const hosted = this.#hosted
    const producers = await this.#producersAfter(manifest)
    const base = endOf(manifest)
    const upTo = hosted.lastSureOffset()
    if (upTo <= base || !hosted.producers.isCurrent()) return undefined
    const abortedBefore = hosted.producers.abortedIn(base, upTo)
    const runs = await this.#readBlocks(base, upTo, producers)
    const { blocks, epochs } = describeBlocks(base, runs)
    const next = blocks.at(-1)?.next
    if (next === undefined) return undefined
    assert(next <= upTo, 'only records below the last stable offset are uploaded')
    const nowMs = ports.clock.nowMs()
    producers.expire(nowMs, dynamicSetting(image(), viewer, 'producer.id.expiration.ms'))
    producers.transactions.startMoved(next)
    const index = encodeIndex({
      blocks,
      epochs,
      aborted: abortedBefore.filter(({ first }) => first < next),
      producers: encodeProducers(producers, nowMs),
    })
    await this.#stored.bucket.put(this.#stored.prefix + name, [...runs, index])
    // Only after an answer: a store that has not answered in time may still be reading them.
    for (const run of runs) letGo(run)
    this.#last = { name, producers }
    const maxTimestampMs = Math.max(...blocks.map((block) => block.maxTimestampMs))
    const sizes = { bytes: bytesOf(blocks), indexBytes: index.length }
    return { object: { name, base, next, ...sizes, maxTimestampMs }, epochs }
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
    const { image, viewer, ports } = this.#parts
    const objectBytes = dynamicSetting(image(), viewer, 'remote.log.object.bytes')
    const blockBytes = Math.min(blockBytesMax, Math.ceil(objectBytes / blockCountMin))
    const runs: Uint8Array[] = []
    for (let from = base, bytes = 0; from < upTo && bytes < objectBytes;) {
      const run = await this.#readBlock(from, upTo, blockBytes)
      if (run.length === 0) break
      producers.replayRun(run, ports.clock.nowMs())
      from = producers.endOffset()
      // Asked so that it forgets the transactions that have ended.
      producers.transactions.lastStableOffset(from)
      runs.push(run)
      bytes += run.length
      // Records that are in memory come without a wait, and producers must get their turn.
      await sleep(ports.clock, 0)
    }
    return runs
  }

  async #readBlock(base: Offset, upTo: Offset, blockBytes: number): Promise<Uint8Array> {
    const slices: Uint8Array[] = []
    for (let from = base, left = blockBytes; from < upTo && left > blockBytes / 8;) {
      // A record that has rotted on this disk must not become the only copy.
      const read = await this.#hosted.log.read({ from, upTo, bytesMax: left, provesBodies: true })
      if (read.nextOffset <= from) break
      for (const slice of read.slices) slices.push(slice)
      from = read.nextOffset
      left -= read.bytes
    }
    const run = concatBytes(slices)
    for (const slice of slices) letGo(slice)
    lend(run.buffer, [run])
    return run
  }
}
