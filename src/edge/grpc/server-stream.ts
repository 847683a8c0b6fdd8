/**
 * The server side of one bidirectional gRPC stream. It validates the Hello, passes requests to the handler in arrival
 * order, and sends responses in any order.
 *
 * Invariants:
 * - A request gets at most one response, and none after a Cancel.
 * - The stream is paused while it or its connection (`memory-pool.ts`) holds too many requests, request bytes or unsent
 *   responses. The peer's HTTP/2 window then fills, which applies backpressure.
 * - The stream is reset if the peer reads no response for a long time, so that responses are not held indefinitely.
 */
import { type ServerDuplexStream } from '@grpc/grpc-js'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { type Hello } from '../../core/api/hello.ts'
import type { Timer } from '../../engine/ports/clock.ts'
import { admitRequest } from './admission.ts'
import { responseFrame, type CallFrame, helloResponseFrame } from './codec/frame.ts'
import { type WireMessage } from './codec/wire-bytes.ts'
import { Deadlines } from './deadlines.ts'
import { dispatch, notServed } from '../listener/dispatch.ts'
import type { GrpcService } from './service.ts'
import { ownWindowBytes } from './flow-control.ts'
import { greet } from './introduction.ts'
import {
  responseBytesOf,
  responseBytesPerMsMin,
  responseStallMsMax,
  defaultTimeoutMs,
  streamRequestBytesMax,
  streamRequestCountMax,
  streamUnsentBytesMax,
} from './limits.ts'
import type { ConnectionShare } from '../listener/holdings.ts'
import type { AuthenticationFailure } from './login/server-logins.ts'
import type { Mapping } from './mapping/mapping.ts'
import { ServerRequestContext } from '../listener/request-life.ts'
import { writeResponse } from './sent-answers.ts'
import { overStatus } from './status.ts'
import { boundReadAhead, breakOff } from './window.ts'

interface RunningRequest {
  readonly context: ServerRequestContext
  readonly deadlineAtMs: number
  readonly frameBytes: number
  /** The expected maximum size of the response. */
  readonly responseBytes: number
}

export interface ServerStreamOptions<A extends ApiName> {
  readonly api: A
  readonly mapping: Mapping<A>
  readonly call: ServerDuplexStream<CallFrame, WireMessage>
  readonly service: GrpcService
  /** Called once, when the stream has ended. */
  readonly ended: () => void
}

export class ServerStream<A extends ApiName> {
  readonly #options: ServerStreamOptions<A>
  readonly #running: Deadlines<RunningRequest>
  readonly #share: ConnectionShare
  readonly #unwatch: () => void
  /** Releases the stream's large flow control window. */
  #narrow: (() => void) | undefined
  #hello: Hello | undefined
  #requestBytes = 0
  #unsentBytes = 0
  /** When the socket last took a response, or when a response was queued with none pending. */
  #takenAtMs = 0
  #stallTimer: Timer | undefined
  #isPaused = false
  #isDraining = false
  #isOver = false

