/**
 * Carries interactive queries between an application's processes, which do not know each other's addresses. A request
 * is written to the task's partition of the tasks topic, which the task's owner reads. The response is written to a
 * partition that the requester reads. A request without a response is retried, because the task may be moving to
 * another process.
 */
import { partitionIndex } from '../../../../base/id.ts'
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type Producer } from '../../../../client/producer/producer.ts'
import { type FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { untracedTopic } from '../../../../client/producer/send-trace.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { PartitionInput } from '../tasks/partition-input.ts'
import { type TaskTopic } from '../plan/task-plan.ts'

/** The timeout of one attempt, and the overall timeout of a query. */
const attemptTimeoutMs = 1500
const timeoutMs = 10_000
/** The maximum number of response characters per record. */
const chunkLengthMax = 200_000

interface QueryRequest {
  readonly ask: string
  readonly task: number
  readonly answerTo: number
  readonly query: string
}

/** One chunk of a response. `answer` is the ID of the request, which has it as `ask`. */
interface ResponseChunk {
  readonly answer: string
  readonly text: string
  readonly isLast: boolean
}

interface PendingResponse {
  text: string
  isComplete: boolean
}

export interface QueryChannelDeps {
  readonly cluster: ClusterView
  readonly producer: Producer
  readonly reading: FetchCollector
  readonly tasksTopic: TaskTopic
  readonly lifecycle: Lifecycle
  /** Serves a query for a task. Returns undefined if the task does not run here. */
  readonly answer: (task: number, query: string) => Promise<string | undefined>
}

/** Sends and serves the queries of one group member. */
export class QueryChannel {
  readonly #deps: QueryChannelDeps
  readonly #inputs = new Map<number, PartitionInput>()
  readonly #pending = new Map<string, PendingResponse>()
  readonly #responded = new Notifier()
  /** The randomly chosen partition on which this member receives responses. */
  readonly #replyPartition: number

  constructor(deps: QueryChannelDeps) {
    this.#deps = deps
    const { cluster, tasksTopic, lifecycle } = deps
    this.#replyPartition = Math.floor(cluster.ports.entropy.random() * tasksTopic.partitionCount)
    lifecycle.spawn('task-mail', async (signal) => this.#read(signal))
  }

  /** Serves queries for exactly these tasks from now on. */
  listen(tasks: Iterable<number>): void {
    const partitions = new Set(tasks)
    if (this.#inputs.has(this.#replyPartition)) partitions.add(this.#replyPartition)
    for (const task of partitions) if (!this.#inputs.has(task)) this.#open(task)
    for (const [task, { reader }] of this.#inputs) {
      if (partitions.has(task)) continue
      this.#deps.reading.fetcher.remove(reader)
      this.#inputs.delete(task)
    }
  }

  /**
   * Sends a query to the task's owner and returns the response. Rejects with `REQUEST_TIMED_OUT` if there is no owner.
   */
  async ask(task: number, query: string): Promise<string> {
    const { cluster, reading, lifecycle, tasksTopic } = this.#deps
    const { clock, entropy } = cluster.ports
    const { signal } = lifecycle
    const { reader } = this.#inputs.get(this.#replyPartition) ?? this.#open(this.#replyPartition)
    const endAtMs = clock.nowMs() + timeoutMs
    await reading.fetcher.arrived.until(() => reader.position !== undefined, { signal })
    while (clock.nowMs() < endAtMs && !signal.aborted) {
      const id = entropy.uuid()
      const pending: PendingResponse = { text: '', isComplete: false }
      this.#pending.set(id, pending)
      const request: QueryRequest = { ask: id, task, answerTo: this.#replyPartition, query }
      await this.#send(task, request)
      const timeout = { clock, ms: attemptTimeoutMs }
      await this.#responded.until(() => pending.isComplete, { signal, timeout })
      this.#pending.delete(id)
      if (pending.isComplete) return pending.text
    }
    const message = `no process responded for task ${task} of ${tasksTopic.fullName}: the application may be starting or rebalancing`
    throw new SluiceError('REQUEST_TIMED_OUT', message)
  }

  #open(partition: number): PartitionInput {
    const { reading, tasksTopic } = this.#deps
    const reader = new PartitionReader(tasksTopic.fullName, partitionIndex(partition))
    const input = new PartitionInput(reading, reader)
    this.#inputs.set(partition, input)
    reading.fetcher.add(reader, { type: 'latest' })
    return input
  }

  async #send(partition: number, message: QueryRequest | ResponseChunk): Promise<void> {
    const { producer, tasksTopic } = this.#deps
    const value = utf8(JSON.stringify(message))
    await producer.send(untracedTopic(tasksTopic.fullName), {
      value,
      partition: partitionIndex(partition),
    })
  }

  async #read(signal: AbortSignal): Promise<void> {
    const { fetcher } = this.#deps.reading
    while (!signal.aborted) {
      const inputs = [...this.#inputs.values()]
      for (const input of inputs) {
        await input.refill()
        for (let record = input.peek(); record !== undefined; record = input.peek()) {
          input.take()
          this.#handleMessage(record.raw().value)
        }
      }
      if (!inputs.some((input) => input.needsRefill())) await fetcher.arrived.wait({ signal })
    }
  }

  #handleMessage(bytes: Uint8Array | undefined): void {
    if (bytes === undefined) return
    const message = JSON.parse(textOf(bytes)) as QueryRequest | ResponseChunk // only `#send` writes to this topic
    if ('ask' in message) {
      this.#deps.lifecycle.spawn('answer-question', async () => this.#respond(message))
      return
    }
    const pending = this.#pending.get(message.answer)
    if (pending === undefined) return
    pending.text += message.text
    pending.isComplete = message.isLast
    if (message.isLast) this.#responded.notify()
  }

  async #respond({ ask, task, answerTo, query }: QueryRequest): Promise<void> {
    const text = await this.#deps.answer(task, query)
    if (text === undefined) return
    for (let at = 0; at === 0 || at < text.length; at += chunkLengthMax) {
      const isLast = at + chunkLengthMax >= text.length
      await this.#send(answerTo, { answer: ask, text: text.slice(at, at + chunkLengthMax), isLast })
    }
  }
}
