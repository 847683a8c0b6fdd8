/**
 * One connection of a Kafka client. Requests are dispatched in arrival order and run concurrently, and responses are
 * sent in the same order. The connection's buffers count against the node's `MemoryPool`. While it is over its limit,
 * the socket is paused, so TCP applies backpressure to the client.
 */
import type { Socket } from 'node:net'
import { MalformedBytesError } from '../../base/bytes.ts'
import { letGo } from '../../base/lent-memory.ts'
import { setInt32 } from '../../base/fields.ts'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { codecOf } from '../../core/wire/codecs.ts'
import { FetchSessions } from '../../core/wire/apis/fetch-sessions.ts'
import { ShareSessions } from '../../core/wire/apis/share-sessions.ts'
import { type OperationSteps, type Step } from '../../core/wire/apis/step.ts'
import { type RequestHeader, writeResponseHeader } from '../../core/wire/header.ts'
import { WireWriter } from '../../core/wire/writer.ts'
import { systemPasswords } from '../system/system-passwords.ts'
import { dispatch, failureOf, type Service } from '../listener/dispatch.ts'
import type { ConnectionShare } from '../listener/holdings.ts'
import { unauthenticatedFrameBytesMax } from '../listener/limits.ts'
import { ServerRequestContext } from '../listener/request-life.ts'
import { AdmissionQueue } from './admission-queue.ts'
import { ResponseQueue } from './answers.ts'
import { type DecodedRequest, decodeRequest, type InvalidRequest } from './decode-request.ts'
import { Frames } from './frames.ts'
import {
  fetchResponseBytesMax,
  defaultTimeoutMs,
  idleMsMax,
  requestCountMax,
  reservedFromBytes,
  stallMsMax,
  throttleMs,
  unsentBytesMax,
} from './limits.ts'
import { KafkaAuthenticator, type SaslReply } from './login.ts'
import type { RejectionLog } from '../listener/refusals.ts'
import { type ServedApi, type ServedApis } from './served-apis.ts'

export interface KafkaConnectionOptions {
  readonly service: Service
  readonly served: ServedApis
  readonly share: ConnectionShare
  readonly rejections: RejectionLog
  readonly frameBytesMax: number
  /** The principal of the client certificate, or undefined if the client presented none. */
  readonly principal: string | undefined
}

interface RequestInHand {
  readonly header: RequestHeader
  readonly api: ServedApi
  readonly context: ServerRequestContext
  readonly send: (parts: readonly Uint8Array[]) => void
}

export class KafkaConnection {
  readonly peer: string
  readonly #socket: Socket
  readonly #options: KafkaConnectionOptions
  readonly #frames: Frames
  readonly #admission: AdmissionQueue
  readonly #responses: ResponseQueue
  readonly #sessions = new FetchSessions()
  readonly #shareSessions = new ShareSessions()
  readonly #contexts = new Set<ServerRequestContext>()
  /** Absent if the listener does not use SASL. */
  readonly #authenticator: KafkaAuthenticator | undefined
  readonly #stopWatching: () => void
  /** When bytes were last received or sent. */
  #movedAtMs: number
  #mutedUntilMs = 0
  /** The throttle time to report in the next response. */
  #pauseMs = 0
  /** Releases the memory reserved for the partially received frame, or cancels the wait for that memory. */
  #letGoOfArriving: (() => void) | undefined
  #isOutOfMemory = false
  #isPaused = false
  #isEnding = false

