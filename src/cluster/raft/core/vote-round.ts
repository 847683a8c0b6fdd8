/**
 * Sends the Vote requests of one election round and tallies the responses, like Kafka's `EpochElection`. Pre-votes and
 * votes differ only in a flag.
 */
import { type VoteResponse, type ReplicaKey } from '../../../protocol/core/api/quorum.ts'
import { type VoterAddress } from '../../../protocol/core/record/control-record.ts'
import { type QuorumState } from './quorum-state.ts'
import { type Grant, type WonRound } from './rollback-guard.ts'

interface VoterState {
  readonly voter: VoterAddress
  vote: 'none' | 'granted' | 'refused'
  requestId: number | undefined
  retryAtMs: number
  response?: VoteResponse
}

/** The node always votes for itself, but that vote counts only if it is a voter. */
export class VoteRound {
  readonly #state: QuorumState
  readonly #isPreVote: boolean
  readonly #voterStates: readonly VoterState[]

  constructor(state: QuorumState, isPreVote: boolean) {
    this.#state = state
    this.#isPreVote = isPreVote
    this.#voterStates = state
      .voters()
      .others(state.local)
      .map((voter) => ({
        voter,
        vote: 'none',
        requestId: undefined,
        retryAtMs: voter.endpoints.length > 0 ? -Infinity : Infinity,
      }))
  }

  /** The round is won with a majority of grants, and lost once a majority is no longer possible. */
  outcome(): 'won' | 'lost' | undefined {
    const majority = this.#state.voters().majorityCount()
    const count = (vote: VoterState['vote']): number =>
      this.#voterStates.filter((voterState) => voterState.vote === vote).length
    const own = this.#state.isVoter() ? 1 : 0
    if (own + count('granted') >= majority) return 'won'
    return own + this.#voterStates.length - count('refused') < majority ? 'lost' : undefined
  }

  /** The voters that granted their vote, including this node. */
  grantingVoters(): readonly ReplicaKey[] {
    const granted = this.#voterStates.filter((voterState) => voterState.vote === 'granted')
    return [
      this.#state.local,
      ...granted.map(({ voter }) => ({ nodeId: voter.nodeId, directoryId: voter.directoryId })),
    ]
  }

  /** Describes a round that is won. */
  summary(): WonRound {
    const state = this.#state
    const withVote = (vote: VoterState['vote']): readonly VoterState[] =>
      this.#voterStates.filter((one) => one.vote === vote)
    const grants = withVote('granted').map(({ voter, response }): Grant => ({
      directoryId: voter.directoryId,
      unverifiedGeneration: response?.unverifiedGeneration,
    }))
    if (state.guard !== undefined && state.isVoter()) grants.push(state.guard.grant())
    // A voter that has lost entries or its whole disk has nothing to wait for. One whose disk is full may return.
    const refusals = withVote('refused')
      .map(({ response }) => response)
      .filter((one) => one?.abstains !== true && one?.error !== 'INCONSISTENT_VOTER_SET')
    return {
      grants,
      majorityCount: state.voters().majorityCount(),
      voterCount: state.voters().voters.length,
      awaitedCount: refusals.length + withVote('none').length,
      log: { epoch: state.lastEpoch(), endOffset: state.logEnd() },
    }
  }

  /** When the next retry is due. */
  nextDeadlineMs(): number {
    return this.#voterStates
      .filter((voterState) => voterState.vote === 'none' && voterState.requestId === undefined)
      .reduce((least, voterState) => Math.min(least, voterState.retryAtMs), Infinity)
  }

  /** Sends a request to each voter that has not responded, has no request in flight, and is not in backoff. */
  sendRequests(nowMs: number): void {
    for (const voterState of this.#voterStates) {
      const endpoint = voterState.voter.endpoints[0]
      const isDue = voterState.requestId === undefined && voterState.retryAtMs <= nowMs
      if (voterState.vote !== 'none' || !isDue || endpoint === undefined) continue
      const { nodeId, directoryId } = voterState.voter
      voterState.requestId = this.#state.send(
        { type: 'node', nodeId, endpoint },
        {
          api: 'vote',
          clusterId: this.#state.clusterId,
          candidate: this.#state.local,
          voter: { nodeId, directoryId },
          epoch: this.#state.epoch(),
          lastEpoch: this.#state.lastEpoch(),
          lastOffset: this.#state.logEnd(),
          isPreVote: this.#isPreVote,
        },
      )
    }
  }

  /** Counts a response. Responses to requests of other rounds are ignored. */
  onResponse(requestId: number, response: VoteResponse): void {
    const voterState = this.#voterStates.find((one) => one.requestId === requestId)
    if (voterState === undefined || voterState.vote !== 'none') return
    voterState.response = response
    const isOfThisEpoch = response.leader.epoch === this.#state.epoch()
    voterState.vote = response.isGranted && isOfThisEpoch ? 'granted' : 'refused'
  }

  /** Discards a voter's rejection, so that the voter is asked again. */
  reopen({ nodeId }: ReplicaKey): void {
    const voterState = this.#voterStates.find(({ voter }) => voter.nodeId === nodeId)
    if (voterState?.vote !== 'refused') return
    voterState.vote = 'none'
    voterState.requestId = undefined
  }

  /** Schedules a retry after a backoff. */
  onNoResponse(requestId: number, nowMs: number): void {
    const voterState = this.#voterStates.find((one) => one.requestId === requestId)
    if (voterState === undefined || voterState.vote !== 'none') return
    voterState.requestId = undefined
    voterState.retryAtMs = nowMs + this.#state.times().retryMs
  }
}
