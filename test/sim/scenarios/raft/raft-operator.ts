/**
 * The operator of a simulated quorum. It adds and removes voters at random, and replaces controllers whose disk is
 * lost. Like a careful human operator, it removes a lost voter before it changes anything else.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type VoterChange } from '../../../../src/cluster/raft/core/event.ts'
import { type VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { type RaftChecker } from './raft-checker.ts'
import { type RaftMembers } from './raft-members.ts'
import { type SimRaftNode } from './raft-node.ts'

export interface OperatorDeps {
  readonly members: RaftMembers
  readonly checker: RaftChecker
  readonly random: Random
  /** Stops the node, and starts its replacement a little later. */
  readonly replace: (lost: SimRaftNode) => void
  /** Partitions a node for a while, preferably the leader. */
  readonly cut: () => void
}

export class RaftOperator {
  readonly #deps: OperatorDeps
  /**
   * Nodes that have lost batches and have not been seen to recover them. A node that is down cannot report this itself.
   */
  readonly #corrupted = new Set<SimRaftNode>()

  constructor(deps: OperatorDeps) {
    this.#deps = deps
  }

  /**
   * Requests one voter change from a node that considers itself the leader. That node is often partitioned at the same
   * moment, so that the change reaches few logs, or only its own.
   */
  changeVoters(): void {
    const { members, random, cut } = this.#deps
    const leader = members.leader()
    const change = leader && this.#plan(leader.voters())
    if (leader === undefined || change === undefined) return
    if (random.chance(0.4)) cut()
    leader.changeVoters(change)
  }

  /** Permanently replaces a voter's disk with an empty one. Returns false if the quorum cannot spare a voter. */
  loseDisk(): boolean {
    const { members, checker, random, replace } = this.#deps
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

  /**
   * Records that a node has lost batches. Until it recovers, the operator makes no change that would leave too few
   * intact voters.
   */
  noteCorruption(node: SimRaftNode): void {
    this.#corrupted.add(node)
  }

  /**
   * Whether the quorum can lose one voter, temporarily or permanently: it has at least three voters, all of their disks
   * are intact, and no voter change is in progress.
   */
  canSpareOne(): boolean {
    const voters = this.#voters()
    return (
      voters.voters.length >= 3 && this.#isIntact(voters) && this.#deps.checker.areVotersCommitted()
    )
  }

  #plan(voters: VoterSet): VoterChange | undefined {
    const { members, random } = this.#deps
    const lost = this.#lostVoter(voters)
    if (lost !== undefined) return { api: 'remove-voter', ...lost }
    if (!this.#isIntact(this.#voters())) return undefined
    const count = voters.voters.length
    const spare = members.controllers().filter((node) => !voters.has(node.key))
    const added = spare[random.below(Math.max(1, spare.length))]
    const removed = voters.voters[random.below(count)]
    // Prefer three voters.
    if (added !== undefined && random.chance(count < 3 ? 0.9 : 0.4)) {
      return { api: 'add-voter', ...added.key }
    }
    return removed && { api: 'remove-voter', nodeId: removed.nodeId }
  }

  /** Returns the committed voter set, regardless of any single leader's view. */
  #voters(): VoterSet {
    return this.#deps.checker.voters() ?? this.#deps.members.initialVoters
  }

  #isIntact(voters: VoterSet): boolean {
    const present = this.#deps.members.voters(voters)
    for (const node of this.#corrupted)
      if (node.raft()?.isBelowCommitMark() === false) this.#corrupted.delete(node)
    const isShort = present.some(
      (node) => node.raft()?.isBelowCommitMark() ?? this.#corrupted.has(node),
    )
    return !isShort && this.#lostVoter(voters) === undefined
  }

  #lostVoter(voters: VoterSet): SimRaftNode['key'] | undefined {
    const present = this.#deps.members.voters(voters)
    const lost = voters.voters.find(
      ({ directoryId }) => !present.some(({ key }) => key.directoryId === directoryId),
    )
    return lost && { nodeId: lost.nodeId, directoryId: lost.directoryId }
  }
}
