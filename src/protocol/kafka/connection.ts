/**
 * One connection of a Kafka client. Requests are dispatched in arrival order and run concurrently, and responses are
 * sent in the same order. The connection's buffers count against the node's `MemoryPool`. While it is over its limit,
 * the socket is paused, so TCP applies backpressure to the client.
 */
import type { Socket } from 'node:net'
import { MalformedBytesError } from '../../base/bytes.ts'
import { setInt32 } from '../../base/big-endian.ts'
import { type ApiName, type Apis } from '../core/api/apis.ts'
import { type Outcome } from '../core/api/error-code.ts'
import { FetchSessions } from './core/apis/fetch-sessions.ts'
import { ResumingProducers } from './core/apis/resuming-producers.ts'
import { type RequestHeader } from './core/header.ts'
import { systemPasswords } from '../../host/system/security/system-passwords.ts'
import { dispatch, failureOf, type ListenerService } from '../listener/dispatch.ts'
import type { ConnectionMemory } from '../listener/memory-pool.ts'
import { unauthenticatedFrameBytesMax } from '../listener/limits.ts'
import { ServerRequestContext } from '../listener/request-context.ts'
import { ResponseWriter, ResponseQueue } from './response-writer.ts'
import {
  type DecodedRequest,
  decodeRequest,
  type InvalidRequest,
  encodeResponse,
} from './request-codec.ts'
import { FrameDecoder, readInto, FrameReservation } from './frame-decoder.ts'
import {
  fetchResponseBytesMax,
  defaultTimeoutMs,
  idleMsMax,
  requestCountMax,
  stallMsMax,
  throttleMs,
  unsentBytesMax,
} from './limits.ts'
import { KafkaAuthenticator, type SaslReply } from './kafka-authenticator.ts'
import type { RejectionLog } from '../listener/rejection-log.ts'
import { type ServedApi, type ServedApis } from './served-apis.ts'
import { type Movement, watchProgress } from '../../host/system/sockets/socket-progress.ts'
import {
  ConnectionState,
  type ConcurrentOperations,
  type OperationSteps,
  type Step,
} from './core/apis/plan.ts'
import type { ItemBudget } from '../listener/item-budget.ts'

export interface KafkaConnectionOptions {
  readonly service: ListenerService
  readonly served: ServedApis
  readonly memory: ConnectionMemory
  readonly rejections: RejectionLog
  readonly frameBytesMax: number
  /** The principal of the client certificate, or undefined if the client presented none. */
  readonly principal: string | undefined
}

interface InFlightRequest {
  readonly header: RequestHeader
  readonly api: ServedApi
  readonly context: ServerRequestContext
  /** Valid only for a request that keeps its frame. */
  readonly frame: Uint8Array
  readonly send: (parts: readonly Uint8Array[]) => void
}

const fetchApis: ReadonlySet<string> = new Set(['Fetch', 'ShareFetch'])

export class KafkaConnection {
  readonly peer: string
  readonly #socket: Socket
  readonly #options: KafkaConnectionOptions
  readonly #frames: FrameDecoder
  readonly #reservation: FrameReservation
  readonly #admission: AdmissionQueue
  readonly #responses: ResponseQueue
  readonly #writer: ResponseWriter
  readonly #sessions = new FetchSessions()
  readonly #connectionState = new ConnectionState()
  readonly #resumingProducers = new ResumingProducers()
  /** Absent if the listener does not use SASL. */
  readonly #authenticator: KafkaAuthenticator | undefined
  /** When bytes were last received or sent. */
  #activeAtMs: number
  /** Created when a write first blocks. */
  #movement: (() => Movement) | undefined
  /** When the throttle time ends, or 0 once it has. */
  #mutedUntilMs = 0
  /** The throttle time to report in the next response. */
  #throttleMs = 0
  /** Set while the socket is paused, and waits for the connection to release memory. */
  #stopWatching: (() => void) | undefined
  #isEnding = false

