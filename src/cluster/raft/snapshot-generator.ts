/**
 * Writes a snapshot of the committed image whenever one is due, and then lets the quorum trim the log. The counterpart
 * of Kafka's `SnapshotGenerator`. The image is immutable, so writing it blocks nothing: records are encoded one small
 * batch at a time, and other work runs in between.
 */
import { Ages } from '../../base/ages.ts'
import { encodeSnapshot } from '../metadata/core/snapshot/snapshot-codec.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import {
  isTrimDue,
  isSnapshotDue,
  msToSnapshot,
  type SinceSnapshot,
  type SnapshotLimits,
} from './core/snapshots.ts'
import { maxTimestampMs } from '../../protocol/core/record/batch-header.ts'
import { type SnapshotId } from '../../protocol/core/api/quorum.ts'
import { type Settings } from '../../config/settings.ts'
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { SteadyTime } from '../../runtime/steady-time.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'
import { type MetadataPublisher } from './metadata-publisher.ts'
import { type Quorum } from './raft-driver.ts'
import { type SnapshotFiles } from './snapshot-files.ts'

export interface SnapshotGeneratorDeps {
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly quorum: Pick<Quorum, 'votersAt' | 'snapshotTaken'>
  readonly metadata: MetadataPublisher
  readonly files: SnapshotFiles
  readonly log: PartitionLog
  readonly settings: Settings
}

/** The last snapshot that this process wrote. */
export interface TakenSnapshot {
  readonly bytes: number
  readonly atMs: number
}

/** The backoff after a failed snapshot write. */
const retryMs = 60_000
/** `SteadyTime` must read the clock every few minutes to detect a jump. */
const waitMsMax = 300_000

export class SnapshotGenerator {
  readonly #deps: SnapshotGeneratorDeps
  readonly #limits: SnapshotLimits
  readonly #ages = new Ages()
  readonly #time: SteadyTime
  #latest: TakenSnapshot | undefined

  constructor(deps: SnapshotGeneratorDeps) {
    this.#deps = deps
    this.#time = new SteadyTime(deps.clock)
    this.#limits = limitsIn(deps.settings)
  }

  latest(): TakenSnapshot | undefined {
    return this.#latest
  }

  /** Writes snapshots until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, metadata, files } = this.#deps
    let last = { bytes: 0, atMs: this.#time.now().nowMs, damagedCount: files.corruptCount() }
    while (!signal.aborted) {
      const ms = this.#time.now().nowMs - last.atMs
      const since = { bytes: metadata.logBytes() - last.bytes, ms }
      const foundCorruption = files.corruptCount() > last.damagedCount
      if (!foundCorruption && !isSnapshotDue(since, this.#limits)) {
        await this.#wait(since, signal)
        continue
      }
      const started = {
        bytes: metadata.logBytes(),
        atMs: this.#time.now().nowMs,
        damagedCount: files.corruptCount(),
      }
      if (await this.#take(metadata.current())) last = started
      else await sleep(clock, retryMs, signal)
    }
  }

  async #wait(since: SinceSnapshot, signal: AbortSignal): Promise<void> {
    const { clock, metadata, files } = this.#deps
    const ms = since.bytes > 0 ? msToSnapshot(since, this.#limits) : Infinity
    const timeout = { clock, ms: Math.min(ms, waitMsMax) }
    await Notifier.any([metadata.published, files.corruptionFound], { signal, timeout })
  }

  /** Returns false if the write failed. The quorum continues without the snapshot. */
  async #take(image: MetadataImage): Promise<boolean> {
    const { clock, telemetry, quorum } = this.#deps
    const id = { endOffset: image.offset, epoch: image.epoch }
    const fromMs = clock.nowMs()
    try {
      const bytes = await this.#write(id, image)
      this.#latest = { bytes, atMs: clock.nowMs() }
      const ms = Math.round(clock.nowMs() - fromMs)
      telemetry.log('info', 'snapshot-taken', { ...id, bytes, ms })
      quorum.snapshotTaken(id, await this.#isTrimDue(bytes))
      return true
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      telemetry.log('warn', 'snapshot-failed', { ...id, cause })
      return false
    }
  }

  /** Writes the snapshot and returns its size. */
  async #write(id: SnapshotId, image: MetadataImage): Promise<number> {
    const { quorum, files } = this.#deps
    const writer = await files.write(id)
    try {
      const voters = quorum.votersAt(image.offset)
      for (const bytes of encodeSnapshot({ image, voters })) await writer.append(bytes)
      await writer.finish()
      return writer.length()
    } catch (cause) {
      await writer.abandon()
      throw cause
    }
  }

  async #isTrimDue(snapshotBytes: number): Promise<boolean> {
    const { log } = this.#deps
    const bytes = log.segments().reduce((sum, segment) => sum + segment.bytes, snapshotBytes)
    const oldestAtMs = await this.#oldestTimestampMs()
    const ageOf = this.#ages.at(this.#time.now())
    const oldestMs = oldestAtMs === undefined ? 0 : ageOf('oldest', oldestAtMs)
    return isTrimDue({ bytes, oldestMs }, this.#limits)
  }

  /**
   * The timestamp of the first batch that has one. The segment's own timestamp is of no use: the batch that `format`
   * writes has timestamp 0, and the first segment may begin below the log start offset.
   */
  async #oldestTimestampMs(): Promise<number | undefined> {
    const { log, metadata } = this.#deps
    try {
      const query = { timestampMs: 1, from: log.startOffset(), upTo: metadata.current().offset }
      const batch = await log.batchAtTime(query)
      return batch && maxTimestampMs(batch, 0)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      return undefined // The size limit still applies.
    }
  }
}

/** -1 means no limit. */
function limit(value: number): number {
  return value < 0 ? Infinity : value
}

function limitsIn(settings: Settings): SnapshotLimits {
  return {
    bytesMax: settings['metadata.log.max.record.bytes.between.snapshots'],
    intervalMs: settings['metadata.log.max.snapshot.interval.ms'],
    retentionBytes: limit(settings['metadata.max.retention.bytes']),
    retentionMs: limit(settings['metadata.max.retention.ms']),
  }
}
