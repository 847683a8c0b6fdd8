/**
 * Records that store the state that replay derives from the order and offsets of records in the log. In a snapshot, each
 * follows the record of its broker or partition. The log has them only where `controller/core/lost-metadata` raises epochs.
 * Their type IDs are specific to Sluice.
 */
import {
  brokerEpoch,
  epoch,
  flag,
  nodeId,
  offset,
  partition,
  partitionEpoch,
  topicId,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { record, times } from './layout.ts'

/** The state of a registered broker. */
export const brokerState = record('broker-state', 1000, {
  brokerId: nodeId,
  brokerEpoch,
  isFenced: flag,
  inControlledShutdown: flag,
  changeOffset: offset,
})
export type BrokerStateRecord = Value<typeof brokerState>

/** The epochs of a partition. */
export const partitionState = record('partition-state', 1001, {
  topicId,
  partition,
  leaderEpoch: epoch,
  partitionEpoch,
  uncleanElectionCount: times,
})
export type PartitionStateRecord = Value<typeof partitionState>
