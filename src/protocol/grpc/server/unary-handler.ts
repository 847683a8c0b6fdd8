/**
 * The server side of unary gRPC calls. Unlike on a stream, the Hello and its response travel in the call's metadata.
 */
import {
  Metadata,
  type sendUnaryData,
  type ServerUnaryCall,
  type UntypedHandleCall,
} from '@grpc/grpc-js'
import { type ApiName, type Apis, operationOf } from '../../core/api/apis.ts'
import { type Outcome, type Rejection, reject } from '../../core/api/error-code.ts'
import { type Hello } from '../../core/api/hello.ts'
import { admitRequest } from './admission.ts'
import { helloResponseBytes, malformedMessage, outcomeMessage, readHello } from '../codec/frame.ts'
import { type WireMessage } from '../codec/wire-message.ts'
import { dispatch, notServed } from '../../listener/dispatch.ts'
import type { GrpcListenerService } from './listener-service.ts'
import { acceptHello } from './hello.ts'
import { unaryTimeoutMsMax, defaultTimeoutMs } from '../limits.ts'
import type { Mapping } from '../mapping/mapping.ts'
import {
  handlingTimeoutKey,
  helloResponseKey,
  helloKey,
  helloRejectionKey,
} from '../metadata-keys.ts'
import { ServerRequestContext } from '../../listener/request-context.ts'
import { sessionRevoked } from '../auth/sasl-sessions.ts'
import { sessionExpiredStatus } from '../status.ts'
import { holdResponse } from './unary-response.ts'

const throttled = reject(
  'THROTTLED',
  'Too many requests are in flight on this connection: wait for some to complete.',
)

/** Creates the grpc-js handler for one API. */
export function unaryHandler<A extends ApiName>(
  api: A,
  mapping: Mapping<A>,
  service: GrpcListenerService,
): UntypedHandleCall {
  const isRead = operationOf(api).isRead === true
  return (
    call: ServerUnaryCall<Buffer, WireMessage>,
    callback: sendUnaryData<WireMessage>,
  ): void => {
    const peer = call.getPeer()
    const memory = service.memoryOf(peer)
    const respond = (outcome: Outcome<Apis[A]['response']>, to?: ServerRequestContext): void => {
      let message = outcomeMessage(mapping, outcome)
      // Calls that were admitted together can all turn out to be large. A read can be repeated, and one always fits.
      if (isRead && memory.transferBytes > 0 && !memory.hasCapacityFor(message.length))
        message = outcomeMessage(mapping, throttled)
      if (to !== undefined) service.listen.clients?.sent(to, message.length)
      holdResponse(call, message.length, memory, service.clock)
      callback(null, message)
    }
    const helloResult = exchangeHello(mapping, call.metadata, service)
    if (helloResult.metadata !== undefined) call.sendMetadata(helloResult.metadata)
    const rejection = helloResult.rejection ?? notServed(service, api)
    if (rejection !== undefined) {
      respond(rejection)
      return
    }
    const frameBytes = call.request.length
    if (!memory.hasCapacityFor(frameBytes)) {
      respond(throttled)
      return
    }
    const releaseBytes = memory.holdForHandler(frameBytes)
    const { listen, clock } = service
    service.saslSessions.identifyCall(peer, call.metadata, (identity) => {
      if (!identity.ok) {
        releaseBytes()
        if (identity.isExpired === true) callback(sessionExpiredStatus(identity))
        else respond(identity)
        return
      }
      const admitted = admitRequest(service.itemBudget, memory, mapping, call.request)
      if (!admitted.ok) {
        releaseBytes()
        respond(admitted)
        return
      }
      const { request, release } = admitted.value
      const { principal } = identity
      const { listener } = listen.endpoint
      const caller = { listener, peer, principal, hello: helloResult.hello, memory }
      const startMs = clock.nowMs()
      const context = new ServerRequestContext(caller, startMs + handlingTimeoutOf(call))
      listen.clients?.received(context, frameBytes, startMs, memory)
      call.on('cancelled', () => {
        context.abort()
      })
      dispatch(service, { api, request, context }, (done) => {
        listen.onResponse?.('grpc', api, startMs, done)
        release()
        releaseBytes()
        // A read that was waiting could return what was written after the revocation.
        if ((isRead || api.endsWith('fetch')) && identity.isRevoked?.() === true)
          callback(sessionExpiredStatus(sessionRevoked()))
        else respond(done, context)
      })
    })
  }
}

interface HelloResult {
  readonly hello?: Hello
  readonly metadata?: Metadata
  readonly rejection?: Rejection
}

function exchangeHello(
  mapping: Pick<Mapping<ApiName>, 'file'>,
  metadata: Metadata,
  service: GrpcListenerService,
): HelloResult {
  const bytes = metadata.get(helloKey)[0]
  if (!Buffer.isBuffer(bytes)) return {}
  let hello: Hello
  try {
    hello = readHello(mapping.file, bytes)
  } catch (cause) {
    return rejectHello(reject('INVALID_REQUEST', `Not a Hello: ${malformedMessage(cause)}.`))
  }
  const result = acceptHello(hello, service.listen)
  if (!result.ok) return rejectHello(result)
  const reply = new Metadata()
  reply.set(helloResponseKey, helloResponseBytes(mapping.file, result.value))
  return { hello, metadata: reply }
}

function rejectHello(rejection: Rejection): HelloResult {
  const metadata = new Metadata()
  metadata.set(helloRejectionKey, Buffer.from(rejection.message))
  return { metadata, rejection }
}

function handlingTimeoutOf(call: ServerUnaryCall<Buffer, WireMessage>): number {
  const ms = Number(call.metadata.get(handlingTimeoutKey)[0])
  return ms > 0 ? Math.min(ms, unaryTimeoutMsMax) : timeoutOf(call.getDeadline())
}

/** Returns the milliseconds until a call's deadline, which grpc-js keeps as wall-clock time. */
export function timeoutOf(deadline: Date | number): number {
  const atMs = deadline instanceof Date ? deadline.getTime() : deadline
  return Number.isFinite(atMs) ? Math.max(0, atMs - Date.now()) : defaultTimeoutMs
}
