/** The operator of the shop, who uses only the admin client: repairs, changes, and the reads that feed the checker. */
import { textOf } from '../../../../src/base/bytes.ts'
import { builtInColumns } from '../../../../src/features/tables/core/schema.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError, type SluiceErrorCode } from '../../../../src/client/errors.ts'
import { type DeadLetter } from '../../../../src/features/queues/client/admin/dead-letters/dead-letter-admin.ts'
import { type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { simTableEncoder } from '../../../../src/features/tables/sim/sim-table-encoder.ts'
import { StoredTableView } from '../tables/stored-table.ts'
import { checkCompacted } from './compacted-checker.ts'
import { lateMs } from './delivery-checker.ts'
import { digestSchedule } from './digests.ts'
import { type Service, type ShopReader } from './services.ts'
import { customers, type Item, ledger, orders, visits, type World } from './shop.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

export class Operator {
  readonly client: PortableClient
  readonly #world: World

  constructor(world: World) {
    this.#world = world
    this.client = world.cluster.newClient('operator').client
  }

  /** Accepts the loss that a group's error has named, and none in other partitions. Resolves with false while the group still has a member. */
  async resetOffsets(service: Service): Promise<boolean> {
    const { name } = service.program
    const options = { topic: orders, partitions: service.deletedIn }
    const isReset = await this.#unlessRejected('offset resets', ['NON_EMPTY_GROUP'], async () => {
      const resets = await this.client.admin.groups.resetOffsets(name, { shift: 0 }, options)
      for (const { partition, from, to } of resets)
        if (from !== undefined)
          this.#world.checker.rangeNamed(name, { partition, from, to: to - 1 })
    })
    if (isReset) service.deletedIn = []
    return isReset
  }

  /** The operator accepts a refusal, and never forces the change. */
  async addPartition(topic: string): Promise<void> {
    const { admin } = this.client
    const { partitions } = await admin.describeTopic(topic)
    await this.#unlessRejected('added partitions', ['POLICY_VIOLATION'], async () =>
      admin.createPartitions(topic, partitions.length + 1),
    )
    this.#world.checker.allowRepeats()
  }

  async retryDeadLetters(reader: ShopReader): Promise<void> {
    const { checker, cluster, note } = this.#world
    const { name, deadLetters } = reader
    const before = await this.#listDeadLetters(reader)
    checker.deadLettersListed(
      name,
      before.map((letter) => this.#itemIdOf(letter)),
    )
    if (deadLetters === undefined || before.length === 0) return
    const sinceMs = cluster.wallMs()
    checker.retryingDeadLetters(name)
    await this.#unlessRejected('dead-letter retries', ['POLICY_VIOLATION'], async () =>
      this.client.admin.deadLetters.retry(deadLetters),
    )
    const left = new Set((await this.#listDeadLetters(reader)).map(({ id }) => id))
    for (const letter of before.filter(({ id }) => !left.has(id))) {
      checker.deadLetterRetried(name, this.#itemIdOf(letter), sinceMs)
      note('retried dead letters', { name, id: this.#itemIdOf(letter) })
    }
  }

  /** Ends a reader's obligations, with the dead letters that it has now. */
  async retire(reader: ShopReader): Promise<void> {
    const { checker } = this.#world
    const ids = (await this.#listDeadLetters(reader)).map((letter) => this.#itemIdOf(letter))
    checker.deadLettersListed(reader.name, ids)
    checker.removeReader(reader.name, ids)
  }

  async checkRetention(): Promise<void> {
    for (const { name } of [orders, visits])
      for (const { partition, offset } of await this.client.admin.listOffsets(name, {
        type: 'earliest',
      }))
        this.#world.checker.logStarts(name, { partition, offset: offset ?? 0 })
  }

  async checkLedger(groups: readonly string[]): Promise<void> {
    const byGroup = Map.groupBy(await this.#read(ledger), ({ key }) => key)
    for (const group of groups)
      this.#world.checker.checkOutput(group, byGroup.get(group)?.map(({ value }) => value.id) ?? [])
  }

  /** Reads the table from the object store, as a query engine does. */
  async checkTable(): Promise<void> {
    const { checker, cluster } = this.#world
    await this.client.admin.tables.flush(visits)
    const [table] = StoredTableView.all(cluster.sim.find(SimObjectStore).objects)
    const rows = (await table?.rows(simTableEncoder(simCompressor()))) ?? []
    const values = rows.map((row) => row[builtInColumns.length])
    const ids = values.flatMap((value) => (typeof value === 'string' ? parseItem(value).id : []))
    checker.checkTable(visits.name, ids)
  }

  async checkCustomers(
    latest: ReadonlyMap<string, string | undefined>,
  ): Promise<readonly Violation[]> {
    const found = (await this.#read(customers)).map(({ key, partition, value }) => ({
      key: `${key?.shop}/${key?.customer}`,
      partition,
      value,
    }))
    return checkCompacted(latest, found)
  }

  async #read<K, V>(topic: TopicHandle<K, V>) {
    await using consumer = this.client.consumer({ from: 'earliest' })
    const { clock } = this.#world.cluster.sim
    const stuck = new AbortController()
    const timer = clock.after(lateMs, () => {
      stuck.abort()
    })
    const options = { until: 'end', signal: stuck.signal } as const
    const records: { key: K | undefined; value: V; partition: number }[] = []
    for await (const { key, value, partition } of consumer.subscribe(topic, options))
      records.push({ key, value, partition })
    timer.cancel()
    if (stuck.signal.aborted) throw new Error(`a read of ${topic.name} does not reach its end`)
    return records
  }

  /** A dead-letter topic that a worker creates on first use may not exist yet. */
  async #listDeadLetters({ deadLetters }: ShopReader): Promise<readonly DeadLetter[]> {
    const { admin } = this.client
    if (!(await admin.listTopics()).some(({ name }) => name === deadLetters)) return []
    return (await admin.deadLetters.list(deadLetters ?? '', { countMax: 1000 })).records
  }

  #itemIdOf({ value = new Uint8Array(), jobId = '' }: DeadLetter): string {
    const { cluster, digests } = this.#world
    const { id } = parseItem(textOf(value))
    if (id !== digestSchedule.value.id) return id
    return digests.occurrenceOf(jobId, cluster.wallMs())
  }

  async #unlessRejected(
    what: string,
    codes: readonly SluiceErrorCode[],
    call: () => Promise<unknown>,
  ): Promise<boolean> {
    try {
      await call()
      this.#world.note(what)
      return true
    } catch (cause) {
      if (!(cause instanceof SluiceError && codes.includes(cause.code))) throw cause
      this.#world.note(`${what} rejected`, { message: cause.message })
      return false
    }
  }
}

function parseItem(text: string): Item {
  return JSON.parse(text) as Item // decoder: only the shop writes these topics
}
