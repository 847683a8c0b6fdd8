/**
 * The part of the quorum's interface that the controller needs (`Quorum` in `cluster/raft` implements it), and an
 * adapter that presents the metadata log to a `LeaderTerm`.
 */
import { present } from '../../base/assert.ts'
import { type Epoch, type NodeId, type Offset } from '../../base/id.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type DescribeQuorumResponse } from '../../protocol/core/api/quorum.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { type LeaderLog } from '../../log/state-machine/leader-log.ts'
import { type LeaderSeekers } from '../raft/leader-seekers.ts'
import { type QuorumCheckpointer } from '../raft/quorum-checkpointer.ts'

/** The metadata log, as the controller sees it. */
export interface ControllerLog {
  /** Notified after each change of `leadership()` or `activeSince()`. */
  readonly leadershipChanged: Notifier
  readonly leadership: () => {
    readonly epoch: Epoch
    readonly leaderId?: NodeId
    readonly isLeader: boolean
  }
  /** The epoch in which this node may act as the controller, and the offset that its image must reach first. */
  readonly activeSince: () => { readonly epoch: Epoch; readonly offset: Offset } | undefined
  readonly checkpointer: Pick<QuorumCheckpointer, 'isUnconfirmed'>
  /** Steps down as leader. Resolves once `activeSince()` is undefined. */
  readonly resign: (successorId?: NodeId) => Promise<void>
  readonly seekers: Pick<LeaderSeekers, 'reports' | 'noteResignation'>
  /** The voters and observers. Undefined unless this node leads. */
  readonly replicas: () => Pick<DescribeQuorumResponse, 'voters' | 'observers'> | undefined
  /** The log end offset. It is beyond the last proposal if a voter change was appended since. */
  readonly endOffset: () => Offset
  /** False while `propose` would be rejected because too much data is uncommitted. */
  readonly hasCapacity: () => boolean
  /**
   * Appends one atomic batch, or returns undefined if it is rejected. `committed` resolves to false if this node cannot
   * know the outcome.
   */
  readonly propose: (batch: {
    readonly epoch: Epoch
    readonly records: readonly Uint8Array[]
  }) => { readonly baseOffset: Offset; readonly committed: Promise<boolean> } | undefined
}

/** Adapts the metadata log for one epoch of this node's leadership. */
export function metadataLog(quorum: ControllerLog, epoch: Epoch): LeaderLog {
  const isLeader = (): boolean => quorum.activeSince()?.epoch === epoch
  const rejection = (): Rejection | undefined => {
    if (!isLeader()) return notController(quorum)
    if (quorum.hasCapacity()) return undefined
    return reject(
      'THROTTLED',
      'Too many changes are waiting for the metadata quorum: try again shortly.',
    )
  }
  return {
    epoch,
    isLeader,
    hasValidSession: isLeader,
    rejection,
    endOffset: () => quorum.endOffset(),
    propose: ({ records }) => {
      const values = records.map(({ value }) => present(value, 'the value of a metadata record'))
      const proposed = quorum.propose({ epoch, records: values })
      return proposed === undefined
        ? (rejection() ?? notController(quorum))
        : { ok: true, ...proposed }
    },
  }
}

/**
 * Builds the NOT_CONTROLLER error of a node that is not the active controller. The message names the active controller,
 * if it is known.
 */
export function notController(log: {
  readonly leadership: () => { readonly leaderId?: NodeId }
}): Rejection {
  const { leaderId } = log.leadership()
  return reject(
    'NOT_CONTROLLER',
    leaderId === undefined
      ? 'This node is not the active controller, and none is known yet: try again shortly.'
      : `This node is not the active controller: send the request to node ${leaderId}.`,
  )
}
