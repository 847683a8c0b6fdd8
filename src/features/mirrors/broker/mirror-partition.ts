/**
 * The leader-side state of one mirror partition, and the updates that its leader stores in the metadata log
 * (`MirrorPartitionState`).
 */
import { type Moment } from '../../../base/ages.ts'
import { type Epoch, type Offset, offset } from '../../../base/id.ts'
import { type Halt, type MirrorPartitionState } from '../../../protocol/core/api/mirror-state.ts'
import { mirrorStateAt } from '../../../cluster/metadata/core/image/mirrors.ts'
import { type MirroredTopicRecord } from '../../../cluster/metadata/core/records/mirror.ts'
import { type MirrorLogEnd, nextOffsetOf } from '../core/history.ts'
import { MirrorProgress } from '../core/progress.ts'
import { type Leader } from '../../../log/partitions/core/leader.ts'
import { type HostedPartition } from '../../../log/partitions/hosted-partition.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { type SourcePartition } from './source-cluster.ts'

const updateTimeoutMs = 3000
/** How long a partition that cannot make progress waits before it is retried. */
const backoffMs = 500
/** How long the source may send none of the records that it has before that is reported. */
const withheldMsMax = 30_000
/** The largest forward jump of the wall clock that mirroring ignores. */
const clockJumpMsMax = 61 * 60_000

/**
 * An instance lives for one leader epoch. Everything that the next leader needs is in the partition's log and in the
 * metadata log.
 */
export class MirrorPartition {
  readonly hosted: HostedPartition
  readonly leader: Leader
  readonly leaderEpoch: Epoch
  readonly progress = new MirrorProgress()
  /** The partition's location at the source, or undefined while it is unknown. */
  source: SourcePartition | undefined
  /** The source leader epoch and the connection for which the two histories were found to match. */
  compared: { readonly sourceEpoch: number; readonly connection: string } | undefined
  /**
   * Nothing is fetched until the high watermark reaches this offset, so at most three responses are waiting for
   * replication.
   */
  requiredHighWatermark = offset(0)
  /** Whether the batches that end the mirrored data are in the log. */
  isTakenOver = false
  readonly #deps: MirrorDeps
  readonly #ledSinceMs: number
  #problem: string | undefined
  #backoffUntilMs = 0
  #backoffCount = 0
  #withheldSinceMs: number | undefined

  constructor(deps: MirrorDeps, hosted: HostedPartition, leader: Leader) {
    this.#deps = deps
    this.#ledSinceMs = deps.ports.clock.nowMs()
    this.hosted = hosted
    this.leader = leader
    this.leaderEpoch = leader.registration().leaderEpoch
  }

