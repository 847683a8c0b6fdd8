/**
 * The interface of the six Raft roles, like Kafka's `EpochState`. A role holds only the state that ends with it. It
 * never changes the node's role itself: it returns a transition, and `raft.ts` performs it.
 *
 *     from          to            when
 *     unattached    prospective   the election timeout expires
 *     follower      prospective   the fetch timeout expires (an observer becomes unattached)
 *     follower      unattached    the leader has resigned or refuses connections
 *     prospective   candidate     a majority grants pre-votes, and `rollback-guard.ts` agrees
 *     prospective   follower      the round fails (unattached, if there is no former leader)
 *     candidate     leader        a majority grants votes
 *     candidate     prospective   the election fails
 *     leader        resigned      check quorum fails, the leader is removed, or it is asked to resign
 *     resigned      unattached    its election timeout expires
 *     any           unattached    the node sees a higher epoch without a leader
 *     any           follower      the node learns of a new leader
 */
import { type ReplicaKey } from '../../../../protocol/core/api/quorum.ts'
import { type RaftResponse } from '../event.ts'
import { type KnownLeader } from '../quorum-state.ts'

export type RoleName =
  | 'unattached'
  | 'prospective'
  | 'candidate'
  | 'leader'
  | 'follower'
  | 'resigned'

/** The role to change to, or undefined to stay in the current one. */
export type Transition =
  | { readonly to: 'unattached'; readonly electionAtMs: number }
  | { readonly to: 'prospective' }
  | { readonly to: 'candidate'; readonly skipsEpochs?: boolean }
  | { readonly to: 'leader'; readonly grantingVoters: readonly ReplicaKey[] }
  | { readonly to: 'follower'; readonly leader: KnownLeader }
  | { readonly to: 'resigned'; readonly successors: readonly ReplicaKey[] }
  | undefined

export interface Role {
  readonly name: RoleName
  /** When the role's next timer expires, or `Infinity` if it has none. */
  readonly nextDeadlineMs: () => number
  /** Performs any work that is due. Called after every event. Returning a transition ends the role. */
  readonly poll: (nowMs: number) => Transition
  /** Handles the response to one of the role's own requests, and ignores any other. */
  readonly onResponse: (requestId: number, response: RaftResponse, nowMs: number) => Transition
  /** Handles a request that failed without a response. */
  readonly onNoResponse: (requestId: number, isRejected: boolean, nowMs: number) => Transition
  /** Whether to grant a pre-vote to an up-to-date candidate. False while the node believes that a leader is alive. */
  readonly grantsPreVote: () => boolean
}
