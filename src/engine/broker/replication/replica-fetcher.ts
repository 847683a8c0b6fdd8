/**
 * Replicates a set of partitions from one leader, like Kafka's ReplicaFetcherThread. One fetch is in flight, and the
 * next is sent after the response has been written, so each request reports what is really on disk. Adding a partition
 * makes the leader complete the delayed fetch early. An outside change to a log cancels that fetch.
 */
import { type BrokerEpoch, offset, type NodeId, type Offset } from '../../../base/id.ts'
import {
  type ReplicaFetched,
  type ReplicaFetchRequest,
  type ReplicaPosition,
} from '../../../core/api/replica-fetch.ts'
import { type Hello } from '../../../core/api/hello.ts'
import { isCompacted } from '../../../core/config/settings/topic-settings.ts'
import { planTruncation } from '../../../core/replica/fetch-check.ts'
import { FollowerSession } from '../../../core/replica/fetch-session.ts'
import { PartitionMap } from '../../../core/replica/partition-map.ts'
import { StorageFault, TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Channel } from '../../ports/transport.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { onAbort } from '../../runtime/on-abort.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { type TimerWheel } from '../../runtime/timer-wheel.ts'
import { type PartitionLog } from '../../storage/partition-log.ts'
import { planFollowerAppends } from '../../partitions/follower-append.ts'
import { type Announcer } from '../../partitions/announcer.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type ProducerMaintenance } from '../../partitions/producer-maintenance.ts'
import { type Purgatory } from '../../partitions/purgatory.ts'
import { type StorageFailureHandler } from '../../partitions/storage-failure-handler.ts'
import { type ReplicationQuotaManager } from './replication-quota-manager.ts'
import { type Peers } from '../peers.ts'
import { type RegistrationState } from '../registration-state.ts'

/** The dependencies that all fetchers of a broker share. */
export interface ReplicaFetcherDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry' | 'transport'>
  readonly localId: NodeId
  readonly registrationState: RegistrationState
  readonly hello: () => Hello
  readonly wheel: TimerWheel
  readonly background: Lifecycle
  readonly waitMsMax: number
  readonly bytesMax: number
  readonly peers: Peers
  readonly storage: StorageFailureHandler
  readonly maintenance: ProducerMaintenance
  readonly purgatory: Purgatory
  readonly announcer: Announcer
  readonly throttle: ReplicationQuotaManager
}

/** Identifies one of the fetchers for a leader. */
export interface FetcherId {
  readonly leaderId: NodeId
  /** `synced` and `written` fetch caught-up replicas. The logs of `synced` fsync before each acknowledgement. */
  readonly kind: 'synced' | 'catching-up' | 'written'
}

/** A channel is valid for one endpoint of the leader and one registration of this broker. */
interface OpenChannel {
  readonly host: string
  readonly port: number
  readonly brokerEpoch: BrokerEpoch | undefined
  readonly channel: Channel
}

/** The fetch session ID of each kind of fetcher. */
const sessionIds = { synced: 1, 'catching-up': 2, written: 3 } as const

/** The fetch timeout exceeds the leader's maximum wait by this much. */
const responseGraceMs = 5000
const retryMs = 200

export class ReplicaFetcher {
  readonly #deps: ReplicaFetcherDeps
  readonly #id: FetcherId
  readonly #session = new FollowerSession()
  readonly #partitions = new PartitionMap<HostedPartition>()
  readonly #sent = new PartitionMap<ReplicaPosition>()
  readonly #changed = new Notifier()
  readonly #rejections: RejectionMonitor
  readonly #switchFetcher: (hosted: HostedPartition) => void
  /** Cancels the fetch in flight. It is replaced only after an abort, because creating one is expensive. */
  #cancel = new AbortController()
  #isFetching = false
  /** Makes the leader complete the fetch in flight. Undefined if there is none or this was already requested. */
  #wakeLeader: (() => void) | undefined
  #open: OpenChannel | undefined

