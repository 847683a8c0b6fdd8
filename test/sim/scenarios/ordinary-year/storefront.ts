/**
 * The process that writes all records and jobs of the shop. It tells the checker what it sends and how each call ends,
 * and draws what will go wrong in the handlers.
 */
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { type AddJobOptions } from '../../../../src/features/queues/client/jobs/job-queue-types.ts'
import { type SendResult } from '../../../../src/client/records.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { dayMs } from '../year/year-cluster.ts'
import { type Write } from './delivery-checker.ts'
import { digestSchedule } from './digests.ts'
import {
  customers,
  hourMs,
  type Item,
  oneOf,
  openQueues,
  orders,
  pagesOf,
  type Queues,
  thumbnails,
  visits,
  type World,
} from './shop.ts'

/** What outlives a release of the storefront. */
export interface Books {
  /** The last acknowledged value of each customer. */
  readonly customers: Map<string, string | undefined>
  /** No job is delayed beyond this time. */
  readonly lastDueAtMs: number
  itemCount: number
}

class CardDeclined extends Error {}

const readersOf: Readonly<Record<string, readonly string[]>> = {
  orders: ['confirmations', 'confirmations', 'billing', 'shipping'],
  thumbnails: ['resize'],
}
const customerCount = 8

export class Storefront {
  readonly #world: World
  readonly #books: Books
  readonly #release: number
  readonly #client: PortableClient
  readonly #machine: SimMachine
  readonly #queues: Queues
  readonly #producer: Producer
  #checkout: Producer

  private constructor(
    world: World,
    books: Books,
    process: { readonly client: PortableClient; readonly machine: SimMachine },
    queues: Queues,
  ) {
    this.#world = world
    this.#books = books
    this.#release = world.release
    this.#client = process.client
    this.#machine = process.machine
    this.#queues = queues
    this.#producer = process.client.producer()
    this.#checkout = process.client.producer({ transactionalId: 'checkout' })
  }

  static async start(world: World, books: Books): Promise<Storefront> {
    const process = world.cluster.newClient('storefront')
    const queues = await openQueues(process.client, world.release)
    await queues.mails.schedule('digest', digestSchedule)
    return new Storefront(world, books, process, queues)
  }

  async stop(): Promise<void> {
    await this.#client.close()
    this.#machine.kill()
  }

  /** Each kind of write happens with the probability `chance`. */
  async trade(chance: number): Promise<void> {
    const { random } = this.#world
    const kinds = [
      async () => this.#send(orders),
      async () => this.#send(visits),
      async () => this.#send(thumbnails),
      async () => this.#checkOut(),
      async () => this.#changeCustomer(),
      async () => this.addMail(),
      async () => this.#addTransfer(),
    ]
    await Promise.all(
      kinds.map(async (write) => {
        for (let left = random.chance(chance) ? 1 + random.below(3) : 0; left > 0; left--)
          await write()
      }),
    )
  }

