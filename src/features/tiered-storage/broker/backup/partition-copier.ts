/**
 * Copies a partition up to its end offset in a cut, by adding objects to its copy in the previous restore point. The
 * objects of a failed attempt are kept for the next one, so a first copy of any size eventually completes.
 *
 * Compaction must be paused from before the cut until the copy ends. It could otherwise remove a record because of one
 * beyond the cut, or remove a tombstone whose value has already been copied.
 */
import { releaseSlice } from '../../../../base/buffer-refcount.ts'
import { concatBytes } from '../../../../base/bytes.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import { type PartitionCopy } from '../../core/api/backup.ts'
import { type CopySource, emptyCopy, planCopy } from '../../core/backup/copy-plan.ts'
import { copyName } from '../../core/backup/series.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { stampBatch } from '../../../../protocol/core/record/batch-header.ts'
import { firstGap } from '../../../../protocol/core/record/imported-batches.ts'
import { encodeGap } from '../../../../protocol/core/record/producer-reset.ts'
import { encodeProducers } from '../../../../log/partitions/core/producers/producer-snapshot.ts'
import { ProducerState } from '../../../../log/partitions/core/producers/producer-state.ts'
import {
  bytesOf,
  endOf,
  type Manifest,
  referencedNames,
  withObject,
  withStart,
} from '../../core/tiered/manifest.ts'
import { describeBlocks, encodeIndex } from '../../core/tiered/object-index.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type LogRead } from '../../../../log/storage/log-query.ts'
import { minOffset } from '../../../../log/storage/log/run.ts'
import { type StoredPartition } from '../tiered/stored-partition.ts'
import { type StoredSeries } from '../tiered/stored-series.ts'
import { AttemptFailure, type BackupDeps, requireStore, unlessDamaged } from './backup-deps.ts'

export interface CopyJob {
  readonly series: StoredSeries
  readonly sequence: number
  readonly source: CopySource
  /** The name of the partition's manifest in the previous restore point. */
  readonly previous: string | undefined
  /** Throws `AttemptFailure` if the attempt or the leadership has ended. */
  readonly check: () => void
}

interface Progress {
  readonly sequence: number
  readonly manifest: Manifest
  /** The name under which exactly this manifest is stored. */
  readonly name?: string
}

const blockBytesMax = 4 * 1024 * 1024
const remotePollMs = 20

export class PartitionCopier {
  readonly #deps: BackupDeps
  readonly #hosted: HostedPartition
  readonly #stored: StoredPartition
  #progress: Progress | undefined
  /** The producer state at the end of the last uploaded object, kept so that it need not be read back. */
  #last: { readonly name: string; readonly producers: ProducerState } | undefined

  constructor(deps: BackupDeps, hosted: HostedPartition, series: StoredSeries) {
    this.#deps = deps
    this.#hosted = hosted
    this.#stored = series.partition(hosted)
  }