  constructor(socket: Socket, options: KafkaConnectionOptions) {
    const { service, memory, frameBytesMax } = options
    this.peer = `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`
    this.#socket = socket
    this.#options = options
    const { authenticator: auth, sessionLifetimeMsMax = () => 0 } = service.listen
    const onAuthenticated = (): void => {
      service.pendingConnections.remove(this.peer)
      memory.markAuthenticated()
    }
    const { clock } = service
    const authenticator =
      auth &&
      new KafkaAuthenticator({
        authenticator: auth,
        sessionLifetimeMsMax,
        clock,
        peer: this.peer,
        onAuthenticated,
        onUnsupportedMechanism: () => service.listen.onConnectionEvent?.('unsupported-mechanism'),
      })
    this.#authenticator = authenticator
    const reservation = new FrameReservation({
      memory,
      progressAtMs: () => (memory.isPipelineFull() ? Infinity : this.#activeAtMs),
      end: () => socket.destroy(),
      onReserved: this.#maybeResume.bind(this),
    })
    this.#reservation = reservation
    const frames = new FrameDecoder({
      bytesMax: () =>
        authenticator === undefined || authenticator.principal !== undefined
          ? frameBytesMax
          : unauthenticatedFrameBytesMax,
      reserve: reservation.reserve.bind(reservation),
      receive: this.#onFrame.bind(this),
      borrow: this.#borrow.bind(this),
    })
    this.#frames = frames
    this.#admission = new AdmissionQueue({
      budget: service.itemBudget,
      memory,
      isAtLimit: this.#isAtLimit.bind(this),
      admit: (frame) => this.#admit(frame),
    })
    this.#responses = new ResponseQueue(this.#send.bind(this), memory)
    this.#writer = new ResponseWriter(socket, memory, this.#markActive)
    this.#activeAtMs = service.clock.nowMs()
    readInto(socket, {
      onChunk: this.#receive.bind(this),
      freeSpace: frames.freeSpace.bind(frames),
      onFilled: this.#receive.bind(this),
    })
    socket.on('drain', () => {
      this.#maybeResume()
    })
    socket.once('close', () => {
      this.#close()
    })
  }

  /** Closes the connection if no bytes have been received or sent for too long. */
  closeIfIdle(nowMs: number): void {
    const isSending = this.#socket.writableLength > 0
    if (isSending && (this.#movement ??= watchProgress(this.#socket))().drainedBytes > 0)
      this.#activeAtMs = nowMs
    // The client is not at fault while the node is handling a request or has paused the socket.
    if (!isSending && (this.#stopWatching !== undefined || this.#responses.count > 0)) return
    const isMidMessage = isSending || this.#frames.isInFrame
    if (nowMs - this.#activeAtMs > (isMidMessage ? stallMsMax : idleMsMax)) this.#socket.destroy()
  }

  /** Stops reading requests, and closes the connection once the in-flight requests have completed. */
  drain(): void {
    this.#isEnding = true
    this.#socket.pause()
    if (this.#responses.count === 0) this.#socket.end()
  }

  /** Takes a chunk, or the number of bytes that were read into the current frame. */
  #receive(received: Uint8Array | number): void {
    // A destroyed socket still emits its queued chunks, and the decoder may have failed on an earlier one.
    if (this.#socket.destroyed) return
    this.#markActive()
    try {
      if (typeof received === 'number') this.#frames.fill(received)
      else this.#frames.push(received)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.#disconnect(cause.message)
      return
    }
    if (this.#mustWait()) this.#pause()
  }

  #onFrame(frame: Uint8Array): void {
    this.#reservation.release()
    if (!this.#isEnding) this.#admission.push(frame)
  }

  /** Starts a request in the socket's buffer, if it need not wait and keeps none of its bytes. */
  #borrow(frame: Uint8Array): boolean {
    if (this.#options.served.keepsFrame(frame) || this.#authenticator?.expectsRawToken === true)
      return false
    this.#reservation.release()
    return !this.#admission.isWaiting && !this.#isAtLimit() && this.#admit(frame)
  }

  /** Closes the connection of a client that violates the protocol, as Kafka does. */
  #disconnect(reason: string): void {
    this.#isEnding = true
    this.#options.rejections.add(this.peer, reason)
    this.#socket.destroy()
  }

  /** Starts the request in a frame. Returns false if it must wait for the node's item budget. */
  #admit(frame: Uint8Array): boolean {
    const { served, memory, service } = this.#options
    if (this.#isEnding) return true
    if (this.#authenticator?.expectsRawToken === true) {
      this.#onRawToken(this.#authenticator, frame)
      return true
    }
    const budget = service.itemBudget
    const decoded = decodeRequest(frame, served, budget.requestCountMax, budget.available(memory))
    if (decoded.type === 'request') this.#begin(decoded, frame)
    else if (decoded.type === 'invalid') this.#reject(decoded)
    return decoded.type !== 'wait'
  }

  /** Responds with an error where the API has a field for one, and closes the connection otherwise. */
  #reject({ reason, error }: InvalidRequest): void {
    if (
      error === undefined ||
      (this.#authenticator !== undefined && this.#principal() === undefined)
    ) {
      this.#disconnect(reason)
      return
    }
    this.#options.rejections.add(this.peer, reason)
    this.#respond({ ...error, send: this.#responses.reserve() }, error.response)
  }

  #begin({ header, api, request, itemCount }: DecodedRequest, frame: Uint8Array): void {
    const { served, memory, service } = this.#options
    const authenticator = this.#authenticator
    const { nodeId, clients } = service.listen
    const context = this.#contextOf(header)
    clients?.received(context, frame.length, this.#activeAtMs, memory)
    const releaseBytes = memory.holdForHandler(frame.length)
    const releaseItems = service.itemBudget.take(memory, itemCount)
    // Whatever size a fetch requests, it gets at least one batch.
    const expectedBytes = fetchApis.has(api.schema.name) ? fetchResponseBytesMax.alone : 0
    memory.expect(expectedBytes)
    const enqueue = this.#responses.reserve(context)
    const send = (parts: readonly Uint8Array[]): void => {
      releaseBytes()
      clients?.sent(context, parts.reduce(addLength, 0))
      enqueue(parts)
      memory.expect(-expectedBytes)
      releaseItems()
    }
    const exchange = { header, api, context, frame, send }
    if (authenticator !== undefined) {
      const saslResult = authenticator.handle(header, request)
      if (saslResult !== undefined) {
        this.#respondToSasl(exchange, saslResult)
        return
      }
      if (!authenticator.allows(api.schema.key)) {
        this.#disconnect(`it sent ${api.schema.name} before authenticating`)
        send([])
        return
      }
      if (authenticator.isExpired || authenticator.isRevoked) {
        send([])
        this.drain()
        return
      }
    }
    // Kafka accepts no connections while it starts, so this is what makes its clients try another broker.
    if (service.listen.isStarting?.() === true && api.needs.length > 0) {
      send([])
      this.drain()
      return
    }
    const topics = service.listen.topicsSeenBy?.(context) ?? served.topics
    executePlan(
      this.#executor,
      exchange,
      api.plan(request as never, {
        version: api.version,
        nodeId,
        topics,
        served: served.versions,
        sessions: this.#sessions,
        connectionState: this.#connectionState,
        resumingProducers: this.#resumingProducers,
        responseBytesMax: this.#fetchBytesMax,
        wallMs: service.clock.wallMs,
        digests: systemPasswords,
      }),
    )
  }

  #contextOf(header: RequestHeader): ServerRequestContext {
    const { service, memory } = this.#options
    const hello = { clientId: header.clientId ?? '' }
    const caller = {
      listener: service.listen.endpoint.listener,
      peer: this.peer,
      principal: this.#principal(),
      hello,
      memory,
      pause: this.#throttle,
    }
    return new ServerRequestContext(caller, Infinity) // `#dispatch` sets the deadline.
  }

  #principal(): string | undefined {
    return this.#authenticator === undefined
      ? this.#options.principal
      : this.#authenticator.principal
  }

  /** Responds to a SASL request. The connection is closed after a failed authentication, as in Kafka. */
  #respondToSasl(exchange: InFlightRequest, saslResult: Promise<SaslReply>): void {
    const { service } = this.#options
    saslResult.then(
      (reply) => {
        if (reply === 'later') {
          this.#finish(exchange, { end: 'close' })
          return
        }
        this.#respond(exchange, reply.response)
        if (reply.isRejected) this.drain()
      },
      (cause: unknown) => {
        failureOf(service, cause, { api: 'SaslAuthenticate', peer: this.peer })
        this.#socket.destroy()
        exchange.send([])
      },
    )
  }

  #onRawToken(authenticator: KafkaAuthenticator, message: Uint8Array): void {
    const { service } = this.#options
    const send = this.#responses.reserve()
    authenticator.handleRawToken(message).then(
      (bytes) => {
        if (bytes === undefined) this.#isEnding = true
        const length = new Uint8Array(4)
        setInt32(length, 0, bytes?.length ?? 0)
        send(bytes === undefined ? [] : [length, bytes])
      },
      (cause: unknown) => {
        failureOf(service, cause, { api: 'SaslHandshake', peer: this.peer })
        this.#socket.destroy()
      },
    )
  }

  readonly #fetchBytesMax = (): number => {
    const { alone, amongMany } = fetchResponseBytesMax
    return Math.max(amongMany, Math.min(alone, this.#options.memory.fairBytes()))
  }

  readonly #executor: PlanExecutor<InFlightRequest> = {
    call: this.#dispatch.bind(this),
    finish: this.#finish.bind(this),
  }

  #finish(exchange: InFlightRequest, step: FinalStep): void {
    // A fetch that was waiting would return records that were written after the revocation.
    if (this.#authenticator?.isRevoked === true && fetchApis.has(exchange.api.schema.name)) {
      this.#disconnect('its user was removed, or has a new password')
      exchange.send([])
    } else if ('response' in step) this.#respond(exchange, step.response as object)
    else {
      this.#mute()
      exchange.send([])
      if (step.end !== 'close') return
      this.#writer.flush()
      this.#socket.end()
    }
  }

  #dispatch<A extends ApiName>(
    exchange: InFlightRequest,
    step: OperationCall<A>,
    onOutcome: (outcome: Outcome<Apis[A]['response']>) => void,
  ): void {
    const { service } = this.#options
    const { context, frame } = exchange
    const startMs = service.clock.nowMs()
    context.deadlineAtMs = startMs + (step.timeoutMs ?? defaultTimeoutMs)
    const call = { api: step.operation, request: step.request, context, frame }
    dispatch<A>(service, call, (outcome: Outcome<Apis[A]['response']>) => {
      service.listen.onResponse?.('kafka', step.operation, startMs, outcome)
      if (!outcome.ok && outcome.code === 'THROTTLED') this.#throttle(throttleMs)
      onOutcome(outcome)
    })
  }

  readonly #throttle = (ms: number): void => {
    this.#throttleMs = Math.max(this.#throttleMs, ms)
  }

  /** Mutes the connection for the pending throttle time, and returns that time for the response (KIP-219). */
  #mute(): number {
    const pauseMs = this.#throttleMs
    if (pauseMs === 0) return 0
    this.#throttleMs = 0
    this.#mutedUntilMs = this.#options.service.clock.nowMs() + pauseMs
    this.#pause()
    return pauseMs
  }

  #respond(
    { header, api, send }: Omit<InFlightRequest, 'context' | 'frame'>,
    response: object,
  ): void {
    const throttleTimeMs = this.#mute()
    const body = throttleTimeMs === 0 ? response : { ...response, throttleTimeMs }
    send(encodeResponse(api, header.correlationId, body))
  }

  #send(parts: readonly Uint8Array[]): void {
    this.#writer.write(parts, this.#responses.count > 0)
    if (this.#isEnding && this.#responses.count === 0) this.#socket.end()
    else this.#maybeResume()
  }

  readonly #markActive = (): void => {
    this.#activeAtMs = this.#options.service.clock.nowMs()
  }

  /** Whether the next request must wait. A waiting frame may itself fill the memory, so an idle connection starts it. */
  #isAtLimit(): boolean {
    const isBusy = this.#responses.count > 0 || this.#socket.writableLength > 0
    return this.#isBackedUp() || (isBusy && this.#options.memory.isFull())
  }

  /** Whether the socket must not be read. */
  #mustWait(): boolean {
    return this.#admission.isWaiting || this.#isBackedUp() || this.#reservation.isOutOfMemory()
  }

  #isBackedUp(): boolean {
    return (
      this.#responses.count >= requestCountMax ||
      this.#socket.writableLength >= unsentBytesMax ||
      this.#mutedUntilMs > 0 ||
      this.#options.memory.isPipelineFull()
    )
  }

  #pause(): void {
    this.#stopWatching ??= this.#options.memory.watch(this.#maybeResume.bind(this))
    this.#socket.pause()
    this.#resumeAfterMute()
  }

  /** Resumes reading when the throttle time is over. A timer may fire slightly early, in which case it is set again. */
  #resumeAfterMute(): void {
    const { clock } = this.#options.service
    const leftMs = this.#mutedUntilMs - clock.nowMs()
    if (leftMs > 0) {
      clock.after(leftMs, () => {
        this.#resumeAfterMute()
      })
      return
    }
    this.#mutedUntilMs = 0
    this.#maybeResume()
  }

  #maybeResume(): void {
    if (this.#isEnding || this.#stopWatching === undefined) return
    this.#admission.retrySoon()
    if (this.#mustWait()) return
    this.#stopWatching()
    this.#stopWatching = undefined
    this.#markActive()
    this.#socket.resume()
  }

  #close(): void {
    this.#admission.close()
    this.#isEnding = true
    this.#stopWatching?.()
    this.#reservation.release()
    this.#responses.abortPending()
    this.#options.memory.close()
  }
}

