/**
 * Which ISR a leader should ask the controller for. Pure functions over what the leader knows of
 * each follower; `leader.ts` keeps that knowledge and remembers what it asked for.
 */
import { type BrokerEpoch, type DirectoryId, type NodeId, type Offset } from '../../base/id.ts'

/** The state of one follower in this leader epoch, as the leader knows it. */
export interface FollowerProgress {
  /** Broker epoch of the fetches that said so; a newer one starts afresh. */
  readonly brokerEpoch: BrokerEpoch | undefined
  /** The end of the follower's log after a crash; absent until a fetch in this epoch has told it. */
  readonly durableOffset: Offset | undefined
  /** Where its log starts; 0 until it said so in this epoch. */
  readonly logStartOffset: Offset
  /** When it last had all that the leader had. */
  readonly caughtUpAtMs: number
  /** When it last fetched, and what the leader's end was then. */
  readonly fetchedAtMs: number
  readonly endAtFetch: Offset
  /** Connections to the follower are refused, so its process is probably gone; or it confirms no read. */
  readonly isSuspect: boolean
  /** Bytes of its log are damaged: it can neither keep up nor lead until it was sent them again. */
  readonly isDamaged: boolean
}

/** The facts of the metadata image about a broker. */
export interface BrokerFacts {
  readonly epoch: BrokerEpoch
  /** Neither fenced nor in controlled shutdown (KIP-841). */
  readonly isActive: boolean
  /** Its directories that are online. */
  readonly directoryIds: readonly DirectoryId[]
}

/** The facts from which `planIsr` decides. */
export interface IsrSituation {
  readonly localId: NodeId
  readonly replicas: readonly NodeId[]
  /** Directory of each replica, same order. */
  readonly directories: readonly DirectoryId[]
  readonly isr: readonly NodeId[]
  readonly followers: ReadonlyMap<NodeId, FollowerProgress>
  readonly brokers: (id: NodeId) => BrokerFacts | undefined
  readonly logStartOffset: Offset
  readonly highWatermark: Offset
  readonly epochStartOffset: Offset
  readonly endOffset: Offset
  readonly nowMs: number
  readonly lagMsMax: number
}

/** The ISR to ask for, or undefined when the present one is right. */
export function planIsr(situation: IsrSituation): readonly NodeId[] | undefined {
  const kept = situation.isr.filter(
    (id) => id === situation.localId || !mustLeave(situation.followers.get(id), situation),
  )
  const joining = situation.replicas.filter(
    (id) => !situation.isr.includes(id) && id !== situation.localId && mayJoin(id, situation),
  )
  if (kept.length === situation.isr.length && joining.length === 0) return undefined
  return [...kept, ...joining]
}

function mustLeave(follower: FollowerProgress | undefined, situation: IsrSituation): boolean {
  if (follower === undefined) return false
  if (follower.isSuspect || follower.isDamaged) return true
  // A member of the ISR had everything below the high watermark once: its disk has lost records.
  if ((follower.durableOffset ?? Infinity) < situation.highWatermark) return true
  const hasAll =
    follower.durableOffset !== undefined && follower.durableOffset >= situation.endOffset
  return !hasAll && situation.nowMs - follower.caughtUpAtMs > situation.lagMsMax
}

/**
 * A replica may join when its durable end reaches the high watermark and the start of the leader's epoch,
 * when it has deleted all that the leader has, and when the controller will take it.
 */
function mayJoin(id: NodeId, situation: IsrSituation): boolean {
  const follower = situation.followers.get(id)
  if (follower?.durableOffset === undefined || mustLeave(follower, situation)) return false
  return (
    follower.durableOffset >= situation.highWatermark &&
    follower.durableOffset >= situation.epochStartOffset &&
    follower.logStartOffset >= situation.logStartOffset &&
    isEligible(id, follower, situation)
  )
}

/**
 * The controller takes an active broker, under the broker epoch whose fetches the leader saw, if the
 * directory of the replica is online there.
 */
function isEligible(id: NodeId, follower: FollowerProgress, situation: IsrSituation): boolean {
  const broker = situation.brokers(id)
  const directoryId = situation.directories[situation.replicas.indexOf(id)]
  return serves(broker, directoryId) && broker?.epoch === follower.brokerEpoch
}

/** Whether a broker is active, and the directory of its replica online. */
export function serves(
  broker: BrokerFacts | undefined,
  directoryId: DirectoryId | undefined,
): boolean {
  return (
    broker?.isActive === true &&
    directoryId !== undefined &&
    broker.directoryIds.includes(directoryId)
  )
}
