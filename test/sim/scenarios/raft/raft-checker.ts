/**
 * Checks invariants R1 to R13 of the Raft core. It has a global view that no node has: all logs, which batches are
 * durable, and who was elected. To keep seeds cheap, each invariant is checked only when an event could violate it. For
 * all invariants, a node's log means its snapshot plus the entries that follow it.
 */
import { type Epoch, type Offset } from '../../../../src/base/id.ts'
import { type ReplicaKey } from '../../../../src/protocol/core/api/quorum.ts'
import { type VoterChangeResponse } from '../../../../src/cluster/raft/core/ready.ts'
import { type RaftStatus } from '../../../../src/cluster/raft/core/raft.ts'
import { isSameReplica, type VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { emptyState, type SimBatch, type SimSnapshot, type SimState } from './sim-batch.ts'

/** The checker's view of a node. */
export interface CheckedNode {
  readonly key: ReplicaKey
  /** The node's effective voter set. */
  readonly voters: () => VoterSet
  /** The snapshots on the node's disk. */
  readonly snapshots: () => readonly SimSnapshot[]
  /** Whether the node started this incarnation without a valid snapshot for the deleted prefix of its log. */
  readonly hasLostState: () => boolean
  /** The log as the node's process sees it. */
  readonly log: () => readonly SimBatch[]
  /** The log start offset and the stored entries, without the batches that snapshots cover. */
  readonly entries: () => { readonly start: Offset; readonly batches: readonly SimBatch[] }
  /** The log that is certain to survive a power loss. */
  readonly durable: () => readonly SimBatch[]
}

interface NodeHistory {
  status: RaftStatus | undefined
  /** The highest epoch that the node has sent or persisted, in any incarnation. */
  exposedEpoch: number
  /** The offset up to which the node's state machine has applied the log. */
  applied: number
  /** The state of the node's state machine at the last check. */
  state: SimState
}

/** Caches node names. Building them at each step would take a tenth of a seed's run time. */
const names = new WeakMap<ReplicaKey, string>()
const violationsMax = 5

export class RaftChecker {
  readonly violations: Violation[] = []
  #nodes: readonly CheckedNode[] = []
  readonly #histories = new Map<string, NodeHistory>()
  readonly #leaders = new Map<Epoch, string>()
  readonly #votes = new Map<string, string>()
  /** The hash of the log prefix that ends at each `epoch:endOffset`. */
  readonly #prefixes = new Map<string, number>()
  /** The committed batches, in order. They must be the same on all nodes. */
  readonly #committed: SimBatch[] = []
  /** The epoch of the leader that committed each batch. */
  readonly #committedIn = new Map<SimBatch, number>()
  /** The number of copies of each batch that injected disk faults destroyed. They still count toward a majority. */
  readonly #excused = new Map<number, number>()
  /** The nodes whose data a fault has destroyed. */
  readonly #corrupted = new Set<CheckedNode>()
  #highestActiveEpoch = -1

  /** Sets the complete list of nodes. Call it before a new node starts. */
  setNodes(nodes: readonly CheckedNode[]): void {
    this.#nodes = nodes
    for (const { key } of nodes) {
      const name = nameOf(key)
      this.#histories.getOrInsertComputed(name, () => ({
        status: undefined,
        exposedEpoch: 0,
        applied: 0,
        state: emptyState,
      }))
    }
  }

  /** Returns the newest committed voter set. */
  voters(): VoterSet | undefined {
    return this.#committed.findLast(({ voters }) => voters !== undefined)?.voters
  }

  /** Whether no log contains an uncommitted voter change. */
  areVotersCommitted(): boolean {
    const isUncommitted = (batch: SimBatch): boolean =>
      batch.voters !== undefined && batch.baseOffset > 0 && !this.#isCommitted(batch)
    return !this.#nodes.some((node) => node.log().some(isUncommitted))
  }

  /** Returns the end offset of the last committed batch. */
  committedEnd(): number {
    return this.#committed.at(-1)?.endOffset ?? 0
  }

  /** Called when a node starts. It has lost its volatile state, but must remember its epoch (R2). */
  started(node: CheckedNode, status: RaftStatus): void {
    const history = this.#historyOf(node)
    if (status.leader.epoch < history.exposedEpoch) {
      this.#report(
        'R2',
        `node ${node.key.nodeId} exposed epoch ${history.exposedEpoch}, but restarts with ${status.leader.epoch}`,
      )
    }
    history.status = undefined
    history.applied = 0
    this.stepped(node, status)
  }

  /** Called after a node has handled an event. */
  stepped(node: CheckedNode, status: RaftStatus): void {
    const history = this.#historyOf(node)
    const before = history.status
    history.status = status
    const id = node.key.nodeId
    const { epoch } = status.leader
    if (before !== undefined && epoch < before.leader.epoch) {
      this.#report('R2', `node ${id} went from epoch ${before.leader.epoch} to ${epoch}`)
    }
    if (status.role === 'leader') {
      const isNew = before?.role !== 'leader' || before.leader.epoch !== epoch
      if (isNew) this.#elected(node, epoch)
    }
    if (before !== undefined && status.highWatermark < before.highWatermark) {
      this.#report('R4', `node ${id}: ${before.highWatermark} back to ${status.highWatermark}`)
    }
    if (status.role === 'leader' && status.highWatermark > (before?.highWatermark ?? 0)) {
      this.#leaderCommits(node, status, before)
    }
    if (status.highWatermark > history.applied) this.#applyCommitted(node, history, status)
  }

  /**
   * Called when a node sends a message or saves its election state. From then on it must remember that epoch, even
   * after a restart.
   */
  epochExposed(node: CheckedNode, epoch: Epoch): void {
    const history = this.#historyOf(node)
    history.exposedEpoch = Math.max(history.exposedEpoch, epoch)
  }

  /** Called when a voter grants a vote, in a response or to itself as a candidate (R3). */
  voted(voter: ReplicaKey, epoch: Epoch, candidate: ReplicaKey): void {
    const name = `${nameOf(voter)}/${epoch}`
    const chosen = nameOf(candidate)
    const earlier = this.#votes.get(name)
    if (earlier !== undefined && earlier !== chosen) {
      this.#report('R3', `node ${voter.nodeId} voted for ${earlier} and ${chosen} in ${epoch}`)
    }
    this.#votes.set(name, chosen)
  }

  /**
   * Called when a leader appends a new voter set (R11). It may differ from the previous set by one voter. All earlier
   * sets must be committed, and so must an entry of the leader's own epoch. Only then can no other leader have a
   * different change in progress.
   */
  changingVoters(
    node: CheckedNode,
    { epoch, voters }: { readonly epoch: Epoch; readonly voters: VoterSet },
  ): void {
    const last = node.log().findLast((batch) => batch.voters !== undefined)?.voters
    if (last !== undefined && differenceOf(last, voters) !== 1) {
      this.#report('R11', `leader ${node.key.nodeId} changes more than one voter at once`)
    }
    const uncommitted = node
      .log()
      .find((batch) => batch.voters !== undefined && !this.#isCommitted(batch))
    if (uncommitted !== undefined) {
      this.#report(
        'R11',
        `leader ${node.key.nodeId} changes voters while the change at ${uncommitted.baseOffset} is uncommitted`,
      )
    }
    if (!this.#committed.some((batch) => batch.epoch === epoch)) {
      this.#report('R11', `leader ${node.key.nodeId} changes voters before it commits in ${epoch}`)
    }
  }

  /** Called when an operator receives the result of a voter change. A successful change must be committed. */
  votersChanged({ outcome }: VoterChangeResponse): void {
    if (!outcome.ok) return
    const { voters } = outcome.value
    const isSet = (set: VoterSet): boolean =>
      set.voters.length === voters.length && voters.every((key) => set.has(key))
    if (this.#committed.some((batch) => batch.voters !== undefined && isSet(batch.voters))) return
    this.#report(
      'R11',
      `the voters ${voters.map(nameOf).join(', ')} were acknowledged, but are not committed`,
    )
  }

  /** Called when batches are appended to a node's log. Checks the Log Matching property (R6). */
  appended(node: CheckedNode, batches: readonly SimBatch[]): void {
    for (const batch of batches) {
      const name = `${batch.epoch}:${batch.endOffset}`
      const known = this.#prefixes.get(name)
      if (known !== undefined && known !== batch.chain) {
        this.#report('R6', `node ${node.key.nodeId} has a different prefix up to ${name}`)
      }
      this.#prefixes.set(name, batch.chain)
    }
  }

  /** Called before a node truncates its log. No committed batch may be lost (R8). */
  truncating(node: CheckedNode, endOffset: Offset): void {
    const known = this.#historyOf(node).status?.highWatermark ?? 0
    if (endOffset < known) {
      this.#report(
        'R8',
        `node ${node.key.nodeId} truncates to ${endOffset}, below its high watermark ${known}`,
      )
    }
    const lost = this.#committed.find((batch) => batch.endOffset > endOffset)
    if (lost === undefined) return
    // A node whose epoch predates the commit was not counted for it, and may follow a deposed leader.
    const epoch = this.#historyOf(node).status?.leader.epoch ?? Infinity
    if (epoch < (this.#committedIn.get(lost) ?? 0)) return
    const own = node.log().find((batch) => batch.baseOffset === lost.baseOffset)
    // A leader's snapshot that arrived too late to be installed remains on disk, and survives the truncation.
    const { start, batches } = node.entries()
    const isTruncated = lost.baseOffset < start || batches.some(({ chain }) => chain === lost.chain)
    if (own?.chain === lost.chain && isTruncated) {
      this.#report(
        'R8',
        `node ${node.key.nodeId} truncates to ${endOffset}, below committed offset ${lost.endOffset}`,
      )
    }
  }

  /**
   * Called when a node's state machine has applied the log, starting from a snapshot or from offset 0. Its state must
   * equal the state that the complete log gives (R13).
   */
  applied(node: CheckedNode, state: SimState): void {
    const history = this.#historyOf(node)
    if (history.state === state) return
    history.state = state
    const { offset, chain } = state
    const last = this.#committed.findLast((batch) => batch.endOffset <= offset)
    const expected = last ?? { endOffset: emptyState.offset, chain: emptyState.chain }
    if (expected.endOffset === offset && expected.chain === chain) return
    this.#report(
      'R13',
      `the state of node ${node.key.nodeId} at ${offset} differs from that of the log`,
    )
  }

  /** Called when a node deletes its log below `startOffset`. A snapshot must cover the deleted prefix (R10). */
  deletingPrefix(node: CheckedNode, startOffset: Offset): void {
    if (node.snapshots().some(({ id }) => id.endOffset === startOffset)) return
    this.#report(
      'R10',
      `node ${node.key.nodeId} deletes its log below ${startOffset} without a snapshot`,
    )
  }

  /**
   * Called when a node replaces its log with a leader's snapshot. A leader never does this (R10). No committed batch
   * may be lost, unless the node had lost its snapshot: its log was then unusable and has already been excused.
   */
  installing(node: CheckedNode, { id, batches }: SimSnapshot): void {
    const history = this.#historyOf(node)
    if (history.status?.role === 'leader')
      this.#report('R10', `leader ${node.key.nodeId} installs a snapshot`)
    if (!node.hasLostState() || !this.#corrupted.has(node)) this.truncating(node, id.endOffset)
    this.appended(node, batches)
    for (const batch of batches) if (batch.endOffset > history.applied) this.#applyOne(node, batch)
    history.applied = id.endOffset
  }

  /**
   * Called before an injected disk fault destroys synced batches. They keep counting toward a majority, because the
   * node acknowledged them correctly.
   */
  excuse(node: CheckedNode): void {
    this.#corrupted.add(node)
    for (const batch of node.durable()) {
      this.#excused.set(batch.chain, (this.#excused.get(batch.chain) ?? 0) + 1)
    }
  }

  /** Checks the end of a run, after all faults: every node must have the same log, and all of it must be committed. */
  finished(statuses: readonly { readonly node: CheckedNode; readonly status: RaftStatus }[]): void {
    const leader = statuses.find((one) => one.status.role === 'leader')
    if (leader === undefined) {
      this.#report('liveness', 'there is no leader after healing')
      return
    }
    if (!leader.node.voters().has(leader.node.key)) {
      this.#report(
        'liveness',
        `node ${leader.node.key.nodeId} leads after healing, but is not a voter`,
      )
    }
    const wrong = statuses.find(
      ({ node, status }) => status.voterCount !== node.voters().voters.length,
    )
    if (wrong !== undefined) {
      this.#report(
        'R11',
        `node ${wrong.node.key.nodeId} uses a different voter set than its log specifies`,
      )
    }
    const chain = leader.node.log().at(-1)?.chain
    for (const { node, status } of statuses) {
      const isSame =
        status.highWatermark === leader.status.logEndOffset && node.log().at(-1)?.chain === chain
      if (isSame && status.leader.epoch === leader.status.leader.epoch) continue
      this.#report(
        'liveness',
        `after healing, node ${node.key.nodeId} is ${status.role} at epoch ${status.leader.epoch}, ` +
          `committed ${status.highWatermark} of ${leader.status.logEndOffset}`,
      )
    }
  }

  /** Checks that every batch that was acknowledged to a client is committed and unchanged. */
  checkAcknowledged(acknowledged: readonly SimBatch[]): void {
    const chains = new Set(this.#committed.map((batch) => batch.chain))
    const lost = acknowledged.find((batch) => !chains.has(batch.chain))
    if (lost !== undefined) this.#report('R7', `acknowledged offset ${lost.baseOffset} is lost`)
  }

  /** Reports a violation that only the caller can detect. */
  report(rule: string, message: string): void {
    this.#report(rule, message)
  }

  #elected(node: CheckedNode, epoch: Epoch): void {
    const id = nameOf(node.key)
    const other = this.#leaders.get(epoch)
    // A sole voter is elected before its vote is saved. If it crashes at that point, no other node has seen the epoch.
    const wasNeverExposed = other === id && this.#historyOf(node).exposedEpoch < epoch
    if (other !== undefined && !wasNeverExposed) {
      this.#report('R1', `${other} and ${id} lead epoch ${epoch}`)
    }
    this.#leaders.set(epoch, id)
    const last = this.#committed.at(-1)
    // A leader of an older epoch may be elected late, by nodes that have not yet seen the newer epoch. It may lack the
    // newer batches.
    if (last === undefined || epoch < this.#highestActiveEpoch) return
    const own = node.log().find((batch) => batch.endOffset === last.endOffset)
    if (own?.chain !== last.chain) {
      this.#report('R7', `leader ${id} of epoch ${epoch} lacks committed offset ${last.endOffset}`)
    }
  }

  #leaderCommits(node: CheckedNode, status: RaftStatus, before: RaftStatus | undefined): void {
    const { epoch } = status.leader
    const wasLeader = before?.role === 'leader' && before.leader.epoch === epoch
    const lastBatch = node.log().find((batch) => batch.endOffset === status.highWatermark)
    if (lastBatch === undefined) {
      this.#report(
        'R9',
        `leader ${node.key.nodeId} commits inside a batch at ${status.highWatermark}`,
      )
    } else if (lastBatch.epoch !== epoch && wasLeader) {
      this.#report(
        'R9',
        `leader of epoch ${epoch} directly commits an entry of epoch ${lastBatch.epoch}`,
      )
    }
    this.#highestActiveEpoch = Math.max(this.#highestActiveEpoch, epoch)
  }

  /**
   * Applies all batches up to the node's high watermark. They must be the same on all nodes (R12), and a majority must
   * have them on disk (R5).
   */
  #applyCommitted(
    node: CheckedNode,
    history: NodeHistory,
    { highWatermark, leader }: RaftStatus,
  ): void {
    const log = node.log()
    const from = log.findIndex((batch) => batch.endOffset > history.applied)
    for (const batch of from < 0 ? [] : log.slice(from)) {
      if (batch.endOffset > highWatermark) break
      this.#applyOne(node, batch, leader.epoch)
      history.applied = batch.endOffset
    }
  }

  #applyOne(node: CheckedNode, batch: SimBatch, epoch = 0): void {
    const end = this.committedEnd()
    if (batch.baseOffset >= end) {
      if (batch.baseOffset > end) this.#report('R12', `a gap before ${batch.baseOffset}`)
      this.#checkMajority(node, batch)
      this.#committed.push(batch)
      this.#committedIn.set(batch, epoch)
      return
    }
    const known = this.#committed.find((one) => one.endOffset === batch.endOffset)
    if (known?.chain !== batch.chain) {
      this.#report(
        'R12',
        `node ${node.key.nodeId} applies a different batch at ${batch.baseOffset}`,
      )
    }
  }

  #isCommitted(batch: SimBatch): boolean {
    return this.#committed.some((one) => one.chain === batch.chain)
  }

  /** `node` is the first to see the batch as committed, so it is the leader and its voter set defines the majority. */
  #checkMajority(node: CheckedNode, batch: SimBatch): void {
    const { voters } = node.voters()
    const holders = this.#nodes.filter(
      (one) =>
        voters.some((voter) => isSameReplica(voter, one.key)) &&
        one.durable().some((own) => own.endOffset === batch.endOffset && own.chain === batch.chain),
    )
    const count = holders.length + (this.#excused.get(batch.chain) ?? 0)
    if (count * 2 <= voters.length) {
      this.#report(
        'R5',
        `offset ${batch.baseOffset} is committed with ${count} synced copies of ${voters.length}`,
      )
    }
  }

  #historyOf(node: CheckedNode): NodeHistory {
    const history = this.#histories.get(nameOf(node.key))
    if (history === undefined) throw new Error(`node ${node.key.nodeId} is unknown to the checker`)
    return history
  }

  #report(rule: string, message: string): void {
    if (this.violations.length < violationsMax) this.violations.push({ rule, message })
  }
}

/** Returns the size of the symmetric difference of two voter sets. */
function differenceOf(left: VoterSet, right: VoterSet): number {
  const missing = (from: VoterSet, to: VoterSet): number =>
    from.voters.filter((voter) => !to.has(voter)).length
  return missing(left, right) + missing(right, left)
}

/** Includes the directory ID, because a node with a new disk is a different replica. */
function nameOf(key: ReplicaKey): string {
  const known = names.get(key)
  if (known !== undefined) return known
  const name = `${key.nodeId}/${key.directoryId}`
  names.set(key, name)
  return name
}
