/**
 * Runs whole-cluster backups on one broker. The unfenced broker with the lowest ID takes the restore points and sweeps.
 * Every broker reads the head for the age metric, so that the alert also fires when that broker is the problem. While
 * `backup.topics` is empty, nothing runs.
 */
import { isUuid } from '../../base/id.ts'
import { type PointEntry } from '../../core/backup/series.ts'
import { clusterResource, dynamicSetting } from '../../core/config/effective-config.ts'
import {
  backupLevel,
  clusterRestoreKey,
  seriesKey,
} from '../../core/config/settings/backup-settings.ts'
import { requireLevel } from '../../core/metadata/features.ts'
import { isLowestBroker } from '../../core/tiered/policy.ts'
import { type Metric, metric } from '../ports/telemetry.ts'
import { Backoff } from '../runtime/backoff.ts'
import { sleep } from '../runtime/sleep.ts'
import { type StoredSeries } from '../tiered/stored-series.ts'
import {
  AttemptFailure,
  type BackupDeps,
  openSeries,
  reasonOf,
  requireStore,
} from './backup-deps.ts'
import { BackupParticipant } from './backup-participant.ts'
import { sweepSeries } from './sweep-series.ts'
import { takeRestorePoint } from './take-restore-point.ts'

const pollMsMax = 1000
/** The longest interval between reads of the head, and between failed attempts. */
const checkMsMax = 60_000
const retryMsMin = 500
/** A sweep lists every partition's directory, and list requests cost money. */
const sweepIntervalMsMax = 3_600_000

export class BackupManager {
  readonly participant: BackupParticipant
  readonly #deps: BackupDeps
  readonly #backoff: Backoff
  /** The wall-clock time of the newest known restore point. */
  #newestAtMs: number | undefined
  /** When this broker found backups enabled (monotonic clock). */
  #enabledAtMs: number | undefined
  #checkedAtMs = -Infinity
  /** The delay before the next check. Undefined unless the last one failed. */
  #retryMs: number | undefined
  #sweptAtMs = -Infinity
  #isSweeping = false

  constructor(deps: BackupDeps) {
    this.#deps = deps
    this.#backoff = new Backoff({ initialMs: retryMsMin, maxMs: checkMsMax }, deps.ports.entropy)
    this.participant = new BackupParticipant(deps)
  }

