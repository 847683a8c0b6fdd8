/**
 * Compacts the partitions hosted here, leaders' and followers' logs alike, each by itself: below the high
 * watermark all replicas have the same records, so nobody need be asked. One log at a time in each directory,
 * the dirtiest first; `core/replica/compaction-plan.ts` decides what is due.
 */
import { type AgeOf, Ages, storedTimeOf } from '../../base/ages.ts'
import {
  dynamicSetting,
  type ConfigLayers,
  type ConfigViewer,
} from '../../core/config/effective-config.ts'
import { isCompacted } from '../../core/config/topic-settings.ts'
import { planCompaction, type CompactionPlan } from '../../core/replica/compaction-plan.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { sleep } from '../runtime/sleep.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { Throttle } from '../runtime/throttle.ts'
import { type LogHome, type PartitionLog } from '../storage/partition-log.ts'
import { type HostedPartition, logPolicy } from './hosted-partition.ts'

export interface CompactionsParts {
  readonly ports: Pick<Ports, 'clock' | 'telemetry' | 'compressor' | 'entropy'>
  /** Records grow old by it. */
  readonly time: SteadyTime
  readonly viewer: ConfigViewer
  readonly layers: () => ConfigLayers
  readonly hosted: () => Iterable<HostedPartition>
  /** Whether the log is to go to another directory. */
  readonly isMoving: (hosted: HostedPartition) => boolean
}

interface DueCompaction {
  readonly hosted: HostedPartition
  readonly plan: CompactionPlan
}

/** Compaction leaves this share of the disk's reserve free. */
const reserveShareMin = 1 / 4

export class Compactions {
  readonly #parts: CompactionsParts
  readonly #ages = new Ages()
  /** Directories that are compacted side by side: they share the memory for keys. */
  #homeCount = 1
  /** One for all directories: the setting is a total. */
  readonly #throttle: Throttle
  /** Logs that are damaged, and up to where they were tried: left alone until they grow. */
  readonly #damaged = new WeakMap<HostedPartition, number>()

