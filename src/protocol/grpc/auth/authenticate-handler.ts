/** Registers the `sluice.v1.SaslExchange` service, whose Authenticate method carries the SASL exchange of a gRPC client. */
import { type sendUnaryData, type Server, type ServerUnaryCall } from '@grpc/grpc-js'
import { failureOf } from '../../listener/dispatch.ts'
import type { GrpcListenerService } from '../server/listener-service.ts'
import { sessionExpiredStatus } from '../status.ts'
import {
  authenticatePath,
  type SaslResult,
  type SaslMessage,
  readSaslMessage,
  writeSaslResult,
} from './sasl-messages.ts'

export function registerAuthentication(server: Server, service: GrpcListenerService): void {
  const handler = (
    call: ServerUnaryCall<SaslMessage, SaslResult>,
    callback: sendUnaryData<SaslResult>,
  ): void => {
    const peer = call.getPeer()
    service.saslSessions.authenticate(peer, call.request).then(
      (outcome) => {
        if ('isExpired' in outcome) callback(sessionExpiredStatus(outcome))
        else callback(null, outcome)
      },
      (cause: unknown) => {
        callback(null, failureOf(service, cause, { api: 'authenticate', peer }))
      },
    )
  }
  server.register(authenticatePath, handler, writeSaslResult, readSaslMessage, 'unary')
}
