/**
 * Runs whole-cluster backups on one broker. The unfenced broker with the lowest ID takes the restore points and sweeps.
 * Every broker reads the head for the age metric, so that the alert also fires when that broker is the problem. While
 * `backup.topics` is empty, nothing runs.
 */
import { isUuid } from '../../../../base/id.ts'
import { type DutyHealth, type RestorePointSummary } from '../../../../protocol/core/api/health.ts'
import { haveLeadersChanged } from '../../core/backup/cut.ts'
import { leaderlessPartitions } from '../../core/backup/partial-point.ts'
import { pointDocument } from '../../core/backup/restore-point.ts'
import { nextSequence, type PointEntry } from '../../core/backup/series.ts'
import { clusterResource, dynamicSetting } from '../../../../config/effective-config.ts'
import { clusterRestoreKey, seriesKey } from '../../core/settings/backup-settings.ts'
import { backupHealth, type PointContents, pointContentsOf } from '../../core/health.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { isLowestBroker } from '../../core/tiered/policy.ts'
import { type Metric, metric } from '../../../../ports/telemetry.ts'
import { Backoff } from '../../../../runtime/backoff.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type StoredSeries, type SeriesHead } from '../tiered/stored-series.ts'
import {
  AttemptFailure,
  type BackupDeps,
  isCorruption,
  openSeries,
  reasonOf,
  requireStore,
} from './backup-deps.ts'
import { BackupParticipant } from './backup-participant.ts'
import { sweepSeries } from './sweep-series.ts'
import { takeRestorePoint } from './take-restore-point.ts'
import { markLevel, storeMarkKey, unsetMarkCommand } from '../../core/settings/store-marks.ts'
import { briefBudgetMs } from '../tiered/bucket.ts'

const pollMsMax = 1000
/** The longest interval between reads of the head, and between failed attempts. */
const checkMsMax = 60_000
const retryMsMin = 500
/** After a leader change, the backoff is at most this many times as long as the failed attempt may have paused commits. */
const pausesPerRetry = 4
const leaderChangeRetryMsMin = 2000
/** Once every partition has a leader again, a partial restore point of this age is followed by another at once. */
const completionDelayMs = 30_000
/** A sweep lists every partition's directory, and list requests cost money. */
const sweepIntervalMsMax = 3_600_000

/** When a failed check is repeated. */
interface Retry {
  readonly backoffMs: number
  /** Replaces a longer backoff if a leader has changed since `image`, with which the check began. */
  readonly afterLeaderChangeMs: number
  readonly image: MetadataImage
}

/** A short backup interval must not flood the metadata log. */
const markIntervalMs = 60_000

export class BackupManager {
  readonly participant: BackupParticipant
  readonly #deps: BackupDeps
  readonly #backoff: Backoff
  readonly #mark: SeriesMark
  /** The wall-clock time of the newest known restore point. */
  #newestAtMs: number | undefined
  /** Whether `#newestAtMs` comes from the store. Otherwise its absence proves nothing. */
  #isHeadKnown = false
  #isNewestPartial = false
  #contents: PointContents | undefined
  #corruption: string | undefined
  /** The reason of the last failed attempt, and when the first of the consecutive ones began. */
  #failure: { readonly reason: string; readonly sinceMs: number } | undefined
  #checkedAtMs = -Infinity
  /** Undefined unless the last check failed. */
  #retry: Retry | undefined
  #sweptAtMs = -Infinity
  #isSweeping = false

  constructor(deps: BackupDeps) {
    this.#deps = deps
    this.#backoff = new Backoff({ initialMs: retryMsMin, maxMs: checkMsMax }, deps.ports.entropy)
    this.#mark = new SeriesMark(deps)
    this.participant = new BackupParticipant(deps)
  }

