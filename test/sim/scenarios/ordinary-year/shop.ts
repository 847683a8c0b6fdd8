/** The topics and queues of the shop in the `ordinary-year` scenario, as the module that all its processes import. */
import { type FlowJob } from '../../../../src/features/queues/client/flows/flow-job.ts'
import { type Random } from '../../../../src/base/random.ts'
import { present } from '../../../../src/base/assert.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type JobQueue } from '../../../../src/features/queues/client/jobs/job-queue.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { type StandardSchema } from '../../../../src/client/validated-json.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { dayMs, type YearCluster } from '../year/year-cluster.ts'
import { type DeliveryChecker } from './delivery-checker.ts'
import { type Digests } from './digests.ts'

export const hourMs = 3_600_000
const partitions = 3

/** The value of every record and job. */
export interface Item {
  readonly id: string
  /** The key of an ordered job. */
  readonly account?: string
  /** Each release adds a template, which the schema of an older release rejects. */
  readonly template?: number
  /** An optional field of the second release, which the schema of the first one drops. */
  readonly locale?: string
}

/** A job of a flow. A parent has the IDs of its pages, the last of which is not due before `lastDueAtMs`. */
export interface Album {
  readonly id: string
  readonly pages?: readonly string[]
  readonly lastDueAtMs?: number
}

export interface CustomerKey {
  readonly shop: string
  readonly customer: number
}

/** What goes wrong in the handlers of one item. */
export type Trouble =
  | { readonly type: 'slow'; readonly ms: number }
  | { readonly type: 'flaky' }
  /** The handlers of `reader` throw until a later release. */
  | { readonly type: 'bug'; readonly reader: string; readonly release: number }
  /** The handler adds this job, and awaits its result. */
  | { readonly type: 'parent'; readonly childMs: number }

/** What the processes of one seed share. */
export interface World {
  readonly cluster: YearCluster
  readonly checker: DeliveryChecker
  readonly digests: Digests
  readonly random: Random
  readonly troubles: Map<string, Trouble>
  readonly report: (violation: Violation) => void
  /** Counts an event, and adds it to the log of the seed. */
  readonly note: (event: string, fields?: Readonly<Record<string, unknown>>) => void
  /** The outside service that the handlers call is down until this time. */
  outageUntilMs: number
  /** The release that a process gets when it starts. */
  release: number
}

const items = { key: serde.string, value: serde.json<Item>() }
export const orders = topic('orders', items)
/** Has an Iceberg table. */
export const visits = topic('visits', items)
export const thumbnails = topic('thumbnails', items)
/** What the handlers of consumer groups write, with the group as the key. It is kept for the final read. */
export const ledger = topic('ledger', items)
export const customers = topic('customers', {
  key: serde.json<CustomerKey>(),
  value: serde.nullable(serde.string),
})

/** Retried dead letters reach a group through this topic, because other groups read the orders too. */
export function retriesOf(group: string): typeof orders {
  return { ...orders, name: `${orders.name}.${group}.retry` }
}

export const mailRetry = { attempts: 4, backoff: { initialMs: 6 * hourMs, maxMs: dayMs } }

export interface Queues {
  /** Has long backoffs, unique IDs, a schedule, and a schema that changes with each release. */
  readonly mails: JobQueue<Item>
  /** Is ordered by account. */
  readonly transfers: JobQueue<Item>
  /** Has jobs that await other jobs. */
  readonly reports: JobQueue<Item>
  /** Has flows, whose parents wait for weeks. */
  readonly albums: JobQueue<Album, string>
}

export async function createTopics({ admin }: PortableClient): Promise<void> {
  await Promise.all([
    admin.createTopic(orders, { partitions }),
    admin.createTopic('orders.unconfirmed'),
    admin.createTopic('orders.unpaid'),
    admin.createTopic(retriesOf('confirmations')),
    admin.createTopic(retriesOf('billing')),
    admin.createTopic(thumbnails, { partitions }),
    admin.createTopic(visits, { partitions, config: { 'sluice.iceberg.mode': 'string' } }),
    admin.createTopic(customers, { partitions, config: { 'cleanup.policy': 'compact' } }),
    admin.createTopic(ledger, { config: { 'retention.ms': '-1' } }),
  ])
}

export async function openQueues(client: PortableClient, release: number): Promise<Queues> {
  const schema = mailSchema(release)
  const [mails, transfers, reports, albums] = await Promise.all([
    client.jobs<Item>('mails', { version: release, schema, retry: mailRetry, partitions: 2 }),
    client.jobs<Item>('transfers', { orderBy: ({ account = '' }) => account, partitions: 2 }),
    client.jobs<Item>('reports', { retry: { attempts: 1 }, results: true }),
    client.jobs<Album, string>('albums', { results: true }),
  ])
  return { mails, transfers, reports, albums }
}

export function pagesOf(
  albums: Queues['albums'],
  { pages = [], lastDueAtMs }: Album,
): readonly FlowJob[] {
  return pages.map((id, at) =>
    albums.job({ id }, at === pages.length - 1 ? { deliverAtMs: lastDueAtMs } : {}),
  )
}

export function oneOf<T>(random: Random, choices: readonly T[]): T {
  return present(choices[random.below(choices.length)], 'a choice')
}

/** Like a Zod object, it drops the fields that it does not know. */
function mailSchema(release: number): StandardSchema<Item> {
  const validate = (input: unknown): unknown => {
    const { id, template, locale } = input as Item // decoder: only the shop writes this queue
    if ((template ?? 1) > release)
      return { issues: [{ message: 'unknown template', path: ['template'] }] }
    const known = { id, ...(template !== undefined && { template }) }
    return { value: release > 1 && locale !== undefined ? { ...known, locale } : known }
  }
  return { '~standard': { validate } }
}
