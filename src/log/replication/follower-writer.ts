/**
 * Applies a leader's updates to a follower's logs. An update with records is appended in the turn in which it arrives.
 * Errors, truncations and resets are rare, and run as background tasks.
 */
import { offset, type NodeId, type Offset } from '../../base/id.ts'
import { type ReplicaFetched, type ReplicaPosition } from '../../protocol/core/api/replica-fetch.ts'
import { isCompacted } from '../../config/settings/topic-settings.ts'
import { planTruncation } from '../partitions/core/fetch-check.ts'
import { type EpochRange } from '../partitions/core/repair/range-parts.ts'
import { type Announcer } from '../partitions/announcer.ts'
import { planFollowerAppends, type PlannedAppends } from '../partitions/follower-append.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type ProducerMaintenance } from '../partitions/producer-maintenance.ts'
import { type Purgatory } from '../partitions/purgatory.ts'
import { type StorageFailureHandler } from '../partitions/storage-failure-handler.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import { type LogRepairer } from '../repair/log-repairer.ts'
import { type DivergedReplicas } from './diverged-replicas.ts'
import { type ReplicationQuotaManager } from './replication-quota-manager.ts'

export interface FollowerWriterDeps {
  readonly localId: NodeId
  readonly background: Lifecycle
  readonly storage: StorageFailureHandler
  readonly maintenance: ProducerMaintenance
  readonly purgatory: Purgatory
  readonly announcer: Announcer
  readonly throttle: ReplicationQuotaManager
  readonly diverged: DivergedReplicas
  readonly repairer: LogRepairer
}

/** The fetcher that a writer works for. */
export interface WriterOwner {
  readonly rejections: RejectionMonitor
  readonly has: (hosted: HostedPartition) => boolean
  /** Stops fetching the partition for a while. */
  readonly retryLater: (hosted: HostedPartition) => void
  /** Called after records were written, with whether the log still ends below the leader's high watermark. */
  readonly onAppended: (hosted: HostedPartition, isBehind: boolean) => void
  /** Called once for each `apply`, when the update is on disk or has failed. It may be called synchronously. */
  readonly onApplied: () => void
  readonly log: (event: string, fields: Readonly<Record<string, unknown>>) => void
}

/** One partition's part of a fetch response, and the position that it responds to. */
interface Update {
  readonly hosted: HostedPartition
  readonly fetched: ReplicaFetched
  readonly sent: ReplicaPosition
}

type ValidAppends = Extract<PlannedAppends, { readonly ok: true }>

export class FollowerWriter {
  readonly #deps: FollowerWriterDeps
  readonly #owner: WriterOwner

  constructor(deps: FollowerWriterDeps, owner: WriterOwner) {
    this.#deps = deps
    this.#owner = owner
  }

