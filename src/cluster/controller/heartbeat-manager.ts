/**
 * Tracks broker sessions during one term of the active controller, like Kafka's `BrokerHeartbeatManager`. A new
 * controller gives every unfenced broker a fresh session, because it does not know when the previous controller last
 * heard from them.
 */
import {
  type BrokerEpoch,
  type DirectoryId,
  type IncarnationId,
  type NodeId,
  type Offset,
  partitionKey,
} from '../../base/id.ts'
import {
  type BrokerHeartbeatRequest,
  type LeaderlessLog,
} from '../../protocol/core/api/broker-heartbeat.ts'
import { type LogReports } from './core/election/log-reports.ts'
import { type BrokerRegistration, type MetadataImage } from '../metadata/core/image/image.ts'
import { Notifier } from '../../runtime/notifier.ts'

/** The session of one broker registration. */
export interface BrokerSession {
  readonly epoch: BrokerEpoch
  lastContactAtMs: number
  /** How many of the broker's heartbeats the controller is holding. While there is one, the connection is alive. */
  heldCount: number
  /** When a heartbeat last arrived or was last held. */
  lastSeenAtMs: number
  /** The offset up to which the broker has applied the metadata log. */
  appliedOffset: Offset | undefined
  /** When the broker was unfenced. Undefined while it is fenced. */
  activeSinceMs: number | undefined
  /** The broker's log reports for leaderless partitions. */
  logs: Map<string, LeaderlessLog>
  /** True until a heartbeat says otherwise. */
  hasLogsInDoubt: boolean
  /** Whether another process has asked to replace this registration. */
  hasSuccessor: boolean
  /** The brokers that it has not reached, if it reports them. */
  unreached: readonly NodeId[] | undefined
  /** Its directories that are full or hang. */
  unavailable: readonly DirectoryId[]
}

const incarnationCountMax = 8

export class HeartbeatManager {
  /** Notified when a session ends, so that its held heartbeats complete. */
  readonly ended = new Notifier()
  readonly #sessionMs: number
  readonly #sessions = new Map<NodeId, BrokerSession>()
  /** The most recent registered incarnations of each broker, oldest first. */
  readonly #incarnations = new Map<NodeId, readonly IncarnationId[]>()
  /** The registration that each broker's newest process replaces, until that process sends a heartbeat. */
  readonly #replaced = new Map<
    NodeId,
    { readonly broker: BrokerRegistration; readonly successor: IncarnationId }
  >()

  constructor(options: { readonly sessionMs: number }) {
    this.#sessionMs = options.sessionMs
  }

  /** Renews a broker's session. */
  touch(
    from: { readonly id: NodeId; readonly epoch: BrokerEpoch },
    nowMs: number,
    appliedOffset?: Offset,
  ): void {
    const session = this.#sessionOf(from, nowMs)
    if (session === undefined) return
    session.lastContactAtMs = nowMs
    session.lastSeenAtMs = nowMs
    if (appliedOffset !== undefined) session.appliedOffset = appliedOffset
  }

  /** Stores a heartbeat's reports. An empty list of logs clears the earlier ones. */
  storeReports({
    brokerId,
    brokerEpoch,
    leaderless,
    unreached,
    hasLogsInDoubt,
    unavailableDirectoryIds = [],
  }: BrokerHeartbeatRequest): void {
    const session = this.#sessions.get(brokerId)
    if (session?.epoch !== brokerEpoch) return
    session.unreached = unreached?.brokerIds
    session.unavailable = unavailableDirectoryIds
    session.hasLogsInDoubt = hasLogsInDoubt === true
    this.#replaced.delete(brokerId)
    if (leaderless.logs.length === 0) session.logs = new Map()
    for (const log of leaderless.logs) session.logs.set(partitionKey(log), log)
  }

  /** See `LogReports.of`. */
  logOf(...[broker, topicPartition]: Parameters<LogReports['of']>): ReturnType<LogReports['of']> {
    const session = this.#sessions.get(broker.id)
    if (session?.epoch !== broker.epoch) return 'pending'
    return session.logs.get(partitionKey(topicPartition)) ?? 'pending'
  }

  /** See `LogReports.hasLogsInDoubt`. */
  hasLogsInDoubt({ id, epoch }: BrokerRegistration): boolean {
    const session = this.#sessions.get(id)
    return session?.epoch !== epoch || session.hasLogsInDoubt
  }

  /** Notes that a new process with the same disks asks to replace a registration. */
  noteSuccessor(broker: BrokerRegistration, successor: IncarnationId): void {
    const session = this.#sessions.get(broker.id)
    if (session?.epoch === broker.epoch) session.hasSuccessor = true
    this.#replaced.set(broker.id, { broker, successor })
  }

  /** See `SoftState.predecessorOf`. */
  predecessorOf({ id, incarnationId }: BrokerRegistration): BrokerRegistration | undefined {
    const replaced = this.#replaced.get(id)
    return replaced?.successor === incarnationId ? replaced.broker : undefined
  }

