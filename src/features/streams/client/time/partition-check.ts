/**
 * Confirms that the inputs have no more partitions than the thread's plan. A watermark is the minimum of all writers, so
 * a task uses their progress only after a check that began later than that progress was written. A producer may use a
 * new partition long before the periodic metadata refresh finds it.
 */
import { type Address } from '../../../../client/core/address.ts'
import { type PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { TransportFault } from '../../../../ports/fault.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { grownTopics } from '../plan/added-partitions.ts'
import { type PlannedTask, type TaskTopic } from '../plan/task-plan.ts'

/** The pause between checks grows by a millisecond for each partition in the response. */
const pauseMsMin = 25
const timeoutMs = 2000
/** One broker may be cut off from the controller and have old metadata. */
const wantedResponseCount = 2

export class PartitionCheck {
  /** Notified when a check has passed. */
  readonly passed = new Notifier()
  readonly #requested = new Notifier()
  readonly #cluster: ClusterView
  readonly #topics: readonly TaskTopic[]
  #requestedNumber = 0
  #startedNumber = 0
  #passedNumber = 0

  constructor(cluster: ClusterView, tasks: readonly PlannedTask[]) {
    this.#cluster = cluster
    const inputs = new Set(tasks.flatMap(({ topics }) => topics))
    this.#topics = [...inputs].filter(({ name, fullName }) => name === fullName)
  }

  /** Returns the number of a check that has yet to begin. */
  request(): number {
    this.#requestedNumber = this.#startedNumber + 1
    this.#requested.notify()
    return this.#requestedNumber
  }

  hasPassed(number: number): boolean {
    return number <= this.#passedNumber
  }

  /** Runs the requested checks until `signal` aborts or a topic has grown. `LocalRunner` then replaces the thread. */
  async run(signal: AbortSignal): Promise<void> {
    const cluster = this.#cluster
    const pauseMs = this.#topics.reduce((ms, topic) => ms + topic.partitionCount, pauseMsMin)
    for (;;) {
      await this.#requested.until(() => !this.hasPassed(this.#requestedNumber), { signal })
      if (signal.aborted) return
      const number = ++this.#startedNumber
      const isFresh = await this.#refresh(signal)
      if (grownTopics(cluster, this.#topics).length > 0) break
      if (isFresh) {
        this.#passedNumber = number
        this.passed.notify()
      }
      await sleep(cluster.ports.clock, isFresh ? pauseMs : timeoutMs / 4, signal)
    }
    cluster.learned.notify()
  }

  /** Returns false if no broker has responded. */
  async #refresh(signal: AbortSignal): Promise<boolean> {
    const liveCount = this.#cluster.cache.brokers.filter(({ isFenced }) => !isFenced).length
    // With a spare request, an unresponsive broker causes no delay.
    const count = Math.max(1, Math.min(liveCount, wantedResponseCount + 1))
    const addresses = this.#cluster.candidates().slice(0, count)
    let responseCount = 0
    await new Promise((resolve, reject) => {
      const requests = addresses.map(async (address) => {
        if ((await this.#describeAt(address, signal)) && ++responseCount === wantedResponseCount)
          resolve(undefined)
      })
      Promise.all(requests).then(resolve, reject)
    })
    return responseCount > 0
  }

  async #describeAt(address: Address, signal: AbortSignal): Promise<boolean> {
    const request = {
      topics: this.#topics.map(({ fullName }) => fullName),
      createsNothing: true,
    } as const
    try {
      const outcome = await this.#cluster.requestAt(address, 'metadata', request, {
        timeoutMs,
        signal,
      })
      return outcome.ok && this.#cluster.cache.update(outcome.value)
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return false
    }
  }
}

/** Lets a task read one partition only as far as it had been written when a passed check began. */
export class CheckedOffsets {
  readonly #partitions: PartitionCheck
  readonly #reader: PartitionReader
  #end = 0
  #pending: { readonly number: number; readonly end: number } | undefined

  constructor(partitions: PartitionCheck, reader: PartitionReader) {
    this.#partitions = partitions
    this.#reader = reader
  }

  /** Requests a check if the fetched record at this offset needs one. */
  admits(offset: number): boolean {
    if (offset < this.#end) return true
    if (this.#pending !== undefined) {
      if (!this.#partitions.hasPassed(this.#pending.number)) return false
      this.#end = this.#pending.end
    }
    const end = Math.max(offset + 1, this.#reader.highWatermark ?? 0)
    this.#pending = end > this.#end ? { number: this.#partitions.request(), end } : undefined
    return offset < this.#end
  }
}
