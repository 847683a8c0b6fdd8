/** Mutants of the Raft core: the classic mistakes in elections, replication and commitment. */
import { type Mutant } from './mutant.ts'

const core = 'src/cluster/raft/core'
const defaults = { scenario: 'raft', seedCountMax: 200 } as const

export const raftMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a voter votes twice in one epoch',
    inGate: true,
    file: `${core}/requests.ts`,
    find: 'if (votedFor !== undefined) return isSameReplica(votedFor, candidate)',
    replacement:
      'if (votedFor !== undefined) Object.assign(state.election(), { votedFor: undefined })',
  },
  {
    ...defaults,
    name: 'the epoch is persisted but the vote is not',
    file: `${core}/quorum-state.ts`,
    find: '...(save && { save: this.#election })',
    replacement: '...(save && { save: { epoch: this.#election.epoch } })',
  },
  {
    ...defaults,
    name: 'a new epoch is not persisted',
    file: `${core}/quorum-state.ts`,
    find: `this.#election = { epoch }
    this.#mustSave = true`,
    replacement: 'this.#election = { epoch }',
  },
  {
    ...defaults,
    name: "a voter does not check that the candidate's log is up to date",
    file: `${core}/requests.ts`,
    find: 'const isUpToDate = state.isUpToDate(request.lastEpoch, request.lastOffset)',
    replacement: 'const isUpToDate = true',
  },
  {
    ...defaults,
    name: 'the longer log wins an election regardless of its last epoch',
    file: `${core}/quorum-state.ts`,
    find: 'return lastEpoch > own || (lastEpoch === own && lastOffset >= this.#logEnd)',
    replacement:
      'return lastOffset > this.#logEnd || (lastOffset === this.#logEnd && lastEpoch >= own)',
  },
  {
    ...defaults,
    name: 'an entry of an older epoch is committed by counting replicas',
    file: `${core}/roles/leader.ts`,
    find: 'majorityEnd === undefined || majorityEnd <= progress.epochStartOffset',
    replacement: 'majorityEnd === undefined',
  },
  {
    ...defaults,
    name: 'the high watermark treats half of the voters as a majority',
    file: `${core}/roles/leader.ts`,
    find: 'ends[Math.floor(ends.length / 2)]',
    replacement: 'ends[Math.max(0, Math.floor(ends.length / 2) - 1)]',
  },
  {
    ...defaults,
    name: 'the leader counts its own unsynced entries toward the high watermark',
    file: `${core}/roles/leader.ts`,
    find: 'endOffset: this.#state.durableEnd() }',
    replacement: 'endOffset: this.#state.logEnd() }',
  },
  {
    ...defaults,
    name: 'a follower fetches from a log end offset that is not synced',
    file: `${core}/roles/follower.ts`,
    find: 'if (this.#requestId === undefined && nowMs >= this.#fetchAtMs && this.#state.isSynced()) {',
    replacement: 'if (this.#requestId === undefined && nowMs >= this.#fetchAtMs) {',
  },
  {
    ...defaults,
    name: 'the leader does not check the last fetched epoch',
    file: `${core}/quorum-state.ts`,
    find: 'if (end.epoch === lastFetchedEpoch && fetchOffset <= end.endOffset) return undefined',
    replacement: 'if (fetchOffset <= this.#logEnd) return undefined',
  },
  {
    ...defaults,
    name: 'a follower adopts the high watermark from a response with a diverging epoch',
    file: `${core}/roles/follower.ts`,
    find: 'this.#state.truncateTo(response.diverging)',
    replacement: `this.#state.raiseHighWatermark(response.highWatermark)
      this.#state.truncateTo(response.diverging)`,
  },
  {
    ...defaults,
    name: 'a voter that lost synced entries votes before it has recovered them',
    file: `${core}/quorum-state.ts`,
    find: 'return !this.#isHalted && !this.isBelowCommitMark()',
    replacement: 'return !this.#isHalted',
  },
  {
    ...defaults,
    name: 'a candidate becomes leader before it has won a majority',
    file: `${core}/roles/candidate.ts`,
    find: `if (outcome === 'won') return`,
    replacement: `if (outcome !== 'lost') return`,
  },
  {
    ...defaults,
    name: 'a diverging follower truncates to its high watermark',
    file: `${core}/quorum-state.ts`,
    find: 'const endOffset = offset(agreed)',
    replacement: 'const endOffset = offset(Math.min(agreed, this.#highWatermark))',
  },
  {
    ...defaults,
    name: 'a follower never times out on an unresponsive leader',
    file: `${core}/roles/follower.ts`,
    find: 'if (nowMs >= this.#fetchDeadlineMs()) {',
    replacement: 'if (nowMs >= this.#fetchDeadlineMs() && this.#failureCount < 0) {',
  },
  {
    ...defaults,
    name: 'a prospective voter returns to its unresponsive leader because another voter still follows it',
    file: `${core}/raft.ts`,
    find: 'if (role instanceof Prospective && role.isFormerLeader(leaderId)) return false',
    replacement: '',
  },
]
