/**
 * The quorum's voter set and its history. A voter is identified by node ID and directory ID, and has endpoints
 * (KIP-853). Voter sets come from control records in the log. They take effect when appended, and are reverted when the
 * log is truncated.
 */
import { offset, type NodeId, type Offset } from '../../../base/id.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import { type ReplicaKey, type SnapshotId } from '../../../protocol/core/api/quorum.ts'
import { type VoterAddress } from '../../../protocol/core/record/control-record.ts'

export function isSameReplica(left: ReplicaKey, right: ReplicaKey): boolean {
  return left.nodeId === right.nodeId && left.directoryId === right.directoryId
}

/** An immutable set of voters. */
export class VoterSet {
  /** Sorted by node ID. */
  readonly voters: readonly VoterAddress[]

  constructor(voters: readonly VoterAddress[]) {
    this.voters = [...voters].sort((left, right) => left.nodeId - right.nodeId)
  }

  /** The size of a majority. It is 1 for an empty set, so that no election can be won. */
  majorityCount(): number {
    return Math.floor(this.voters.length / 2) + 1
  }

  has(replica: ReplicaKey): boolean {
    return this.voters.some((voter) => isSameReplica(voter, replica))
  }

  /** All voters except `replica`. */
  others(replica: ReplicaKey): readonly VoterAddress[] {
    return this.voters.filter((voter) => !isSameReplica(voter, replica))
  }

  /** A node ID has at most one voter: a new directory can be added only after the old one is removed. */
  ofNode(nodeId: NodeId): VoterAddress | undefined {
    return this.voters.find((voter) => voter.nodeId === nodeId)
  }

  endpointOf(nodeId: NodeId): Endpoint | undefined {
    return this.ofNode(nodeId)?.endpoints[0]
  }
}

/** A voter set and the offset of its control record. */
export interface VoterSetEntry {
  readonly offset: Offset
  readonly voters: VoterSet
}

/**
 * The history entry for a snapshot's voter set. The original offset does not matter, so it is placed at the snapshot's
 * last entry.
 */
export function voterSetAt({ endOffset }: SnapshotId, voters: VoterSet): VoterSetEntry {
  return { offset: offset(endOffset - 1), voters }
}

/** All voter sets in the log, like Kafka's `VoterSetHistory`. */
export class VoterHistory {
  #entries: readonly VoterSetEntry[]

  constructor(entries: readonly VoterSetEntry[]) {
    this.#entries = entries
  }

  /** The last voter set in the log, committed or not. Empty if there is none. */
  latest(): VoterSet {
    return this.#entries.at(-1)?.voters ?? noVoters
  }

  /** True if the latest voter set is below `highWatermark`, so that no truncation can revert it. */
  isCommitted(highWatermark: Offset): boolean {
    const last = this.#entries.at(-1)
    return last === undefined || last.offset < highWatermark
  }

  /** The voter set before the latest. Empty if there is none. */
  previous(): VoterSet {
    return this.#entries.at(-2)?.voters ?? noVoters
  }

  /** The last voter set below `endOffset`. */
  before(endOffset: Offset): VoterSet {
    return this.#entries.findLast((entry) => entry.offset < endOffset)?.voters ?? noVoters
  }

  append(entries: readonly VoterSetEntry[]): void {
    this.#entries = [...this.#entries, ...entries]
  }

  /** Removes the voter sets at or after `endOffset`. */
  truncateTo(endOffset: Offset): void {
    this.#entries = this.#entries.filter((entry) => entry.offset < endOffset)
  }
}

const noVoters = new VoterSet([])