  /**
   * `switchFetcher` is called for a partition that has caught up or fallen behind, and so belongs to another fetcher.
   */
  constructor(
    deps: ReplicaFetcherDeps,
    id: FetcherId,
    switchFetcher: (hosted: HostedPartition) => void,
  ) {
    this.#deps = deps
    this.#id = id
    this.#rejections = new RejectionMonitor(deps.ports, 'replica-fetch')
    this.#switchFetcher = switchFetcher
  }

  /**
   * Compares by identity, because a replica that was removed and added again is a new object, while work on the old one
   * may still be in flight.
   */
  has(hosted: HostedPartition): boolean {
    return this.#partitions.get(hosted) === hosted
  }

  /** Starts fetching a partition in its current leader epoch. */
  add(hosted: HostedPartition): void {
    const isSent = this.#sent.get(hosted)?.leaderEpoch === hosted.followedEpoch()
    if (this.has(hosted) && isSent && !hosted.onlyConfirms()) return
    this.#partitions.set(hosted, hosted)
    // Ignore this partition in the response that is in flight.
    this.#sent.delete(hosted)
    this.#session.add(hosted)
    this.#wakeLeader?.()
    this.#changed.notify()
  }

  /** Sends the leader a new position immediately, after an outside change to the log or its directory. */
  refresh(hosted: HostedPartition): void {
    if (!this.has(hosted)) return
    if (!hosted.isWritable()) this.#sent.delete(hosted)
    if (hosted.isWritable() || hosted.onlyConfirms()) this.#session.add(hosted)
    else this.#session.remove(hosted)
    this.#interrupt()
  }

  remove(hosted: HostedPartition): void {
    if (!this.has(hosted)) return
    this.#partitions.delete(hosted)
    this.#sent.delete(hosted)
    this.#session.remove(hosted)
  }

  /** Skips the reconnect backoff, because the leader's endpoint or broker epoch may have changed. */
  brokerChanged(): void {
    this.#changed.notify()
  }

  /** Fetches until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, entropy } = this.#deps.ports
    const backoff = new Backoff({ initialMs: 25, maxMs: 500 }, entropy)
    onAbort(signal, () => {
      this.#interrupt()
    })
    while (!signal.aborted) {
      if (this.#partitions.size === 0) {
        await this.#changed.wait({ signal })
        // The leader may have restarted and lost the session while this fetcher was idle.
        this.#session.restart()
        continue
      }
      if (!this.#canFetch()) {
        await this.#changed.wait({ signal, timeout: { clock, ms: retryMs } })
        continue
      }
      const result = await this.#fetchOnce()
      if (result === 'well') {
        backoff.reset()
        continue
      }
      this.#session.restart()
      if (result === 'interrupted') continue
      await this.#changed.wait({ signal, timeout: { clock, ms: backoff.nextMs() } })
    }
    await this.#open?.channel.close()
  }

  #canFetch(): boolean {
    return (
      this.#deps.registrationState.brokerEpoch() !== undefined &&
      this.#deps.peers.endpoint(this.#id.leaderId) !== undefined
    )
  }

  #interrupt(): void {
    // Pass a reason, because the default one allocates an exception with a stack trace on each call.
    if (this.#isFetching) this.#cancel.abort('interrupted')
    this.#changed.notify()
  }

  async #fetchOnce(): Promise<'well' | 'badly' | 'interrupted'> {
    const channel = this.#channel()
    const request = this.#plan()
    if (channel === undefined || request === undefined) return 'badly'
    if (this.#cancel.signal.aborted) this.#cancel = new AbortController()
    this.#isFetching = true
    this.#wakeLeader = () => {
      this.#wakeLeader = undefined
      const empty = { ...request, ...this.#session.planEmpty(), waitMsMax: 0, bytesMax: 0 }
      this.#deps.background.spawn('end-fetch', async () => this.#endFetch(channel, empty))
    }
    try {
      const timeoutMs = this.#deps.waitMsMax + responseGraceMs
      const outcome = await channel.request('replica-fetch', request, {
        timeoutMs,
        signal: this.#cancel.signal,
      })
      this.#isFetching = false
      this.#wakeLeader = undefined
      if (!outcome.ok) {
        this.#log('replica-fetch-refused', { code: outcome.code, message: outcome.message })
        this.#rejections.recordRejection(outcome, this.#id.leaderId)
        return 'badly'
      }
      this.#rejections.recordSuccess(this.#id.leaderId)
      await this.#apply(outcome.value.partitions)
      return 'well'
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      if (cause.code === 'cancelled') return 'interrupted'
      this.#log('replica-fetch-failed', { code: cause.code, message: cause.message })
      return 'badly'
    } finally {
      this.#isFetching = false
      this.#wakeLeader = undefined
    }
  }

  /**
   * Completes the delayed fetch by sending an empty request, since a newer request of a session completes the older
   * one. Cancelling the fetch instead would restart the session, so every new topic would cost a full fetch.
   */
  async #endFetch(channel: Channel, empty: ReplicaFetchRequest): Promise<void> {
    try {
      const options = { timeoutMs: responseGraceMs, signal: this.#deps.background.signal }
      if ((await channel.request('replica-fetch', empty, options)).ok) return
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
    }
    this.#interrupt()
  }

