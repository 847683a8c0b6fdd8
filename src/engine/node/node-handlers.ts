/**
 * Decides which requests a node takes on which listener, and which of its parts answers them, as the table of
 * operations says. A part that is not open yet, or not any more, answers NOT_READY.
 */
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { refuse, type Outcome } from '../../core/api/error-code.ts'
import { apisAnsweredBy, apisOfBrokers } from '../../core/api/operations.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { type Broker } from '../broker/broker.ts'
import { type ControllerRuntime } from '../controller/controller-runtime.ts'
import { type RequestHandler } from '../ports/request-handler.ts'
import { type Quorum } from '../quorum/raft-driver.ts'

/** The parts that answer requests; undefined while they are not open. */
export interface AnsweringParts {
  readonly quorum: () => Quorum | undefined
  readonly controller: () => ControllerRuntime | undefined
  readonly broker: () => Broker | undefined
}

/** A handler and the operations that it takes. */
export interface ListenerService {
  readonly apis: readonly ApiName[]
  readonly handler: RequestHandler
}

type Handlers = {
  readonly [A in ApiName]?: (
    request: Apis[A]['request'],
    context: RequestContext,
  ) => Promise<Outcome<Apis[A]['response']>>
}

const notReady = refuse('NOT_READY', 'this node is starting or stopping')

/** For controller listeners: the operations of voters, of the quorum's leader and of the active controller. */
export function controllerService(parts: AnsweringParts): ListenerService {
  return serviceOf({
    ...answering(apisAnsweredBy('voter', 'quorum-leader'), parts.quorum),
    ...answering(apisAnsweredBy('active-controller'), parts.controller),
  })
}

/** For all other listeners: the operations that brokers answer or pass on. */
export function brokerService(parts: AnsweringParts): ListenerService {
  return {
    apis: apisOfBrokers(),
    handler: {
      handle: async (api, request, context) =>
        parts.broker()?.handle(api, request, context) ?? notReady,
    },
  }
}

interface Answering<A extends ApiName> {
  readonly handle: (
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ) => Promise<Outcome<Apis[A]['response']>>
}

function answering<A extends ApiName>(
  apis: readonly A[],
  part: () => Answering<A> | undefined,
): Handlers {
  let handlers: Handlers = {}
  for (const api of apis) {
    const handle = async (
      request: Apis[A]['request'],
      context: RequestContext,
    ): Promise<Outcome<Apis[A]['response']>> => part()?.handle(api, request, context) ?? notReady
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
        if (handle === undefined) return refuse('INVALID_REQUEST', `${api} is not served here`)
        return handle(request, context)
      },
    },
  }
}
