/**
 * Builds a broker's history for `sluice why`: its state changes, and their effect on its leaderships and ISR
 * memberships.
 */
import { type NodeId, type TopicId, partitionKey } from '../../../../base/id.ts'
import { type PastEvent } from '../../../../protocol/core/api/explain.ts'
import { type PartitionChangeRecord } from '../records/partition.ts'
import { type Historian, type LogEntry, BrokerCauses } from './historian.ts'

export class BrokerHistorian implements Historian {
  readonly #id: NodeId
  readonly #stopping = new Set<NodeId>()
  /** The partitions that the broker leads, and those whose ISR it is in. */
  readonly #led = new Set<string>()
  readonly #inSync = new Set<string>()

  constructor(id: NodeId) {
    this.#id = id
  }

  read({ atMs, records }: LogEntry): readonly PastEvent[] {
    const causes = new BrokerCauses(this.#stopping)
    const events: PastEvent[] = []
    const before = { led: this.#led.size, inSync: this.#inSync.size }
    let why: string | undefined
    for (const record of records) {
      const text = causes.observe(record)
      if ('brokerId' in record && record.brokerId === this.#id && text !== undefined)
        events.push({ atMs, what: `broker ${this.#id} ${text}` })
      if (record.type === 'config' && record.resource === `broker/${this.#id}`)
        events.push({
          atMs,
          what: `${record.key} was ${record.value === undefined ? 'unset' : `set to ${record.value}`}`,
        })
      if (record.type === 'partition') {
        const key = partitionKey(record)
        this.#setMembership(key, record.leader === this.#id, record.isr.includes(this.#id))
      }
      if (record.type === 'remove-topic') this.#forget(record.topicId)
      if (record.type === 'partition-change' && this.#change(record))
        why = causes.ofOther(this.#id) ?? why
    }
    const what = [
      describeCountChange(this.#led.size - before.led, 'leads'),
      describeCountChange(this.#inSync.size - before.inSync, 'is in sync on'),
    ].filter((each) => each !== undefined)
    if (what.length > 0)
      events.push({
        atMs,
        what: `broker ${this.#id} ${what.join(' and ')}`,
        ...(why !== undefined && why !== '' && { why }),
      })
    return events
  }

  /** Returns true if the change affects this broker. */
  #change(record: PartitionChangeRecord): boolean {
    const key = partitionKey(record)
    const [wasLed, wasInSync] = [this.#led.has(key), this.#inSync.has(key)]
    const isLed = record.leader === undefined ? wasLed : record.leader === this.#id
    const isInSync = record.isr?.includes(this.#id) ?? wasInSync
    this.#setMembership(key, isLed, isInSync)
    return isLed !== wasLed || isInSync !== wasInSync
  }

  #forget(topicId: TopicId): void {
    for (const held of [this.#led, this.#inSync])
      for (const key of held) if (key.startsWith(`${topicId}/`)) held.delete(key)
  }

  #setMembership(key: string, isLed: boolean, isInSync: boolean): void {
    if (isLed) this.#led.add(key)
    else this.#led.delete(key)
    if (isInSync) this.#inSync.add(key)
    else this.#inSync.delete(key)
  }
}

function describeCountChange(count: number, verb: string): string | undefined {
  if (count === 0) return undefined
  const partitions = Math.abs(count) === 1 ? 'partition' : 'partitions'
  return `${verb} ${Math.abs(count)} ${count > 0 ? 'more' : 'fewer'} ${partitions}`
}
