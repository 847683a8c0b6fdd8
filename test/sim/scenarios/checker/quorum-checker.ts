/**
 * Checks the metadata quorum of a simulated cluster after every event and at every response:
 *
 * - R1: each epoch has at most one leader.
 * - R2: the epoch that a node reports never decreases, even across restarts.
 * - R3: a voter votes at most once per epoch, even across restarts.
 * - R4: a node's high watermark never decreases within an incarnation. A leader never moves its high watermark to an
 *   offset below what was committed before its epoch.
 * - R5: a majority of the voters has every committed record on disk.
 * - R6: in every log, an epoch starts at the same offset and follows the same epoch. A log that starts with a snapshot
 *   may start in the middle of an epoch.
 * - R7: a leader has every record that was committed before its election.
 * - R8: no log is truncated below its own high watermark.
 * - R9: a leader advances its high watermark only to a record of its own epoch (Raft §5.4.2).
 * - R12: equal metadata offsets mean equal images, whether they were built from a snapshot or from the full log.
 */
import { type EpochEntry } from '../../../../src/protocol/core/record/epoch-history.ts'
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { imageText } from './image-text.ts'

/** The checker's view of a node. For a dead node, this is its last known state. */
export interface QuorumView {
  readonly node: string
  /** Increases each time the node starts. */
  readonly incarnation: number
  /**
   * The voter sets, as host names, that may have advanced the high watermark: the set at the high watermark and the set
   * at the log end.
   */
  readonly voters: readonly (readonly string[])[]
  readonly epoch: number
  readonly isLeader: boolean
  readonly highWatermark: number
  readonly startOffset: number
  readonly endOffset: number
  readonly durableOffset: number
  readonly epochs: readonly EpochEntry[]
  readonly image?: MetadataImage
  /**
   * The node is restarting. Its quorum fetches before the node can be inspected, so its disk may be ahead of this view.
   */
  readonly isOutdated?: true
}

interface ReportedEpochs {
  readonly incarnation: number
  readonly epoch: number
  readonly earlier: number
}