  stored(): MirrorPartitionState {
    return mirrorStateAt(this.#deps.metadata.current().mirrors, this.hosted)
  }

  /** Returns `stored()`, or an update of it with a newer caught-up time. */
  planUpdate(): MirrorPartitionState {
    return this.progress.planUpdate(this.stored(), this.hosted.config(), progressTime(this.#deps))
  }

  topic(): MirroredTopicRecord | undefined {
    return this.#deps.metadata.current().mirrors.topics.get(this.hosted.topicId)
  }

  isLeader(): boolean {
    return this.hosted.state.leader() === this.leader
  }

  /** Whether records from the source should still be appended. */
  isCopying(): boolean {
    return this.isLeader() && this.topic()?.phase === 'copying' && this.stored().halt === undefined
  }

  end(): MirrorLogEnd {
    const { log } = this.hosted
    return { endOffset: log.endOffset(), leaderEpoch: log.lastEpoch() ?? this.leaderEpoch }
  }

  nextOffset(): Offset {
    return nextOffsetOf(this.stored(), this.hosted.log.endOffset())
  }

  /** Returns the reason why this broker cannot append to the partition right now, if any. */
  appendBlocker(): string | undefined {
    const rejected = this.#deps.appender.checkReady(this.hosted)
    if (rejected !== undefined || this.leader.hasEnoughInSync()) return rejected?.message
    return `only ${this.leader.registration().isr.length} of its replicas here are in sync`
  }

  /** Returns a human-readable reason why mirroring is not making progress, if any. */
  problem(): string | undefined {
    const withheldMs = this.#deps.ports.clock.nowMs() - (this.#withheldSinceMs ?? Infinity)
    const withheld =
      withheldMs > withheldMsMax
        ? 'the source has more records but sends none: if they are in its tiered storage, raise remote.fetch.max.wait.ms there'
        : undefined
    return this.appendBlocker() ?? this.#problem ?? withheld
  }

  /** Like `problem`, but also covers a mirror that an operator has stopped. */
  waitReason(): string | undefined {
    const source = this.#deps.metadata.current().mirrors.sources.get(this.topic()?.sourceId ?? '')
    return source?.phase === 'stopped' ? 'the mirror is stopped' : this.problem()
  }

  /** Kafka responds without records or an error when a read from its tiered storage takes too long. */
  noteResponse(isWithheld: boolean): void {
    if (isWithheld) this.#withheldSinceMs ??= this.#deps.ports.clock.nowMs()
    else this.#withheldSinceMs = undefined
  }

  /** The time since the mirror was last caught up. A leader that has not caught up yet measures from its start. */
  lagMs(): number {
    return this.#deps.ports.clock.nowMs() - (this.progress.currentAtMs() ?? this.#ledSinceMs)
  }

  isBackingOff(): boolean {
    return this.#deps.ports.clock.nowMs() < this.#backoffUntilMs
  }

  /** Pauses the partition after a problem. Its history is compared with the source's again before it resumes. */
  backOff(problem: string): void {
    const { clock, telemetry } = this.#deps.ports
    // Every leader change causes one backoff, so only the second in a row is logged.
    if (++this.#backoffCount === 2)
      telemetry.log('warn', 'mirror-waits', { ...this.topicPartition(), reason: problem })
    this.#problem = problem
    this.#backoffUntilMs = clock.nowMs() + backoffMs
    this.compared = undefined
  }

  clearProblem(): void {
    this.#problem = undefined
    this.#backoffCount = 0
  }

  topicPartition(): { readonly topic: string; readonly partition: number } {
    return { topic: this.hosted.topicName, partition: this.hosted.partition }
  }
}

/**
 * Returns the current time for `MirrorProgress`. A wall clock that is temporarily an hour ahead must not stop
 * mirroring. A larger jump counts immediately, because the host may have been suspended while the source removed
 * tombstones.
 */
export function progressTime({ time, ports }: MirrorDeps): Moment {
  const steady = time.now()
  if (steady.unconfirmedMs !== undefined) return steady
  const wallMs = ports.clock.wallMs()
  return wallMs - steady.wallMs > clockJumpMsMax ? { nowMs: steady.nowMs, wallMs } : steady
}

/** A change to the stored metadata of a mirror partition. */
export interface MirrorUpdate {
  readonly mirror: MirrorPartition
  /** Derived from `mirror.stored()`, and still carries that version. */
  readonly copy: MirrorPartitionState
}

export function haltUpdate(mirror: MirrorPartition, halt: Halt): MirrorUpdate {
  return { mirror, copy: { ...mirror.stored(), halt } }
}

/**
 * Sends updates to the controller and waits until they are in this broker's metadata image. Only the image shows
 * whether an update was stored, so callers must read `stored()` again.
 */
export async function storeUpdates(
  deps: MirrorDeps,
  updates: readonly MirrorUpdate[],
): Promise<void> {
  if (updates.length === 0) return
  const { clock, telemetry } = deps.ports
  const partitions = updates.map(({ mirror: { hosted, leaderEpoch }, copy }) => ({
    topicId: hosted.topicId,
    partition: hosted.partition,
    leaderEpoch,
    copy: { ...copy, version: copy.version + 1 },
  }))
  const deadlineAtMs = clock.nowMs() + updateTimeoutMs
  const outcome = await deps.callController(
    'note-copies',
    { partitions, promoted: [] },
    deadlineAtMs,
  )
  const isStored = ({ mirror, copy }: MirrorUpdate): boolean =>
    mirror.stored().version > copy.version
  const isDone = (): boolean =>
    updates.every((update) => isStored(update) || !update.mirror.isLeader())
  const wait = { signal: deps.background.signal, timeout: { clock, ms: updateTimeoutMs } }
  if (outcome.ok) await deps.applied.until(isDone, wait)
  for (const update of updates) {
    const { mirror, copy } = update
    if (!isStored(update))
      mirror.backOff(outcome.ok ? 'the controller did not record the change' : outcome.message)
    else if (copy.halt !== undefined && copy.cut === undefined)
      telemetry.log('error', 'mirror-stopped', {
        ...mirror.topicPartition(),
        reason: copy.halt.message,
      })
  }
}
