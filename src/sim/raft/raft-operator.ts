/**
 * The operator of a simulated quorum: adds and removes voters at random, and replaces controllers whose disk is
 * lost. As a person would, the operator takes a lost voter out before changing anything else.
 */
import { type Random } from '../../base/random.ts'
import { type VoterChange } from '../../core/raft/event.ts'
import { type VoterSet } from '../../core/raft/voter-set.ts'
import { type RaftChecker } from './raft-checker.ts'
import { type RaftMembers } from './raft-members.ts'
import { type SimRaftNode } from './raft-node.ts'

export interface OperatorParts {
  readonly members: RaftMembers
  readonly checker: RaftChecker
  readonly random: Random
  /** Takes the node down, and starts what has taken its place a little later. */
  readonly replace: (lost: SimRaftNode) => void
  /** Cuts a node off for a while, the leader by preference. */
  readonly cut: () => void
}

export class RaftOperator {
  readonly #parts: OperatorParts
  /** Nodes whose disks have lost batches, until they are seen to have them again: one that is down cannot tell. */
  readonly #damaged = new Set<SimRaftNode>()

  constructor(parts: OperatorParts) {
    this.#parts = parts
  }

  /**
   * Asks a node that thinks that it leads for one change. Often it is cut off at that moment, so that few logs
   * have the change, or its own alone.
   */
  changeVoters(): void {
    const { members, random, cut } = this.#parts
    const leader = members.leader()
    const change = leader && this.#plan(leader.voters())
    if (leader === undefined || change === undefined) return
    if (random.chance(0.4)) cut()
    leader.changeVoters(change)
  }

  /** A voter's disk is lost for good, and an empty one takes its place. False when that would be one too many. */
  loseDisk(): boolean {
    const { members, checker, random, replace } = this.#parts
    if (!this.canSpareOne()) return false
    const candidates = members.voters(this.#voters())
    const leader = members.leader()
    const isLeader = leader !== undefined && candidates.includes(leader) && random.chance(0.4)
    const victim = isLeader ? leader : candidates[random.below(candidates.length)]
    if (victim === undefined) return false
    checker.excuse(victim)
    replace(victim)
    return true
  }

  /** The disk of this node has lost batches. Nothing is changed that would leave too few voters beside it. */
  noteDamage(node: SimRaftNode): void {
    this.#damaged.add(node)
  }

  /**
   * Whether the voters can do without one of them, for a while or for ever: they are three or more, all have
   * their disks with all that was on them, and none is being added or removed.
   */
  canSpareOne(): boolean {
    const voters = this.#voters()
    return voters.voters.length >= 3 && this.#isWhole(voters) && this.#parts.checker.isSettled()
  }

  #plan(voters: VoterSet): VoterChange | undefined {
    const { members, random } = this.#parts
    const lost = this.#lostVoter(voters)
    if (lost !== undefined) return { api: 'remove-voter', ...lost }
    if (!this.#isWhole(this.#voters())) return undefined
    const count = voters.voters.length
    const spare = members.controllers().filter((node) => !voters.has(node.key))
    const added = spare[random.below(Math.max(1, spare.length))]
    const removed = voters.voters[random.below(count)]
    // Three voters by preference.
    if (added !== undefined && random.chance(count < 3 ? 0.9 : 0.4)) {
      return { api: 'add-voter', ...added.key }
    }
    return removed && { api: 'remove-voter', nodeId: removed.nodeId }
  }

  /** The set that is committed, whatever one leader thinks. */
  #voters(): VoterSet {
    return this.#parts.checker.voters() ?? this.#parts.members.firstVoters
  }

  #isWhole(voters: VoterSet): boolean {
    const present = this.#parts.members.voters(voters)
    for (const node of this.#damaged)
      if (node.raft()?.isShortOfMark() === false) this.#damaged.delete(node)
    const isShort = present.some((node) => node.raft()?.isShortOfMark() ?? this.#damaged.has(node))
    return !isShort && this.#lostVoter(voters) === undefined
  }

  #lostVoter(voters: VoterSet): SimRaftNode['key'] | undefined {
    const present = this.#parts.members.voters(voters)
    const lost = voters.voters.find(
      ({ directoryId }) => !present.some(({ key }) => key.directoryId === directoryId),
    )
    return lost && { nodeId: lost.nodeId, directoryId: lost.directoryId }
  }
}
