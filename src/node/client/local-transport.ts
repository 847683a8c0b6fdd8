/**
 * A transport for a client embedded in a node. The node's own request handler serves all metadata requests and any
 * request addressed to this node, without a socket. Other brokers are reached over the network, on the listener with
 * the same name.
 */
import { findListener } from '../../base/listener-name.ts'
import { signalOf } from '../../protocol/core/api/abort-flag.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { reject } from '../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { type BrokerDescription, type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { localNodePrincipal, type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Address } from '../../client/core/address.ts'
import { type ClientPorts } from '../../client/cluster/cluster-view.ts'
import { type Clock } from '../../ports/clock.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import {
  Channel,
  type ListenOptions,
  type RequestOptions,
  type Transport,
} from '../../ports/transport.ts'
import { type FetchResponse, fetchedBytes } from '../../protocol/core/api/fetch.ts'
import { producedBytes, type ProduceRequest } from '../../protocol/core/api/produce.ts'

/** The placeholder address of the local node. */
export const localAddress: Address = { host: 'this node', port: 0 }

/** The ports of a client that is embedded in the node of `listen`. */
export function embeddedPorts(listen: ListenOptions, ports: ClientPorts): ClientPorts {
  return { ...ports, clock: listen.clock ?? ports.clock, transport: localTransport(listen, ports) }
}

/**
 * Reaches the node of `listen` in process, and other nodes through `transport`. With `authorizesScheduled`, the caller
 * has authorized the targets of its records for `__scheduled`, so those are forwarded too.
 */
export function localTransport(
  listen: ListenOptions,
  { transport, clock }: { readonly transport: Transport; readonly clock: Clock },
  { authorizesScheduled = false } = {},
): Transport {
  const local = localChannel(listen, clock)
  return {
    probe: transport.probe,
    connect: (options) => {
      if (options.host === localAddress.host) return local
      const other = transport.connect({ ...options, listener: listen.endpoint.listener })
      return Channel.from(other, async (api, request, requestOptions) => {
        if (api === 'metadata') return local.request(api, request, requestOptions)
        if (!authorizesScheduled && writesToScheduled(listen, request)) {
          const message = `${scheduledTopic} accepts records only from the SDK, with deliverAtMs or delayMs`
          return reject('INVALID_TOPIC_EXCEPTION', message)
        }
        // The other broker sees this node as its caller, so the real caller's ACLs and quotas are applied here.
        const forwarder: RequestHandler = {
          handle: async (same, part) => other.request(same, part, requestOptions),
        }
        const guarded = listen.guard?.(forwarder) ?? forwarder
        return counted(guarded, listen, clock).handle(
          api,
          request,
          contextOf(listen, clock, requestOptions),
        )
      })
    },
  }
}

/**
 * Whether a request writes to `__scheduled`. Only the leader of that topic authorizes the target topics of scheduled
 * records, and it would apply this node's permissions instead of the caller's.
 */
function writesToScheduled({ topics }: ListenOptions, request: Apis[ApiName]['request']): boolean {
  if (!isProduce(request)) return false
  const id = topics?.idOf(scheduledTopic)
  return request.partitions.some(({ topicId }) => topicId === id)
}

function isProduce(request: Apis[ApiName]['request']): request is Apis['produce']['request'] {
  return 'acks' in request
}

function localChannel(listen: ListenOptions, clock: Clock): Channel {
  const handler = counted(listen.handler, listen, clock)
  const inProcess = { peer: () => undefined, close: async () => Promise.resolve() }
  return Channel.from(inProcess, async (api, request, options) => {
    const startMs = clock.nowMs()
    const outcome = await handler.handle(api, request, contextOf(listen, clock, options))
    listen.onResponse?.('local', api, startMs, outcome)
    if (outcome.ok && isMetadata(outcome.value)) {
      const brokers = outcome.value.brokers.map((broker) => withReachableEndpoint(listen, broker))
      return { ok: true, value: { ...outcome.value, brokers } }
    }
    return outcome
  })
}

/** Counts the requests of HTTP and Publish/Subscribe clients. They have no frames here, so only records count as bytes. */
function counted(
  handler: RequestHandler,
  { clients }: ListenOptions,
  clock: Clock,
): RequestHandler {
  return {
    handle: (api, request, context) => {
      if (clients === undefined || context.principal === localNodePrincipal)
        return handler.handle(api, request, context)
      clients.received(
        context,
        api === 'produce' ? producedBytes(request as ProduceRequest) : 0,
        clock.nowMs(),
      )
      return handler.handle(api, request, context).then((outcome) => {
        clients.completed(context, api, outcome)
        if (api === 'fetch' && outcome.ok)
          clients.sent(context, fetchedBytes(outcome.value as FetchResponse))
        return outcome
      })
    },
  }
}

function contextOf(
  { endpoint }: ListenOptions,
  clock: Clock,
  { timeoutMs, signal, caller }: RequestOptions,
): RequestContext {
  return {
    principal: localNodePrincipal,
    clientId: '',
    peer: localAddress.host,
    ...caller,
    listener: endpoint.listener,
    deadlineAtMs: clock.nowMs() + timeoutMs,
    ...(signal && { signal: signalOf(signal) }),
  }
}

function isMetadata(value: Apis[ApiName]['response']): value is MetadataResponse {
  return 'metadataOffset' in value && 'brokers' in value
}

/** Reduces a broker's endpoints to the one that this client should use. */
function withReachableEndpoint(
  { nodeId, endpoint }: ListenOptions,
  broker: BrokerDescription,
): BrokerDescription {
  const { listener } = endpoint
  if (broker.id === nodeId) return { ...broker, endpoints: [{ listener, ...localAddress }] }
  const same = findListener(broker.endpoints, listener)
  return same === undefined ? broker : { ...broker, endpoints: [same] }
}
