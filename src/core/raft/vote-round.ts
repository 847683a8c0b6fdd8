/**
 * Sends the Vote requests of one election round and tallies the responses, like Kafka's `EpochElection`. Pre-votes and
 * votes differ only in a flag.
 */
import { type VoteResponse, type ReplicaKey } from '../api/quorum.ts'
import { type VoterAddress } from '../record/control-record.ts'
import { type QuorumState } from './quorum-state.ts'

interface Ballot {
  readonly voter: VoterAddress
  vote: 'none' | 'granted' | 'refused'
  requestId: number | undefined
  retryAtMs: number
}

/** The node always votes for itself, but that vote counts only if it is a voter. */
export class VoteRound {
  readonly #state: QuorumState
  readonly #isPreVote: boolean
  readonly #ballots: readonly Ballot[]

  constructor(state: QuorumState, isPreVote: boolean) {
    this.#state = state
    this.#isPreVote = isPreVote
    this.#ballots = state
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
    const count = (vote: Ballot['vote']): number =>
      this.#ballots.filter((ballot) => ballot.vote === vote).length
    const own = this.#state.isVoter() ? 1 : 0
    if (own + count('granted') >= majority) return 'won'
    return own + this.#ballots.length - count('refused') < majority ? 'lost' : undefined
  }

  /** The voters that granted their vote, including this node. */
  granting(): readonly ReplicaKey[] {
    const granted = this.#ballots.filter((ballot) => ballot.vote === 'granted')
    return [
      this.#state.local,
      ...granted.map(({ voter }) => ({ nodeId: voter.nodeId, directoryId: voter.directoryId })),
    ]
  }

  /** When the next retry is due. */
  nextDeadlineMs(): number {
    return this.#ballots
      .filter((ballot) => ballot.vote === 'none' && ballot.requestId === undefined)
      .reduce((least, ballot) => Math.min(least, ballot.retryAtMs), Infinity)
  }

  /** Sends a request to each voter that has not responded, has no request in flight, and is not in backoff. */
  sendRequests(nowMs: number): void {
    for (const ballot of this.#ballots) {
      const endpoint = ballot.voter.endpoints[0]
      const isDue = ballot.requestId === undefined && ballot.retryAtMs <= nowMs
      if (ballot.vote !== 'none' || !isDue || endpoint === undefined) continue
      const { nodeId, directoryId } = ballot.voter
      ballot.requestId = this.#state.send(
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
    const ballot = this.#ballots.find((one) => one.requestId === requestId)
    if (ballot === undefined || ballot.vote !== 'none') return
    const isOfThisEpoch = response.leader.epoch === this.#state.epoch()
    ballot.vote = response.isGranted && isOfThisEpoch ? 'granted' : 'refused'
  }

  /** Discards a voter's rejection, so that the voter is asked again. */
  reopen({ nodeId }: ReplicaKey): void {
    const ballot = this.#ballots.find(({ voter }) => voter.nodeId === nodeId)
    if (ballot?.vote !== 'refused') return
    ballot.vote = 'none'
    ballot.requestId = undefined
  }

  /** Schedules a retry after a backoff. */
  onNoResponse(requestId: number, nowMs: number): void {
    const ballot = this.#ballots.find((one) => one.requestId === requestId)
    if (ballot === undefined || ballot.vote !== 'none') return
    ballot.requestId = undefined
    ballot.retryAtMs = nowMs + this.#state.times().retryMs
  }
}