  #channel(): Channel | undefined {
    const endpoint = this.#deps.peers.endpoint(this.#id.leaderId)
    if (endpoint === undefined) return undefined
    const { host, port } = endpoint
    const brokerEpoch = this.#deps.registrationState.brokerEpoch()
    const open = this.#open
    if (open?.host === host && open.port === port && open.brokerEpoch === brokerEpoch)
      return open.channel
    const previous = open?.channel
    const hello = this.#deps.hello()
    const channel = this.#deps.ports.transport.connect({ ...endpoint, hello, role: 'broker' })
    this.#open = { host, port, brokerEpoch, channel }
    this.#session.restart()
    if (previous !== undefined)
      this.#deps.background.spawn('close-stream', async () => previous.close())
    return channel
  }

  #plan(): ReplicaFetchRequest | undefined {
    const brokerEpoch = this.#deps.registrationState.brokerEpoch()
    if (brokerEpoch === undefined) return undefined
    const planned = this.#session.plan((id) => {
      const hosted = this.#partitions.get(id)
      const position = hosted?.position()
      if (position?.isFull === true) return position
      if (hosted === undefined || position === undefined || this.#resetIfUnsafe(hosted))
        return undefined
      this.#sent.set(hosted, position)
      return position
    })
    return {
      replicaId: this.#deps.localId,
      brokerEpoch,
      sessionId: sessionIds[this.#id.kind],
      waitMsMax: this.#session.hasMore() ? 0 : this.#deps.waitMsMax,
      bytesMax: this.#deps.bytesMax,
      copyAfterMs: this.#deps.throttle.fetchAfterMs(),
      ...planned,
    }
  }

  async #apply(partitions: readonly ReplicaFetched[]): Promise<void> {
    const writes: Promise<void>[] = []
    for (const fetched of partitions) {
      const hosted = this.#partitions.get(fetched)
      if (hosted === undefined) continue
      this.#session.touch(hosted)
      // Back off, because a leader of an older release would resend the same update immediately.
      if (hosted.onlyConfirms()) this.#retryLater(hosted)
      const sent = this.#sent.get(hosted)
      // Ignore the response if the leader epoch has changed since the request.
      if (sent === undefined || hosted.followedEpoch() !== sent.leaderEpoch) continue
      writes.push(this.#orRetry(hosted, this.#applyOne(hosted, fetched, sent)))
    }
    await allOf(writes)
  }

  async #applyOne(
    hosted: HostedPartition,
    fetched: ReplicaFetched,
    sent: ReplicaPosition,
  ): Promise<void> {
    const corruptFrom = fetched.mayRebuild === true ? hosted.log.corruptFrom() : undefined
    if (fetched.error !== undefined) await this.#handleError(hosted, fetched)
    else if (corruptFrom !== undefined) await this.#rebuild(hosted, corruptFrom)
    else if (fetched.diverging !== undefined) {
      const end = planTruncation(hosted.log, fetched.diverging)
      // If compaction removed records in favour of newer ones that are now truncated, only the leader has the removed
      // records, so the whole log is fetched again.
      const isWhole = end >= hosted.log.supersededBy()
      this.#log('log-truncated', {
        ...logFieldsOf(hosted),
        isWhole,
        from: hosted.log.endOffset(),
        to: end,
      })
      await this.#truncate(hosted, async (log) =>
        isWhole ? log.truncateTo(end) : log.restartAt(log.startOffset()),
      )
    } else await this.#append(hosted, fetched, sent)
  }

  /** Announces a completed write, so that the partition's current fetcher reports the new position. */
  #announceChange(hosted: HostedPartition): void {
    const { announcer } = this.#deps
    announcer.refresh(hosted)
    announcer.partitionChanged(hosted)
    announcer.flush()
  }

  /** Awaits a write. On a storage fault, reports it and backs off the partition. */
  async #orRetry(hosted: HostedPartition, writing: Promise<void>): Promise<void> {
    try {
      await writing
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      this.#deps.storage.failed(hosted, cause)
      this.#retryLater(hosted)
    }
  }

  async #append(
    hosted: HostedPartition,
    fetched: ReplicaFetched,
    sent: ReplicaPosition,
  ): Promise<void> {
    const { log, state } = hosted
    const bytes = fetched.records.reduce((sum, slice) => sum + slice.length, 0)
    this.#deps.throttle.count('follower', hosted, { followerId: this.#deps.localId, bytes })
    const planned = planFollowerAppends(fetched.records, {
      startOffset: log.startOffset(),
      endOffset: log.endOffset(),
      epochMax: sent.leaderEpoch,
      lastEpoch: log.lastEpoch(),
    })
    if (!planned.ok) {
      this.#log('replica-fetch-unusable', { ...logFieldsOf(hosted), message: planned.message })
      this.#retryLater(hosted)
      return
    }
    if (planned.restartsAt !== undefined) {
      const { restartsAt } = planned
      await this.#truncate(hosted, async (target) => target.restartAt(restartsAt))
      if (hosted.followedEpoch() !== sent.leaderEpoch) return
    }
    if (!hosted.producers.isCurrent()) {
      this.#deps.maintenance.load(hosted)
      this.#retryLater(hosted)
      return
    }
    // The leader may have compacted records away in favour of newer committed ones that this log does not have yet.
    if (isCompacted(hosted.config()) && fetched.highWatermark > log.endOffset())
      log.raiseSuperseded(fetched.highWatermark)
    const appends = planned.runs.map(async (run) => await hosted.appendAsFollower(run))
    // This may commit records that this broker appended when it was the leader.
    if (state.updateFollowerHighWatermark(fetched.highWatermark))
      this.#deps.purgatory.checkAndComplete(hosted)
    const isBehind = planned.endOffset < fetched.highWatermark
    await allOf(appends)
    // This replica may have become leader meanwhile, with its high watermark waiting only for this write.
    if (state.leader()?.advanceHighWatermark() === true) {
      this.#deps.announcer.partitionChanged(hosted)
      this.#deps.announcer.flush()
    }
    // The log start offset is capped at the log end offset. If the leader's start is beyond that, the leader rejects
    // the next fetch as out of range.
    const start = Math.min(fetched.logStartOffset, log.endOffset())
    if (start > log.startOffset()) await hosted.startAt(offset(start))
    if (!this.has(hosted) || hosted.followedEpoch() !== sent.leaderEpoch) {
      this.#announceChange(hosted)
    } else if (isBehind !== (this.#id.kind === 'catching-up')) this.#switchFetcher(hosted)
  }

  /**
   * Resets the log after an unclean election if it cannot be trusted, and returns true if a reset has begun.
   *
   * Compaction may have removed records in favour of newer ones that this log does not have yet, and the new leader may
   * lack those. An empty log is also reset if its producer state may describe records that the election lost. No
   * position is sent meanwhile, because the leader would rely on records that are about to be deleted.
   */
  #resetIfUnsafe(hosted: HostedPartition): boolean {
    const count = hosted.state.registration()?.uncleanElectionCount ?? 0
    if (hosted.uncleanElectionsChecked >= count) return false
    const isWhole = hosted.log.endOffset() >= hosted.log.supersededBy()
    if (isWhole && !hasUnverifiedProducers(hosted, this.#deps.localId)) {
      hosted.uncleanElectionsChecked = count
      return false
    }
    const restart = async (log: PartitionLog): Promise<void> => {
      await log.restartAt(log.startOffset())
      hosted.uncleanElectionsChecked = count
    }
    this.#deps.background.spawn('reset-log', async () =>
      this.#orRetry(hosted, this.#truncate(hosted, restart)),
    )
    return true
  }

  /** Truncates a log before its corrupt range, so that the records are fetched again. */
  async #rebuild(hosted: HostedPartition, from: Offset): Promise<void> {
    this.#log('damaged-log-cut', { ...logFieldsOf(hosted), from: hosted.log.endOffset(), to: from })
    // Reset a compacted log, because the leader may have removed tombstones for records that would remain here.
    const isWhole = isCompacted(hosted.config()) || hosted.log.supersededBy() > from
    await this.#truncate(hosted, async (log) =>
      isWhole ? log.restartAt(log.startOffset()) : truncateBefore(log, from),
    )
  }

  async #handleError(hosted: HostedPartition, fetched: ReplicaFetched): Promise<void> {
    this.#log('replica-fetch-refused', { ...logFieldsOf(hosted), ...fetched.error })
    // Responses omit partitions without updates, so only a new epoch ends a series of rejections.
    const subject = `${hosted.topicName}-${hosted.partition} at epoch ${hosted.followedEpoch() ?? ''}`
    if (fetched.error !== undefined) this.#rejections.recordRejection(fetched.error, subject)
    if (fetched.error?.code === 'OFFSET_OUT_OF_RANGE') {
      await this.#truncate(hosted, async (log) => log.restartAt(fetched.logStartOffset))
    } else this.#retryLater(hosted)
  }

  async #truncate(
    hosted: HostedPartition,
    operation: Parameters<HostedPartition['truncate']>[0],
  ): Promise<void> {
    const { failure } = await hosted.truncate(operation)
    this.#announceChange(hosted)
    if (failure !== undefined) throw failure.cause
  }

  /** Backs off the partition. A leader change ends the backoff. */
  #retryLater(hosted: HostedPartition): void {
    if (!this.has(hosted)) return
    this.#session.remove(hosted)
    this.#sent.delete(hosted)
    this.#deps.wheel.at(this.#deps.ports.clock.nowMs() + retryMs, () => {
      if (this.has(hosted)) this.add(hosted)
    })
  }

  #log(event: string, fields: Readonly<Record<string, unknown>>): void {
    this.#deps.ports.telemetry.log('debug', event, { ...this.#id, ...fields })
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

/** Truncates a log to `from`, or resets it if the corruption prevents locating that offset. */
async function truncateBefore(log: PartitionLog, from: Offset): Promise<void> {
  try {
    await log.truncateTo(from)
  } catch (cause) {
    if (!(cause instanceof StorageFault) || cause.code !== 'corrupt') throw cause
    await log.restartAt(log.startOffset())
  }
}

/** Like `Promise.all`, but cheaper for the usual single promise. */
function allOf(promises: readonly Promise<unknown>[]): Promise<unknown> | undefined {
  return promises.length > 1 ? Promise.all(promises) : promises[0]
}

function logFieldsOf(hosted: HostedPartition): Readonly<Record<string, unknown>> {
  return { topic: hosted.topicName, partition: hosted.partition }
}
