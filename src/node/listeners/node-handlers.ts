/**
 * Routes requests according to the operations table: which listener accepts an API, and which component handles it.
 * While a component is not open, its requests get NOT_READY. So do those of a broker that has not been unfenced yet: its
 * metadata may be old, so any other response could be wrong.
 */
import { type NodeId } from '../../base/id.ts'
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
