/** Mutants of Raft membership changes: the known pitfalls of adding or removing one voter at a time (KIP-853). */
import { type Mutant } from './mutant.ts'

const core = 'src/cluster/raft/core'
const defaults = { scenario: 'raft', seedCountMax: 200 } as const

export const voterMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a leader starts a voter change before the previous one is committed',
    file: `${core}/roles/leader.ts`,
    find: 'if (!isActive || !this.#state.isVoterSetCommitted()) {',
    replacement: 'if (!isActive) {',
  },
  {
    ...defaults,
    name: 'a leader that is removing itself still counts itself toward the majority',
    file: `${core}/roles/leader.ts`,
    find: 'syncedEnds: this.#voterProgress().map((one) => one.endOffset),',
    replacement: `syncedEnds: this.#voterProgress()
          .map((one) => one.endOffset)
          .concat(this.#state.isVoter() ? [] : [this.#state.durableEnd()]),`,
  },
  {
    ...defaults,
    name: 'a leader that has removed itself does not resign',
    file: `${core}/roles/leader.ts`,
    find: 'if (isRemoved) return this.resign()',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a voter change is acknowledged before it is committed',
    file: `${core}/roles/leader.ts`,
    find: 'if (change === undefined || change.endOffset > this.#state.highWatermark()) return',
    replacement: 'if (change === undefined) return',
  },
  {
    ...defaults,
    name: 'a removed voter does not run for election although only its log has the removal',
    file: `${core}/quorum-state.ts`,
    find: 'return !this.isVoterSetCommitted() && this.#voters.previous().has(this.local)',
    replacement: 'return false',
  },
  {
    ...defaults,
    name: 'a new voter does not vote until its own log lists it as a voter',
    file: `${core}/quorum-state.ts`,
    find: 'return !this.#isHalted && !this.isBelowCommitMark()',
    replacement: 'return !this.#isHalted && !this.isBelowCommitMark() && this.mayBeVoter()',
  },
  {
    ...defaults,
    name: 'a voter set stays in effect after its entry is truncated',
    file: `${core}/quorum-state.ts`,
    find: 'this.#voters.truncateTo(endOffset)',
    replacement: '',
  },
]