export class QuorumChecker {
  readonly #violate: (violation: Violation) => void
  readonly #leaders = new Map<number, string>()
  readonly #votes = new Map<string, string>()
  /**
   * For each node: the incarnation that sent the latest message, the highest epoch in any message, and the highest
   * epoch in the messages of earlier incarnations.
   */
  readonly #reportedEpochs = new Map<string, ReportedEpochs>()
  readonly #epochStarts = new Map<
    number,
    { readonly startOffset: number; readonly after: number }
  >()
  readonly #images = new Map<number, string>()
  /** By node: where its log ended before a rollback. */
  readonly #lostEnds = new Map<string, number>()
  readonly #seen = new Map<string, QuorumView>()
  /** The highest committed offset, the epoch of the leader that committed it, and the voter sets at that time. */
  #committed: {
    readonly offset: number
    readonly epoch: number
    readonly voters: QuorumView['voters']
  } = { offset: 0, epoch: 0, voters: [] }

  constructor(violate: (violation: Violation) => void) {
    this.#violate = violate
  }

  /** Returns the offset below which all records have been committed at some time. */
  committedOffset(): number {
    return this.#committed.offset
  }

  /**
   * Records the epoch in a node's message. One incarnation may send its messages out of order, but a later incarnation
   * must know every epoch that an earlier one reported.
   */
  epochReported(node: string, incarnation: number, epoch: number): void {
    const before = this.#reportedEpochs.get(node) ?? { incarnation, epoch: 0, earlier: 0 }
    const earlier = before.incarnation === incarnation ? before.earlier : before.epoch
    if (epoch < earlier) this.#report('R2', `${node} reports epoch ${epoch} after ${earlier}`)
    this.#reportedEpochs.set(node, { incarnation, epoch: Math.max(epoch, before.epoch), earlier })
  }

  /**
   * Records that the simulator has restored a node's metadata from an older copy. The node forgets its epochs and votes,
   * and still counts for the entries that it had. R1 and R7 must hold nevertheless.
   */
  rolledBack(node: string): void {
    this.#reportedEpochs.delete(node)
    for (const key of this.#votes.keys()) if (key.startsWith(`${node}/`)) this.#votes.delete(key)
    this.#lostEnds.set(node, Math.max(this.#committed.offset, this.#seen.get(node)?.endOffset ?? 0))
  }

  /** Records a granted vote. Pre-votes are not reported here. */
  voteGranted(voter: string, epoch: number, candidate: string): void {
    const key = `${voter} in epoch ${epoch}`
    const before = this.#votes.get(key)
    if (before === undefined) this.#votes.set(key, candidate)
    else if (before !== candidate)
      this.#report('R3', `${key} voted for ${before} and for ${candidate}`)
  }

  /** Checks the current state of all nodes, including dead voters. */
  observe(views: readonly QuorumView[]): void {
    let hasChanged = false
    for (const view of views) {
      const before = this.#seen.get(view.node)
      if (before !== undefined && isSame(before, view)) continue
      hasChanged = true
      this.#checkNode(view, before?.incarnation === view.incarnation ? before : undefined)
      this.#seen.set(view.node, view)
    }
    if (hasChanged) this.#checkMajority(views)
  }

  #checkNode(view: QuorumView, before: QuorumView | undefined): void {
    const { node, epoch } = view
    const reported = this.#reportedEpochs.get(node)?.epoch ?? 0
    if (epoch < Math.max(reported, before?.epoch ?? 0))
      this.#report('R2', `${node} is in epoch ${epoch} after ${reported}`)
    if (before !== undefined && view.highWatermark < before.highWatermark)
      this.#report(
        'R4',
        `the high watermark of ${node} went back from ${before.highWatermark} to ${view.highWatermark}`,
      )
    // The log end offset includes appends in flight. If one fails, the end falls back to the durable offset, possibly
    // below a high watermark that the other voters established. That is legal, because this node never acknowledged
    // those records.
    const isTruncated = before !== undefined && view.endOffset < before.durableOffset
    if (isTruncated && view.endOffset < view.highWatermark)
      this.#report(
        'R8',
        `${node} truncated to ${view.endOffset}, below high watermark ${view.highWatermark}`,
      )
    this.#checkEpochs(view)
    if (view.isLeader) this.#checkLeader(view, before)
    if (view.highWatermark > this.#committed.offset)
      this.#committed = { offset: view.highWatermark, epoch, voters: view.voters }
    if (view.image !== undefined && view.image !== before?.image) this.#checkImage(node, view.image)
  }

  #checkEpochs(view: QuorumView): void {
    let after = -1
    for (const { epoch, startOffset } of view.epochs) {
      const known = this.#epochStarts.get(epoch)
      const isAtLogStart = after < 0 && view.startOffset > 0 && startOffset <= view.startOffset
      if (isAtLogStart && startOffset >= (known?.startOffset ?? 0)) {
        after = epoch
        continue
      }
      if (known === undefined) this.#epochStarts.set(epoch, { startOffset, after })
      else if (known.startOffset !== startOffset || known.after !== after)
        this.#report(
          'R6',
          `${view.node} has epoch ${epoch} from ${startOffset} after ${after}, others from ${known.startOffset} after ${known.after}`,
        )
      after = epoch
    }
  }

  #checkLeader(view: QuorumView, before: QuorumView | undefined): void {
    const { node, epoch, highWatermark } = view
    const known = this.#leaders.get(epoch)
    if (known === undefined) this.#leaders.set(epoch, node)
    else if (known !== node) this.#report('R1', `${known} and ${node} lead epoch ${epoch}`)
    const isNewest = Math.max(...this.#leaders.keys()) === epoch
    if (isNewest && view.endOffset < this.#committed.offset && this.#committed.epoch <= epoch)
      this.#report(
        'R7',
        `${node} leads epoch ${epoch} with log end ${view.endOffset}, below committed offset ${this.#committed.offset}`,
      )
    const hasMoved =
      before?.isLeader === true && before.epoch === epoch && highWatermark > before.highWatermark
    if (!hasMoved) return
    const lastEpoch = view.epochs.findLast((entry) => entry.startOffset < highWatermark)?.epoch
    if (lastEpoch !== epoch)
      this.#report(
        'R9',
        `${node} of epoch ${epoch} commits up to a record of epoch ${lastEpoch ?? -1}`,
      )
    if (this.#committed.epoch < epoch && highWatermark < this.#committed.offset)
      this.#report('R4', `${node} commits ${highWatermark} below ${this.#committed.offset}`)
  }

  #checkMajority(views: readonly QuorumView[]): void {
    const { offset } = this.#committed
    const voters = this.#committed.voters.filter((names) => names.length > 0)
    const holders = views.filter(
      (view) =>
        Math.max(view.durableOffset, this.#lostEnds.get(view.node) ?? 0) >= offset ||
        view.isOutdated === true,
    )
    const isMajority = (names: readonly string[]): boolean =>
      holders.filter(({ node }) => names.includes(node)).length * 2 > names.length
    if (voters.length === 0 || voters.some(isMajority)) return
    const ends = views.map((view) => `${view.node}:${view.durableOffset}`).join(' ')
    const sets = voters.map((names) => names.join('+')).join(' or ')
    this.#report('R5', `${offset} is committed by ${sets}, durable ends are ${ends}`)
  }

  #checkImage(node: string, image: MetadataImage): void {
    const text = imageText(image)
    const known = this.#images.get(image.offset)
    if (known === undefined) this.#images.set(image.offset, text)
    else if (known !== text)
      this.#report('R12', `${node} at ${image.offset} has ${text}, others ${known}`)
  }

  #report(rule: string, message: string): void {
    this.#violate({ rule, message })
  }
}

function isSame(left: QuorumView, right: QuorumView): boolean {
  return (
    left.incarnation === right.incarnation &&
    left.epoch === right.epoch &&
    left.isLeader === right.isLeader &&
    left.highWatermark === right.highWatermark &&
    left.endOffset === right.endOffset &&
    left.durableOffset === right.durableOffset &&
    left.image === right.image
  )
}
