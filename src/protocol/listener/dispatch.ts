/**
 * Passes a request to the node's handler, and converts any exception into an error outcome. The gRPC and Kafka servers
 * both use it.
 */
import type { ApiName, Apis } from '../core/api/apis.ts'
import { type Outcome, type Rejection, reject } from '../core/api/error-code.ts'
import { Defect } from '../../base/assert.ts'
import { isTrackable, releaseSlice, retainSlice, trackBuffer } from '../../base/buffer-refcount.ts'
import { type ProduceRequest } from '../core/api/produce.ts'
import type { Clock } from '../../ports/clock.ts'
import { serveRequest } from '../../ports/pending-response.ts'
import type { Telemetry } from '../../ports/telemetry.ts'
import type { ListenOptions } from '../../ports/transport.ts'
import type { ItemBudget } from './item-budget.ts'
import type { ServerRequestContext } from './request-context.ts'
import type { PendingConnections } from './pending-connections.ts'

/** The per-listener state that every request uses, whichever protocol it arrived on. */
export interface ListenerService {
  readonly listen: ListenOptions
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly pendingConnections: PendingConnections
  readonly itemBudget: ItemBudget
}

/** Returns a rejection if this listener does not serve the API, and undefined otherwise. */
export function notServed(service: ListenerService, api: ApiName): Outcome<never> | undefined {
  const { endpoint, apis } = service.listen
  if (apis.includes(api)) return undefined
  const message = `The listener ${endpoint.listener} at ${endpoint.host}:${endpoint.port} does not serve ${api}.`
  return reject('INVALID_REQUEST', message)
}

/**
 * Calls the handler synchronously, and `respond` with its outcome, which may be before this function returns. An
 * exception is logged and returned as UNKNOWN_SERVER_ERROR. A `Defect` also terminates the process.
 */
export function dispatch<A extends ApiName>(
  service: Pick<ListenerService, 'listen' | 'telemetry'>,
  call: {
    readonly api: A
    readonly request: Apis[A]['request']
    readonly context: ServerRequestContext
    /** The received bytes. Those of a produce request are freed once the logs have released its records. */
    readonly frame?: Uint8Array
  },
  respond: (outcome: Outcome<Apis[A]['response']>) => void,
): void {
  const { api, request, context, frame } = call
  const isTracked = api === 'produce' && frame !== undefined && isTrackable(frame)
  if (isTracked) trackRecords(frame, request as ProduceRequest)
  const onOutcome = (outcome: Outcome<Apis[A]['response']>): void => {
    try {
      service.listen.clients?.completed(context, api, outcome)
      respond(outcome)
      if (isTracked) releaseSlice(frame)
    } catch (cause) {
      terminate(cause) // The exception must not unwind the broker's work on other requests.
    }
  }
  const onFault = (cause: unknown): void => {
    onOutcome(failureOf(service, cause, { api, peer: context.peer }))
  }
  serveRequest(service.listen.handler, call, { onOutcome, onFault })
}

/** The reference of the frame itself keeps the request readable until its response has been built. */
function trackRecords(frame: Uint8Array, { partitions }: ProduceRequest): void {
  trackBuffer(frame.buffer, [frame])
  for (const entry of partitions) retainSlice(entry.records)
}

/** Logs an exception of this node and converts it to a rejection. A `Defect` also terminates the process. */
export function failureOf(
  { listen, telemetry }: Pick<ListenerService, 'listen' | 'telemetry'>,
  cause: unknown,
  fields: { readonly api: string; readonly peer: string },
): Rejection {
  if (cause instanceof Defect) terminate(cause)
  telemetry.log('error', 'request-failed', { ...fields, cause })
  const detail = cause instanceof Error ? cause.message : String(cause)
  return reject('UNKNOWN_SERVER_ERROR', `Node ${listen.nodeId} failed: ${detail}`)
}

/** Rethrows an exception outside any promise or callback, where nothing can catch it. */
function terminate(cause: unknown): void {
  setImmediate(() => {
    throw cause
  })
}
