/** The acknowledged records of one seed, and which of them were on disks that survive. */
import { textOf } from '../../../../src/base/bytes.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'

export const partitionCount = 3

interface AckedRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly value: string
}

export class RecordLedger {
  readonly #topics: readonly string[]
  readonly #acked: AckedRecord[] = []
  readonly #expected = new Set<AckedRecord>()
  /** The brokers with a surviving replica, by partition name. */
  readonly #survivors = new Map<string, readonly number[]>()
  /** The brokers whose surviving replica has each record. */
  readonly #holders = new Map<AckedRecord, readonly number[]>()
  /** How many replicas have each record, including those whose disks are lost. */
  readonly #storedCounts = new Map<AckedRecord, number>()
  #sentCount = 0

  constructor(topics: readonly string[]) {
    this.#topics = topics
  }

  /** Sends a record to every partition from a new producer. With `mustSurvive`, a failed send throws. */
  async sendToAll(client: PortableClient, { mustSurvive = false } = {}): Promise<void> {
    const producer = client.producer({ deliveryTimeoutMs: mustSurvive ? 30_000 : 3000 })
    const send = async (topic: string, partition: number): Promise<void> => {
      this.#sentCount += 1
      const value = `record-${this.#sentCount}`
      try {
        const { offset } = await producer.send(topic, { partition, value })
        const record = { topic, partition, offset, value }
        this.#acked.push(record)
        if (mustSurvive) this.#expected.add(record)
      } catch (cause) {
        if (mustSurvive || !(cause instanceof SluiceError)) throw cause
      }
    }
    const partitions = Array.from({ length: partitionCount }, (_, index) => index)
    await Promise.all(
      this.#topics.flatMap((topic) => partitions.map(async (index) => send(topic, index))),
    )
    await producer.close()
  }

  /** Records a replica, and whether its disk will survive. Call it at the moment when its broker stops. */
  noteReplica(
    broker: number,
    { topicName, partition, log }: HostedPartition,
    survives: boolean,
  ): void {
    const name = `${topicName}-${partition}`
    if (survives) this.#survivors.set(name, [...this.survivorsOf(name), broker])
    for (const record of this.#acked) {
      const isHere = record.topic === topicName && record.partition === partition
      if (!isHere || record.offset >= log.durableOffset()) continue
      this.#storedCounts.set(record, (this.#storedCounts.get(record) ?? 0) + 1)
      if (!survives) continue
      this.#expected.add(record)
      this.#holders.set(record, [...(this.#holders.get(record) ?? []), broker])
    }
  }

  /** Once all brokers have stopped: a lost disk excuses no record that too few replicas had in the first place. */
  checkReplication(topic: string, replicaCountMin: number): readonly Violation[] {
    return this.#acked
      .filter(
        (record) =>
          record.topic === topic && (this.#storedCounts.get(record) ?? 0) < replicaCountMin,
      )
      .map(({ value }) => ({
        rule: 'recovery',
        message: `${value} of ${topic} is on fewer than ${replicaCountMin} disks`,
      }))
  }

  survivorsOf(partitionName: string): readonly number[] {
    return this.#survivors.get(partitionName) ?? []
  }

  /** At an unclean election of a surviving replica, stops expecting the records that no online broker has. */
  excuseOffline(
    partitionName: string,
    leader: number,
    isOnline: (broker: number) => boolean,
  ): void {
    if (!this.survivorsOf(partitionName).includes(leader)) return
    for (const [record, holders] of this.#holders)
      if (`${record.topic}-${record.partition}` === partitionName && !holders.some(isOnline))
        this.#expected.delete(record)
  }

  expectedCount(): number {
    return this.#expected.size
  }

  /** Reads all topics, and reports each expected record that is not at its offset. */
  async check(client: PortableClient): Promise<readonly Violation[]> {
    const found = new Map<string, string>()
    for (const topic of this.#topics) {
      const records = client.consumer().subscribe(topic, { from: 'beginning', until: 'end' })
      for await (const { partition, offset, value } of records)
        found.set(`${topic}-${partition}@${offset}`, textOf(value ?? new Uint8Array()))
    }
    return [...this.#expected].flatMap(({ topic, partition, offset, value }) => {
      const label = `${topic}-${partition}@${offset}`
      if (found.get(label) === value) return []
      const survivors = this.survivorsOf(`${topic}-${partition}`).join(', ')
      const message = `${label} is ${found.get(label) ?? 'missing'}, not ${value}; the disks of broker ${survivors} survived`
      return [{ rule: 'recovery', message }]
    })
  }
}
