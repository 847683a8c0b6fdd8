/**
 * The per-topic state of a producer. Each topic is looked up once. Calls wait in their topic's FIFO queue until its
 * metadata, its schema IDs and buffer space are available.
 */
import { scheduledTopic } from '../../core/api/internal-topics.ts'
import { type TopicQueues } from '../../core/client/accumulator.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { type ClusterView } from './cluster-view.ts'
import { type Delivery } from './deliveries.ts'
import { SluiceError, sluiceErrorOf } from './errors.ts'
import { missingPermissions, withMissingPermissions } from './missing-rights.ts'
import { type ProduceSender } from './produce-sender.ts'
import { awaitTopic } from './topic-lookup.ts'
import { type Progress, type WaitingCall, type WaitingCalls } from './waiting-calls.ts'
import { WritingSchemas } from './schemas/writing.ts'

/** A topic that a producer writes to. */
export interface TopicLine {
  readonly name: string
  queues: TopicQueues<Delivery> | undefined
  isResolving: boolean
  /** The error and time of a failed lookup. */
  failure?: { readonly error: SluiceError; readonly atMs: number }
  /** The wait queue, in call order. */
  readonly waiting: Set<WaitingCall>
}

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
export class TopicLines {
  /** Calls also wait in their topic's queue for schema IDs. */
  readonly schemas: WritingSchemas
  readonly #cluster: ClusterView
  readonly #deps: ProducerTopicsDeps
  readonly #lines = new Map<string, TopicLine>()

  constructor(cluster: ClusterView, deps: ProducerTopicsDeps) {
    this.#cluster = cluster
    this.#deps = deps
    this.schemas = new WritingSchemas(cluster, deps)
    deps.lifecycle.spawn('follow-metadata', async (signal) => this.#followMetadata(signal))
  }

  all(): Iterable<TopicLine> {
    return this.#lines.values()
  }

  /** Returns a topic's state, and starts its lookup if necessary. */
  of(name: string): TopicLine {
    let line = this.#lines.get(name)
    if (line === undefined) {
      line = { name, queues: undefined, isResolving: false, waiting: new Set() }
      this.#lines.set(name, line)
      this.#cluster.use(name)
    }
    if (line.queues === undefined && !line.isResolving) this.#startResolving(line)
    return line
  }

  /** Removes a call from its wait queue. */
  leave(line: TopicLine, call: WaitingCall): void {
    const { waiting, sender } = this.#deps
    // A flush may be waiting for this call.
    if (waiting.remove(line.waiting, call)) sender.progressed.notify()
  }

  /** Lets a waiting call append as much as it can. A call that finishes or fails is removed from the queue. */
  proceed(line: TopicLine, call: WaitingCall, queues: TopicQueues<Delivery>): Progress {
    try {
      const progress = call.proceed(queues)
      if (progress !== 'done') return progress
      call.done()
    } catch (cause) {
      call.fail(sluiceErrorOf(cause, `sending to ${line.name}`))
    }
    this.leave(line, call)
    return 'done'
  }

  /** Fails calls that have made no progress for the whole delivery timeout. */
  failLate(): void {
    const limitMs = this.#deps.timeoutMs
    const lateMs = this.#cluster.ports.clock.nowMs() - limitMs
    for (const line of this.#lines.values()) {
      for (const call of line.waiting) {
        if (call.movedAtMs > lateMs) break
        this.leave(line, call)
        const cause = this.#cluster.waits.reason()
        const because = cause === undefined ? '' : `: ${cause.message}`
        const message = `no buffer space for records within ${limitMs} ms${because}`
        call.fail(new SluiceError('TIMED_OUT', message, { cause }))
      }
    }
  }

  /** Fails all waiting calls and releases all topics. */
  end(error: SluiceError): void {
    for (const line of this.#lines.values()) {
      this.#fail(line, error)
      this.#forget(line)
    }
  }

  #startResolving(line: TopicLine): void {
    line.isResolving = true
    this.#deps.lifecycle.spawn('resolve-topic', async (signal) => {
      try {
        await this.#resolve(line, signal)
      } catch (cause) {
        const error = sluiceErrorOf(cause, `looking for topic ${line.name}`)
        line.failure = { error, atMs: this.#cluster.ports.clock.nowMs() }
        this.#fail(line, error)
        this.#forget(line)
      } finally {
        line.isResolving = false
      }
      this.#deps.onKnown()
    })
  }

  async #resolve(line: TopicLine, signal: AbortSignal): Promise<void> {
    const { sender, timeoutMs } = this.#deps
    const deadline = { atMs: this.#cluster.ports.clock.nowMs() + timeoutMs, signal }
    try {
      await awaitTopic(this.#cluster, line.name, deadline)
    } catch (cause) {
      throw await this.#whyNotFound(line, cause, signal)
    }
    sender.takeMetadata(line.name)
    line.queues = sender.accumulator.topic(line.name)
  }

  async #whyNotFound({ name }: TopicLine, cause: unknown, signal: AbortSignal): Promise<unknown> {
    if (name !== scheduledTopic)
      return withMissingPermissions(this.#cluster, cause, { sinks: [name] }, signal)
    // `__scheduled` is auto-created only for a caller that has write permission on some topic.
    if (!(cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION')) return cause
    const sinks = [...this.#lines.keys()].filter((each) => each !== scheduledTopic)
    return (await missingPermissions(this.#cluster, { sinks }, signal)) ?? cause
  }

  async #followMetadata(signal: AbortSignal): Promise<void> {
    const { sender } = this.#deps
    while (!signal.aborted) {
      await this.#cluster.learned.wait({ signal })
      for (const line of this.#lines.values()) {
        if (line.queues !== undefined) sender.takeMetadata(line.name)
      }
      sender.pump()
    }
  }

  /** Releases the topic at most once, because other users of this client may hold references to it. */
  #forget(line: TopicLine): void {
    if (this.#lines.get(line.name) !== line) return
    this.#lines.delete(line.name)
    this.#cluster.release(line.name)
  }

  #fail(line: TopicLine, error: SluiceError): void {
    for (const call of line.waiting) {
      this.leave(line, call)
      call.fail(error)
    }
  }
}
