/**
 * Schedules the compaction of local replicas, like Kafka's LogCleaner. Leaders and followers compact independently,
 * because all replicas agree below the high watermark. Each directory compacts one log at a time, dirtiest first, and
 * `log/partitions/core/compaction-plan.ts` decides what is due.
 */
import { type AgeOf, Ages } from '../../base/ages.ts'
import { offset, type Offset } from '../../base/id.ts'
import { hasInternalPrefix } from '../../protocol/core/api/internal-topics.ts'
import {
  dynamicSetting,
  topicResource,
  type ConfigLayers,
  type NodeConfigContext,
} from '../../config/effective-config.ts'
import { settings } from '../../config/settings.ts'
import { isCompacted } from '../../config/settings/topic-settings.ts'
import {
  planCompaction,
  type CompactionPlan,
  type CompactionRules,
  type PlannedSegment,
} from './core/compaction-plan.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type SteadyTime } from '../../runtime/steady-time.ts'
import { Throttle } from '../../runtime/throttle.ts'
import { type ParentDirectory, type PartitionLog } from '../storage/partition-log.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { type LimitRemoval, rollOldSegment } from './log-retention.ts'
import { type ErasureProblem } from '../../cluster/health/core/duty-report.ts'

/** The offset from which a Streams application needs every record. Without a group, a coordinator did not respond. */
export interface CompactionHold {
  readonly from: number
  readonly groupId?: string
}

export interface LogCleanerDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry' | 'compressor' | 'entropy'>
  /** The clock that determines record ages. */
  readonly time: SteadyTime
  readonly nodeConfig: NodeConfigContext
  readonly layers: () => ConfigLayers
  /** Whether every partition has its latest config. */
  readonly confirmConfigs: () => Promise<boolean>
  readonly hosted: () => Iterable<HostedPartition>
  /** Whether the log is being moved to another directory. */
  readonly isMoving: (hosted: HostedPartition) => boolean
  /** The offset below which every replica has the records. Infinity while all replicas are in the ISR. */
  readonly replicatedOffset: (hosted: HostedPartition) => Promise<number>
  /** Whether a backup needs the log to stay as it is. */
  readonly isPaused?: (hosted: HostedPartition) => boolean
  readonly limitRemoval?: LimitRemoval
  /** The lowest offset of a partition that a group has yet to read. It may be outdated until `invalidate`. */
  readonly unread: {
    readonly startOf: (hosted: HostedPartition) => Promise<number>
    readonly holdOf: (hosted: HostedPartition) => Promise<CompactionHold | undefined>
    readonly invalidate: () => void
  }
}

/**
 * When `compactNow` compacts a log: if it has uncompacted records older than `max.compaction.lag.ms`, if it has any, or
 * always, which also removes expired tombstones.
 */
export type CompactionScope = 'overdue' | 'dirty' | 'all'

/** How long `compactNow` waits in total for logs that cannot be compacted yet. */
const retries = { count: 100, pauseMs: 100 } as const

/** Looking up the holds costs a request per group, so `compactNow` repeats that only after this many pauses. */
const pausesPerLookup = 20

/** A running application holds compaction back for a moment. A hold that has not moved for this long is logged, repeatedly. */
const holdLogIntervalMs = 3_600_000

interface DueCompaction {
  readonly hosted: HostedPartition
  readonly plan: CompactionPlan
}

/** Compaction leaves this fraction of the disk reserve free. */
const reserveFractionMin = 1 / 4

/** The delete horizon of tombstones while the time is unconfirmed, in the year 2248. A later compaction replaces it. */
const distantHorizonMs = 2 ** 43

export class LogCleaner {
  readonly #deps: LogCleanerDeps
  readonly #ages = new Map<ParentDirectory, Ages>()
  /** Directories are compacted concurrently and share the memory for offset maps. */
  #directoryCount = 1
  /** Shared by all directories, because the setting is a total. */
  readonly #throttle: Throttle
  /** The range end at which compaction failed for each corrupt log. It waits until that range grows or is repaired. */
  readonly #corrupt = new WeakMap<HostedPartition, number>()
  readonly #held = new WeakMap<
    HostedPartition,
    { readonly from: number; readonly logAtMs: number }
  >()