function addLength(sum: number, { length }: Uint8Array): number {
  return sum + length
}

interface AdmissionQueueOptions {
  readonly budget: ItemBudget
  readonly memory: ConnectionMemory
  /** Whether the connection must not start a request now. Call `retrySoon` when that may have changed. */
  readonly isAtLimit: () => boolean
  /** Starts the request in a frame, or returns false when it has to wait for the budget. */
  readonly admit: (frame: Uint8Array) => boolean
}

/**
 * Queues the undecoded frames of one Kafka connection, in order, while the first of them waits for the connection's
 * limits or for the node's item budget. The connection is paused meanwhile, so the queue holds at most the frames of
 * one socket read.
 */
class AdmissionQueue {
  readonly #options: AdmissionQueueOptions
  readonly #frames: Uint8Array[] = []
  /** Set while the first frame waits for the budget. */
  #stopWaiting: (() => void) | undefined
  #isRetryDue = false

  constructor(options: AdmissionQueueOptions) {
    this.#options = options
  }

  get isWaiting(): boolean {
    return this.#frames.length > 0
  }

  push(frame: Uint8Array): void {
    if (!this.isWaiting && this.#tryAdmit(frame)) return
    this.#options.memory.add(frame.length)
    this.#frames.push(frame)
  }

  /** Starts no request synchronously, because the broker may be in the middle of completing one. */
  retrySoon(): void {
    if (!this.isWaiting || this.#isRetryDue || this.#stopWaiting !== undefined) return
    this.#isRetryDue = true
    queueMicrotask(this.#retry)
  }

  /** Starts the waiting produce requests, because a client with `acks=0` may disconnect once it has written them. */
  close(): void {
    this.#stopWaiting?.()
    for (const frame of this.#frames.splice(0))
      if (isProduce(frame) && !this.#options.admit(frame)) return
  }

  #tryAdmit(frame: Uint8Array): boolean {
    const { budget, admit, isAtLimit } = this.#options
    if (isAtLimit()) return false
    if (admit(frame)) return true
    this.#stopWaiting = budget.wait(this.#retry)
    return false
  }

  readonly #retry = (): void => {
    this.#stopWaiting = undefined
    this.#isRetryDue = true
    for (let frame; (frame = this.#frames[0]) !== undefined && this.#tryAdmit(frame);) {
      this.#frames.shift()
      this.#options.memory.add(-frame.length) // This also notifies the connection, which resumes reading after the last frame.
    }
    this.#isRetryDue = false
  }
}

/** A request starts with its API key, which is 0 for Produce. */
function isProduce(frame: Uint8Array): boolean {
  return frame[0] === 0 && frame[1] === 0
}

interface OperationCall<A extends ApiName> {
  readonly operation: A
  readonly request: Apis[A]['request']
  readonly timeoutMs?: number | undefined
}

type FinalStep = Exclude<Step<unknown>, { readonly next: unknown }>

/** Performs the steps of one request. `R` identifies the request. */
interface PlanExecutor<R> {
  readonly call: <A extends ApiName>(
    request: R,
    call: OperationCall<A>,
    onOutcome: (outcome: Outcome<Apis[A]['response']>) => void,
  ) => void
  readonly finish: (request: R, step: FinalStep) => void
}

/** Executes the steps of a plan (`protocol/kafka/core/apis/plan.ts`) until one ends the request. */
function executePlan<R>(executor: PlanExecutor<R>, request: R, step: Step<unknown>): void {
  if ('operation' in step) executeOne(executor, request, step)
  else if ('operations' in step) {
    let pendingCount = step.operations.length
    // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
    const start = <A extends ApiName>(one: ConcurrentOperations[A]): void => {
      executor.call<A>(request, one, (outcome) => {
        one.onOutcome(outcome)
        if (--pendingCount === 0) continuePlan(executor, request, step.next())
      })
    }
    for (const one of step.operations) start(one)
  } else executor.finish(request, step)
}

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
function executeOne<R, A extends ApiName>(
  executor: PlanExecutor<R>,
  request: R,
  step: OperationSteps<unknown>[A],
): void {
  executor.call<A>(request, step, (outcome) => {
    continuePlan(executor, request, step.next(outcome))
  })
}

/** An outcome may arrive in the middle of the broker's work, where no further operation may start. */
function continuePlan<R>(executor: PlanExecutor<R>, request: R, step: Step<unknown>): void {
  if ('next' in step)
    queueMicrotask(() => {
      executePlan(executor, request, step)
    })
  else executor.finish(request, step)
}
