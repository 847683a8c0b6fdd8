/** A topic whose records a ledger accounts for, with the ways in which workloads write and read it. */
import {
  type Client,
  type ConsumedRecord,
  type Producer,
  serde,
  SluiceError,
  topic,
} from '../../../src/app/sdk/index.ts'
import { type TopicHandle } from '../../../src/client/topic-handle.ts'
import {
  Cursor,
  type CursorOptions,
  Ledger,
  type LedgerOptions,
  type Outcome,
  Write,
} from '../checkers/ledger.ts'
import { stallMsMax } from '../findings.ts'
import { retentionMs } from '../settings.ts'
import { type Soak } from '../soak.ts'

/** Idle consumers poll rarely, to save CPU time. */
export const readerOptions = { from: 'earliest', fetchWaitMsMax: 5000 } as const

export const writerOptions = { deliveryTimeoutMs: stallMsMax } as const

class IntentionalAbort extends Error {}

export function textTopic(name: string): TopicHandle<string, string> {
  return topic(name, { key: serde.string, value: serde.string })
}

export function outcomeOf(cause: unknown): Outcome {
  return cause instanceof SluiceError && cause.outcome === 'refused' ? 'rejected' : 'unknown'
}

export class LedgerTopic {
  readonly handle: TopicHandle<string, string>
  readonly ledger: Ledger
  readonly #soak: Soak

  private constructor(soak: Soak, options: LedgerOptions) {
    this.#soak = soak
    this.handle = textTopic(options.topic)
    this.ledger = new Ledger(options, soak.findings.violate)
  }

  static async create(
    soak: Soak,
    given: Omit<LedgerOptions, 'retentionMs'> & Partial<LedgerOptions>,
    config: Readonly<Record<string, string>> = {},
  ): Promise<LedgerTopic> {
    const options = { retentionMs, ...given }
    const retention = { 'retention.ms': String(options.retentionMs) }
    await soak.createTopic(options.topic, options.partitionCount, { ...retention, ...config })
    return new LedgerTopic(soak, options)
  }

  /** Returns a cursor that must keep up with the writer. */
  cursor(name: string, options?: CursorOptions): Cursor {
    return this.#soak.findings.watch(new Cursor(name, this.ledger, options))
  }

  /** Sends `count` records to a partition. Resolves with the number that were acknowledged. */
  async send(producer: Producer, partition: number, count: number): Promise<number> {
    const { ledger, handle } = this
    const sendOne = async (): Promise<boolean> => {
      const write = new Write(ledger.violate)
      const { value, entry } = ledger.add(partition, write)
      try {
        const { offset } = await producer.send(handle, { partition, value })
        ledger.locate(entry, offset, `${handle.name}-${partition} acknowledged offset ${offset}`)
        write.settle('acknowledged')
      } catch (cause) {
        write.settle(outcomeOf(cause))
        this.#soak.noteError(`send to ${handle.name}`, cause)
      }
      return write.outcome === 'acknowledged'
    }
    return (await Promise.all(Array.from({ length: count }, sendOne))).filter(Boolean).length
  }

  /** Writes one record to every partition in a transaction, which it then commits or aborts. */
  async transact(producer: Producer, end: 'commit' | 'abort'): Promise<void> {
    const write = new Write(this.ledger.violate)
    try {
      await producer.transaction(async (transaction) => {
        await Promise.all(
          this.ledger.partitions.map(async (_, partition) => {
            const { value } = this.ledger.add(partition, write)
            return transaction.send(this.handle, { partition, key: String(partition), value })
          }),
        )
        if (end === 'abort') throw new IntentionalAbort()
      })
      write.settle('acknowledged')
    } catch (cause) {
      write.settle(end === 'abort' ? 'rejected' : outcomeOf(cause))
      if (!(cause instanceof IntentionalAbort)) throw cause
    }
  }

  /** Reads the topic for the whole run. */
  follow(): Cursor {
    const cursor = this.cursor(`the consumer of ${this.handle.name}`)
    follow(this.#soak, this.handle, (record) => {
      cursor.see(record)
    })
    return cursor
  }

  /** Reads all retained records, which must include those that `follower` has received. Returns their number. */
  async scan(follower: Cursor, client: Client = this.#soak.worker): Promise<number> {
    const positions = follower.positions()
    const cursor = new Cursor(`a scan of ${this.handle.name}`, this.ledger, { isScan: true })
    // Retention may delete the oldest records during the scan.
    await using consumer = client.consumer({ ...readerOptions, outOfRange: 'earliest' })
    let count = 0
    for await (const record of consumer.subscribe(this.handle, { until: 'end' })) {
      cursor.see(record)
      count += 1
    }
    cursor.expect(positions)
    return count
  }
}

/** Passes every record of a topic to `see`, from one consumer that resumes at its position after an error. */
export function follow(
  soak: Soak,
  handle: TopicHandle<string, string>,
  see: (record: ConsumedRecord<string, string>) => void,
): void {
  const consumer = soak.worker.consumer(readerOptions)
  const count = soak.findings.activity(`records read from ${handle.name}`)
  soak.reader(`consumer of ${handle.name}`, async (signal) => {
    for await (const record of consumer.subscribe(handle, { signal })) {
      see(record)
      count()
    }
  })
}
