/**
 * Repairs the corrupt ranges of this broker's replicas in the background. Each round asks every other replica, and is
 * repeated until nothing is corrupt. Its outcome tells readers and followers whether to wait.
 */
import { type Epoch, type NodeId, type Offset, offset } from '../../base/id.ts'
import { type CorruptReplica } from '../../cluster/health/core/duty-report.ts'
import { type EpochRange, type OffsetRange } from '../partitions/core/repair/range-parts.ts'
import { type Announcer } from '../partitions/announcer.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Repairs } from '../partitions/storage-failure-handler.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Semaphore, SemaphoreFullError } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ParentDirectory } from '../storage/partition-log.ts'
import { type PeerConnections } from '../broker/peer-connections.ts'
import { type Peers } from '../broker/peers.ts'
import { readTimeoutMs, type SendRead, sendToStore, SourceUnavailable } from './range-source.ts'
import {
  type AttemptDeps,
  discard,
  leaderHasEveryRecord,
  RepairAttempt,
  salvage,
} from './repair-attempt.ts'

export interface LogRepairerDeps {
  readonly ports: Pick<Ports, 'clock' | 'compressor' | 'entropy' | 'telemetry'>
  readonly localId: NodeId
  readonly background: Lifecycle
  readonly peers: Peers
  readonly peerConnections: PeerConnections
  readonly announcer: Announcer
  readonly resign: (hosted: HostedPartition) => void
  readonly loadProducers: (hosted: HostedPartition) => void
}

/** `exhausted`: the source has nothing of what is still corrupt. `unwritable`: the local directory takes no writes. */
type AttemptOutcome = 'exhausted' | 'unwritable' | SourceUnavailable['reason']

type Source = NodeId | 'store'

interface Round {
  readonly leaderEpoch: Epoch | undefined
  /** The corrupt ranges that the round has looked for. */
  ranges: readonly OffsetRange[]
  /** The sources that may still have some of them. */
  readonly pending: ReadonlyMap<Source, AttemptOutcome>
}

interface Repair {
  readonly wake: Notifier
  lastRound: Round | undefined
}

/** A lost range is still retried, because a read error may end and a replica may be added. */
const retryMs = { initialMs: 100, pendingMax: 2000, lost: 30_000 } as const
/** For each directory, so that a hung disk delays no other. */
const concurrencyMax = 2
const recentCountMax = 64

export class LogRepairer implements Repairs {
  readonly #deps: LogRepairerDeps
  readonly #repairs = new Map<HostedPartition, Repair>()
  readonly #permits = new WeakMap<ParentDirectory, Semaphore>()
  /** The leader epoch in which a follower's leader is being verified, or has been. */
  readonly #verifications = new WeakMap<
    HostedPartition,
    { readonly epoch: Epoch; isDone: boolean }
  >()
  /** The latest repairs of each replica. */
  readonly #recent = new WeakMap<HostedPartition, readonly OffsetRange[]>()
  /** A broker that did not respond is skipped for as long as that took, and is then asked last. */
  readonly #skippedUntilMs = new Map<NodeId, number>()
  #repairedCount = 0

  constructor(deps: LogRepairerDeps) {
    this.#deps = deps
  }

