/**
 * Validates a voter change and computes the next voter set (KIP-853). Consecutive sets differ by one voter, so their
 * majorities always overlap. The leader calls this only while no other change is pending.
 *
 * A voter set takes effect as soon as it is appended, so a set whose majority is unavailable would halt the quorum
 * permanently. A change is therefore rejected unless a majority of the next set is currently caught up with the leader.
 */
import { reject, type Outcome, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import { type ReplicaKey } from '../../../protocol/core/api/quorum.ts'
import { type VoterAddress } from '../../../protocol/core/record/control-record.ts'
import { type VoterChange } from './event.ts'
import { isSameReplica, VoterSet } from './voter-set.ts'

/** A replica of the metadata log as the leader sees it. */
export interface ReplicaView {
  readonly key: ReplicaKey
  /** The replica's controller endpoint. Absent if the node does not have the controller role. */
  readonly endpoint?: Endpoint
  /** True if the replica is fetching and recently had the whole log. */
  readonly isCaughtUp: boolean
  /** Absent for the leader itself. */
  readonly fetches?: FetchTimes
}

/** When a replica has fetched from this leader. */
interface FetchTimes {
  readonly firstAtMs: number
  readonly lastAtMs: number
  /** A running node would have fetched again by now. `isCaughtUp` tolerates a much longer pause. */
  readonly isOverdue: boolean
}

export interface QuorumView {
  readonly voters: VoterSet
  /** Includes the leader. */
  readonly replicas: readonly ReplicaView[]
}

/** Returns the next voter set, or a rejection. */
export function planVoterChange(change: VoterChange, quorum: QuorumView): Outcome<VoterSet> {
  const next = change.api === 'add-voter' ? planAdd(change, quorum) : planRemove(change, quorum)
  if (!next.ok) return next
  const { voters } = next.value
  const unavailable = voters.filter(
    (voter) => !quorum.replicas.some((one) => one.isCaughtUp && isSameReplica(one.key, voter)),
  )
  if (voters.length - unavailable.length >= next.value.majorityCount()) return next
  const ids = formatIds(unavailable.map(({ nodeId }) => nodeId))
  return reject(
    'OPERATION_NOT_ATTEMPTED',
    `The quorum would lose its majority: of the resulting ${voters.length} voters, ${ids} would be missing, down or lagging. Start or remove those nodes first.`,
  )
}

type VoterChangeOf<A extends VoterChange['api']> = Extract<VoterChange, { readonly api: A }>

function planAdd(
  change: VoterChangeOf<'add-voter'>,
  { voters, replicas }: QuorumView,
): Outcome<VoterSet> {
  const { nodeId } = change
  const observers = replicas.filter(
    ({ key }) => key.nodeId === nodeId && matchesDirectory(change, key) && !voters.has(key),
  )
  const replaced = observers.filter((one) => observers.some((other) => startedAfter(other, one)))
  const current = observers.filter((one) => !replaced.includes(one))
  const alive = current.filter(({ isCaughtUp }) => isCaughtUp)
  const [chosen = current[0]] = alive
  const existing = voters.ofNode(nodeId)
  if (existing !== undefined) return rejectSecondVote(existing, chosen)
  if (chosen === undefined) {
    const which =
      change.directoryId === undefined ? '' : ` with the directory ${change.directoryId}`
    return reject(
      'OPERATION_NOT_ATTEMPTED',
      `No node ${nodeId}${which} is replicating the metadata log. Start it first. To list the replicas, run: sluice quorum replication`,
    )
  }
  const maybeRunning = replaced.find(({ fetches }) => fetches?.isOverdue === false)
  if (maybeRunning !== undefined) {
    return reject(
      'OPERATION_NOT_ATTEMPTED',
      `Node ${nodeId} may still be running with its former directory ${maybeRunning.key.directoryId}. Retry shortly.`,
    )
  }
  if (alive.length > 1) {
    const ids = alive.map(({ key }) => key.directoryId).join(' and ')
    return reject(
      'INVALID_REQUEST',
      `Several nodes have ID ${nodeId}. Specify the directory ID: ${ids}.`,
    )
  }
  const { key, endpoint } = chosen
  if (endpoint === undefined) {
    return reject(
      'INVALID_REQUEST',
      `Node ${nodeId} is not a controller. Add controller to its process.roles, and configure a controller listener.`,
    )
  }
  if (!chosen.isCaughtUp || chosen.fetches?.isOverdue === true) {
    return reject(
      'OPERATION_NOT_ATTEMPTED',
      `Node ${nodeId} has not caught up with the metadata log, or is down. To see its lag, run: sluice quorum replication`,
    )
  }
  return { ok: true, value: new VoterSet([...voters.voters, { ...key, endpoints: [endpoint] }]) }
}

/** Whether `later` first fetched after the last fetch of `earlier`, as after a disk replacement. Two running nodes overlap. */
function startedAfter({ fetches: later }: ReplicaView, { fetches: earlier }: ReplicaView): boolean {
  return later !== undefined && earlier !== undefined && later.firstAtMs > earlier.lastAtMs
}

/** A node has at most one vote, because its node ID could not distinguish two of its directories. */
function rejectSecondVote(existing: VoterAddress, chosen: ReplicaView | undefined): Rejection {
  const { nodeId, directoryId } = existing
  if (chosen === undefined) return reject('INVALID_REQUEST', `Node ${nodeId} is already a voter.`)
  return reject(
    'INVALID_REQUEST',
    `Node ${nodeId} is still a voter with its former directory ${directoryId}. Remove that voter first: sluice quorum remove-voter ${nodeId}`,
  )
}

function planRemove(
  change: VoterChangeOf<'remove-voter'>,
  { voters }: QuorumView,
): Outcome<VoterSet> {
  const { nodeId } = change
  const existing = voters.ofNode(nodeId)
  const ids = formatIds(voters.voters.map((voter) => voter.nodeId))
  if (existing === undefined) {
    return reject('INVALID_REQUEST', `Node ${nodeId} is not a voter; the voters are ${ids}.`)
  }
  if (!matchesDirectory(change, existing)) {
    return reject(
      'INVALID_REQUEST',
      `The voter ${nodeId} has the directory ${existing.directoryId}, not ${change.directoryId}.`,
    )
  }
  if (voters.voters.length === 1) {
    return reject(
      'INVALID_REQUEST',
      `Node ${nodeId} is the only voter: add another one first, or the cluster would have no controller.`,
    )
  }
  return { ok: true, value: new VoterSet(voters.others(existing)) }
}

function matchesDirectory(change: VoterChange, key: ReplicaKey): boolean {
  return change.directoryId === undefined || change.directoryId === key.directoryId
}

/** Formats IDs as `1, 2 and 3`. */
function formatIds(ids: readonly number[]): string {
  const last = ids.at(-1)
  return ids.length < 2 ? String(last) : `${ids.slice(0, -1).join(', ')} and ${last}`
}
