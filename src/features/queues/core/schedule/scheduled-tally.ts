/** Counts the scheduled records and deduplication windows, and lists the schedules of some topics, from the records of `__scheduled` in a backup. */
import { decodeRow, isRowOf, rowNameOf } from '../flow/flow-rows.ts'
import { queueOfListed } from '../flow/queue-incarnations.ts'
import { decodeEntry } from './entry.ts'
import { hasWindow } from './receipts.ts'
import { scheduleCodec } from './records.ts'
import { type KeyedRecord } from '../../../../log/state-machine/core/state-machine.ts'

interface Tallied {
  readonly topic: string
  readonly name?: string
  /** A receipt that keeps a deduplication ID taken. */
  readonly isWindow: boolean
}

export class ScheduledTally {
  readonly #topics: ReadonlySet<string>
  /** By partition and entry ID. Only a schedule has a name. */
  readonly #entries = new Map<string, Tallied>()
  /** By queue, and then by partition and incarnation. */
  readonly #flowCounts = new Map<string, Map<string, number>>()
  #byTopic: ReadonlyMap<string, readonly Tallied[]> | undefined

  constructor(topics: ReadonlySet<string>) {
    this.#topics = topics
  }

  /** The records of a partition must come in order. */
  replay(partition: number, keyed: KeyedRecord): void {
    const record = scheduleCodec.decode(keyed)
    if (record?.type === 'flow') this.#replayFlow(partition, record.key, record.value)
    if (record?.type !== 'entry') return
    this.#byTopic = undefined
    const key = `${partition}-${record.id}`
    const entry = record.bytes && decodeEntry(record.bytes)
    const isWindow = entry?.receipt?.outcome === 'delivered' && hasWindow(entry)
    const isSpent = entry?.kind === 'receipt' && !isWindow
    if (entry === undefined || isSpent || !this.#topics.has(entry.topic)) this.#entries.delete(key)
    else
      this.#entries.set(key, {
        topic: entry.topic,
        isWindow,
        ...(entry.repeat && { name: entry.name ?? '' }),
      })
  }

  #replayFlow(partition: number, key: Uint8Array, value: Uint8Array | undefined): void {
    if (!isRowOf('c', key)) return
    const name = rowNameOf(key)
    const queue = queueOfListed(name)
    if (!this.#topics.has(queue)) return
    const { waiting = 0, dead = 0 } = value === undefined ? {} : decodeRow('c', value)
    this.#flowCounts
      .getOrInsertComputed(queue, () => new Map())
      .set(`${partition} ${name}`, waiting + dead)
  }

  /** The jobs of a queue that only their flows have, because they wait for children or are dead. */
  flowJobCount(queue: string): number {
    return [...(this.#flowCounts.get(queue)?.values() ?? [])].reduce((sum, count) => sum + count, 0)
  }

  /** `pendingCount` includes the records that could not be delivered, and `windowCount` the windows that had just ended. */
  of(topic: string): {
    readonly pendingCount: number
    readonly windowCount: number
    readonly schedules: readonly string[]
  } {
    this.#byTopic ??= Map.groupBy([...this.#entries.values()], (entry) => entry.topic)
    const entries = this.#byTopic.get(topic) ?? []
    const schedules = entries.flatMap(({ name }) => name ?? []).toSorted()
    const windowCount = entries.filter(({ isWindow }) => isWindow).length
    return { pendingCount: entries.length - schedules.length - windowCount, windowCount, schedules }
  }
}