  constructor(parts: CompactionsParts) {
    this.#parts = parts
    this.#throttle = new Throttle(parts.ports.clock, () => {
      const bytes = this.#setting('log.cleaner.io.max.bytes.per.second')
      return bytes < 0 ? Infinity : bytes
    })
  }

  /** Compacts what is due, every `log.cleaner.backoff.ms`, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(this.#parts.ports.clock, this.#setting('log.cleaner.backoff.ms'), signal)
      const homes = new Set<LogHome>()
      for (const hosted of this.#parts.hosted()) {
        homes.add(hosted.log.home())
        if (isCompacted(hosted.config())) this.#endOldSegment(hosted)
      }
      this.#homeCount = Math.max(1, homes.size)
      await Promise.all([...homes].map(async (home) => this.#compactAll(home, signal)))
      this.#ages.sweep()
    }
  }

  /**
   * A quiet log has its newest records in the journal, where nothing is compacted: an old segment is settled,
   * to end it.
   */
  #endOldSegment(hosted: HostedPartition): void {
    const segment = hosted.log.segments().at(-1)
    if (segment === undefined || segment.bytes === 0) return
    const firstMs = storedTimeOf(segment.firstTimestampMs)
    const ageMs = this.#agesOf(hosted)(`first/${segment.base}`, firstMs)
    if (ageMs > logPolicy(hosted.config()).segmentMs) hosted.log.settleSoon()
  }

  /** Compacts all that is due in a directory now. A log that fails or gets no further waits for the next round. */
  async #compactAll(home: LogHome, signal: AbortSignal): Promise<void> {
    const failed = new Set<HostedPartition>()
    for (let due; (due = this.#dirtiestFirst(home, failed)).length > 0;)
      for (const { hosted } of due) {
        if (signal.aborted) return
        // The log may have changed while those before it were compacted.
        const now = this.#dueOf(hosted, home)
        if (now === undefined) continue
        const compaction = this.#compact(now, home, signal)
        hosted.compaction = compaction
        if (!(await compaction)) failed.add(hosted)
        hosted.compaction = undefined
      }
  }

  #dirtiestFirst(home: LogHome, failed: ReadonlySet<HostedPartition>): readonly DueCompaction[] {
    const all: DueCompaction[] = []
    for (const hosted of this.#parts.hosted()) {
      const due = failed.has(hosted) ? undefined : this.#dueOf(hosted, home)
      if (due !== undefined) all.push(due)
    }
    return all.sort((left, right) => right.plan.dirtyRatio - left.plan.dirtyRatio)
  }

  #dueOf(hosted: HostedPartition, home: LogHome): DueCompaction | undefined {
    const plan = this.#planOf(hosted)
    if (plan === undefined || hosted.log.home() !== home) return undefined
    return this.#damaged.get(hosted) === plan.upTo ? undefined : { hosted, plan }
  }

  #planOf(hosted: HostedPartition): CompactionPlan | undefined {
    const config = hosted.config()
    if (!isCompacted(config) || hosted.isDropped() || !hosted.producers.isCurrent())
      return undefined
    const { log } = hosted
    const maxLagMs = config['max.compaction.lag.ms']
    return planCompaction(log.segments(), {
      cleanedTo: log.cleanedTo(),
      highWatermark: hosted.lastSureOffset(),
      ageOf: this.#agesOf(hosted),
      minLagMs: config['min.compaction.lag.ms'],
      maxLagMs: maxLagMs < 0 ? Infinity : maxLagMs,
      minDirtyRatio: config['min.cleanable.dirty.ratio'],
    })
  }

  async #compact(
    { hosted, plan }: DueCompaction,
    home: LogHome,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { ports } = this.#parts
    const config = hosted.config()
    const cutCount = hosted.producers.cutCount()
    if (!(await hasRoom(home, hosted.log, config['segment.bytes']))) return false
    const ends = await hosted.committedEnds(signal)
    // Producers that were dropped meanwhile know of no aborted transaction.
    if (ends === undefined || hosted.producers.cutCount() !== cutCount) return false
    const { topicName: topic, partition } = hosted
    try {
      const result = await hosted.log.compact({
        from: plan.from,
        upTo: plan.upTo,
        nowMs: this.#parts.time.now().wallMs,
        deleteRetentionMs: config['delete.retention.ms'],
        keepsTombstones: this.#isAwaited(hosted) || isBehind(hosted, plan),
        segmentBytes: config['segment.bytes'],
        keysBytesMax: Math.floor(this.#setting('log.cleaner.dedupe.buffer.size') / this.#homeCount),
        seed: Math.floor(ports.entropy.random() * 0x100000000),
        producerEnd: (producerId) => ends.get(producerId),
        aborted: hosted.producers.abortedIn(hosted.log.startOffset(), plan.upTo),
        compressor: ports.compressor,
        throttle: this.#throttle,
        signal,
      })
      ports.telemetry.log('info', 'log-compacted', { topic, partition, ...result })
      // False when nothing was compacted, since the table has no rows of the sealed segments yet: trying
      // again at once would loop for ever.
      return result.cleanedTo > plan.from
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'corrupt') this.#damaged.set(hosted, plan.upTo)
      if (!signal.aborted)
        ports.telemetry.log('warn', 'log-not-compacted', { topic, partition, cause })
      return false
    }
  }

  /**
   * Whether a replica, or a copy in another directory, may lack what this log has: it would never
   * see a deletion whose tombstone goes now, and bring the value back when it takes over.
   */
  #isAwaited(hosted: HostedPartition): boolean {
    const registration = hosted.state.registration()
    if (registration === undefined || this.#parts.isMoving(hosted)) return true
    return registration.isr.length < registration.replicas.length
  }

  /** The ages of a log's segments. */
  #agesOf({ key }: HostedPartition): AgeOf {
    const ageOf = this.#ages.at(this.#parts.time.now())
    return (segment, storedAtMs) => ageOf(`${key}/${segment}`, storedAtMs)
  }

  #setting(
    key:
      | 'log.cleaner.backoff.ms'
      | 'log.cleaner.dedupe.buffer.size'
      | 'log.cleaner.io.max.bytes.per.second',
  ): number {
    return dynamicSetting(this.#parts.layers(), this.#parts.viewer, key)
  }
}

/** Whether the machine that keeps its state here may have replayed a value and not yet its deletion. */
function isBehind({ replayedTo }: HostedPartition, { upTo }: CompactionPlan): boolean {
  return replayedTo !== undefined && replayedTo() < upTo
}

/**
 * Whether the new segments fit on the disk beside the old ones: a disk that is full to the last byte cannot
 * be recovered.
 */
async function hasRoom(home: LogHome, log: PartitionLog, segmentBytes: number): Promise<boolean> {
  const disk = await home.space().catch((cause: unknown) => {
    if (cause instanceof StorageFault) return undefined
    throw cause
  })
  if (disk === undefined) return false
  let sum = 0
  let largest = segmentBytes
  for (const { bytes } of log.segments()) {
    sum += bytes
    largest = Math.max(largest, bytes)
  }
  return disk.freeBytes - Math.min(sum, largest) > disk.reserveBytes * reserveShareMin
}