  /** See `SoftState.isRestarting`. */
  isRestarting(id: NodeId): boolean {
    const session = this.#sessions.get(id)
    return session?.hasSuccessor === true && session.appliedOffset === undefined
  }

  /** Marks a heartbeat as held until the returned function is called. */
  hold(
    from: { readonly id: NodeId; readonly epoch: BrokerEpoch },
    nowMs: number,
  ): (nowMs: number) => void {
    const session = this.#sessionOf(from, nowMs)
    if (session === undefined) return () => undefined
    session.heldCount += 1
    return (releasedAtMs) => {
      session.heldCount -= 1
      session.lastSeenAtMs = Math.max(session.lastSeenAtMs, releasedAtMs)
    }
  }

  /** Remembers the incarnation of a registration that may be about to be replaced. */
  rememberIncarnation({ id, incarnationId }: BrokerRegistration): void {
    if (this.wasRegistered(id, incarnationId)) return
    const known = this.#incarnations.get(id) ?? []
    this.#incarnations.set(id, [...known, incarnationId].slice(-incarnationCountMax))
  }

  /** True for an incarnation that was passed to `rememberIncarnation`. */
  wasRegistered(id: NodeId, incarnationId: IncarnationId): boolean {
    return this.#incarnations.get(id)?.includes(incarnationId) === true
  }

  /** Ends the session of a broker that was fenced as unresponsive or has shut down. */
  end(id: NodeId): void {
    this.#sessions.delete(id)
    this.ended.notify()
  }

  /** Syncs with the image: each unfenced broker gets a session, and each fenced broker's active time is reset. */
  observe(image: MetadataImage, nowMs: number): void {
    for (const broker of image.brokers.values()) {
      if (broker.isFenced) {
        const session = this.#sessions.get(broker.id)
        if (session !== undefined) session.activeSinceMs = undefined
      } else {
        const session = this.#sessionOf(broker, nowMs)
        if (session !== undefined) session.activeSinceMs ??= nowMs
      }
    }
  }

  /** Extends all sessions after this process has stalled, because it could not receive heartbeats during that time. */
  extendSessions(stallMs: number): void {
    for (const session of this.#sessions.values()) {
      session.lastContactAtMs += stallMs
      session.lastSeenAtMs += stallMs
    }
  }

  /** The time since the registration's last request, or 0 if it has no session. */
  msSinceContact(broker: Pick<BrokerRegistration, 'id' | 'epoch'>, nowMs: number): number {
    const session = this.#sessions.get(broker.id)
    return session?.epoch === broker.epoch ? nowMs - session.lastContactAtMs : 0
  }

  /** How long the registration has had no heartbeat in flight. 0 while one is held, or if it has no session. */
  msWithoutHeartbeat(broker: Pick<BrokerRegistration, 'id' | 'epoch'>, nowMs: number): number {
    const session = this.#sessions.get(broker.id)
    if (session?.epoch !== broker.epoch || session.heldCount > 0) return 0
    return nowMs - session.lastSeenAtMs
  }

  /** True if the broker has made contact within the session timeout. */
  isAlive(id: NodeId, nowMs: number): boolean {
    const session = this.#sessions.get(id)
    return session !== undefined && nowMs - session.lastContactAtMs < this.#sessionMs
  }

  /** The applied offset in the broker's last heartbeat. */
  appliedOffsetOf(id: NodeId): Offset | undefined {
    return this.#sessions.get(id)?.appliedOffset
  }

  /** See `SoftState.unreachedOf`. */
  unreachedOf(id: NodeId): readonly NodeId[] | undefined {
    return this.#sessions.get(id)?.unreached
  }

  /** See `ClusterView.isUnavailable`. */
  isUnavailable(id: NodeId, directoryId: DirectoryId): boolean {
    return this.#sessions.get(id)?.unavailable.includes(directoryId) === true
  }

  /** True if the broker has been unfenced for at least `forMs`. */
  isStable(id: NodeId, nowMs: number, forMs: number): boolean {
    const activeSinceMs = this.#sessions.get(id)?.activeSinceMs
    return activeSinceMs !== undefined && nowMs - activeSinceMs >= forMs
  }

  // Gets or creates a session. Returns undefined for a stale broker epoch, which belongs to an earlier incarnation.
  #sessionOf(
    broker: { readonly id: NodeId; readonly epoch: BrokerEpoch },
    nowMs: number,
  ): BrokerSession | undefined {
    const existing = this.#sessions.get(broker.id)
    if (existing?.epoch === broker.epoch) return existing
    if (existing !== undefined && existing.epoch > broker.epoch) return undefined
    const session: BrokerSession = {
      epoch: broker.epoch,
      lastContactAtMs: nowMs,
      heldCount: 0,
      lastSeenAtMs: nowMs,
      appliedOffset: undefined,
      activeSinceMs: undefined,
      logs: new Map(),
      hasLogsInDoubt: true,
      hasSuccessor: false,
      unreached: undefined,
      unavailable: [],
    }
    this.#sessions.set(broker.id, session)
    return session
  }
}
