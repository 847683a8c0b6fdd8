/**
 * Serves the Kafka protocol on a listener. It receives connections from `protocol/listener`, and periodically closes those
 * that are idle or stalled.
 */
import type { Socket } from 'node:net'
import { type TopicNames } from '../core/api/topic-names.ts'
import { controllerKafkaApis, kafkaApis } from './core/apis/table.ts'
import type { Timer } from '../../ports/clock.ts'
import { type ListenerService } from '../listener/dispatch.ts'
import { principalOf } from '../../host/tls/tls-acceptor.ts'
import type { MemoryPool } from '../listener/memory-pool.ts'
import { KafkaConnection } from './connection.ts'
import { idleCheckIntervalMs, requestBytesMax } from './limits.ts'
import { RejectionLog } from '../listener/rejection-log.ts'
import { ServedApis } from './served-apis.ts'

export interface KafkaServerOptions {
  readonly service: ListenerService
  readonly topics: TopicNames
  readonly memoryPool: MemoryPool
  readonly role: 'broker' | 'controller'
}

export class KafkaServer {
  readonly #options: KafkaServerOptions
  readonly #served: ServedApis
  readonly #rejections: RejectionLog
  readonly #connections = new Map<Socket, KafkaConnection>()
  #timer: Timer | undefined

  constructor(options: KafkaServerOptions) {
    this.#options = options
    const table = options.role === 'broker' ? kafkaApis : controllerKafkaApis
    this.#served = new ServedApis(options.service.listen.apis, options.topics, table)
    this.#rejections = new RejectionLog(options.service)
  }

  /** Serves a connection whose first bytes are still unread. */
  accept(socket: Socket): void {
    const { service, memoryPool } = this.#options
    const { withRecords, without } = requestBytesMax
    const acceptsRecords = service.listen.apis.includes('produce')
    const frameBytesMax = acceptsRecords ? Math.min(withRecords, memoryPool.bytesMax) : without
    socket.setNoDelay(true)
    const connection = new KafkaConnection(socket, {
      service,
      frameBytesMax,
      memory: memoryPool.open({ requiresSasl: service.listen.authenticator !== undefined }),
      served: this.#served,
      rejections: this.#rejections,
      principal: principalOf(socket),
    })
    this.#connections.set(socket, connection)
    socket.once('close', () => this.#connections.delete(socket))
    this.#scheduleIdleCheck()
  }

  /** Closes each connection once its in-flight requests have completed. */
  drain(): void {
    for (const connection of this.#connections.values()) connection.drain()
  }

  /** Call after the last connection has closed. */
  close(): void {
    this.#timer?.cancel()
  }

  #scheduleIdleCheck(): void {
    const { clock } = this.#options.service
    this.#timer ??= clock.after(idleCheckIntervalMs, () => {
      this.#timer = undefined
      const nowMs = clock.nowMs()
      for (const connection of this.#connections.values()) connection.closeIfIdle(nowMs)
      if (this.#connections.size > 0) this.#scheduleIdleCheck()
    })
  }
}
