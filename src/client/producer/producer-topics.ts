/**
 * The per-topic state of a producer. Each topic is looked up once. Calls wait in their topic's FIFO queue until its
 * metadata, its schema IDs and buffer space are available.
 */
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { type TopicQueues } from '../core/accumulator.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type Delivery } from './deliveries.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { missingPermissions, withMissingPermissions } from '../cluster/permissions.ts'
import { type ProduceSender } from './produce-sender.ts'
import { awaitTopic } from '../cluster/topic-lookup.ts'
import {
  type Progress,
  type WaitingCall,
  type WaitingCalls,
  type ProducerTopic,
} from './waiting-calls.ts'
import { ProducerSchemas } from './producer-schemas.ts'

interface ProducerTopicsDeps {
  readonly sender: ProduceSender
  readonly waiting: WaitingCalls
  readonly lifecycle: Lifecycle
  /** Time limit for a topic lookup, and for a call's wait for buffer space. */
  readonly timeoutMs: number
  /** Called when a topic lookup has succeeded or failed. */
  readonly onKnown: () => void
}

/** The topics of one producer. */
export class ProducerTopics {
  /** Calls also wait in their topic's queue for schema IDs. */
  readonly schemas: ProducerSchemas
  readonly #cluster: ClusterView
  readonly #deps: ProducerTopicsDeps
  readonly #topics = new Map<string, ProducerTopic>()

  constructor(cluster: ClusterView, deps: ProducerTopicsDeps) {
    this.#cluster = cluster
    this.#deps = deps
    this.schemas = new ProducerSchemas(cluster, deps)
    deps.lifecycle.spawn('follow-metadata', async (signal) => this.#followMetadata(signal))
  }

  all(): Iterable<ProducerTopic> {
    return this.#topics.values()
  }

  /** Returns a topic's state, and starts its lookup if necessary. */
  of(name: string): ProducerTopic {
    let producerTopic = this.#topics.get(name)
    if (producerTopic === undefined) {
      producerTopic = { name, queues: undefined, isResolving: false, waiting: new Set() }
      this.#topics.set(name, producerTopic)
      this.#cluster.use(name, 'produce')
    }
    if (producerTopic.queues === undefined && !producerTopic.isResolving)
      this.#startResolving(producerTopic)
    return producerTopic
  }

  /** Removes a call from its wait queue. */
  dequeue(producerTopic: ProducerTopic, call: WaitingCall): void {
    const { waiting, sender } = this.#deps
    // A flush may be waiting for this call.
    if (waiting.remove(producerTopic.waiting, call)) sender.progressed.notify()
  }

  /** Lets a waiting call append as much as it can. A call that finishes or fails is removed from the queue. */
  proceed(
    producerTopic: ProducerTopic,
    call: WaitingCall,
    queues: TopicQueues<Delivery>,
  ): Progress {
    try {
      const progress = call.proceed(queues)
      if (progress !== 'done') return progress
      call.done()
    } catch (cause) {
      call.fail(sluiceErrorOf(cause, `sending to ${producerTopic.name}`))
    }
    this.dequeue(producerTopic, call)
    return 'done'
  }

  /** Fails calls that have made no progress for the whole delivery timeout. */
  failExpired(): void {
    const limitMs = this.#deps.timeoutMs
    const expiredAtMs = this.#cluster.ports.clock.nowMs() - limitMs
    for (const producerTopic of this.#topics.values()) {
      for (const call of producerTopic.waiting) {
        if (call.progressAtMs > expiredAtMs) break
        this.dequeue(producerTopic, call)
        const cause = this.#cluster.waits.reason()
        const because = cause === undefined ? '' : `: ${cause.message}`
        const message = `no buffer space for records within ${limitMs} ms${because}`
        call.fail(new SluiceError('TIMED_OUT', message, { cause }))
      }
    }
  }

  /** Fails all waiting calls and releases all topics. */
  end(error: SluiceError): void {
    for (const producerTopic of this.#topics.values()) {
      this.#fail(producerTopic, error)
      this.#forget(producerTopic)
    }
  }

  #startResolving(producerTopic: ProducerTopic): void {
    producerTopic.isResolving = true
    this.#deps.lifecycle.spawn('resolve-topic', async (signal) => {
      try {
        await this.#resolve(producerTopic, signal)
      } catch (cause) {
        const error = sluiceErrorOf(cause, `looking for topic ${producerTopic.name}`)
        producerTopic.failure = { error, atMs: this.#cluster.ports.clock.nowMs() }
        this.#fail(producerTopic, error)
        this.#forget(producerTopic)
      } finally {
        producerTopic.isResolving = false
      }
      this.#deps.onKnown()
    })
  }

  async #resolve(producerTopic: ProducerTopic, signal: AbortSignal): Promise<void> {
    const { sender, timeoutMs } = this.#deps
    const deadline = { atMs: this.#cluster.ports.clock.nowMs() + timeoutMs, signal }
    try {
      await awaitTopic(this.#cluster, producerTopic.name, deadline)
    } catch (cause) {
      throw await this.#lookupError(producerTopic, cause, signal)
    }
    sender.applyMetadata(producerTopic.name)
    producerTopic.queues = sender.accumulator.topic(producerTopic.name)
  }

  async #lookupError(
    { name }: ProducerTopic,
    cause: unknown,
    signal: AbortSignal,
  ): Promise<unknown> {
    if (name !== scheduledTopic)
      return withMissingPermissions(this.#cluster, cause, { sinks: [name] }, signal)
    // `__scheduled` is auto-created only for a caller that has write permission on some topic.
    if (!(cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION')) return cause
    const sinks = [...this.#topics.keys()].filter((each) => each !== scheduledTopic)
    return (await missingPermissions(this.#cluster, { sinks }, signal)) ?? cause
  }

  async #followMetadata(signal: AbortSignal): Promise<void> {
    const { sender } = this.#deps
    while (!signal.aborted) {
      await this.#cluster.learned.wait({ signal })
      for (const producerTopic of this.#topics.values()) {
        if (producerTopic.queues !== undefined) sender.applyMetadata(producerTopic.name)
      }
      sender.pump()
    }
  }

  /** Releases the topic at most once, because other users of this client may hold references to it. */
  #forget(producerTopic: ProducerTopic): void {
    if (this.#topics.get(producerTopic.name) !== producerTopic) return
    this.#topics.delete(producerTopic.name)
    this.#cluster.release(producerTopic.name, 'produce')
  }

  #fail(producerTopic: ProducerTopic, error: SluiceError): void {
    for (const call of producerTopic.waiting) {
      this.dequeue(producerTopic, call)
      call.fail(error)
    }
  }
}
