/**
 * Validates the Hello that opens a stream or accompanies a unary call. The cluster IDs must match, and both sides must
 * support a common protocol version.
 */
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { type Hello, type HelloAnswer, protocolVersions } from '../../core/api/hello.ts'
import { fitsKafkaString, stringBytesMax } from '../../core/api/request-limits.ts'
import { type ClusterId, type NodeId } from '../../../base/id.ts'

export interface NodeIdentity {
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
}

/** Returns the response to a valid Hello, with the highest common protocol version, or a rejection. */
export function acceptHello(
  hello: Hello,
  { clusterId, nodeId }: NodeIdentity,
): Outcome<HelloAnswer> {
  if (hello.clusterId !== undefined && hello.clusterId !== clusterId) {
    const message =
      `Node ${nodeId} belongs to cluster ${clusterId}, the caller to ${hello.clusterId}: ` +
      'check the address, or the directory that the caller was formatted with.'
    return reject('INCONSISTENT_CLUSTER_ID', message)
  }
  if (!fitsKafkaString(hello.clientId)) {
    const message = `The client ID is longer than ${stringBytesMax} bytes: use a shorter one.`
    return reject('INVALID_REQUEST', message)
  }
  const protocol = Math.min(hello.protocolMax, protocolVersions.max)
  if (protocol < Math.max(hello.protocolMin, protocolVersions.min)) {
    const message =
      `Node ${nodeId} speaks protocol ${protocolVersions.min} to ${protocolVersions.max}, ` +
      `the caller ${hello.protocolMin} to ${hello.protocolMax}: upgrade the older of the two.`
    return reject('UNSUPPORTED_VERSION', message)
  }
  return { ok: true, value: { clusterId, nodeId, protocol, features: [] } }
}