  /** Writes records with the timestamps of another system's history. */
  async import(): Promise<void> {
    const { cluster, random } = this.#world
    const timestampMs = cluster.wallMs() - oneOf(random, [6, 8, 30, 9000]) * dayMs
    const topics = [orders, orders, orders, orders, visits, thumbnails]
    await Promise.all(topics.map(async (topic) => this.#send(topic, { timestampMs })))
  }

  async addMail(): Promise<void> {
    const { random } = this.#world
    const template = oneOf(random, [1, this.#release])
    const fields = { template, ...(this.#release > 1 && random.chance(0.5) && { locale: 'de' }) }
    const unique = random.chance(0.4) && { uniqueId: `reminder-${random.below(3)}` }
    await this.#add('mails', fields, { ...this.#delay(0.3), ...unique })
  }

  /** Adds a job whose handler waits for another job, which takes `childMs`. */
  async addReport(childMs: number): Promise<void> {
    await this.#add('reports', {}, {}, childMs)
  }

  /** Adds a flow whose first result must last until its second child is due. Every other parent adds the children itself. */
  async addAlbum(): Promise<void> {
    const { checker, cluster, random, note } = this.#world
    const { albums } = this.#queues
    const id = `albums-${this.#books.itemCount++}`
    const pages = [`${id}-first`, `${id}-last`] as const
    const delayMs = oneOf(random, [0, hourMs, 10 * dayMs, 40 * dayMs])
    const lastDueAtMs = Math.floor(Math.min(cluster.wallMs() + delayMs, this.#books.lastDueAtMs))
    const album = { id, pages, lastDueAtMs }
    checker.sending({ id: pages[0], source: 'albums', text: '' })
    checker.sending({ id: pages[1], source: 'albums', text: '', dueAtMs: lastDueAtMs })
    checker.sending({ id, source: 'albums', text: pages.join(), dueAtMs: lastDueAtMs })
    const items = [...pages, id].map((one) => ({ id: one }))
    await this.#call(items, async () => {
      await albums.add(album, random.chance(0.5) ? {} : { children: pagesOf(albums, album) })
      for (const item of items) checker.acknowledged(item.id)
      note('flows', { id, lastDueAtMs })
    })
  }

  async #addTransfer(): Promise<void> {
    const account = `account-${this.#world.random.below(3)}`
    await this.#add('transfers', { account }, this.#delay(0.1))
  }

  #delay(chance: number): AddJobOptions {
    const { cluster, random } = this.#world
    const delayMs = oneOf(random, [hourMs, dayMs, 10 * dayMs, 40 * dayMs])
    const fits = cluster.wallMs() + delayMs < this.#books.lastDueAtMs
    return random.chance(chance) && fits ? { delayMs } : {}
  }

  async #add(
    queue: Exclude<keyof Queues, 'albums'>,
    fields: Omit<Item, 'id'>,
    options: AddJobOptions,
    childMs?: number,
  ): Promise<void> {
    const { checker, cluster, note, troubles } = this.#world
    const { delayMs, uniqueId } = options
    const item = this.#begin(queue, fields, {
      ...(delayMs !== undefined && { dueAtMs: cluster.wallMs() + delayMs }),
      ...(uniqueId !== undefined && { uniqueId }),
      ...(fields.account !== undefined && { orderKey: fields.account }),
    })
    if (childMs !== undefined) troubles.set(item.id, { type: 'parent', childMs })
    await this.#call([item], async () => {
      const { isDuplicate } = await this.#queues[queue].add(item, options)
      if (isDuplicate) checker.duplicate(item.id)
      else checker.acknowledged(item.id)
      note(isDuplicate ? 'duplicates' : 'acknowledged', { id: item.id, ...options })
    })
  }

  async #send(topic: typeof orders, fields: { readonly timestampMs?: number } = {}): Promise<void> {
    const value = this.#begin(topic.name)
    await this.#call([value], async () => {
      const sent = await this.#producer.send(topic, { key: this.#key(), value, ...fields })
      this.#acknowledged(topic, value, sent)
    })
  }

  /** Writes an order, a visit and a job atomically. */
  async #checkOut(): Promise<void> {
    const { checker, random, note } = this.#world
    const items = [this.#begin('orders'), this.#begin('visits'), this.#begin('mails')] as const
    const [order, visit, mail] = items
    const isDone = await this.#call(items, async () => {
      try {
        const sent = await this.#checkout.transaction(async (transaction) => {
          const results = await Promise.all([
            transaction.send(orders, { key: this.#key(), value: order }),
            transaction.send(visits, { key: this.#key(), value: visit }),
            this.#queues.mails.add(mail, { transaction }),
          ])
          if (random.chance(0.25)) throw new CardDeclined()
          return results
        })
        this.#acknowledged(orders, order, sent[0])
        this.#acknowledged(visits, visit, sent[1])
        checker.acknowledged(mail.id)
      } catch (cause) {
        if (!(cause instanceof CardDeclined)) throw cause
        for (const { id } of items) checker.absent(id)
        note('aborted transactions')
      }
    })
    if (!isDone) this.#checkout = this.#client.producer({ transactionalId: 'checkout' })
  }

  /** Two code paths build the same key with its fields in different orders. */
  async #changeCustomer(): Promise<void> {
    const { random } = this.#world
    const [shop, customer] = ['tea-house', random.below(customerCount)]
    const key = random.chance(0.5) ? { shop, customer } : { customer, shop }
    const value = random.chance(0.3) ? undefined : `address-${this.#books.itemCount++}`
    await this.#producer.send(customers, { key, value })
    this.#books.customers.set(`${shop}/${customer}`, value)
  }

  #begin(source: string, fields: Omit<Item, 'id'> = {}, more: Partial<Write> = {}): Item {
    const { checker, random, troubles } = this.#world
    const item = { id: `${source}-${this.#books.itemCount++}`, ...fields }
    checker.sending({ id: item.id, source, text: JSON.stringify(item), ...more })
    const reader = oneOf(random, readersOf[source] ?? [source])
    if (random.chance(0.04)) troubles.set(item.id, { type: 'flaky' })
    else if (random.chance(0.04))
      troubles.set(item.id, { type: 'bug', reader, release: this.#release })
    else if (random.chance(0.03))
      // The longer time exceeds a worker's lock.
      troubles.set(item.id, { type: 'slow', ms: random.chance(0.1) ? 18_000 : 700 })
    return item
  }

  #acknowledged(topic: typeof orders, { id }: Item, { partition, offset }: SendResult): void {
    const { checker, note } = this.#world
    checker.acknowledged(id, topic === thumbnails ? undefined : { partition, offset })
    note('acknowledged', { id, partition, offset })
  }

  /** Resolves with false if the call failed. The caller then knows which items it concerned. */
  async #call(items: readonly Item[], call: () => Promise<void>): Promise<boolean> {
    try {
      await call()
      return true
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      this.#world.note(`writes failed with ${cause.code}`, { message: cause.message })
      if (cause.outcome === 'refused') for (const { id } of items) this.#world.checker.absent(id)
      return false
    }
  }

  #key(): string {
    return `customer-${this.#world.random.below(customerCount)}`
  }
}
