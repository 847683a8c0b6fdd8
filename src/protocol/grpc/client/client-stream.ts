/**
 * The client side of one bidirectional gRPC stream. It sends a Hello, then requests in order; responses may arrive in
 * any order. The `Connection` that owns the stream is notified once when it ends.
 *
 * Invariants:
 * - Every request settles exactly once: by a response, a timeout, an abort or the end of the stream.
 * - A timeout starts again whenever a slow transfer makes progress. The server enforces it for the handling.
 * - The bytes not yet written to the socket are limited. Beyond the limit, requests fail with `overloaded`.
 */
import { status, type StatusObject } from '@grpc/grpc-js'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { reject } from '../../core/api/error-code.ts'
import { type HelloAnswer } from '../../core/api/hello.ts'
import { type AbortSource } from '../../core/api/request-context.ts'
import type { Clock } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import type { RequestOptions, ResponseListener } from '../../../ports/transport.ts'
import { type ResponseFrame, cancelFrame, requestFrame } from '../codec/frame.ts'
import { type WireMessage } from '../codec/wire-message.ts'
import { Deadlines } from '../deadlines.ts'
import type { OpenCall } from '../fast-path/client-call.ts'
import { clientRequestCountMax, clientUnsentBytesMax, frameBytesMax } from '../limits.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { type CallTarget, faultOf, oversizedFrameBytes } from '../status.ts'
import { type LinkState } from '../../../client/core/link-state.ts'

/** Callbacks from a stream to the connection that owns it. */
export interface StreamOwner {
  /** Called for the first frame, which accepts or rejects the Hello and shows that the peer is alive. */
  readonly onReceived: (response: HelloAnswer | undefined) => void
  /** Called when the stream ends. `ended` is its gRPC status, or undefined if the peer rejected the Hello. */
  readonly onEnded: (fault: TransportFault, ended: StatusObject | undefined) => void
  /** Called when a request times out. */
  readonly onTimeout: () => void
}

interface SentRequest<R> {
  readonly deadlineAtMs: number
  readonly timeoutMs: number
  readonly frameBytes: number
  readonly listener: ResponseListener<R>
}

export interface ClientStreamOptions<A extends ApiName> extends OpenCall<ResponseFrame<A>> {
  readonly mapping: Mapping<A>
  readonly hello: WireMessage
  readonly clock: Clock
  readonly target: CallTarget
  readonly owner: StreamOwner
  readonly link: LinkState
}

export class ClientStream<A extends ApiName> {
  readonly #options: ClientStreamOptions<A>
  readonly #inFlight: Deadlines<SentRequest<Apis[A]['response']>>
  #lastId = 0
  #unsentBytes = 0
  #fault: TransportFault | undefined

