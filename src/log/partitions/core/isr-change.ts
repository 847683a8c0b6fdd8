/**
 * Computes the ISR that a leader should propose to the controller. These are pure functions of the follower state that
 * `leader.ts` tracks.
 */
import { type BrokerEpoch, type DirectoryId, type NodeId, type Offset } from '../../../base/id.ts'
import { canCommit, membersToReplace } from '../../../protocol/core/api/demotion.ts'
import { type ReplicaPosition } from '../../../protocol/core/api/replica-fetch.ts'

/** The leader's view of one follower in the current leader epoch. */
export interface FollowerProgress {
  /** The broker epoch of the follower's fetches. A newer epoch resets this state. */
  readonly brokerEpoch: BrokerEpoch | undefined
  /** The log end offset that the follower would have after a crash. Undefined until it fetches in this leader epoch. */
  readonly durableOffset: Offset | undefined
  /** 0 until the follower fetches in this leader epoch. */
  readonly logStartOffset: Offset
  /** The follower's own high watermark, or 0 until it fetches in this leader epoch. */
  readonly highWatermark: Offset
  /** The position that these offsets came from. */
  readonly accepted?: ReplicaPosition | undefined
  /** When the follower was last caught up with the leader's log end offset. */
  readonly caughtUpAtMs: number
  /** The time of the last fetch, and the leader's log end offset at that time. */
  readonly fetchedAtMs: number
  readonly endAtFetch: Offset
  /** The follower refuses connections, so its process has probably exited, or it has stopped confirming reads. */
  readonly isSuspect: boolean
  /** The follower's log has a corrupt range, so it serves no consumers. It can still be in sync. */
  readonly isCorrupt: boolean
}

/** A broker's state in the metadata image. */
export interface BrokerInfo {
  readonly epoch: BrokerEpoch
  /** Neither fenced nor in controlled shutdown (KIP-841). */
  readonly isActive: boolean
  /** The `severityOf` its demotion. */
  readonly severity?: number
  /** The broker's online log directories. */
  readonly directoryIds: readonly DirectoryId[]
  /** Those that still work, if the broker is demoted for a full or hung disk. */
  readonly intactDirectoryIds?: readonly DirectoryId[]
}

/** The inputs of `planIsr`. */
export interface IsrContext {
  readonly localId: NodeId
  readonly replicas: readonly NodeId[]
  /** The log directory of each replica, in the order of `replicas`. */
  readonly directories: readonly DirectoryId[]
  readonly isr: readonly NodeId[]
  readonly minIsrCount: number
  /** The replicas that a reassignment in progress leads to. */
  readonly targetReplicas: readonly NodeId[] | undefined
  readonly followers: ReadonlyMap<NodeId, FollowerProgress>
  readonly brokers: (id: NodeId) => BrokerInfo | undefined
  readonly severityOf: (id: NodeId) => number
  readonly logStartOffset: Offset
  readonly highWatermark: Offset
  readonly epochStartOffset: Offset
  readonly endOffset: Offset
  readonly nowMs: number
  readonly lagMsMax: number
}

/** The lag after which a follower counts as stuck, if its broker is demoted for a fault that can stop it. */
export const stuckMs = 2000

/** Returns the ISR to propose, or undefined if the current one should stay. */
export function planIsr(context: IsrContext): readonly NodeId[] | undefined {
  const inSync = context.isr.filter(
    (id) => id === context.localId || !mustLeave(context.followers.get(id), context),
  )
  const caughtUp = context.replicas.filter(
    (id) => !context.isr.includes(id) && id !== context.localId && mayJoin(id, context),
  )
  const completed = (kept: readonly NodeId[]): readonly NodeId[] => [
    ...kept,
    ...withoutSpareDemoted(caughtUp, kept, context),
  ]
  const moving = completed(inSync.filter((id) => !isStuck(id, context)))
  const isr = moving.length >= Math.max(2, context.minIsrCount) ? moving : completed(inSync)
  const isSame = isr.length === context.isr.length && isr.every((id) => context.isr.includes(id))
  return isSame ? undefined : isr
}

/**
 * Of two demoted followers with the same rank, only one may have its fault in this partition's directory, or be unable to
 * write at all. The leader sees which, and replaces it without waiting for the whole lag time.
 */
function isStuck(id: NodeId, context: IsrContext): boolean {
  return (
    id !== context.localId &&
    !canCommit(context.severityOf(id)) &&
    mustLeave(context.followers.get(id), { ...context, lagMsMax: stuckMs })
  )
}

/**
 * A demoted broker joins only if too few members are at least as healthy, or to complete a reassignment. The controller
 * then removes the members that it has replaced.
 */
function withoutSpareDemoted(
  caughtUp: readonly NodeId[],
  kept: readonly NodeId[],
  { severityOf, minIsrCount, targetReplicas }: IsrContext,
): readonly NodeId[] {
  if (targetReplicas?.every((id) => kept.includes(id) || caughtUp.includes(id)) === true)
    return caughtUp
  const joining: NodeId[] = []
  for (const id of caughtUp.toSorted((left, right) => severityOf(left) - severityOf(right))) {
    const severity = severityOf(id)
    const asHealthy = [...kept, ...joining].filter((each) => severityOf(each) <= severity)
    if (severity === 0 || asHealthy.length < membersToReplace(severity, minIsrCount))
      joining.push(id)
  }
  return joining
}

/** Whether an ISR member is no longer in sync. */
export function mustLeave(
  follower: FollowerProgress | undefined,
  context: Pick<IsrContext, 'highWatermark' | 'endOffset' | 'nowMs' | 'lagMsMax'>,
): boolean {
  if (follower === undefined) return false
  if (follower.isSuspect) return true
  // An ISR member once had everything below the high watermark, so its disk has lost records.
  if ((follower.durableOffset ?? Infinity) < context.highWatermark) return true
  const isCaughtUp =
    follower.durableOffset !== undefined && follower.durableOffset >= context.endOffset
  return !isCaughtUp && context.nowMs - follower.caughtUpAtMs > context.lagMsMax
}

/**
 * A replica may join once its durable offset has reached both the high watermark and the start of the leader epoch, its
 * log start offset has reached the leader's, and the controller would accept it.
 */
function mayJoin(id: NodeId, context: IsrContext): boolean {
  const follower = context.followers.get(id)
  if (follower?.durableOffset === undefined || mustLeave(follower, context)) return false
  return (
    follower.durableOffset >= context.highWatermark &&
    follower.durableOffset >= context.epochStartOffset &&
    follower.logStartOffset >= context.logStartOffset &&
    isEligible(id, follower, context)
  )
}

/**
 * The controller accepts a replica if its broker is active, its log directory is online, and the registered broker
 * epoch is the one that the leader saw in its fetches.
 */
function isEligible(id: NodeId, follower: FollowerProgress, context: IsrContext): boolean {
  const broker = context.brokers(id)
  const directoryId = context.directories[context.replicas.indexOf(id)]
  return isReplicaOnline(broker, directoryId) && broker?.epoch === follower.brokerEpoch
}

/** Whether the broker is active and the replica's log directory is online. */
export function isReplicaOnline(
  broker: BrokerInfo | undefined,
  directoryId: DirectoryId | undefined,
): boolean {
  return (
    broker?.isActive === true &&
    directoryId !== undefined &&
    broker.directoryIds.includes(directoryId)
  )
}
