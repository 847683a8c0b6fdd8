/**
 * Routes requests according to the operations table: which listener accepts an API, and which component handles it.
 * While a component is not open, its requests get NOT_READY. So do those of a broker that has not been unfenced yet: its
 * metadata may be old, so any other response could be wrong.
 */
import { type NodeId, brokerEpoch, type ClusterId } from '../../base/id.ts'
import {
  type ApiName,
  type Apis,
  apisHandledBy,
  apisOfBrokers,
} from '../../protocol/core/api/apis.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { rejectUnservedApi } from '../../protocol/core/api/unserved-api.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Broker } from '../../log/broker/broker.ts'
import { type ControllerRuntime } from '../../cluster/controller/controller-runtime.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { type Quorum } from '../../cluster/raft/raft-driver.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { type NodeConfigContext } from '../../config/effective-config.ts'
import { describeConfigs, describeFeatures } from '../../log/broker/handlers/admin/configs.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'

/** The components that handle requests. Each is undefined while it is not open. */
export interface RequestTargets {
  readonly quorum: () => Quorum | undefined
  readonly controller: () => ControllerRuntime | undefined
  readonly broker: () => Broker | undefined
  /** Whether the node's metadata image has been current since it started. */
  readonly isCaughtUp: () => boolean
}

/** A handler and the APIs that it serves. */
export interface ListenerService {
  readonly apis: readonly ApiName[]
  readonly handler: RequestHandler
  readonly isStarting?: () => boolean
}

type Handlers = {
  readonly [A in ApiName]?: (
    request: Apis[A]['request'],
    context: RequestContext,
  ) => Promise<Outcome<Apis[A]['response']>>
}

const notReady = reject('NOT_READY', 'this node is starting or stopping')

const notCaughtUp = reject(
  'NOT_READY',
  'this controller has not caught up with the metadata log yet',
)

/** The service of controller listeners: the APIs of voters, the quorum leader and the active controller, and any `others`. */
export function controllerService(targets: RequestTargets, others: Handlers = {}): ListenerService {
  return serviceOf({
    ...others,
    ...routeTo(apisHandledBy('voter', 'quorum-leader'), targets.quorum),
    ...routeTo(apisHandledBy('active-controller'), targets.controller),
  })
}

/**
 * The only APIs that a starting broker serves. Followers check each partition's epoch themselves, and the status of the
 * quorum, which comes from its leader, shows why a broker does not start.
 */
const servedWhileStarting: ReadonlySet<ApiName> = new Set(['replica-fetch', 'describe-quorum'])

/** The service of all other listeners: the APIs that brokers handle or forward. */
export function brokerService(targets: RequestTargets, nodeId: NodeId): ListenerService {
  const starting = reject('NOT_READY', `broker ${nodeId} is starting`)
  return {
    apis: apisOfBrokers(),
    isStarting: () => targets.broker()?.hasStarted() !== true,
    handler: {
      handle: (api, request, context) => {
        const broker = targets.broker()
        if (broker === undefined) return Promise.resolve(notReady)
        if (!broker.hasStarted() && !servedWhileStarting.has(api)) return Promise.resolve(starting)
        return broker.handle(api, request, context)
      },
    },
  }
}

interface RequestTarget<A extends ApiName> {
  readonly handle: (
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ) => Promise<Outcome<Apis[A]['response']>>
}

function routeTo<A extends ApiName>(
  apis: readonly A[],
  target: () => RequestTarget<A> | undefined,
): Handlers {
  let handlers: Handlers = {}
  for (const api of apis) {
    const handle = async (
      request: Apis[A]['request'],
      context: RequestContext,
    ): Promise<Outcome<Apis[A]['response']>> => target()?.handle(api, request, context) ?? notReady
    handlers = { ...handlers, [api]: handle }
  }
  return handlers
}

function serviceOf(handlers: Handlers): ListenerService {
  return {
    apis: Object.keys(handlers) as readonly ApiName[],
    handler: {
      handle: async <A extends ApiName>(
        api: A,
        request: Apis[A]['request'],
        context: RequestContext,
      ): Promise<Outcome<Apis[A]['response']>> => {
        const handle: Handlers[A] = handlers[api]
        if (handle === undefined) return rejectUnservedApi(api)
        return handle(request, context)
      },
    },
  }
}

interface AdminToolsDeps {
  readonly identity: { readonly nodeId: NodeId; readonly clusterId: ClusterId }
  readonly nodeConfig: NodeConfigContext
  readonly metadata: MetadataPublisher
  readonly targets: RequestTargets
  /** The advertised addresses of this node's controller listeners. */
  readonly endpoints: () => readonly Endpoint[]
}

/**
 * Serves Kafka's admin tools on a controller listener (KIP-919). Besides the controller's own operations, they need
 * three reads that are otherwise a broker's. Here `metadata` lists the controllers in place of the brokers.
 */
export function adminToolsService(deps: AdminToolsDeps): ListenerService {
  const { targets } = deps
  const whenCurrent = async <T>(read: (quorum: Quorum) => Outcome<T>): Promise<Outcome<T>> => {
    const quorum = targets.quorum()
    return Promise.resolve(
      quorum !== undefined && targets.isCaughtUp() ? read(quorum) : notCaughtUp,
    )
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