  constructor(options: ClientStreamOptions<A>) {
    this.#options = options
    this.#inFlight = new Deadlines(options.clock, (id, pending) => {
      this.#expire(id, pending)
    })
    const { call } = options
    call.on('data', (response: ResponseFrame<A>) => {
      this.#receive(response)
    })
    // The status event has the same information. Without a listener, the error event would throw.
    call.on('error', () => undefined)
    call.on('status', (endStatus: StatusObject) => {
      this.#end(endStatus)
    })
    this.#write(options.hello)
  }

  get hasRequests(): boolean {
    return this.#inFlight.size > 0
  }

  /** Sends a request. If it cannot be sent, `listener` is called at once. */
  submit(
    request: Apis[A]['request'],
    { timeoutMs, signal }: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ): void {
    if (this.#fault !== undefined) {
      listener.onFault(this.#fault)
      return
    }
    const { mapping, clock } = this.#options
    const correlationId = this.#lastId + 1
    const frame = requestFrame(mapping, { correlationId, timeoutMs, request })
    if (frame.length > frameBytesMax) {
      const message = `The request has ${frame.length} bytes; the frame limit is ${frameBytesMax}.`
      listener.onOutcome(reject('MESSAGE_TOO_LARGE', message))
    } else if (!this.#hasCapacity(frame.length)) listener.onFault(this.#overloaded())
    else {
      this.#lastId = correlationId
      this.#inFlight.add(correlationId, {
        deadlineAtMs: clock.nowMs() + timeoutMs,
        timeoutMs,
        frameBytes: frame.length,
        listener:
          signal === undefined ? listener : this.#abortable(correlationId, signal, listener),
      })
      this.#write(frame)
    }
  }

  /** Shows the server that this side still reads. No request has the ID 0, so every release ignores the frame. */
  sendSignOfLife(): void {
    if (this.#fault === undefined && this.#unsentBytes === 0) this.#write(cancelFrame(0))
  }

  /** Cancels the request when `signal` aborts, until the returned listener is called. */
  #abortable<R>(
    id: number,
    signal: AbortSource,
    listener: ResponseListener<R>,
  ): ResponseListener<R> {
    const abort = this.#abort.bind(this, id)
    signal.addEventListener('abort', abort)
    return {
      onOutcome: (outcome) => {
        signal.removeEventListener('abort', abort)
        listener.onOutcome(outcome)
      },
      onFault: (cause) => {
        signal.removeEventListener('abort', abort)
        listener.onFault(cause)
      },
    }
  }

  /** Cancels the stream. All in-flight requests reject with `fault`. */
  close(fault: TransportFault): void {
    if (this.#fault !== undefined) return
    this.#fault = fault
    this.#options.call.cancel()
    this.#rejectAll(fault)
  }

  #hasCapacity(frameBytes: number): boolean {
    if (this.#inFlight.size >= clientRequestCountMax) return false
    return this.#unsentBytes === 0 || this.#unsentBytes + frameBytes <= clientUnsentBytesMax
  }

  #overloaded(): TransportFault {
    const { host, port } = this.#options.target
    const held = `${this.#inFlight.size} requests and ${this.#unsentBytes} unsent bytes`
    return new TransportFault(
      'overloaded',
      `${host}:${port} is not keeping up: ${held} are pending.`,
    )
  }

  #write(frame: WireMessage): void {
    this.#unsentBytes += frame.length
    this.#options.send(frame, () => {
      this.#unsentBytes -= frame.length
    })
  }

  #receive({ correlationId, body }: ResponseFrame<A>): void {
    const { owner, target } = this.#options
    if (body.type === 'hello') {
      owner.onReceived(body.hello)
      return
    }
    if (correlationId === 0) {
      owner.onReceived(undefined)
      const message = body.outcome.ok ? 'a response without a request' : body.outcome.message
      const fault = new TransportFault('rejected', `${target.host}:${target.port}: ${message}`)
      this.close(fault)
      owner.onEnded(fault, undefined)
      return
    }
    this.#inFlight.take(correlationId)?.listener.onOutcome(body.outcome)
  }

  #expire(id: number, pending: SentRequest<Apis[A]['response']>): void {
    const { clock, link } = this.#options
    const leftMs = pending.timeoutMs - link.sinceSlowMs
    if (leftMs > 0) {
      this.#inFlight.add(id, { ...pending, deadlineAtMs: clock.nowMs() + leftMs })
      return
    }
    const { host, port } = this.#options.target
    pending.listener.onFault(
      new TransportFault('timeout', `${host}:${port} did not respond in time.`),
    )
    this.#write(cancelFrame(id))
    this.#options.owner.onTimeout()
  }

  #abort(id: number): void {
    const pending = this.#inFlight.take(id)
    if (pending === undefined) return
    pending.listener.onFault(new TransportFault('cancelled', 'The request was cancelled.'))
    this.#write(cancelFrame(id))
  }

  #end(endStatus: StatusObject): void {
    if (this.#fault !== undefined) return
    const { target, owner, mapping } = this.#options
    const fault = faultOf(endStatus, target)
    this.#fault = fault
    const oversizedBytes = oversizedFrameBytes(endStatus)
    for (const pending of this.#inFlight.takeAll()) {
      if (endStatus.code === status.UNIMPLEMENTED) {
        const message = `${target.host}:${target.port} does not serve ${mapping.service}.${mapping.method}.`
        pending.listener.onOutcome(reject('UNSUPPORTED_VERSION', message))
      } else if (pending.frameBytes === oversizedBytes) {
        const message = `The request has ${oversizedBytes} bytes, more than ${target.host}:${target.port} accepts.`
        pending.listener.onOutcome(reject('MESSAGE_TOO_LARGE', message))
      } else pending.listener.onFault(fault)
    }
    owner.onEnded(fault, endStatus)
  }

  #rejectAll(fault: TransportFault): void {
    for (const pending of this.#inFlight.takeAll()) pending.listener.onFault(fault)
  }
}
