/**
 * Watches a simulated quorum and knows what no node can know: all logs, which batches are durable, and who
 * was elected. The rules are R1 to R13 of the raft core. Each is checked only when something happens that could
 * break it, so that a seed costs little. A node's log is, for all rules, what its snapshots and its entries add up to.
 */
import { type Epoch, type Offset } from '../../base/id.ts'
import { type ReplicaKey } from '../../core/api/quorum.ts'
import { type ChangeAnswer } from '../../core/raft/ready.ts'
import { type RaftStatus } from '../../core/raft/raft.ts'
import { isSameReplica, type VoterSet } from '../../core/raft/voter-set.ts'
import { type Violation } from '../checker/history.ts'
import { emptyState, type SimBatch, type SimSnapshot, type SimState } from './sim-batch.ts'

/** A node as the checker sees it. */
export interface WatchedNode {
  readonly key: ReplicaKey
  /** The voter set in force for it. */
  readonly voters: () => VoterSet
  /** The snapshots on its disk. */
  readonly snapshots: () => readonly SimSnapshot[]
  /** Whether it began this life without the state before its log. */
  readonly hasLostState: () => boolean
  /** The log as its process sees it. */
  readonly log: () => readonly SimBatch[]
  /** Where its entries start, and those alone, without what snapshots stand for. */
  readonly entries: () => { readonly start: Offset; readonly batches: readonly SimBatch[] }
  /** The log that a power loss would leave. */
  readonly durable: () => readonly SimBatch[]
}

interface CheckedLife {
  status: RaftStatus | undefined
  /** Highest epoch that left the node, in any life. */
  epochTold: number
  /** The offset up to which its state machine has applied the log. */
  applied: number
  /** The state that its state machine made of that, as last checked. */
  state: SimState
}

/** To put a name together at each step would take a tenth of a seed's time. */
const names = new WeakMap<ReplicaKey, string>()
const violationsMax = 5

export class RaftChecker {
  readonly violations: Violation[] = []
  #nodes: readonly WatchedNode[] = []
  readonly #lives = new Map<string, CheckedLife>()
  readonly #leaders = new Map<Epoch, string>()
  readonly #votes = new Map<string, string>()
  /** The hash of all batches up to each `epoch:endOffset`. */
  readonly #prefixes = new Map<string, number>()
  /** The committed batches, in order; they are the same for all nodes. */
  readonly #committed: SimBatch[] = []
  /** The epoch of the leader that committed each of them. */
  readonly #committedIn = new Map<SimBatch, number>()
  /** How many copies of each committed batch a broken disk has lost; they count as if they were there. */
  readonly #excused = new Map<number, number>()
  #highestActiveEpoch = -1

  /** To be called before a node starts, with all that there are. */
  watch(nodes: readonly WatchedNode[]): void {
    this.#nodes = nodes
    for (const { key } of nodes) {
      const name = nameOf(key)
      if (!this.#lives.has(name)) {
        this.#lives.set(name, { status: undefined, epochTold: 0, applied: 0, state: emptyState })
      }
    }
  }

  /** The newest voter set that is committed. */
  voters(): VoterSet | undefined {
    return this.#committed.findLast(({ voters }) => voters !== undefined)?.voters
  }

  /** Whether no log has a change of the voters that is not committed. */
  isSettled(): boolean {
    const isOpen = (batch: SimBatch): boolean =>
      batch.voters !== undefined && batch.baseOffset > 0 && !this.#isCommitted(batch)
    return !this.#nodes.some((node) => node.log().some(isOpen))
  }

  /** The end of the last committed batch. */
  committedEnd(): number {
    return this.#committed.at(-1)?.endOffset ?? 0
  }

