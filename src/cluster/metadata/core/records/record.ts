/** Lists every metadata record type. The quorum's control records are defined in `protocol/core/record`. */
import { type Value } from '../../../../protocol/core/api/shape.ts'
import {
  brokerDemotion,
  brokerMachine,
  brokerRegistrationChange,
  registerBroker,
  unregisterBroker,
  producerIds,
} from './broker.ts'
import { config, featureLevelChange, noOp } from './config.ts'
import { mirrorRecordTypes } from './mirror.ts'
import { newPartition, partitionChange } from './partition.ts'
import {
  accessControlEntry,
  removeAccessControlEntry,
  removeUserScramCredential,
  userScramCredential,
} from './security.ts'
import { brokerState, partitionState } from './state.ts'
import { removeTopic, topic, topicTargetFactor } from './topic.ts'

export const recordTypes = [
  registerBroker,
  brokerMachine,
  brokerDemotion,
  brokerRegistrationChange,
  unregisterBroker,
  topic,
  topicTargetFactor,
  newPartition,
  partitionChange,
  removeTopic,
  config,
  featureLevelChange,
  producerIds,
  accessControlEntry,
  removeAccessControlEntry,
  userScramCredential,
  removeUserScramCredential,
  ...mirrorRecordTypes,
  noOp,
  brokerState,
  partitionState,
] as const

/** One change to the cluster's metadata. */
export type MetadataRecord = Value<(typeof recordTypes)[number]>