  /** Rejects with `AttemptFailure`, `ObjectStoreFault` or `StorageFault`. Calls must not overlap. */
  async copy(job: CopyJob): Promise<PartitionCopy> {
    const { topicId, partition, topicName } = this.#hosted
    const { source, sequence } = job
    const earlier = await this.#earlier(job)
    let manifest = planCopy(earlier?.manifest, source)
    let isIncrement = manifest.objects.length > 0
    let hasLostRecords = false
    while (endOf(manifest) < source.end) {
      const next = await this.#addObject(manifest, job, isIncrement)
      if (next === 'compacted') [manifest, isIncrement] = [emptyCopy(source), false]
      else if (next === 'deleted') {
        manifest = withStart(manifest, minOffset(this.#hosted.firstOffset(), source.end))
        hasLostRecords = true
      } else manifest = next
      this.#progress = { sequence, manifest }
    }
    // A group may have consumed those records after its offsets were read, and would skip them after a restore.
    if (hasLostRecords)
      throw new AttemptFailure(
        `records of ${topicName}-${partition} were deleted during the upload`,
      )
    const { start, objects } = manifest
    const copy = { topicId, partition, start, end: source.end, bytes: bytesOf(objects) }
    if (objects.length === 0) return copy
    const unchanged = earlier?.manifest === manifest ? earlier.name : undefined
    const name = unchanged ?? this.#newName('manifest', job)
    if (unchanged === undefined) {
      const [planned, pageName] = [manifest, (): string => this.#newName('page', job)]
      manifest = await job.series.retried(async () => this.#stored.put(name, planned, pageName))
    }
    this.#progress = { sequence, manifest, name }
    return { ...copy, manifest: name }
  }

  /** Progress from an attempt with another sequence is unusable unless it was published, because its objects expire. */
  async #earlier({ series, sequence, previous }: CopyJob): Promise<Progress | undefined> {
    const progress = this.#progress
    if (progress?.sequence === sequence && (await this.#isStored(progress, series, previous)))
      return progress
    if (previous === undefined) return undefined
    if (progress?.name === previous) return progress
    const manifest = await unlessDamaged(series.manifest(this.#stored, previous))
    return manifest && { sequence, manifest, name: previous }
  }

  /** The earlier attempt may have written to an unmounted directory, or the store may have returned to an older state. */
  async #isStored(
    { manifest, name }: Progress,
    series: StoredSeries,
    previous: string | undefined,
  ): Promise<boolean> {
    if (name !== undefined && name === previous) return true
    const { bucket, prefix } = this.#stored
    const stored = new Set(await series.retried(async () => bucket.list(prefix)))
    return (
      [...referencedNames(manifest)].every((each) => stored.has(each)) &&
      (name === undefined || stored.has(name))
    )
  }

  /**
   * Returns `compacted` if compaction has removed records that an increment needs, because one may have been a
   * tombstone or a marker. Returns `deleted` if the log now starts after the manifest's end.
   */
  async #addObject(
    manifest: Manifest,
    job: CopyJob,
    isIncrement: boolean,
  ): Promise<Manifest | 'compacted' | 'deleted'> {
    const { metadata, nodeConfig, ports } = this.#deps
    const bytesMax = dynamicSetting(metadata.current(), nodeConfig, 'remote.log.object.bytes')
    const { bucket, upload } = requireStore(this.#deps)
    const base = endOf(manifest)
    const runs: Uint8Array[] = []
    for (let from = base, bytes = 0; from < job.source.end && bytes < bytesMax;) {
      const block = await this.#readBlock(from, Math.min(blockBytesMax, bytesMax), job)
      if (block === undefined) return 'deleted'
      if (isIncrement && firstGap(block.run, from) !== undefined) return 'compacted'
      runs.push(block.run)
      bytes += block.run.length
      from = block.next
    }
    const { blocks, epochs } = describeBlocks(base, runs)
    const next = blocks.at(-1)?.next ?? base
    const producers = await this.#producersAfter(manifest, job)
    const index = encodeIndex({ blocks, epochs, ...this.#replay(producers, runs, base) })
    const [name, bytes] = [this.#newName('records', job), bytesOf(blocks)]
    const key = this.#stored.prefix + name
    await upload(bytes, async () =>
      job.series.retried(async () => bucket.put(key, [...runs, index])),
    )
    this.#last = { name, producers }
    const maxTimestampMs = Math.max(...blocks.map((block) => block.maxTimestampMs))
    const object = { name, base, next, bytes, indexBytes: index.length, maxTimestampMs }
    return withObject(manifest, { object, epochs, atMs: ports.clock.wallMs() })
  }

  /**
   * A restore that skips a corrupt block commits the open transactions that no index lists as aborted. So those that
   * are still open at the end of an object are listed too.
   */
  #replay(
    producers: ProducerState,
    runs: readonly Uint8Array[],
    base: Offset,
  ): Pick<Parameters<typeof encodeIndex>[0], 'aborted' | 'producers'> {
    const { metadata, nodeConfig, ports } = this.#deps
    const nowMs = ports.clock.nowMs()
    for (const run of runs) producers.replayBatches(run, nowMs)
    const [next, { transactions }] = [producers.endOffset(), producers]
    const last = offset(Number.MAX_SAFE_INTEGER)
    const open = transactions.open().map(({ producerId, first }) => ({ producerId, first, last }))
    const aborted = [...transactions.abortedIn(base, next), ...open]
    // Both calls make the producer state drop completed transactions.
    transactions.lastStableOffset(next)
    transactions.startMoved(next)
    producers.expire(
      nowMs,
      dynamicSetting(metadata.current(), nodeConfig, 'producer.id.expiration.ms'),
    )
    this.#hosted.producers.limitCopy(producers)
    return { aborted, producers: encodeProducers(producers, nowMs) }
  }

  async #producersAfter(manifest: Manifest, { series }: CopyJob): Promise<ProducerState> {
    const [object, last, end] = [manifest.objects.at(-1), this.#last, endOf(manifest)]
    this.#last = undefined
    if (last !== undefined && last.name === object?.name) return last.producers
    const nowMs = this.#deps.ports.clock.nowMs()
    const stored =
      object &&
      (await unlessDamaged(series.retried(async () => this.#stored.producers(object, nowMs))))
    return stored ?? new ProducerState(end, end > 0)
  }

  /** Returns undefined if the records at `base` have been deleted. */
  async #readBlock(
    base: Offset,
    bytesMax: number,
    job: CopyJob,
  ): Promise<{ readonly run: Uint8Array; readonly next: Offset } | undefined> {
    const { end, leaderEpoch } = job.source
    const slices: Uint8Array[] = []
    let next = base
    for (let left = bytesMax; next < end && left > bytesMax / 8;) {
      const read = await this.#read({ from: next, upTo: end, bytesMax: left }, job)
      if (read === undefined) return undefined
      for (const slice of read.slices) slices.push(slice)
      left -= read.bytes
      if (read.nextOffset > next) {
        next = read.nextOffset
        continue
      }
      // Compaction has removed the last batches, and new records must not reuse their offsets.
      const gap = encodeGap(end)
      stampBatch(gap, 0, { baseOffset: offset(end - 1), leaderEpoch })
      slices.push(gap)
      next = end
    }
    const run = concatBytes(slices)
    for (const slice of slices) releaseSlice(slice)
    // Records in memory are read without waiting, so yield to let produce requests run.
    await sleep(this.#deps.ports.clock, 0)
    return { run, next }
  }

  /** Reads from the log, or from tiered storage below the local start offset. */
  async #read(
    query: { readonly from: Offset; readonly upTo: Offset; readonly bytesMax: number },
    { check }: CopyJob,
  ): Promise<LogRead | undefined> {
    const hosted = this.#hosted
    for (;;) {
      check()
      if (query.from < hosted.firstOffset()) return undefined
      const read =
        query.from < hosted.log.startOffset()
          ? hosted.remote()?.read(query)
          : await this.#readLocal(query)
      check()
      if (read !== undefined && 'fault' in read && read.fault instanceof Error) throw read.fault
      if (read !== undefined && (read.bytes > 0 || query.from >= hosted.log.startOffset()))
        return read
      await sleep(this.#deps.ports.clock, remotePollMs)
    }
  }

  /** Returns undefined if the local start offset has passed the records meanwhile. */
  async #readLocal(
    query: Parameters<HostedPartition['log']['read']>[0],
  ): Promise<LogRead | undefined> {
    const { log } = this.#hosted
    try {
      const read = await log.read({ ...query, verifiesBodies: true })
      return query.from < log.startOffset() ? undefined : read
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (query.from < log.startOffset()) return undefined
      if (cause.code !== 'not-found')
        requireStore(this.#deps).storage.readFailed(this.#hosted, cause)
      throw cause
    }
  }

  #newName(kind: Parameters<typeof copyName>[0], { sequence }: CopyJob): string {
    return copyName(kind, { sequence, uuid: this.#deps.ports.entropy.uuid() })
  }
}
