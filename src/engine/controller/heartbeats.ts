/**
 * Knows when each broker was last heard of, in one term of the active controller. A new controller grants
 * every broker in service a fresh session, because it cannot know what the one before it heard.
 */
import { type BrokerEpoch, type IncarnationId, type NodeId, type Offset } from '../../base/id.ts'
import { type BrokerHeartbeatRequest, type LeaderlessLog } from '../../core/api/broker-heartbeat.ts'
import { type LogReports } from '../../core/controller/election/log-reports.ts'
import { type BrokerRegistration, type MetadataImage } from '../../core/metadata/image/image.ts'
import { Bell } from '../runtime/bell.ts'

/** The contact with one registration of a broker. */
export interface BrokerSession {
  readonly epoch: BrokerEpoch
  heardAtMs: number
  /** How many of its heartbeats the controller holds now: while there is one, the connection lives. */
  heldCount: number
  /** When a heartbeat of it was last held, or last arrived. */
  presentAtMs: number
  /** The offset up to which it had applied the metadata log. */
  appliedOffset: Offset | undefined
  /** When it came into service, if it is. */
  activeSinceMs: number | undefined
  /** Its reports on partitions without a leader. */
  logs: Map<string, LeaderlessLog> | 'unsupported'
}

const processCountMax = 8

export class Heartbeats {
  /** Rings when a session ends, so that held heartbeats of it are answered. */
  readonly ended = new Bell()
  readonly #sessionMs: number
  readonly #sessions = new Map<NodeId, BrokerSession>()
  /** The last processes of each broker that were seen registered, oldest first. */
  readonly #processes = new Map<NodeId, readonly IncarnationId[]>()

  constructor(options: { readonly sessionMs: number }) {
    this.#sessionMs = options.sessionMs
  }

  /** Notes that a broker was heard of. */
  hear(
    from: { readonly id: NodeId; readonly epoch: BrokerEpoch },
    nowMs: number,
    appliedOffset?: Offset,
  ): void {
    const session = this.#sessionOf(from, nowMs)
    if (session === undefined) return
    session.heardAtMs = nowMs
    session.presentAtMs = nowMs
    if (appliedOffset !== undefined) session.appliedOffset = appliedOffset
  }

  /** Keeps the log reports of a heartbeat. One without any says that the earlier ones are obsolete. */
  noteLogs({ brokerId, brokerEpoch, leaderless }: BrokerHeartbeatRequest): void {
    const session = this.#sessions.get(brokerId)
    if (session?.epoch !== brokerEpoch) return
    if (leaderless === undefined) {
      session.logs = 'unsupported'
      return
    }
    if (session.logs === 'unsupported' || leaderless.logs.length === 0) session.logs = new Map()
    for (const log of leaderless.logs) session.logs.set(`${log.topicId}/${log.partition}`, log)
  }

  /** See `LogReports.of`. */
  logOf(...[broker, place]: Parameters<LogReports['of']>): ReturnType<LogReports['of']> {
    const session = this.#sessions.get(broker.id)
    if (session?.epoch !== broker.epoch) return 'pending'
    if (session.logs === 'unsupported') return session.logs
    return session.logs.get(`${place.topicId}/${place.partition}`) ?? 'pending'
  }

  /** Notes that a heartbeat of the broker is held until the returned function is called. */
  hold(
    from: { readonly id: NodeId; readonly epoch: BrokerEpoch },
    nowMs: number,
  ): (nowMs: number) => void {
    const session = this.#sessionOf(from, nowMs)
    if (session === undefined) return () => undefined
    session.heldCount += 1
    return (releasedAtMs) => {
      session.heldCount -= 1
      session.presentAtMs = Math.max(session.presentAtMs, releasedAtMs)
    }
  }

  /** Notes the process of a registration that another one may be about to replace. */
  remember({ id, incarnationId }: BrokerRegistration): void {
    if (this.wasRegistered(id, incarnationId)) return
    const known = this.#processes.get(id) ?? []
    this.#processes.set(id, [...known, incarnationId].slice(-processCountMax))
  }

  /** True for a process that `remember` has noted. */
  wasRegistered(id: NodeId, incarnationId: IncarnationId): boolean {
    return this.#processes.get(id)?.includes(incarnationId) === true
  }

  /** Ends a session: the broker was fenced for silence or has left. */
  end(id: NodeId): void {
    this.#sessions.delete(id)
    this.ended.ring()
  }

  /** Follows the image: each broker in service gets a session, and one out of service begins anew to settle. */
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

  /** Called after this process stood still: no broker could be heard meanwhile, so none was silent. */
  forgive(stallMs: number): void {
    for (const session of this.#sessions.values()) {
      session.heardAtMs += stallMs
      session.presentAtMs += stallMs
    }
  }

  /** How long the registration has been silent; 0 without a session. */
  silenceMs(broker: Pick<BrokerRegistration, 'id' | 'epoch'>, nowMs: number): number {
    const session = this.#sessions.get(broker.id)
    return session?.epoch === broker.epoch ? nowMs - session.heardAtMs : 0
  }

  /** How long the registration has had no heartbeat under way here; 0 while one is held, and without a session. */
  absenceMs(broker: Pick<BrokerRegistration, 'id' | 'epoch'>, nowMs: number): number {
    const session = this.#sessions.get(broker.id)
    if (session?.epoch !== broker.epoch || session.heldCount > 0) return 0
    return nowMs - session.presentAtMs
  }

  /** True when the broker was heard of within the session time. */
  isAlive(id: NodeId, nowMs: number): boolean {
    const session = this.#sessions.get(id)
    return session !== undefined && nowMs - session.heardAtMs < this.#sessionMs
  }

  /** The applied offset in the broker's last heartbeat. */
  appliedOffsetOf(id: NodeId): Offset | undefined {
    return this.#sessions.get(id)?.appliedOffset
  }

  /** True when the broker has been in service for `forMs`. */
  isSettled(id: NodeId, nowMs: number, forMs: number): boolean {
    const activeSinceMs = this.#sessions.get(id)?.activeSinceMs
    return activeSinceMs !== undefined && nowMs - activeSinceMs >= forMs
  }

  // A newer epoch is another process: requests of the older one no longer count.
  #sessionOf(
    broker: { readonly id: NodeId; readonly epoch: BrokerEpoch },
    nowMs: number,
  ): BrokerSession | undefined {
    const present = this.#sessions.get(broker.id)
    if (present?.epoch === broker.epoch) return present
    if (present !== undefined && present.epoch > broker.epoch) return undefined
    const session: BrokerSession = {
      epoch: broker.epoch,
      heardAtMs: nowMs,
      heldCount: 0,
      presentAtMs: nowMs,
      appliedOffset: undefined,
      activeSinceMs: undefined,
      logs: new Map(),
    }
    this.#sessions.set(broker.id, session)
    return session
  }
}