  start(hosted: HostedPartition): void {
    if (hosted.log.corruptFrom() === undefined || hosted.isDropped()) return
    const known = this.#repairs.get(hosted)
    if (known !== undefined) {
      if (this.#currentRound(hosted) === undefined) known.wake.notify()
      return
    }
    const { background } = this.#deps
    if (background.isClosing) return
    const repair: Repair = { wake: new Notifier(), lastRound: undefined }
    this.#repairs.set(hosted, repair)
    background.spawn('repair-log', async (signal) => this.#run(hosted, repair, signal))
  }

  isExpected(hosted: HostedPartition): boolean {
    this.start(hosted)
    const pending = this.#currentRound(hosted)?.pending
    const isr = hosted.state.registration()?.isr ?? []
    return pending === undefined || isr.some((id) => pending.has(id) && id !== this.#deps.localId)
  }

  isLost(hosted: HostedPartition): boolean {
    return hosted.log.corruptFrom() !== undefined && this.#currentRound(hosted)?.pending.size === 0
  }

  /** Whether a replica is known to have nothing of the corrupt ranges. */
  isExhausted(hosted: HostedPartition, id: NodeId): boolean {
    return this.#currentRound(hosted)?.pending.has(id) === false
  }

  /** Returns the corrupt range at a follower's fetch offset, once the follower is to continue without its records. */
  holeFor(hosted: HostedPartition, followerId: NodeId, at: Offset): EpochRange | undefined {
    const { log, state } = hosted
    const range = log.corruptRanges().find(({ first, next }) => first <= at && at < next)
    const epoch = log.epochs().epochAt(at)
    if (range === undefined || epoch === undefined || this.isExpected(hosted)) return undefined
    // The reassignment would complete, and delete what may be the only copy.
    const { addingReplicas = [], removingReplicas = [] } = state.registration() ?? {}
    const mayHaveIt = (id: NodeId): boolean =>
      this.#deps.peers.info(id) !== undefined && !this.isExhausted(hosted, id)
    if (addingReplicas.includes(followerId) && removingReplicas.some(mayHaveIt)) return undefined
    const end = log.epochs().endOffsetFor(epoch, log.endOffset())?.endOffset ?? range.next
    return { first: range.first, next: offset(Math.min(range.next, end)), epoch }
  }

  /**
   * Whether a follower may discard its log now. Otherwise its leader is verified in the background, and the fetcher is
   * refreshed once that has succeeded.
   */
  mayReset(hosted: HostedPartition): boolean {
    const following = hosted.state.following()
    if (following === undefined) return false
    if (hosted.log.endOffset() === hosted.log.startOffset()) return true
    const known = this.#verifications.get(hosted)
    if (known?.epoch === following.leaderEpoch)
      return known.isDone && this.#verifications.delete(hosted)
    const verification = { epoch: following.leaderEpoch, isDone: false }
    this.#verifications.set(hosted, verification)
    const { background, ports, announcer } = this.#deps
    background.spawn('verify-leader', async (signal) => {
      const backoff = this.#newBackoff()
      const send = this.#sendTo(following.leaderId, signal)
      const verify = async (): Promise<boolean> => leaderHasEveryRecord(hosted, send)
      while (!signal.aborted && !hosted.isDropped()) {
        if (hosted.state.following()?.leaderEpoch !== verification.epoch) return
        const outcome = await this.#withPermit(hosted, async () => attempt(hosted, verify))
        verification.isDone = outcome === 'exhausted' || outcome === 'unsupported'
        if (verification.isDone) break
        await sleep(ports.clock, backoff.nextMs(), signal)
      }
      if (!signal.aborted) announcer.refresh(hosted)
    })
    return false
  }

  /**
   * Deletes the corrupt ranges of a leader's compacted log at an operator's request, unless a replica may still supply
   * them. A replica that is down does not count once a reassignment removes it. Followers copy the gap as a repair.
   */
  async deleteLost(hosted: HostedPartition): Promise<'deleted' | 'awaited' | 'marker' | 'failed'> {
    const { ports, peers, announcer, loadProducers } = this.#deps
    const { log, topicName: topic, partition } = hosted
    if (log.corruptFrom() === undefined) return 'deleted'
    this.start(hosted)
    const round = this.#currentRound(hosted)
    const removing = hosted.state.registration()?.removingReplicas ?? []
    const isAbandoned = (source: Source): boolean =>
      removing.some((id) => id === source && peers.info(id)?.isActive !== true)
    if (round === undefined || !round.pending.keys().every(isAbandoned)) return 'awaited'
    const onRepaired = ({ first: from, next: to }: OffsetRange): void => {
      ports.telemetry.log('info', 'records-deleted', { topic, partition, from, to })
    }
    const deps = { clock: ports.clock, compressor: ports.compressor, hosted, onRepaired }
    try {
      return (await discard(deps, round.ranges)) ? 'deleted' : 'marker'
    } catch (cause) {
      if (cause instanceof SourceUnavailable || cause instanceof SemaphoreFullError) return 'failed'
      if (cause instanceof StorageFault) return 'failed'
      throw cause
    } finally {
      this.#repairs.get(hosted)?.wake.notify()
      loadProducers(hosted)
      announcer.partitionChanged(hosted)
      announcer.flush()
    }
  }

  /** The replicas with corrupt ranges, for the health report. */
  list(): readonly CorruptReplica[] {
    return [...this.#repairs.keys()].flatMap((hosted) => {
      const { topicName, partition, log } = hosted
      const ranges = log.corruptRanges()
      if (hosted.isDropped() || ranges.length === 0) return []
      return [{ topicName, partition, ranges, isLost: this.isLost(hosted) }]
    })
  }

  /** The ranges that this process has repaired. */
  repairedCount(): number {
    return this.#repairedCount
  }

  metrics(): readonly Metric[] {
    const corruptCount = this.list().reduce((sum, { ranges }) => sum + ranges.length, 0)
    return [
      metric('sluice_log_corrupt_ranges', corruptCount),
      metric('sluice_log_repaired_ranges_total', this.#repairedCount),
    ]
  }

  async #run(hosted: HostedPartition, repair: Repair, signal: AbortSignal): Promise<void> {
    const { ports, announcer, loadProducers } = this.#deps
    const { log, topicName: topic, partition } = hosted
    const backoff = this.#newBackoff()
    announcer.refresh(hosted)
    const isOver = (): boolean => signal.aborted || hosted.isDropped()
    while (!isOver() && log.corruptFrom() !== undefined) {
      const wasLost = this.isLost(hosted)
      repair.lastRound = await this.#withPermit(hosted, async () => this.#round(hosted, signal))
      if (isOver()) break
      loadProducers(hosted)
      announcer.partitionChanged(hosted)
      announcer.flush()
      if (log.corruptFrom() === undefined) break
      this.#resignIfOthersCanServe(hosted)
      const isLost = this.isLost(hosted)
      if (isLost && !wasLost)
        ports.telemetry.log('error', 'range-lost', { topic, partition, ...log.corruptRanges()[0] })
      if (this.#currentRound(hosted) === undefined)
        await sleep(ports.clock, retryMs.initialMs, signal)
      else {
        const ms = isLost ? retryMs.lost : backoff.nextMs()
        await repair.wake.wait({ signal, timeout: { clock: ports.clock, ms } })
      }
    }
    this.#repairs.delete(hosted)
    if (!signal.aborted) announcer.refresh(hosted)
  }

  /** ISR members come first, because their logs are complete enough to compare a compacted log with. */
  async #round(hosted: HostedPartition, signal: AbortSignal): Promise<Round> {
    const { ports, localId, peers } = this.#deps
    const { replicas = [], isr = [], leaderEpoch } = hosted.state.registration() ?? {}
    const ranges = hosted.log.corruptRanges()
    const pending = new Map<Source, AttemptOutcome>()
    const tryFrom = async (source: Source, send: SendRead | undefined): Promise<void> => {
      if (hosted.log.corruptFrom() === undefined) return
      const deps = this.#attemptDeps(hosted, source)
      const run = async (): Promise<boolean> => {
        if (source === localId) await salvage(deps)
        return source === localId || (send !== undefined && new RepairAttempt(deps, send).run())
      }
      const outcome = await attempt(hosted, run)
      if (outcome !== 'exhausted') pending.set(source, outcome)
    }
    const others = [...new Set([...isr, ...replicas])].filter((id) => id !== localId)
    const silent = others.filter((id) => this.#skippedUntilMs.has(id))
    const tryPeer = async (id: NodeId): Promise<void> =>
      tryFrom(id, peers.info(id)?.isActive === true ? this.#sendTo(id, signal) : undefined)
    for (const id of others) if (!silent.includes(id)) await tryPeer(id)
    const remote = hosted.state.leader() === undefined ? undefined : hosted.remote()
    if (remote !== undefined) await tryFrom('store', sendToStore(remote, ports.clock, signal))
    await tryFrom(localId, undefined)
    for (const id of silent) await tryPeer(id)
    // An old image may lack replicas.
    if (!hosted.hasUpToDateImage) pending.set(localId, 'later')
    return { leaderEpoch, ranges, pending }
  }

  #attemptDeps(hosted: HostedPartition, source: Source): AttemptDeps {
    const { clock, compressor, telemetry } = this.#deps.ports
    const { topicName: topic, partition } = hosted
    const onRepaired = ({ first, next }: OffsetRange): void => {
      this.#repairedCount += 1
      telemetry.log('info', 'range-repaired', { topic, partition, first, next, source })
      const recent = this.#recent.get(hosted) ?? []
      this.#recent.set(hosted, [...recent, { first, next }].slice(-recentCountMax))
      // A disk that cannot return the replacement either would keep consumers waiting indefinitely.
      const isRepeated = recent.some((range) => range.first < next && first < range.next)
      const isr = hosted.state.leader()?.registration().isr ?? []
      if (isRepeated && isr.some((id) => id === source && id !== this.#deps.localId))
        this.#deps.resign(hosted)
    }
    // A follower waits for its leader. A leader can no longer send the tombstones, so waiting would only lose the range.
    const pending = [...(this.#currentRound(hosted)?.pending.values() ?? ['later'])]
    const isLastResort =
      hosted.state.leader() !== undefined &&
      pending.length > 0 &&
      pending.every((outcome) => outcome === 'behind')
    return { clock, compressor, hosted, onRepaired, isLastResort }
  }

  /** Only for a member that has responded. One that has not may be down, and could not lead. */
  #resignIfOthersCanServe(hosted: HostedPartition): void {
    const pending = this.#currentRound(hosted)?.pending
    const canServe = (id: NodeId): boolean =>
      id !== this.#deps.localId &&
      (pending?.get(id) === 'unsupported' || pending?.get(id) === 'unwritable')
    if (hosted.state.leader()?.registration().isr.some(canServe) === true) this.#deps.resign(hosted)
  }

  /** The last round, if it has looked for all that is corrupt now, in the current leader epoch. */
  #currentRound(hosted: HostedPartition): Round | undefined {
    const round = this.#repairs.get(hosted)?.lastRound
    if (round === undefined || round.leaderEpoch !== hosted.state.registration()?.leaderEpoch)
      return undefined
    const ranges = hosted.log.corruptRanges()
    if (ranges === round.ranges) return round
    const wasSought = ({ first, next }: OffsetRange): boolean =>
      round.ranges.some((sought) => sought.first <= first && next <= sought.next)
    if (!ranges.every(wasSought)) return undefined
    round.ranges = ranges
    return round
  }

  async #withPermit<T>({ log }: HostedPartition, work: () => Promise<T>): Promise<T> {
    // The queue has at most two entries for each replica.
    const permits = this.#permits.getOrInsertComputed(
      log.directory(),
      () => new Semaphore({ concurrencyMax, queueCountMax: Infinity }),
    )
    return permits.run(work)
  }

  #sendTo(id: NodeId, signal: AbortSignal): SendRead {
    const { peerConnections, ports } = this.#deps
    return async (request) => {
      const sentAtMs = ports.clock.nowMs()
      if (sentAtMs < (this.#skippedUntilMs.get(id) ?? 0)) return undefined
      const options = { timeoutMs: readTimeoutMs, signal }
      const outcome = await peerConnections.request(id, { api: 'read-range', request }, options)
      if (outcome === undefined) this.#skippedUntilMs.set(id, 2 * ports.clock.nowMs() - sentAtMs)
      else this.#skippedUntilMs.delete(id)
      return outcome
    }
  }

  #newBackoff(): Backoff {
    const { initialMs, pendingMax: maxMs } = retryMs
    return new Backoff({ initialMs, maxMs }, this.#deps.ports.entropy)
  }
}

async function attempt(
  hosted: HostedPartition,
  work: () => Promise<boolean>,
): Promise<AttemptOutcome> {
  try {
    return (await work()) ? 'exhausted' : 'later'
  } catch (cause) {
    if (cause instanceof SourceUnavailable) return cause.reason
    if (cause instanceof SemaphoreFullError) return 'later'
    if (!(cause instanceof StorageFault)) throw cause
    return hosted.isWritable() ? 'later' : 'unwritable'
  }
}
