/**
 * Serves Kafka's admin tools on a controller listener (KIP-919). Besides the controller's own operations, they need three
 * reads that are otherwise a broker's. Here `metadata` lists the controllers in place of the brokers.
 */
import { brokerEpoch, type ClusterId, type NodeId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { type NodeConfigContext } from '../../config/effective-config.ts'
import { describeConfigs } from '../../log/broker/handlers/admin/describe-configs.ts'
import { describeFeatures } from '../../log/broker/handlers/admin/describe-features.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type Quorum } from '../../cluster/raft/raft-driver.ts'
import { controllerService, type ListenerService, type RequestTargets } from './node-handlers.ts'

export interface AdminToolsDeps {
  readonly identity: { readonly nodeId: NodeId; readonly clusterId: ClusterId }
  readonly nodeConfig: NodeConfigContext
  readonly metadata: MetadataPublisher
  readonly targets: RequestTargets
  /** The advertised addresses of this node's controller listeners. */
  readonly endpoints: () => readonly Endpoint[]
}

const notReady = reject('NOT_READY', 'this controller has not caught up with the metadata log yet')

export function adminToolsService(deps: AdminToolsDeps): ListenerService {
  const { targets } = deps
  const whenCurrent = async <T>(read: (quorum: Quorum) => Outcome<T>): Promise<Outcome<T>> => {
    const quorum = targets.quorum()
    return Promise.resolve(quorum !== undefined && targets.isCaughtUp() ? read(quorum) : notReady)
  }
  return controllerService(targets, {
    'describe-configs': async (request) => whenCurrent(() => describeConfigs(deps, request)),
    'describe-features': async () => whenCurrent(() => describeFeatures(deps)),
    metadata: async (_request, { listener }) =>
      whenCurrent((quorum) => ({ ok: true, value: describeControllers(deps, quorum, listener) })),
  })
}

/** Lists this node, and the voters whose recorded address is on the listener that received the request. */
function describeControllers(
  { identity, metadata, endpoints }: AdminToolsDeps,
  quorum: Quorum,
  listener: string,
): MetadataResponse {
  const { nodeId, clusterId } = identity
  const others = quorum.votersAt(quorum.endOffset()).voters.filter((one) => one.nodeId !== nodeId)
  const brokers = [{ nodeId, endpoints: endpoints() }, ...others]
    .flatMap((controller) => {
      const endpoint = findListener(controller.endpoints, listener)
      if (endpoint === undefined) return []
      const state = { epoch: brokerEpoch(0), isFenced: false, inControlledShutdown: false }
      return { id: controller.nodeId, endpoints: [endpoint], ...state }
    })
    .sort((left, right) => left.id - right.id)
  const { leaderId, isSilent } = quorum.leadership()
  const active = brokers.find(({ id }) => id === leaderId && isSilent !== true)
  return {
    clusterId,
    ...(active !== undefined && { controllerId: active.id }),
    metadataOffset: metadata.current().offset,
    brokers,
    topics: [],
  }
}