  constructor(options: ServerStreamOptions<A>) {
    this.#options = options
    this.#running = new Deadlines(options.service.clock, (id, running) => {
      this.#expire(id, running)
    })
    const { call, service } = options
    this.#share = service.shareOf(call.getPeer())
    this.#unwatch = this.#share.watch(() => {
      this.#holdOrRead()
    })
    boundReadAhead(call)
    call.on('data', (frame: CallFrame) => {
      this.#receive(frame)
    })
    call.on('end', () => {
      this.drain()
    })
    call.on('finish', () => {
      this.#finish()
    })
    call.on('cancelled', () => {
      this.#finish()
    })
    call.on('error', () => {
      this.#finish()
    })
  }

  /** Ignores further requests, and ends the stream once the in-flight requests have completed. */
  drain(): void {
    this.#isDraining = true
    this.#endWhenIdle()
  }

  #receive({ correlationId, timeoutMs, body, frameBytes }: CallFrame): void {
    if (this.#isDraining || this.#isOver) return
    if (body.type === 'hello') {
      this.#greet(body.hello)
    } else if (body.type === 'cancel') {
      this.#cancel(correlationId)
    } else if (this.#hello === undefined) {
      this.#close(reject('INVALID_REQUEST', 'The first frame of a stream must be a Hello.'))
    } else if (correlationId === 0 || this.#running.has(correlationId)) {
      this.#close(reject('INVALID_REQUEST', `Correlation ID ${correlationId} is already in use.`))
    } else if (body.type === 'malformed') {
      this.#respond(correlationId, reject('INVALID_REQUEST', `Not a request: ${body.message}.`))
    } else {
      const call = { correlationId, timeoutMs, bytes: body.bytes, frameBytes }
      this.#run(this.#hello, call)
    }
  }

  #greet(hello: Hello): void {
    const { service, mapping, api, call } = this.#options
    if (this.#hello !== undefined) {
      this.#close(reject('INVALID_REQUEST', 'A stream accepts only one Hello.'))
      return
    }
    const response = greet(hello, service.listen)
    const identity = service.callers.identify(call.getPeer(), call.metadata)
    const rejection = notServed(service, api)
    if (!response.ok) this.#close(response)
    else if (rejection !== undefined) this.#close(rejection)
    else if (!identity.ok) this.#turnAway(identity)
    if (!response.ok || !identity.ok || rejection !== undefined) return
    this.#hello = hello
    this.#write(helloResponseFrame(mapping.file, response.value))
  }

  #run(
    hello: Hello,
    call: {
      readonly correlationId: number
      readonly timeoutMs: number
      readonly bytes: Buffer
      readonly frameBytes: number
    },
  ): void {
    const { service, api, mapping, call: stream } = this.#options
    const { correlationId, bytes, frameBytes } = call
    const timeoutMs = call.timeoutMs === 0 ? defaultTimeoutMs : call.timeoutMs
    const deadlineAtMs = service.clock.nowMs() + timeoutMs
    const peer = stream.getPeer()
    // Checked for every request, because the SASL session may have expired.
    const identity = service.callers.identify(peer, stream.metadata)
    if (!identity.ok) {
      this.#turnAway(identity)
      return
    }
    const admitted = admitRequest(service.itemBudget, this.#share, mapping, bytes)
    if (!admitted.ok) {
      this.#respond(correlationId, admitted)
      this.#holdOrRead()
      return
    }
    const { request, release } = admitted.value
    const { listener } = service.listen.endpoint
    const facts = { listener, peer, principal: identity.principal, hello, share: this.#share }
    const context = new ServerRequestContext(facts, deadlineAtMs)
    const responseBytes = responseBytesOf(request)
    this.#running.add(correlationId, { context, deadlineAtMs, frameBytes, responseBytes })
    this.#requestBytes += frameBytes
    if (api === 'produce' && this.#requestBytes > ownWindowBytes / 2)
      this.#narrow ??= service.widen(stream.getPeer())
    this.#share.expect(responseBytes)
    const letGo = this.#share.hand(frameBytes)
    dispatch(service, { api, request, context }, (outcome) => {
      letGo()
      release()
      const running = this.#running.take(correlationId)
      if (running === undefined) return
      this.#respond(correlationId, outcome)
      this.#onSettled(running)
    })
    this.#holdOrRead()
  }

  #cancel(correlationId: number): void {
    const running = this.#running.take(correlationId)
    if (running === undefined) return
    running.context.abort()
    this.#onSettled(running)
  }

  #expire(correlationId: number, running: RunningRequest): void {
    running.context.abort()
    const sentence = `The request timed out on node ${this.#options.service.listen.nodeId}.`
    this.#respond(correlationId, reject('REQUEST_TIMED_OUT', sentence))
    this.#onSettled(running)
  }

  #onSettled(running: RunningRequest): void {
    this.#letGo(running)
    this.#holdOrRead()
    this.#endWhenIdle()
  }

  #letGo({ frameBytes, responseBytes }: RunningRequest): void {
    this.#requestBytes -= frameBytes
    this.#share.expect(-responseBytes)
  }

  #respond(correlationId: number, outcome: Outcome<Apis[A]['response']>): void {
    this.#write(responseFrame(this.#options.mapping, correlationId, outcome))
  }

  #write(frame: WireMessage): void {
    if (this.#isOver) return
    const { clock } = this.#options.service
    if (this.#unsentBytes === 0) this.#takenAtMs = clock.nowMs()
    this.#unsentBytes += frame.length
    this.#share.add(frame.length)
    this.#watchReader(responseStallMsMax)
    writeResponse(this.#options.call, frame, () => {
      if (this.#isOver) return
      this.#takenAtMs = clock.nowMs()
      this.#unsentBytes -= frame.length
      this.#share.add(-frame.length)
      this.#holdOrRead()
    })
  }

  /**
   * Resets the stream if the peer stops reading responses. There is one timer, which is re-armed only after it fires.
   */
  #watchReader(delayMs: number): void {
    const { call, service } = this.#options
    this.#stallTimer ??= service.clock.after(delayMs, () => {
      this.#stallTimer = undefined
      if (this.#unsentBytes === 0) return
      const timeoutMs = responseStallMsMax + this.#unsentBytes / responseBytesPerMsMin
      const leftMs = this.#takenAtMs + timeoutMs - service.clock.nowMs()
      if (leftMs > 0) this.#watchReader(leftMs)
      else breakOff(call)
    })
  }

  #holdOrRead(): void {
    const isFull =
      this.#running.size >= streamRequestCountMax ||
      this.#requestBytes >= streamRequestBytesMax ||
      this.#unsentBytes >= streamUnsentBytesMax ||
      this.#share.isFull()
    if (isFull === this.#isPaused || this.#isOver) return
    this.#isPaused = isFull
    if (isFull) this.#options.call.pause()
    else this.#options.call.resume()
  }

  /** Reports a stream-level error under correlation ID 0, and ends the stream. */
  #close(rejection: Outcome<never>): void {
    this.#respond(0, rejection)
    this.drain()
  }

  #turnAway(failure: AuthenticationFailure): void {
    if (failure.isOver === true) this.#options.call.emit('error', overStatus(failure))
    else this.#close(failure)
  }

  #endWhenIdle(): void {
    if (!this.#isDraining || this.#isOver || this.#running.size > 0) return
    this.#options.call.end() // `finish` fires once the peer has read all responses.
  }

  #finish(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#unwatch()
    this.#narrow?.()
    this.#stallTimer?.cancel()
    for (const running of this.#running.takeAll()) {
      running.context.abort()
      this.#letGo(running)
    }
    this.#share.add(-this.#unsentBytes)
    this.#running.close()
    this.#options.ended()
  }
}
