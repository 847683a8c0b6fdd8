/**
 * The functions of the quorum that the controller uses (`Quorum` of `engine/quorum` has them), and the
 * metadata log as a `Term` uses it.
 */
import { present } from '../../base/assert.ts'
import { type Epoch, type NodeId, type Offset } from '../../base/id.ts'
import { refuse, type Refusal } from '../../core/api/error-code.ts'
import { type DescribeQuorumResponse } from '../../core/api/quorum.ts'
import { type Bell } from '../runtime/bell.ts'
import { type LedLog } from '../term/led-log.ts'
import { notController } from './not-controller.ts'

/** The replicated log on which the controller decides. */
export interface ControllerLog {
  /** Rings after each change of `leadership()` and `activeSince()`. */
  readonly leadershipChanged: Bell
  readonly leadership: () => {
    readonly epoch: Epoch
    readonly leaderId?: NodeId
    readonly isLeader: boolean
  }
  /** The epoch in which this node may decide, and the offset that its image must have reached first. */
  readonly activeSince: () => { readonly epoch: Epoch; readonly offset: Offset } | undefined
  /** Gives up leadership; resolves when `activeSince()` is undefined. */
  readonly resign: () => Promise<void>
  /** The nodes that vote or follow the log, as this one sees them; undefined unless it leads. */
  readonly replicas: () => Pick<DescribeQuorumResponse, 'voters' | 'observers'> | undefined
  /** The first offset that is still there. */
  readonly startOffset: () => Offset
  /** Where the next record goes: beyond the last proposal when the voters have changed since. */
  readonly endOffset: () => Offset
  /** False while so much is uncommitted that `propose` would refuse. */
  readonly hasRoom: () => boolean
  /**
   * Appends one atomic batch; undefined when refused. `committed` is false when nobody here can know whether
   * it was committed.
   */
  readonly propose: (batch: {
    readonly epoch: Epoch
    readonly records: readonly Uint8Array[]
  }) => { readonly baseOffset: Offset; readonly committed: Promise<boolean> } | undefined
}

/** The metadata log while this node leads it in `epoch`. */
export function metadataLog(quorum: ControllerLog, epoch: Epoch): LedLog {
  const isLed = (): boolean => quorum.activeSince()?.epoch === epoch
  const refusal = (): Refusal | undefined => {
    if (!isLed()) return notController(quorum)
    if (quorum.hasRoom()) return undefined
    return refuse(
      'THROTTLED',
      'Too many changes are waiting for the metadata quorum: try again shortly.',
    )
  }
  return {
    epoch,
    isLed,
    isCertain: isLed,
    refusal,
    endOffset: () => quorum.endOffset(),
    propose: ({ records }) => {
      const values = records.map(({ value }) => present(value, 'the value of a metadata record'))
      const proposed = quorum.propose({ epoch, records: values })
      return proposed === undefined
        ? (refusal() ?? notController(quorum))
        : { ok: true, ...proposed }
    },
  }
}
