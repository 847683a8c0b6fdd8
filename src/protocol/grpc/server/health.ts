/** The standard gRPC health service. It reports whether the node, or one of its services, is serving requests. */
import {
  type sendUnaryData,
  type Server,
  type ServerUnaryCall,
  type ServerWritableStream,
  status,
} from '@grpc/grpc-js'
import type { Clock, Timer } from '../../../ports/clock.ts'
import { smallRequest } from '../codec/frame.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import { codecOf } from '../proto.ts'

export const healthService = 'grpc.health.v1.Health'

const path = 'grpc/health/v1/health.proto'

/** How often a Watch call polls the serving state. */
const pollIntervalMs = 1000

type HealthRequest = wire.HealthCheckRequest
type ServingState = NonNullable<Written<wire.HealthCheckResponse>['status']>

/** A stream that the listener ends gracefully when it closes. */
export interface Drainable {
  readonly drain: () => void
}

export interface HealthOptions {
  /** Names of the listener's services. */
  readonly services: ReadonlySet<string>
  readonly isServing: () => boolean
  readonly clock: Clock
  /** Open watches, which the listener ends when it closes. */
  readonly streams: Set<Drainable>
}

/** Registers the health service. Its .proto file is loaded on the first request. */
export function registerHealth(server: Server, options: HealthOptions): void {
  const check = (
    { request }: ServerUnaryCall<HealthRequest, Written<wire.HealthCheckResponse>>,
    callback: sendUnaryData<Written<wire.HealthCheckResponse>>,
  ): void => {
    const state = stateOf(request.service, options)
    if (state === undefined) callback({ code: status.NOT_FOUND, details: 'no such service' })
    else callback(null, { status: state })
  }
  server.register(`/${healthService}/Check`, check, serialize, deserialize, 'unary')
  const watch = (
    call: ServerWritableStream<HealthRequest, Written<wire.HealthCheckResponse>>,
  ): void => {
    options.streams.add(new Watch(call, options))
  }
  server.register(`/${healthService}/Watch`, watch, serialize, deserialize, 'serverStream')
}

class Watch {
  readonly #call: ServerWritableStream<HealthRequest, Written<wire.HealthCheckResponse>>
  readonly #options: HealthOptions
  #last: ServingState | undefined
  #timer: Timer | undefined

  constructor(
    call: ServerWritableStream<HealthRequest, Written<wire.HealthCheckResponse>>,
    options: HealthOptions,
  ) {
    this.#call = call
    this.#options = options
    call.on('cancelled', () => {
      this.#stop()
    })
    this.#poll()
  }

  drain(): void {
    this.#stop()
    this.#report('NOT_SERVING')
    this.#call.end()
  }

  #poll(): void {
    this.#report(stateOf(this.#call.request.service, this.#options) ?? 'SERVICE_UNKNOWN')
    this.#timer = this.#options.clock.after(pollIntervalMs, () => {
      this.#poll()
    })
  }

  #report(state: ServingState): void {
    if (state === this.#last) return
    this.#last = state
    this.#call.write({ status: state })
  }

  #stop(): void {
    this.#timer?.cancel()
    this.#options.streams.delete(this)
  }
}

function stateOf(service: string, options: HealthOptions): ServingState | undefined {
  if (service !== '' && !options.services.has(service)) return undefined
  return options.isServing() ? 'SERVING' : 'NOT_SERVING'
}

function serialize(response: Written<wire.HealthCheckResponse>): Buffer {
  return codecOf<Written<wire.HealthCheckResponse>, unknown>(
    path,
    'grpc.health.v1.HealthCheckResponse',
  ).serialize(response)
}

function deserialize(bytes: Buffer): HealthRequest {
  return codecOf<object, HealthRequest>(path, 'grpc.health.v1.HealthCheckRequest').deserialize(
    smallRequest(bytes),
  )
}
