/** Planted bugs of voters that change: the known traps of changing one at a time. */
import { type Mutant } from './mutant.ts'

const core = 'src/core/raft'
const found = { scenario: 'raft', seedCountMax: 200 } as const

/** Each breaks one rule. */
export const voterMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'a leader changes voters again before the last change is committed',
    file: `${core}/roles/leader.ts`,
    find: 'if (!isActive || !this.#state.isVoterSetCommitted()) {',
    replacement: 'if (!isActive) {',
  },
  {
    ...found,
    name: 'a leader that takes itself out of the quorum still counts itself',
    file: `${core}/roles/leader.ts`,
    find: 'syncedEnds: this.#voterProgress().map((one) => one.endOffset),',
    replacement: `syncedEnds: this.#voterProgress()
          .map((one) => one.endOffset)
          .concat(this.#state.isVoter() ? [] : [this.#state.durableEnd()]),`,
  },
  {
    ...found,
    name: 'a leader that took itself out of the quorum leads on',
    file: `${core}/roles/leader.ts`,
    find: 'if (isOutside) return this.resign()',
    replacement: '',
  },
  {
    ...found,
    name: 'a change of the voters is answered before it is committed',
    file: `${core}/roles/leader.ts`,
    find: 'if (change === undefined || change.endOffset > this.#state.highWatermark()) return',
    replacement: 'if (change === undefined) return',
  },
  {
    ...found,
    name: 'a removed voter does not stand though its log alone has the removal',
    file: `${core}/quorum-state.ts`,
    find: 'return !this.isVoterSetCommitted() && this.#voters.previous().has(this.local)',
    replacement: 'return false',
  },
  {
    ...found,
    name: 'a new voter refuses its vote until its own log names it',
    file: `${core}/quorum-state.ts`,
    find: 'return !this.#isHalted && !this.isShortOfMark()',
    replacement: 'return !this.#isHalted && !this.isShortOfMark() && this.isNeeded()',
  },
  {
    ...found,
    name: 'a voter set stays in force though its entry is truncated',
    file: `${core}/quorum-state.ts`,
    find: 'this.#voters.truncateTo(endOffset)',
    replacement: '',
  },
]
