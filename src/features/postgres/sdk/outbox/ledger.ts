/**
 * The ledger of an outbox source: a topic that names the rows of each delivered batch, and commits with that batch.
 * Opening it fences every earlier writer, and only then brings the tables up to date with it.
 */
import { present } from '../../../../base/assert.ts'
import {
  connectorTopic,
  ledgerTopic,
  ledgerTopicConfigs,
} from '../../../../cluster/ownership/core/names.ts'
import { type Client, type Producer, type Transaction } from '../../../../app/sdk/index.ts'
import { connectorError } from '../errors.ts'
import { stringOf, TopicReader } from '../topic-reader.ts'
import { type OutboxRow, type OutboxTables, type RowKey } from './outbox-tables.ts'

interface LedgerEntry {
  readonly version: 1
  /** When the rows were read, on the database's clock. */
  readonly readAtMs: number
  readonly rows: readonly (readonly [seq: string, id: string])[]
}

const replayRowsMax = 10_000
/** The open transaction of a source that has died hides all later jobs of its partitions for this long. */
const transactionTimeoutMs = 15_000

export class Ledger implements AsyncDisposable {
  readonly #client: Client
  readonly #tables: OutboxTables
  readonly #signal: AbortSignal
  readonly #topic: string
  readonly #producer: Producer
  #ledgerId = ''

  constructor(
    client: Client,
    tables: OutboxTables,
    { name, signal }: { readonly name: string; readonly signal: AbortSignal },
  ) {
    this.#client = client
    this.#tables = tables
    this.#signal = signal
    this.#topic = ledgerTopic(name)
    this.#producer = client.producer({
      transactionalId: connectorTopic(name, 'source'),
      transactionTimeoutMs,
      lingerMs: 0,
    })
  }

  /** Afterwards, no row in the tables has been delivered, unless it is marked as in doubt. */
  async open(): Promise<void> {
    const signal = this.#signal
    await this.#producer.transaction(async () => Promise.resolve(), { signal })
    const ledgerId = (this.#ledgerId = await this.#create())
    const stored = await this.#tables.open()
    const reader = new TopicReader(this.#client, this.#topic, signal)
    const [[end = 0], [start = 0]] = [await reader.stableEnds(), await reader.offsets('earliest')]
    const isOwn = stored.ledgerId === ledgerId && stored.offset <= end
    const from = isOwn ? stored.offset : 0
    const firstReadAtMs = from < end ? await this.#replay(reader, from) : undefined
    // Retention has deleted entries that the database lacks, as after the restore of an old backup.
    const untilMs = from < start ? (firstReadAtMs ?? Infinity) : undefined
    if (!isOwn || untilMs !== undefined) await this.#tables.markInDoubt(!isOwn, untilMs)
    await this.#tables.delete([], { ledgerId, offset: end })
  }

  /** Commits what `write` sends, and deletes the rows. If `write` rejects, nothing has changed. */
  async deliver(
    rows: readonly OutboxRow[],
    write: (transaction: Transaction) => Promise<void>,
  ): Promise<void> {
    const entry: LedgerEntry = {
      version: 1,
      readAtMs: present(rows[0], 'the first row of a batch').readAtMs,
      rows: rows.map(({ seq, id }) => [seq, id]),
    }
    const { offset } = await this.#producer.transaction(
      async (transaction) => {
        await write(transaction)
        return transaction.send(this.#topic, { partition: 0, value: JSON.stringify(entry) })
      },
      { signal: this.#signal },
    )
    await this.#tables.delete(rows, { ledgerId: this.#ledgerId, offset: offset + 1 })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#producer.close({ timeoutMs: 0 }).catch(() => undefined)
  }

  /** Returns the topic's ID. */
  async #create(): Promise<string> {
    const { admin } = this.#client
    const call = { signal: this.#signal }
    if ((await admin.listTopics(call)).every(({ name }) => name !== this.#topic)) {
      const spec = { partitions: 1, config: ledgerTopicConfigs, ifNotExists: true }
      await admin.createTopic(this.#topic, { ...spec, ...call })
    }
    return present((await admin.describeTopic(this.#topic, call)).id, 'the ID of a topic')
  }

  /** Deletes the rows of the entries from an offset on. Returns the time of the first. */
  async #replay(reader: TopicReader, from: number): Promise<number | undefined> {
    let firstReadAtMs: number | undefined
    const rows: RowKey[] = []
    for await (const batch of reader.batches(0, from))
      for (const { value } of batch) {
        const entry = this.#parse(stringOf(value) ?? '')
        firstReadAtMs ??= entry.readAtMs
        rows.push(...entry.rows.map(([seq, id]) => ({ seq, id })))
        if (rows.length >= replayRowsMax) await this.#tables.replay(rows.splice(0))
      }
    // The reader also ends when the signal aborts.
    this.#signal.throwIfAborted()
    await this.#tables.replay(rows)
    return firstReadAtMs
  }

  #parse(text: string): LedgerEntry {
    if (text.startsWith('{"version":1,')) return JSON.parse(text) as LedgerEntry // decoder
    throw connectorError(
      `a record of ${this.#topic} has an unknown format. Use the version of Sluice that wrote it`,
    )
  }
}