  constructor(deps: LogCleanerDeps) {
    this.#deps = deps
    this.#throttle = new Throttle(deps.ports.clock, () => {
      const bytes = this.#setting('log.cleaner.io.max.bytes.per.second')
      return bytes < 0 ? Infinity : bytes
    })
  }

  /** Compacts the due logs of one directory every `log.cleaner.backoff.ms`, until `signal` aborts. */
  async run(directory: ParentDirectory, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(
        longTermOf(this.#deps.ports.clock),
        this.#setting('log.cleaner.backoff.ms'),
        signal,
      )
      const directories = new Set<ParentDirectory>()
      for (const hosted of this.#deps.hosted()) {
        directories.add(hosted.log.directory())
        if (hosted.log.directory() === directory && isCompacted(hosted.config()))
          rollOldSegment(hosted, this.#agesOf(hosted))
      }
      this.#directoryCount = Math.max(1, directories.size)
      await this.#compactAll(directory, signal)
      this.#ages.get(directory)?.sweep()
    }
  }

  /**
   * Compacts the logs of one directory including their active segments, but within `min.compaction.lag.ms`. Returns why
   * some were not.
   */
  async compactNow(
    directory: ParentDirectory,
    scopeOf: (hosted: HostedPartition) => CompactionScope,
    signal: AbortSignal,
  ): Promise<readonly ErasureProblem[]> {
    const problems: ErasureProblem[] = []
    const budget = { left: retries.count }
    this.#deps.unread.invalidate()
    for (const hosted of [...this.#deps.hosted()]) {
      if (hosted.log.directory() !== directory) continue
      if (signal.aborted || !this.#isInScope(hosted, scopeOf(hosted))) continue
      if (await this.#isPostponed(hosted))
        return [
          ...problems,
          { message: 'compaction waits until the broker has the latest configs' },
        ]
      const request = { scope: scopeOf(hosted), budget }
      const reason = await this.#compactToEnd(hosted, request, signal).catch((cause: unknown) => {
        if (cause instanceof StorageFault) return cause.message
        throw cause
      })
      const { topicName: topic, partition } = hosted
      if (reason !== undefined)
        problems.push({ topic, message: `${topic}-${partition} is not compacted: ${reason}` })
    }
    return problems
  }

  /** A broker without free space may need the compaction to catch up. */
  async #isPostponed(hosted: HostedPartition): Promise<boolean> {
    return hosted.hasSpace() && !(await this.#deps.confirmConfigs())
  }

  #isInScope(hosted: HostedPartition, scope: CompactionScope): boolean {
    if (!isCompacted(hosted.config()) || hosted.isDropped()) return false
    const segments = hosted.appendTimes.segments().map((one) => ({ ...one, isActive: false }))
    if (scope === 'all') return segments.length > 0
    return this.#planToEnd(hosted, segments, scope === 'dirty' ? 0 : Infinity) !== undefined
  }

  #planToEnd(
    hosted: HostedPartition,
    segments: readonly PlannedSegment[],
    minDirtyRatio: number,
    hold?: CompactionHold,
  ): CompactionPlan | undefined {
    return planCompaction(segments, {
      ...this.#rulesOf(hosted),
      highWatermark: hosted.log.endOffset(),
      heldFrom: hold?.from,
      minDirtyRatio,
    })
  }

  async #compactToEnd(
    hosted: HostedPartition,
    { scope, budget }: { readonly scope: CompactionScope; readonly budget: { left: number } },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { log } = hosted
    const sealed = hosted.appendTimes.dated(await log.roll())
    const endWith = (hold?: CompactionHold): Offset =>
      this.#planToEnd(hosted, sealed, 0, hold)?.upTo ?? log.cleanedTo()
    let hold = await this.#holdOf(hosted)
    while (scope === 'all' && endWith(hold) < endWith() && budget.left > 0 && !signal.aborted) {
      budget.left -= pausesPerLookup
      await sleep(this.#deps.ports.clock, pausesPerLookup * retries.pauseMs, signal)
      this.#deps.unread.invalidate()
      hold = await this.#holdOf(hosted)
    }
    const upTo = endWith(hold)
    const heldReason = scope === 'all' && upTo < endWith() ? reasonOf(hold) : undefined
    while (!signal.aborted && !hosted.isDropped() && isCompacted(hosted.config())) {
      while (hosted.compaction !== undefined) await hosted.compaction
      const isReady = this.#mayCompact(hosted) && this.#rulesOf(hosted).highWatermark >= upTo
      if (isReady) {
        const plan = { from: log.cleanedTo(), upTo, dirtyRatio: 1 }
        const hasAdvanced = await this.#compactAlone({ hosted, plan }, log.directory(), signal)
        if (log.cleanedTo() >= upTo) break
        if (this.#isBlocked(hosted, upTo)) return 'it has a corrupt range'
        await log.roll() // The merged segment may be the last one.
        if (hasAdvanced) continue
      }
      if (--budget.left < 0)
        return isReady
          ? 'it lacks disk space, or keeps changing'
          : 'it waits for replication, an open transaction, a restore point or its Iceberg table'
      await sleep(this.#deps.ports.clock, retries.pauseMs, signal)
    }
    return heldReason
  }

  async #holdOf(hosted: HostedPartition): Promise<CompactionHold | undefined> {
    if (hasInternalPrefix(hosted.topicName)) return undefined
    const hold = await this.#deps.unread.holdOf(hosted)
    // The coordinators may be down for lack of the space that this compaction frees.
    return hold?.groupId === undefined && !hosted.hasSpace() ? undefined : hold
  }

  #logHold(hosted: HostedPartition, hold: CompactionHold): void {
    const { clock, telemetry } = this.#deps.ports
    const nowMs = longTermOf(clock).nowMs()
    const known = this.#held.get(hosted)
    if (known?.from === hold.from) {
      if (nowMs < known.logAtMs) return
      const { topicName: topic, partition } = hosted
      telemetry.log('warn', 'compaction-held', { topic, partition, reason: reasonOf(hold) })
    }
    this.#held.set(hosted, { from: hold.from, logAtMs: nowMs + holdLogIntervalMs })
  }

  async #compactAlone(
    due: DueCompaction,
    directory: ParentDirectory,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { hosted } = due
    const compaction = this.#compact(due, directory, signal)
    hosted.compaction = compaction
    const hasAdvanced = await compaction
    hosted.compaction = undefined
    return hasAdvanced
  }

  /** Compacts all due logs of a directory. A log that fails or makes no progress waits for the next round. */
  async #compactAll(directory: ParentDirectory, signal: AbortSignal): Promise<void> {
    const failed = new Set<HostedPartition>()
    for (let due; (due = this.#dirtiestFirst(directory, failed)).length > 0;)
      for (const { hosted } of due) {
        if (await this.#isPostponed(hosted)) return
        const hold = await this.#holdOf(hosted)
        if (signal.aborted) return
        // Plan again, because the log may have changed while earlier ones were compacted.
        const current = this.#dueOf(hosted, directory, hold)
        if (current === undefined && hold !== undefined) {
          this.#logHold(hosted, hold)
          failed.add(hosted)
        }
        if (current === undefined) continue
        if (!(await this.#compactAlone(current, directory, signal))) failed.add(hosted)
      }
  }

  #dirtiestFirst(
    directory: ParentDirectory,
    failed: ReadonlySet<HostedPartition>,
  ): readonly DueCompaction[] {
    const all: DueCompaction[] = []
    for (const hosted of this.#deps.hosted()) {
      const due = failed.has(hosted) ? undefined : this.#dueOf(hosted, directory)
      if (due !== undefined) all.push(due)
    }
    return all.sort((left, right) => right.plan.dirtyRatio - left.plan.dirtyRatio)
  }

  #dueOf(
    hosted: HostedPartition,
    directory: ParentDirectory,
    hold?: CompactionHold,
  ): DueCompaction | undefined {
    const plan = hosted.log.directory() === directory ? this.#planOf(hosted, hold) : undefined
    if (plan === undefined) return undefined
    return this.#isBlocked(hosted, plan.upTo) ? undefined : { hosted, plan }
  }

  #isBlocked(hosted: HostedPartition, upTo: number): boolean {
    return this.#corrupt.get(hosted) === upTo && hosted.log.corruptFrom() !== undefined
  }

  #planOf(hosted: HostedPartition, hold: CompactionHold | undefined): CompactionPlan | undefined {
    return this.#mayCompact(hosted)
      ? planCompaction(hosted.appendTimes.segments(), {
          ...this.#rulesOf(hosted),
          heldFrom: hold?.from,
        })
      : undefined
  }

  #mayCompact(hosted: HostedPartition): boolean {
    if (!isCompacted(hosted.config()) || hosted.isDropped() || !hosted.producers.isCurrent())
      return false
    return hosted.compaction === undefined && this.#deps.isPaused?.(hosted) !== true
  }

  #rulesOf(hosted: HostedPartition): CompactionRules {
    const config = hosted.config()
    const { log } = hosted
    const maxLagMs = config['max.compaction.lag.ms']
    const decided = hosted.lastDecidedOffset()
    return {
      cleanedTo: log.cleanedTo(),
      highWatermark: this.#deps.limitRemoval?.(hosted, decided) ?? decided,
      ageOf: this.#agesOf(hosted),
      minLagMs: config['min.compaction.lag.ms'],
      maxLagMs: maxLagMs < 0 ? Infinity : maxLagMs,
      minDirtyRatio: config['min.cleanable.dirty.ratio'],
    }
  }

  async #compact(
    { hosted, plan }: DueCompaction,
    directory: ParentDirectory,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { ports } = this.#deps
    const config = hosted.config()
    const generation = hosted.producers.generation()
    if (!(await hasDiskSpace(directory, hosted.log, config['segment.bytes']))) return false
    const ends = await hosted.committedEnds(signal)
    const replicated = await this.#deps.replicatedOffset(hosted)
    // If the producer state was invalidated meanwhile, it no longer lists the aborted transactions.
    if (ends === undefined || hosted.producers.generation() !== generation) return false
    const { topicName: topic, partition } = hosted
    const { wallMs, unconfirmedMs } = this.#deps.time.now()
    try {
      const result = await hosted.log.compact({
        from: plan.from,
        upTo: plan.upTo,
        nowMs: wallMs,
        deleteRetentionMs:
          unconfirmedMs === undefined ? config['delete.retention.ms'] : distantHorizonMs,
        keepsTombstonesFrom: this.#keepsTombstonesFrom(hosted, replicated),
        unreadFrom: this.#waitsForGroups(hosted)
          ? async () => this.#deps.unread.startOf(hosted)
          : undefined,
        segmentBytes: config['segment.bytes'],
        retentionMs: config['cleanup.policy'].includes('delete') ? config['retention.ms'] : -1,
        appendedByMs: (next) => hosted.appendTimes.appendedByMs(next),
        keysBytesMax: Math.floor(
          this.#setting('log.cleaner.dedupe.buffer.size') / this.#directoryCount,
        ),
        seed: Math.floor(ports.entropy.random() * 0x100000000),
        producerEnd: (producerId) => ends.get(producerId),
        aborted: hosted.producers.abortedIn(hosted.log.startOffset(), plan.upTo),
        compressor: ports.compressor,
        throttle: this.#throttle,
        signal,
      })
      ports.telemetry.log('info', 'log-compacted', { topic, partition, ...result })
      // Nothing is compacted while the sealed segments have no rows in the segment table. Return false in that case,
      // because an immediate retry would loop forever.
      return result.cleanedTo > plan.from
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'corrupt') this.#corrupt.set(hosted, plan.upTo)
      if (!signal.aborted)
        ports.telemetry.log('warn', 'log-not-compacted', { topic, partition, cause })
      return false
    } finally {
      hosted.compactionCount += 1
    }
  }

  /**
   * Another replica or a future log that is behind would miss a tombstone that is removed now, and resurrect the deleted
   * value when it takes over.
   */
  #keepsTombstonesFrom(hosted: HostedPartition, replicated: number): Offset | undefined {
    if (this.#deps.isMoving(hosted)) return offset(0)
    if (replicated === Infinity) return hosted.replayedTo?.()
    hosted.mayRemoveTombstonesBelow(replicated)
    return offset(Math.min(replicated, hosted.replayedTo?.() ?? Infinity))
  }

  /**
   * Whether tombstones stay until every group has read them. A topic opts out with a `delete.retention.ms` below the
   * default. A higher value asks for more safety, and the PostgreSQL source sets one without the user.
   */
  #waitsForGroups({ topicName }: HostedPartition): boolean {
    const own = this.#deps.layers().configs.get(topicResource(topicName))?.['delete.retention.ms']
    const defaultMs = settings['log.cleaner.delete.retention.ms'].default
    return !hasInternalPrefix(topicName) && Number(own ?? defaultMs) >= defaultMs
  }

  /** Returns the age function for a log's segments. */
  #agesOf({ key, log }: HostedPartition): AgeOf {
    const ages = this.#ages.getOrInsertComputed(log.directory(), () => new Ages())
    const ageOf = ages.at(this.#deps.time.now())
    return (segment, storedAtMs) => ageOf(`${key}/${segment}`, storedAtMs)
  }

  #setting(
    key:
      | 'log.cleaner.backoff.ms'
      | 'log.cleaner.dedupe.buffer.size'
      | 'log.cleaner.io.max.bytes.per.second',
  ): number {
    return dynamicSetting(this.#deps.layers(), this.#deps.nodeConfig, key)
  }
}

function reasonOf(hold: CompactionHold | undefined): string {
  return hold?.groupId === undefined
    ? 'a group coordinator is unavailable, and a Streams application may have yet to read it'
    : `the Streams application ${hold.groupId} has yet to read it from offset ${hold.from}. Run the application, or delete its group`
}

/** Whether the new segments fit on the disk beside the old ones. Recovery cannot run on a completely full disk. */
async function hasDiskSpace(
  directory: ParentDirectory,
  log: PartitionLog,
  segmentBytes: number,
): Promise<boolean> {
  const disk = await directory.space().catch((cause: unknown) => {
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
  return disk.freeBytes - Math.min(sum, largest) > disk.reserveBytes * reserveFractionMin
}