  /** Until a restore point is known, the age is the time since this broker found backups enabled. */
  metrics(): readonly Metric[] {
    const { clock } = this.#deps.ports
    if (this.#enabledAtMs === undefined) return []
    const ageMs =
      this.#newestAtMs === undefined
        ? clock.nowMs() - this.#enabledAtMs
        : clock.wallMs() - this.#newestAtMs
    return [
      metric('sluice_backup_restore_point_age_seconds', Math.max(0, Math.round(ageMs)) / 1000),
      metric('sluice_backup_interval_seconds', this.#intervalMs() / 1000),
    ]
  }

  async run(signal: AbortSignal): Promise<void> {
    const { metadata, viewer, ports, isServing } = this.#deps
    const isEnabled = (): boolean =>
      dynamicSetting(metadata.current(), viewer, 'backup.topics') !== ''
    while (!signal.aborted) {
      if (!isEnabled()) this.#enabledAtMs = undefined
      if (!(await metadata.published.until(isEnabled, { signal }))) break
      this.#enabledAtMs ??= ports.clock.nowMs()
      if (isServing() && this.#isCheckDue()) await this.#tryCheck()
      await sleep(ports.clock, Math.min(pollMsMax, this.#intervalMs() / 4), signal)
    }
    this.participant.close()
  }

  #isCheckDue(): boolean {
    const idleMs = this.#deps.ports.clock.nowMs() - this.#checkedAtMs
    const idleMsMax = Math.min(checkMsMax, this.#intervalMs())
    if (this.#retryMs !== undefined) return idleMs >= Math.min(this.#retryMs, 4 * idleMsMax)
    return idleMs >= idleMsMax || (this.#isCoordinator() && this.#isPointDue())
  }

  async #tryCheck(): Promise<void> {
    const { clock, telemetry } = this.#deps.ports
    try {
      await this.#check()
      this.#backoff.reset()
      this.#retryMs = undefined
    } catch (cause) {
      const reason = reasonOf(cause)
      this.#retryMs = this.#backoff.nextMs()
      const attemptCount = this.#backoff.failureCount
      // Any leader change fails an attempt, so only a repeated failure deserves attention.
      const level = attemptCount > 1 ? 'warn' : 'info'
      telemetry.log(level, 'restore-point-failed', { attemptCount, reason })
    }
    this.#checkedAtMs = clock.nowMs()
  }

  async #check(): Promise<void> {
    const { ports } = this.#deps
    const seriesId = await this.#seriesId()
    if (seriesId === undefined) return
    const series = openSeries(this.#deps, seriesId)
    const head = await series.head()
    this.#newestAtMs = head.points.at(-1)?.atMs
    if (!this.#isCoordinator() || !this.#isPointDue()) return
    if (this.#clusterConfig(clusterRestoreKey) !== '')
      throw new AttemptFailure(
        `the cluster is being restored: finish the restore, or unset ${clusterRestoreKey}`,
      )
    const startedAtMs = ports.clock.nowMs()
    const points = await takeRestorePoint(this.#deps, series, head)
    const [oldest, newest] = [points[0], points.at(-1)]
    this.#newestAtMs = newest?.atMs
    const durationMs = Math.round(ports.clock.nowMs() - startedAtMs)
    ports.telemetry.log('info', 'restore-point-taken', {
      seriesId,
      sequence: newest?.sequence,
      durationMs,
    })
    if (oldest !== undefined) this.#sweepIfDue(series, oldest)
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
    const rejection = requireLevel(metadata.current(), backupLevel, 'backup.topics')
    if (rejection !== undefined) throw new AttemptFailure(rejection.message)
    await alterCluster(seriesKey, ports.entropy.uuid())
    const wait = { timeout: { clock: ports.clock, ms: pollMsMax }, signal: background.signal }
    if (await metadata.published.until(isSet, wait)) return this.#clusterConfig(seriesKey)
    throw new AttemptFailure(`the controller has not set ${seriesKey}`)
  }

  #sweepIfDue(series: StoredSeries, oldest: PointEntry): void {
    const { metadata, viewer, ports, background } = this.#deps
    const retentionMs = dynamicSetting(metadata.current(), viewer, 'backup.retention.ms')
    const idleMs = ports.clock.nowMs() - this.#sweptAtMs
    const isDue = oldest.sequence > 1 && idleMs >= Math.min(sweepIntervalMsMax, retentionMs / 4)
    if (!isDue || this.#isSweeping) return
    this.#isSweeping = true
    this.#sweptAtMs = ports.clock.nowMs()
    background.spawn('backup-sweep', async () => {
      await sweepSeries(requireStore(this.#deps).bucket, series, oldest).catch((cause: unknown) => {
        ports.telemetry.log('warn', 'backup-sweep-failed', { reason: reasonOf(cause) })
      })
      this.#isSweeping = false
    })
  }

  /** A restore point from the future, by a wrong clock, must not stop backups. */
  #isPointDue(): boolean {
    const ageMs = this.#deps.ports.clock.wallMs() - (this.#newestAtMs ?? -Infinity)
    return Math.abs(ageMs) >= this.#intervalMs()
  }

  #isCoordinator(): boolean {
    return isLowestBroker(this.#deps.metadata.current(), this.#deps.viewer.nodeId)
  }

  #intervalMs(): number {
    return dynamicSetting(this.#deps.metadata.current(), this.#deps.viewer, 'backup.interval.ms')
  }

  #clusterConfig(key: string): string {
    return this.#deps.metadata.current().configs.get(clusterResource)?.[key] ?? ''
  }
}