  constructor(socket: Socket, options: KafkaConnectionOptions) {
    const { service, share, frameBytesMax } = options
    this.peer = `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`
    this.#socket = socket
    this.#options = options
    const { authenticator: logins, sessionLifetimeMsMax = () => 0 } = service.listen
    const loggedIn = (): void => {
      service.pendingConnections.remove(this.peer)
      share.admit()
    }
    const { clock } = service
    const authenticator =
      logins &&
      new KafkaAuthenticator({ logins, sessionLifetimeMsMax, clock, peer: this.peer, loggedIn })
    this.#authenticator = authenticator
    this.#frames = new Frames(() =>
      authenticator === undefined || authenticator.principal !== undefined
        ? frameBytesMax
        : unauthenticatedFrameBytesMax,
    )
    this.#admission = new AdmissionQueue({
      budget: service.itemBudget,
      share,
      admit: (frame) => this.#admit(frame),
    })
    this.#responses = new ResponseQueue((parts) => {
      this.#send(parts)
    })
    this.#movedAtMs = service.clock.nowMs()
    this.#stopWatching = share.watch(() => {
      this.#readOn()
    })
    socket.on('data', (piece) => {
      this.#receive(piece)
    })
    socket.on('drain', () => {
      this.#readOn()
    })
    socket.once('close', () => {
      this.#close()
    })
  }

  /** Closes the connection if no bytes have been received or sent for too long. */
  look(nowMs: number): void {
    const isSending = this.#socket.writableLength > 0
    // The client is not at fault while the node is handling a request or has paused the socket.
    if (!isSending && (this.#isPaused || this.#responses.count > 0)) return
    const isHalfway = isSending || this.#frames.arrivingBytes > 0
    if (nowMs - this.#movedAtMs > (isHalfway ? stallMsMax : idleMsMax)) this.#socket.destroy()
  }

  /** Stops reading requests, and closes the connection once the in-flight requests have completed. */
  drain(): void {
    this.#isEnding = true
    this.#socket.pause()
    if (this.#responses.count === 0) this.#socket.end()
  }

  #receive(piece: Uint8Array): void {
    this.#movedAtMs = this.#options.service.clock.nowMs()
    try {
      this.#frames.push(piece, (frame) => {
        this.#letGoOfArriving?.()
        if (!this.#isEnding) this.#admission.push(frame)
      })
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.#disconnect(cause.message)
      return
    }
    const { arrivingBytes } = this.#frames
    if (arrivingBytes > reservedFromBytes && this.#letGoOfArriving === undefined)
      this.#reserve(arrivingBytes)
    if (this.#mustWait()) this.#pause()
  }

  /**
   * Reserves memory for the full length of a partially received frame. Reading pauses until the memory is available.
   */
  #reserve(bytes: number): void {
    const { share } = this.#options
    const take = (): boolean => {
      if (!share.take(bytes)) return false
      const stopArriving = share.arrive({
        movedAtMs: () => this.#movedAtMs,
        end: () => {
          this.#socket.destroy()
        },
      })
      this.#letGoOfArriving = () => {
        this.#letGoOfArriving = undefined
        stopArriving()
        share.add(-bytes)
      }
      return true
    }
    if (take()) return
    this.#isOutOfMemory = true
    this.#letGoOfArriving = share.wait(() => {
      if (!take()) return false
      this.#isOutOfMemory = false
      this.#readOn()
      return true
    })
  }

  /** Closes the connection of a client that violates the protocol, as Kafka does. */
  #disconnect(why: string): void {
    this.#isEnding = true
    this.#options.rejections.add(this.peer, why)
    this.#socket.destroy()
  }

  /** Starts the request in a frame. Returns false if it must wait for the node's item budget. */
  #admit(frame: Uint8Array): boolean {
    const { served, share, service } = this.#options
    if (this.#isEnding) return true
    if (this.#authenticator?.isBare === true) {
      this.#onRawToken(this.#authenticator, frame)
      return true
    }
    const budget = service.itemBudget
    const decoded = decodeRequest(frame, served, budget.requestCountMax, budget.available(share))
    if (decoded.type === 'request') this.#begin(decoded, frame.length)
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
    this.#respond({ ...error, send: this.#responses.expect() }, error.response)
  }

  #begin({ header, api, request, itemCount }: DecodedRequest, frameBytes: number): void {
    const { served, share, service } = this.#options
    const authenticator = this.#authenticator
    const { nodeId, endpoint } = service.listen
    const hello = { clientId: header.clientId ?? '' }
    const facts = {
      listener: endpoint.listener,
      peer: this.peer,
      principal: this.#principal(),
      hello,
      share,
      pause: this.#throttle,
    }
    const context = new ServerRequestContext(facts, service.clock.nowMs() + defaultTimeoutMs)
    const letGo = share.hand(frameBytes)
    const releaseItems = service.itemBudget.take(share, itemCount)
    const expect = this.#responses.expect()
    this.#contexts.add(context)
    const send = (parts: readonly Uint8Array[]): void => {
      this.#contexts.delete(context)
      letGo()
      expect(parts)
      releaseItems()
    }
    const exchange = { header, api, context, send }
    if (authenticator !== undefined) {
      const saslResult = authenticator.handle(header, request)
      if (saslResult !== undefined) {
        this.#respondToSasl(exchange, saslResult)
        return
      }
      if (!authenticator.isOpen(api.schema.key)) {
        this.#disconnect(`it sent ${api.schema.name} before authenticating`)
        send([])
        return
      }
      if (authenticator.isOver) {
        send([])
        this.drain()
        return
      }
    }
    const topics = service.listen.topicsSeenBy?.(context) ?? served.topics
    this.#perform(
      exchange,
      api.plan(request as never, {
        version: api.version,
        nodeId,
        topics,
        served: served.versions,
        sessions: this.#sessions,
        shareSessions: this.#shareSessions,
        responseBytesMax: this.#fetchBytesMax(),
        wallMs: service.clock.wallMs,
        digests: systemPasswords,
      }),
    )
  }

  #principal(): string | undefined {
    return this.#authenticator === undefined
      ? this.#options.principal
      : this.#authenticator.principal
  }

  /** Responds to a SASL request. The connection is closed after a failed authentication, as in Kafka. */
  #respondToSasl(exchange: RequestInHand, saslResult: Promise<SaslReply>): void {
    const { service } = this.#options
    saslResult.then(
      (reply) => {
        if (reply === 'later') {
          this.#perform(exchange, { end: 'close' })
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
    const send = this.#responses.expect()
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

  #fetchBytesMax(): number {
    const { alone, amongMany } = fetchResponseBytesMax
    return Math.max(amongMany, Math.min(alone, this.#options.share.fairBytes()))
  }

  #perform(exchange: RequestInHand, step: Step<unknown>): void {
    if ('operation' in step) this.#dispatch(exchange, step)
    else if ('response' in step) this.#respond(exchange, step.response as object)
    else {
      this.#mute()
      exchange.send([])
      if (step.end === 'close') this.#socket.end()
    }
  }

  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
  #dispatch<A extends ApiName>(exchange: RequestInHand, step: OperationSteps<unknown>[A]): void {
    const { service, share } = this.#options
    const { context } = exchange
    context.deadlineAtMs = service.clock.nowMs() + (step.timeoutMs ?? defaultTimeoutMs)
    const expectedBytes = 'bytesMax' in step.request ? step.request.bytesMax : 0
    share.expect(expectedBytes)
    const call = { api: step.operation, request: step.request, context }
    dispatch<A>(service, call, (outcome: Outcome<Apis[A]['response']>) => {
      share.expect(-expectedBytes)
      if (!outcome.ok && outcome.code === 'THROTTLED') this.#throttle(throttleMs)
      this.#perform(exchange, step.next(outcome))
    })
  }

  readonly #throttle = (ms: number): void => {
    this.#pauseMs = Math.max(this.#pauseMs, ms)
  }

  /** Mutes the connection for the pending throttle time, and returns that time for the response (KIP-219). */
  #mute(): number {
    const pauseMs = this.#pauseMs
    if (pauseMs === 0) return 0
    this.#pauseMs = 0
    this.#mutedUntilMs = this.#options.service.clock.nowMs() + pauseMs
    this.#pause()
    return pauseMs
  }

  #respond({ header, api, send }: Omit<RequestInHand, 'context'>, response: object): void {
    const to = new WireWriter()
    to.int32(0) // Placeholder for the length, which is set below.
    writeResponseHeader(to, header.correlationId, api.hasTagsInHeader)
    const throttleTimeMs = this.#mute()
    const body = throttleTimeMs === 0 ? response : { ...response, throttleTimeMs }
    codecOf(api.schema, api.schema.response, api.version).write(to, body)
    const parts = to.finish()
    const [first] = parts
    if (first !== undefined) setInt32(first, 0, to.length - 4)
    send(parts)
  }

  #send(parts: readonly Uint8Array[]): void {
    const { share, service } = this.#options
    if (parts.length > 0 && this.#socket.writable) {
      let bytes = 0
      for (const part of parts) bytes += part.length
      share.add(bytes)
      const moved = (): void => {
        this.#movedAtMs = service.clock.nowMs()
      }
      const sent = (): void => {
        share.add(-bytes)
        moved()
        for (const part of parts) letGo(part)
      }
      this.#socket.cork()
      for (const [index, part] of parts.entries()) {
        this.#socket.write(part, index === parts.length - 1 ? sent : moved)
      }
      this.#socket.uncork()
    }
    if (this.#isEnding && this.#responses.count === 0) this.#socket.end()
    else this.#readOn()
  }

  #mustWait(): boolean {
    // A frame with reserved memory is read to its end, because it may be larger than the connection's limit.
    const hasReserved = this.#letGoOfArriving !== undefined && !this.#isOutOfMemory
    return (
      this.#isOutOfMemory ||
      this.#admission.isWaiting ||
      this.#responses.count >= requestCountMax ||
      this.#socket.writableLength >= unsentBytesMax ||
      this.#mutedUntilMs > this.#options.service.clock.nowMs() ||
      (!hasReserved && this.#options.share.isFull())
    )
  }

  #pause(): void {
    this.#isPaused = true
    this.#socket.pause()
    this.#readOnAfterPause()
  }

  /** Resumes reading when the throttle time is over. A timer may fire slightly early, in which case it is set again. */
  #readOnAfterPause(): void {
    const { clock } = this.#options.service
    const leftMs = this.#mutedUntilMs - clock.nowMs()
    if (leftMs <= 0) this.#readOn()
    else
      clock.after(leftMs, () => {
        this.#readOnAfterPause()
      })
  }

  #readOn(): void {
    if (this.#isEnding || !this.#isPaused || this.#mustWait()) return
    this.#isPaused = false
    this.#movedAtMs = this.#options.service.clock.nowMs()
    this.#socket.resume()
  }

  #close(): void {
    this.#isEnding = true
    this.#stopWatching()
    this.#admission.close()
    this.#letGoOfArriving?.()
    for (const context of this.#contexts) context.abort()
    this.#options.share.close()
  }
}