  apply(update: Update): void {
    const { hosted, fetched, sent } = update
    const { error, diverging, hole } = fetched
    if (!this.#mayApply(update)) this.#backOff(hosted)
    else if (hole !== undefined) this.#appendHole(update, hole)
    else if (error !== undefined)
      this.#finishWith(hosted, async () => this.#handleError(hosted, fetched))
    else if (fetched.mayRebuild === true && sent.mayMissTombstones === true)
      this.#finishWith(hosted, async () => this.#refetchAll(hosted, 'older-copy'))
    else if (diverging !== undefined)
      this.#finishWith(hosted, async () => this.#truncateDiverged(hosted, diverging))
    else this.#validate(update)
  }

  /**
   * Resets the log after an unclean election if it cannot be trusted, and returns true if a reset has begun or is due.
   *
   * Compaction may have removed records in favour of newer ones that this log does not have yet, and the new leader may
   * lack those. An empty log is also reset if its producer state may describe records that the election lost. No
   * position is sent meanwhile, because the leader would rely on records that are about to be deleted.
   */
  resetIfUnsafe(hosted: HostedPartition): boolean {
    const count = hosted.state.registration()?.uncleanElectionCount ?? 0
    if (hosted.uncleanElectionsChecked >= count) return false
    const isWhole = hosted.log.endOffset() >= hosted.log.supersededBy()
    if (isWhole && !hasUnverifiedProducers(hosted, this.#deps.localId)) {
      hosted.uncleanElectionsChecked = count
      return false
    }
    if (this.#deps.repairer.mayReset(hosted)) this.#reset(hosted, count)
    return true
  }

  /** False if the update would discard committed records that the leader does not have. */
  #mayApply({ hosted, fetched }: Update): boolean {
    const { diverged } = this.#deps
    const { error, diverging, logStartOffset } = fetched
    if (error?.code === 'OFFSET_OUT_OF_RANGE') return diverged.mayTruncate(hosted, logStartOffset)
    if (diverging === undefined) return true
    return diverged.mayTruncate(
      hosted,
      Math.max(logStartOffset, planTruncation(hosted.log, diverging)),
    )
  }

  #reset(hosted: HostedPartition, count: number): void {
    const restart = async (log: PartitionLog): Promise<void> => {
      await log.restartAt(log.startOffset())
      hosted.uncleanElectionsChecked = count
    }
    this.#deps.background.spawn('reset-log', async () => {
      await this.#orRetry(hosted, this.#truncate(hosted, restart))
    })
  }

  #validate(update: Update): void {
    const { hosted, fetched, sent } = update
    const { log } = hosted
    let bytes = 0
    for (const slice of fetched.records) bytes += slice.length
    this.#deps.throttle.count('follower', hosted, { followerId: this.#deps.localId, bytes })
    const planned = planFollowerAppends(fetched.records, {
      startOffset: log.startOffset(),
      endOffset: log.endOffset(),
      epochMax: sent.leaderEpoch,
      lastEpoch: log.lastEpoch(),
    })
    if (!planned.ok) {
      this.#owner.log('replica-fetch-unusable', {
        ...logFieldsOf(hosted),
        message: planned.message,
      })
      this.#backOff(hosted)
    } else if (planned.restartsAt === undefined) this.#append(update, planned)
    else this.#restartAndAppend(update, planned, planned.restartsAt)
  }

  #restartAndAppend(update: Update, planned: ValidAppends, restartsAt: Offset): void {
    const { hosted, sent } = update
    this.#deps.background.spawn('restart-log', async () => {
      const restarting = this.#truncate(hosted, async (log) => log.restartAt(restartsAt))
      const isRestarted = await this.#orRetry(hosted, restarting)
      if (isRestarted && hosted.followedEpoch() === sent.leaderEpoch) this.#append(update, planned)
      else this.#owner.onApplied()
    })
  }

  #append(update: Update, { runs, endOffset }: ValidAppends): void {
    const { hosted, fetched } = update
    const { log, state } = hosted
    if (!hosted.producers.isCurrent()) {
      this.#deps.maintenance.load(hosted)
      this.#backOff(hosted)
      return
    }
    // The leader may have compacted records away in favour of newer committed ones that this log does not have yet.
    if (fetched.highWatermark > log.endOffset() && isCompacted(hosted.config()))
      log.raiseSuperseded(fetched.highWatermark)
    const isBehind = endOffset < fetched.highWatermark
    let pendingCount = runs.length
    let firstFailure: Error | undefined
    const onDurable = (failure: Error | undefined): void => {
      firstFailure ??= failure
      pendingCount -= 1
      if (pendingCount === 0) this.#onDurable(update, isBehind, firstFailure)
    }
    for (const run of runs) hosted.appendAsFollower(run, onDurable, fetched.appendTimes)
    // This may commit records that this broker appended when it was the leader.
    if (state.updateFollowerHighWatermark(fetched.highWatermark))
      this.#deps.purgatory.checkAndComplete(hosted)
    if (runs.length === 0) this.#onDurable(update, isBehind, undefined)
  }

  #onDurable(update: Update, isBehind: boolean, failure: Error | undefined): void {
    const { hosted, fetched } = update
    const { log, state } = hosted
    const { announcer, storage, background } = this.#deps
    try {
      if (failure !== undefined) {
        storage.failed(hosted, failure)
        this.#backOff(hosted)
        return
      }
      // This replica may have become leader meanwhile, with its high watermark waiting only for this write.
      if (state.leader()?.advanceHighWatermark() === true) {
        announcer.partitionChanged(hosted)
        announcer.flush()
      }
      // The log start offset is capped at the log end offset. If the leader's start is beyond that, the leader rejects
      // the next fetch as out of range.
      const start = Math.min(fetched.logStartOffset, log.endOffset())
      if (start > log.startOffset()) this.#advanceStart(update, offset(start), isBehind)
      else {
        this.#report(update, isBehind)
        this.#owner.onApplied()
      }
    } catch (cause) {
      background.fail('follower-append', cause)
    }
  }

  #advanceStart(update: Update, start: Offset, isBehind: boolean): void {
    this.#finishWith(update.hosted, async () => {
      await update.hosted.startAt(start)
      this.#report(update, isBehind)
    })
  }

  #report({ hosted, sent }: Update, isBehind: boolean): void {
    if (this.#owner.has(hosted) && hosted.followedEpoch() === sent.leaderEpoch)
      this.#owner.onAppended(hosted, isBehind)
    else this.#announceChange(hosted)
  }

  #backOff(hosted: HostedPartition): void {
    this.#owner.retryLater(hosted)
    this.#owner.onApplied()
  }

  /** Completes an update with work that has to wait. */
  #finishWith(hosted: HostedPartition, work: () => Promise<void>): void {
    this.#deps.background.spawn('follower-update', async () => {
      await this.#orRetry(hosted, work())
      this.#owner.onApplied()
    })
  }

  /** Awaits a write. On a storage fault, reports it, backs off the partition and returns false. */
  async #orRetry(hosted: HostedPartition, writing: Promise<void>): Promise<boolean> {
    try {
      await writing
      return true
    } catch (cause) {
      this.#deps.storage.failed(hosted, cause)
      this.#owner.retryLater(hosted)
      return false
    }
  }

  async #truncateDiverged(
    hosted: HostedPartition,
    diverging: NonNullable<ReplicaFetched['diverging']>,
  ): Promise<void> {
    const end = planTruncation(hosted.log, diverging)
    // If compaction removed records in favour of newer ones that are now truncated, only the leader has the removed
    // records, so the whole log is fetched again.
    if (end < hosted.log.supersededBy()) return this.#refetchAll(hosted, 'diverged')
    this.#owner.log('log-truncated', {
      ...logFieldsOf(hosted),
      from: hosted.log.endOffset(),
      to: end,
    })
    return this.#truncate(hosted, async (log) => log.truncateTo(end))
  }

  /** Empties a compacted log, or backs off while it may have the only intact copy of a record. */
  async #refetchAll(hosted: HostedPartition, reason: 'older-copy' | 'diverged'): Promise<void> {
    const { log } = hosted
    if (!this.#deps.repairer.mayReset(hosted)) {
      this.#owner.retryLater(hosted)
      return
    }
    const range = { from: log.endOffset(), to: log.startOffset() }
    this.#owner.log('log-truncated', { ...logFieldsOf(hosted), ...range, reason })
    await this.#truncate(hosted, async () => log.restartAt(log.startOffset()))
  }

  /** Continues the log after a range that no replica can supply. Like a truncation, that reloads the producer state. */
  #appendHole({ hosted, fetched, sent }: Update, hole: EpochRange): void {
    const { log, producers } = hosted
    const end = log.endOffset()
    const isNext = end === sent.fetchOffset && hole.first <= end && end < hole.next
    if (!isNext || hole.epoch > sent.leaderEpoch || hole.epoch < (log.lastEpoch() ?? 0)) {
      this.#backOff(hosted)
      return
    }
    if (isCompacted(hosted.config())) log.raiseSuperseded(fetched.highWatermark)
    producers.save()
    const append = async (): Promise<void> => {
      // The log start offset may lie inside a batch, which a repair must be able to store.
      if (hole.first < end && log.startOffset() === end) await log.restartAt(hole.first)
      const first = log.endOffset()
      await log.appendHole({ ...hole, first })
      hosted.appendTimes.appended(first)
    }
    this.#finishWith(hosted, async () => {
      await this.#truncate(hosted, append)
      this.#deps.repairer.start(hosted)
    })
  }

  async #handleError(hosted: HostedPartition, fetched: ReplicaFetched): Promise<void> {
    this.#owner.log('replica-fetch-rejected', { ...logFieldsOf(hosted), ...fetched.error })
    // Responses omit partitions without updates, so only a new epoch ends a series of rejections.
    const subject = `${hosted.topicName}-${hosted.partition} at epoch ${hosted.followedEpoch() ?? ''}`
    if (fetched.error !== undefined) this.#owner.rejections.recordRejection(fetched.error, subject)
    if (fetched.error?.code === 'OFFSET_OUT_OF_RANGE') {
      await this.#truncate(hosted, async (log) => log.restartAt(fetched.logStartOffset))
    } else this.#owner.retryLater(hosted)
  }

  async #truncate(
    hosted: HostedPartition,
    operation: Parameters<HostedPartition['truncate']>[0],
  ): Promise<void> {
    const { failure } = await hosted.truncate(operation)
    this.#announceChange(hosted)
    if (failure !== undefined) throw failure.cause
  }

  /** Announces a completed write, so that the partition's current fetcher reports the new position. */
  #announceChange(hosted: HostedPartition): void {
    const { announcer } = this.#deps
    announcer.refresh(hosted)
    announcer.partitionChanged(hosted)
    announcer.flush()
  }
}

/**
 * Whether an empty log has producer state that may come from a diverged history. Its position has no epoch, so the
 * leader cannot validate it as it does for other logs (`fetch-check.ts`).
 */
function hasUnverifiedProducers({ log, state }: HostedPartition, localId: NodeId): boolean {
  const registration = state.registration()
  if (log.endOffset() === 0 || registration === undefined) return false
  const { isr, elr, leaderEpoch } = registration
  if (isr.includes(localId) || elr.includes(localId)) return false
  return log.endOffset() === log.startOffset() && log.producersSnapshot()?.epoch !== leaderEpoch
}

function logFieldsOf(hosted: HostedPartition): Readonly<Record<string, unknown>> {
  return { topic: hosted.topicName, partition: hosted.partition }
}
