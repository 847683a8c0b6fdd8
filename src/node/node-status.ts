/** The state of a node, for operators. */
import { type ClusterId, type Epoch, type NodeId, type Offset } from '../base/id.ts'
import { type BrokerHostStatus } from './broker-host.ts'
import { type Role } from './listeners/listener-plan.ts'

export interface NodeStatus {
  readonly nodeId: NodeId
  readonly clusterId: ClusterId
  readonly roles: readonly Role[]
  readonly quorum: {
    readonly epoch: Epoch
    readonly leaderId?: NodeId
    readonly isLeader: boolean
    readonly highWatermark: Offset
  }
  readonly metadataOffset: Offset
  readonly isActiveController: boolean
  /** Absent without the broker role. */
  readonly broker?: BrokerHostStatus
}
