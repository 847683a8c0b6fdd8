/** The IDs that identify this broker to other nodes. They do not change while the process runs. */
import { type ClusterId, type DirectoryId, type IncarnationId, type NodeId } from '../../base/id.ts'
import { protocolVersions, type Hello } from '../../protocol/core/api/hello.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type RegistrationState } from './registration-state.ts'

export interface BrokerIdentity {
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /** Regenerated at each start. */
  readonly incarnationId: IncarnationId
}

/**
 * Whether an image is up to date, which means that it contains this incarnation's registration. Any other image
 * predates the start of this process.
 */
export function isUpToDateImage(image: MetadataImage, identity: BrokerIdentity): boolean {
  return image.brokers.get(identity.nodeId)?.incarnationId === identity.incarnationId
}

/** The handshake with which the broker opens connections to other nodes. */
export function brokerHello(
  identity: BrokerIdentity,
  registrationState: RegistrationState,
  directoryIds: readonly DirectoryId[],
): Hello {
  const brokerEpoch = registrationState.brokerEpoch()
  return {
    clusterId: identity.clusterId,
    protocolMin: protocolVersions.min,
    protocolMax: protocolVersions.max,
    clientId: `broker-${identity.nodeId}`,
    features: [],
    broker: {
      brokerId: identity.nodeId,
      ...(brokerEpoch !== undefined && { brokerEpoch }),
      incarnationId: identity.incarnationId,
      directoryIds,
    },
  }
}