  /** Until a restore point is known the age is infinite, so that a restart cannot make the backup look fresh. */
  metrics(): readonly Metric[] {
    if (!this.#isEnabled()) return []
    // A fenced broker does not read the head, so its age would grow while other brokers take restore points.
    const ageMs = this.#deps.isServing() ? this.#ageMs() : undefined
    return [
      metric('sluice_backup_restore_point_age_seconds', (ageMs ?? Infinity) / 1000),
      metric('sluice_backup_interval_seconds', this.#intervalMs() / 1000),
    ]
  }

  /** Undefined while backups are off. */
  health(): DutyHealth | undefined {
    if (!this.#isEnabled()) return undefined
    const { metadata, nodeConfig, ports } = this.#deps
    return backupHealth(metadata.current(), nodeConfig, {
      ageMs: this.#ageMs() ?? (this.#isHeadKnown ? 'none' : 'unknown'),
      contents: this.#contents,
      corruption: this.#corruption,
      failure: this.#failure && {
        reason: this.#failure.reason,
        count: this.#backoff.failureCount,
        durationMs: ports.clock.nowMs() - this.#failure.sinceMs,
      },
    })
  }

  /** Only the broker that takes the restore points reads their contents. */
  newestPoint(): RestorePointSummary | undefined {
    const ageMs = this.#ageMs()
    if (!this.#isEnabled() || ageMs === undefined || this.#contents === undefined) return undefined
    const { topicCount, omittedTopics, lacksCredentials } = this.#contents
    return { ageMs, topicCount, omittedTopicCount: omittedTopics.length, lacksCredentials }
  }

  async run(signal: AbortSignal): Promise<void> {
    const { metadata, ports, isServing } = this.#deps
    while (!signal.aborted) {
      if (!this.#isEnabled()) [this.#failure, this.#retry] = [undefined, undefined]
      if (!(await metadata.published.until(() => this.#isEnabled(), { signal }))) break
      if (isServing() && this.#isCheckDue()) await this.#tryCheck()
      await sleep(ports.clock, Math.min(pollMsMax, this.#intervalMs() / 4), signal)
    }
    this.participant.close()
  }

  #isCheckDue(): boolean {
    const idleMs = this.#deps.ports.clock.nowMs() - this.#checkedAtMs
    const idleMsMax = Math.min(checkMsMax, this.#intervalMs())
    if (this.#retry === undefined)
      return idleMs >= idleMsMax || (this.#isCoordinator() && this.#isPointDue())
    const { backoffMs, afterLeaderChangeMs, image } = this.#retry
    if (idleMs >= Math.min(backoffMs, 4 * idleMsMax)) return true
    // Each of a series of failovers fails an attempt, and a long backoff would miss the calm periods between them.
    return idleMs >= afterLeaderChangeMs && haveLeadersChanged(image, this.#deps.metadata.current())
  }

  async #tryCheck(): Promise<void> {
    const { clock, telemetry } = this.#deps.ports
    const [image, startedAtMs] = [this.#deps.metadata.current(), clock.nowMs()]
    const sinceMs = this.#failure?.sinceMs ?? startedAtMs
    try {
      await this.#check()
      this.#failure = undefined
      this.#backoff.reset()
      this.#retry = undefined
    } catch (cause) {
      const reason = reasonOf(cause)
      this.#failure = { reason, sinceMs }
      const pauseMsMax = dynamicSetting(image, this.#deps.nodeConfig, 'backup.pause.max.ms')
      const pausedMs = Math.min(pauseMsMax, clock.nowMs() - startedAtMs)
      const afterLeaderChangeMs = Math.max(leaderChangeRetryMsMin, pausesPerRetry * pausedMs)
      this.#retry = { backoffMs: this.#backoff.nextMs(), afterLeaderChangeMs, image }
      const attemptCount = this.#backoff.failureCount
      // Any leader change fails an attempt, so only a repeated failure deserves attention.
      const level = attemptCount > 1 ? 'warn' : 'info'
      telemetry.log(level, 'restore-point-failed', { attemptCount, reason })
    }
    this.#checkedAtMs = clock.nowMs()
  }

  async #check(): Promise<void> {
    const { ports } = this.#deps
    if (!isUuid(this.#clusterConfig(seriesKey))) this.#noteNewest(undefined)
    const seriesId = await this.#seriesId()
    if (seriesId === undefined) return
    const series = openSeries(this.#deps, seriesId)
    const head = await this.#mark.checkedHead(series).catch((cause: unknown) => {
      if (isCorruption(cause)) this.#corruption = cause.message
      throw cause
    })
    await this.#inspect(series, head.points.at(-1))
    if (!this.#isCoordinator() || !this.#isPointDue()) return
    if (this.#clusterConfig(clusterRestoreKey) !== '')
      throw new AttemptFailure(
        `the cluster is being restored: finish the restore, or unset ${clusterRestoreKey}`,
      )
    const startedAtMs = ports.clock.nowMs()
    // A failover is over within one retry, and should not leave a partial restore point behind.
    const allowsPartial = this.#failure !== undefined || this.#isNewestPartial
    const points = await takeRestorePoint(this.#deps, series, { head, allowsPartial })
    const newest = points.at(-1)
    const durationMs = Math.round(ports.clock.nowMs() - startedAtMs)
    ports.telemetry.log('info', 'restore-point-taken', {
      seriesId,
      sequence: newest?.sequence,
      durationMs,
    })
    this.#sweepIfDue(series, points)
    await this.#mark.onTaken(series, points)
    await this.#inspect(series, newest)
  }

  /** Reads the newest restore point back. Its records are not read: `sluice backup verify` does that. */
  async #inspect(series: StoredSeries, newest: PointEntry | undefined): Promise<void> {
    if (newest === undefined || !this.#isCoordinator()) {
      this.#noteNewest(newest)
      return
    }
    this.#newestAtMs = newest.atMs
    try {
      this.#noteNewest(newest, pointContentsOf(await series.read(pointDocument, newest.name)))
    } catch (cause) {
      if (!isCorruption(cause)) throw cause
      this.#noteNewest(newest)
      this.#corruption = cause.message
    }
  }

  #noteNewest(newest: PointEntry | undefined, contents?: PointContents): void {
    this.#isHeadKnown = true
    this.#newestAtMs = newest?.atMs
    this.#isNewestPartial = newest?.isPartial === true
    this.#contents = contents
    this.#corruption = undefined
  }

  /**
   * The series has a random ID, so that an empty cluster with the same cluster ID cannot expire the restore points of
   * the cluster that it replaces. Returns undefined on other brokers until the coordinating one has set it.
   */
  async #seriesId(): Promise<string | undefined> {
    const { metadata, ports, alterCluster, background } = this.#deps
    const isSet = (): boolean => isUuid(this.#clusterConfig(seriesKey))
    if (isSet()) return this.#clusterConfig(seriesKey)
    if (!this.#isCoordinator()) return undefined
    requireStore(this.#deps)
    await alterCluster(seriesKey, ports.entropy.uuid())
    const wait = { timeout: { clock: ports.clock, ms: pollMsMax }, signal: background.signal }
    if (await metadata.published.until(isSet, wait)) return this.#clusterConfig(seriesKey)
    throw new AttemptFailure(`the controller has not set ${seriesKey}`)
  }

  #sweepIfDue(series: StoredSeries, points: readonly PointEntry[]): void {
    const { metadata, nodeConfig, ports, background } = this.#deps
    const retentionMs = dynamicSetting(metadata.current(), nodeConfig, 'backup.retention.ms')
    const idleMs = ports.clock.nowMs() - this.#sweptAtMs
    const hasExpired = points.length < nextSequence(points) - 1
    const isDue = hasExpired && idleMs >= Math.min(sweepIntervalMsMax, retentionMs / 4)
    if (!isDue || this.#isSweeping) return
    this.#isSweeping = true
    this.#sweptAtMs = ports.clock.nowMs()
    background.spawn('backup-sweep', async () => {
      await sweepSeries(requireStore(this.#deps).bucket, series, points).catch((cause: unknown) => {
        ports.telemetry.log('warn', 'backup-sweep-failed', { reason: reasonOf(cause) })
      })
      this.#isSweeping = false
    })
  }

  /** A restore point from the future, by a wrong clock, must not stop backups. */
  #isPointDue(): boolean {
    const ageMs = this.#deps.ports.clock.wallMs() - (this.#newestAtMs ?? -Infinity)
    if (Math.abs(ageMs) >= this.#intervalMs()) return true
    const mayComplete = this.#isNewestPartial && ageMs >= completionDelayMs
    return mayComplete && leaderlessPartitions(this.#deps.metadata.current()).length === 0
  }

  #ageMs(): number | undefined {
    if (this.#newestAtMs === undefined) return undefined
    return Math.max(0, Math.round(this.#deps.ports.clock.wallMs() - this.#newestAtMs))
  }

  #isEnabled(): boolean {
    return (
      dynamicSetting(this.#deps.metadata.current(), this.#deps.nodeConfig, 'backup.topics') !== ''
    )
  }

  #isCoordinator(): boolean {
    return isLowestBroker(this.#deps.metadata.current(), this.#deps.nodeConfig.nodeId)
  }

  #intervalMs(): number {
    return dynamicSetting(
      this.#deps.metadata.current(),
      this.#deps.nodeConfig,
      'backup.interval.ms',
    )
  }

  #clusterConfig(key: string): string {
    return this.#deps.metadata.current().configs.get(clusterResource)?.[key] ?? ''
  }
}

/**
 * Detects a store that has lost restore points, by the series' store mark (`features/tiered-storage/core/settings/store-marks.ts`). Continuing there
 * would report a working backup that is, for example, in the directory below an unmounted volume.
 */
class SeriesMark {
  readonly #deps: BackupDeps
  /** The last restore point that this broker took, while the mark lacks it. */
  #unmarked: { readonly key: string; readonly sequence: number } | undefined
  #markedAtMs = -Infinity

  constructor(deps: BackupDeps) {
    this.#deps = deps
  }

  /** Rejects with `AttemptFailure` if the head lacks a restore point that was taken, or with `ObjectStoreFault`. */
  async checkedHead(series: StoredSeries): Promise<SeriesHead> {
    const key = keyOf(series)
    const unmarked = this.#unmarked?.key === key ? this.#unmarked.sequence : 0
    const taken = Math.max(unmarked, markLevel(this.#deps.marks.get(key)))
    const head = await series.head(briefBudgetMs)
    if (nextSequence(head.points) > taken) return head
    await this.#mark()
    const found =
      head.points.length === 0 ? 'unmounted, emptied or a different one' : 'an older copy'
    throw new AttemptFailure(
      `${requireStore(this.#deps).bucket.url} is missing restore point ${taken}, and may be ${found}. Restore it, or continue without what it has lost: ${unsetMarkCommand(key)}`,
    )
  }

  async onTaken(series: StoredSeries, points: readonly PointEntry[]): Promise<void> {
    const { marks, ports } = this.#deps
    const key = keyOf(series)
    this.#unmarked = { key, sequence: nextSequence(points) - 1 }
    if (marks.get(key) === undefined || ports.clock.nowMs() - this.#markedAtMs >= markIntervalMs)
      await this.#mark()
  }

  async #mark(): Promise<void> {
    const { marks, ports } = this.#deps
    if (this.#unmarked === undefined) return
    this.#markedAtMs = ports.clock.nowMs()
    if (await marks.raise(this.#unmarked.key, String(this.#unmarked.sequence)))
      this.#unmarked = undefined
  }
}

function keyOf({ location }: StoredSeries): string {
  return storeMarkKey('series', location.seriesId)
}