  /** A process starts. Its volatile state is lost, but not its epoch. */
  started(node: WatchedNode, status: RaftStatus): void {
    const life = this.#lifeOf(node)
    if (status.leader.epoch < life.epochTold) {
      this.#broken(
        'R2',
        `node ${node.key.nodeId} told epoch ${life.epochTold} and restarts with ${status.leader.epoch}`,
      )
    }
    life.status = undefined
    life.applied = 0
    this.stepped(node, status)
  }

  /** A node has handled one event. */
  stepped(node: WatchedNode, status: RaftStatus): void {
    const life = this.#lifeOf(node)
    const before = life.status
    life.status = status
    const id = node.key.nodeId
    const { epoch } = status.leader
    if (before !== undefined && epoch < before.leader.epoch) {
      this.#broken('R2', `node ${id} went from epoch ${before.leader.epoch} to ${epoch}`)
    }
    if (status.role === 'leader') {
      const isNew = before?.role !== 'leader' || before.leader.epoch !== epoch
      if (isNew) this.#elected(node, epoch)
    }
    if (before !== undefined && status.highWatermark < before.highWatermark) {
      this.#broken('R4', `node ${id}: ${before.highWatermark} back to ${status.highWatermark}`)
    }
    if (status.role === 'leader' && status.highWatermark > (before?.highWatermark ?? 0)) {
      this.#leaderCommits(node, status, before)
    }
    if (status.highWatermark > life.applied) this.#applies(node, life, status)
  }

  /**
   * A message leaves a node, or its election state is saved: from then on it must know that epoch, also after
   * a restart.
   */
  told(node: WatchedNode, epoch: Epoch): void {
    const life = this.#lifeOf(node)
    life.epochTold = Math.max(life.epochTold, epoch)
  }

  /** A voter gives a vote, in an answer or to itself as a candidate. */
  voted(voter: ReplicaKey, epoch: Epoch, candidate: ReplicaKey): void {
    const name = `${nameOf(voter)}/${epoch}`
    const chosen = nameOf(candidate)
    const earlier = this.#votes.get(name)
    if (earlier !== undefined && earlier !== chosen) {
      this.#broken('R3', `node ${voter.nodeId} voted for ${earlier} and ${chosen} in ${epoch}`)
    }
    this.#votes.set(name, chosen)
  }

  /**
   * A leader appends a new voter set. It may differ from the last one by one voter. The sets before it must be
   * committed, and so must an entry of the leader's own epoch: only then no other leader can have another
   * change under way.
   */
  changingVoters(
    node: WatchedNode,
    { epoch, voters }: { readonly epoch: Epoch; readonly voters: VoterSet },
  ): void {
    const last = node.log().findLast((batch) => batch.voters !== undefined)?.voters
    if (last !== undefined && differenceOf(last, voters) !== 1) {
      this.#broken('R11', `leader ${node.key.nodeId} changes more than one voter at once`)
    }
    const open = node.log().find((batch) => batch.voters !== undefined && !this.#isCommitted(batch))
    if (open !== undefined) {
      this.#broken(
        'R11',
        `leader ${node.key.nodeId} changes voters twice, after ${open.baseOffset}`,
      )
    }
    if (!this.#committed.some((batch) => batch.epoch === epoch)) {
      this.#broken('R11', `leader ${node.key.nodeId} changes voters before it commits in ${epoch}`)
    }
  }

  /** An operator is told that a change of the voters is done: then it is committed. */
  changed({ outcome }: ChangeAnswer): void {
    if (!outcome.ok) return
    const { voters } = outcome.value
    const isSet = (set: VoterSet): boolean =>
      set.voters.length === voters.length && voters.every((key) => set.has(key))
    if (this.#committed.some((batch) => batch.voters !== undefined && isSet(batch.voters))) return
    this.#broken('R11', `the voters ${voters.map(nameOf).join(', ')} are told and not committed`)
  }

  /** Batches were appended to a node's log. */
  appended(node: WatchedNode, batches: readonly SimBatch[]): void {
    for (const batch of batches) {
      const name = `${batch.epoch}:${batch.endOffset}`
      const known = this.#prefixes.get(name)
      if (known !== undefined && known !== batch.chain) {
        this.#broken('R6', `node ${node.key.nodeId} has another prefix up to ${name}`)
      }
      this.#prefixes.set(name, batch.chain)
    }
  }

  /** A node is about to cut its log: no committed batch may be lost by that. */
  truncating(node: WatchedNode, endOffset: Offset): void {
    const known = this.#lifeOf(node).status?.highWatermark ?? 0
    if (endOffset < known) {
      this.#broken('R8', `node ${node.key.nodeId} cuts to ${endOffset}, committed ${known}`)
    }
    const lost = this.#committed.find((batch) => batch.endOffset > endOffset)
    if (lost === undefined) return
    // A node that is still in an epoch before that of the commit was not counted for it, and may obey a deposed leader.
    const epoch = this.#lifeOf(node).status?.leader.epoch ?? Infinity
    if (epoch < (this.#committedIn.get(lost) ?? 0)) return
    const own = node.log().find((batch) => batch.baseOffset === lost.baseOffset)
    // A leader's snapshot that came too late to be installed stands beside the entries. It stays when they are cut.
    const { start, batches } = node.entries()
    const isCut = lost.baseOffset < start || batches.some(({ chain }) => chain === lost.chain)
    if (own?.chain === lost.chain && isCut) {
      this.#broken(
        'R8',
        `node ${node.key.nodeId} cuts to ${endOffset} below committed ${lost.endOffset}`,
      )
    }
  }

  /**
   * A node's state machine has applied the log, from a snapshot on or from the beginning. It must have the state
   * that the whole log gives (R13).
   */
  applied(node: WatchedNode, state: SimState): void {
    const life = this.#lifeOf(node)
    if (life.state === state) return
    life.state = state
    const { offset, chain } = state
    const last = this.#committed.findLast((batch) => batch.endOffset <= offset)
    const expected = last ?? { endOffset: emptyState.offset, chain: emptyState.chain }
    if (expected.endOffset === offset && expected.chain === chain) return
    this.#broken('R13', `node ${node.key.nodeId} has another state at ${offset} than the log`)
  }

  /** A node cuts its log at `startOffset`: a snapshot must stand for what was before (R10). */
  cutting(node: WatchedNode, startOffset: Offset): void {
    if (node.snapshots().some(({ id }) => id.endOffset === startOffset)) return
    this.#broken(
      'R10',
      `node ${node.key.nodeId} cuts its log at ${startOffset}, without a snapshot`,
    )
  }

  /**
   * A node puts a leader's snapshot in the place of its log. A leader never does (R10), and nothing committed goes,
   * unless the node had lost the state before its log: then the log had been of no use, and was excused.
   */
  installing(node: WatchedNode, { id, batches }: SimSnapshot): void {
    const life = this.#lifeOf(node)
    if (life.status?.role === 'leader')
      this.#broken('R10', `leader ${node.key.nodeId} takes a snapshot`)
    if (!node.hasLostState()) this.truncating(node, id.endOffset)
    this.appended(node, batches)
    for (const batch of batches) if (batch.endOffset > life.applied) this.#applyOne(node, batch)
    life.applied = id.endOffset
  }

  /**
   * A disk broke and lost synced batches. They count as if they were there, since they were acknowledged in
   * good faith.
   */
  excuse(node: WatchedNode): void {
    for (const batch of node.durable()) {
      this.#excused.set(batch.chain, (this.#excused.get(batch.chain) ?? 0) + 1)
    }
  }

  /** Checks the end of a run, after all faults: all nodes must have the same log, and all of it must be committed. */
  finished(statuses: readonly { readonly node: WatchedNode; readonly status: RaftStatus }[]): void {
    const leader = statuses.find((one) => one.status.role === 'leader')
    if (leader === undefined) {
      this.#broken('liveness', 'healed, and nobody leads')
      return
    }
    if (!leader.node.voters().has(leader.node.key)) {
      this.#broken('liveness', `healed, and node ${leader.node.key.nodeId}, no voter, leads`)
    }
    const wrong = statuses.find(
      ({ node, status }) => status.voterCount !== node.voters().voters.length,
    )
    if (wrong !== undefined) {
      this.#broken('R11', `node ${wrong.node.key.nodeId} goes by other voters than its log names`)
    }
    const chain = leader.node.log().at(-1)?.chain
    for (const { node, status } of statuses) {
      const isSame =
        status.highWatermark === leader.status.logEndOffset && node.log().at(-1)?.chain === chain
      if (isSame && status.leader.epoch === leader.status.leader.epoch) continue
      this.#broken(
        'liveness',
        `healed, node ${node.key.nodeId} is ${status.role} at epoch ${status.leader.epoch}, ` +
          `committed ${status.highWatermark} of ${leader.status.logEndOffset}`,
      )
    }
  }

  /** Checks that all batches that were acknowledged to a client are committed, unchanged. */
  keeps(acknowledged: readonly SimBatch[]): void {
    const chains = new Set(this.#committed.map((batch) => batch.chain))
    const lost = acknowledged.find((batch) => !chains.has(batch.chain))
    if (lost !== undefined) this.#broken('R7', `acknowledged offset ${lost.baseOffset} is gone`)
  }

  /** Reports a broken rule that only the caller can see. */
  broken(rule: string, message: string): void {
    this.#broken(rule, message)
  }

  #elected(node: WatchedNode, epoch: Epoch): void {
    const id = nameOf(node.key)
    const other = this.#leaders.get(epoch)
    // A sole voter is elected before its vote is saved. If it crashes then, no other node ever learned of that epoch.
    const isUnheard = other === id && this.#lifeOf(node).epochTold < epoch
    if (other !== undefined && !isUnheard) {
      this.#broken('R1', `${other} and ${id} lead epoch ${epoch}`)
    }
    this.#leaders.set(epoch, id)
    const last = this.#committed.at(-1)
    // A leader of an older epoch may be elected late in virtual time, by nodes that do not know the newer one
    // yet; it may lack newer batches.
    if (last === undefined || epoch < this.#highestActiveEpoch) return
    const own = node.log().find((batch) => batch.endOffset === last.endOffset)
    if (own?.chain !== last.chain) {
      this.#broken('R7', `leader ${id} of epoch ${epoch} lacks committed offset ${last.endOffset}`)
    }
  }

  #leaderCommits(node: WatchedNode, status: RaftStatus, before: RaftStatus | undefined): void {
    const { epoch } = status.leader
    const wasLeader = before?.role === 'leader' && before.leader.epoch === epoch
    const lastBatch = node.log().find((batch) => batch.endOffset === status.highWatermark)
    if (lastBatch === undefined) {
      this.#broken(
        'R9',
        `leader ${node.key.nodeId} commits inside a batch at ${status.highWatermark}`,
      )
    } else if (lastBatch.epoch !== epoch && wasLeader) {
      this.#broken('R9', `leader of ${epoch} commits an entry of ${lastBatch.epoch} by itself`)
    }
    this.#highestActiveEpoch = Math.max(this.#highestActiveEpoch, epoch)
  }

  /**
   * The node's state machine applies all batches up to its high watermark. They must be the same for all
   * nodes (R12), and a majority must have them (R5).
   */
  #applies(node: WatchedNode, life: CheckedLife, { highWatermark, leader }: RaftStatus): void {
    const log = node.log()
    const from = log.findIndex((batch) => batch.endOffset > life.applied)
    for (const batch of from < 0 ? [] : log.slice(from)) {
      if (batch.endOffset > highWatermark) break
      this.#applyOne(node, batch, leader.epoch)
      life.applied = batch.endOffset
    }
  }

  #applyOne(node: WatchedNode, batch: SimBatch, epoch = 0): void {
    const end = this.committedEnd()
    if (batch.baseOffset >= end) {
      if (batch.baseOffset > end) this.#broken('R12', `a gap before ${batch.baseOffset}`)
      this.#mustBeHeld(node, batch)
      this.#committed.push(batch)
      this.#committedIn.set(batch, epoch)
      return
    }
    const known = this.#committed.find((one) => one.endOffset === batch.endOffset)
    if (known?.chain !== batch.chain) {
      this.#broken('R12', `node ${node.key.nodeId} applies another batch at ${batch.baseOffset}`)
    }
  }

  #isCommitted(batch: SimBatch): boolean {
    return this.#committed.some((one) => one.chain === batch.chain)
  }

  /** `node` leads: it is the first to know that the batch is committed, and its voter set counts. */
  #mustBeHeld(node: WatchedNode, batch: SimBatch): void {
    const { voters } = node.voters()
    const holders = this.#nodes.filter(
      (one) =>
        voters.some((voter) => isSameReplica(voter, one.key)) &&
        one.durable().some((own) => own.endOffset === batch.endOffset && own.chain === batch.chain),
    )
    const count = holders.length + (this.#excused.get(batch.chain) ?? 0)
    if (count * 2 <= voters.length) {
      this.#broken(
        'R5',
        `offset ${batch.baseOffset} is committed with ${count} synced copies of ${voters.length}`,
      )
    }
  }

  #lifeOf(node: WatchedNode): CheckedLife {
    const life = this.#lives.get(nameOf(node.key))
    if (life === undefined) throw new Error(`node ${node.key.nodeId} is not watched`)
    return life
  }

  #broken(rule: string, message: string): void {
    if (this.violations.length < violationsMax) this.violations.push({ rule, message })
  }
}

/** How many voters only one of the sets has. */
function differenceOf(left: VoterSet, right: VoterSet): number {
  const missing = (from: VoterSet, to: VoterSet): number =>
    from.voters.filter((voter) => !to.has(voter)).length
  return missing(left, right) + missing(right, left)
}

/** Node and directory: with a new disk, a node is another replica. */
function nameOf(key: ReplicaKey): string {
  const known = names.get(key)
  if (known !== undefined) return known
  const name = `${key.nodeId}/${key.directoryId}`
  names.set(key, name)
  return name
}
