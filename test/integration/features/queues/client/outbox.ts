/** Delivers jobs as the source of an outbox does, without a database. */
import { randomUUID } from 'node:crypto'
import {
  type Client,
  type JobQueue,
  type JobQueueOptions,
  type Transaction,
} from '../../../../../src/app/sdk/index.ts'
import { jobEncoder, type OutboxJobOptions } from '../../../../../src/features/queues/host/index.ts'

export type AddFromOutbox<T> = (
  transaction: Transaction,
  value: T,
  options?: OutboxJobOptions,
) => Promise<{ readonly id: string }>

export async function outboxOf<T, R>(
  client: Client,
  queue: JobQueue<T, R>,
  queueOptions: JobQueueOptions<T>,
): Promise<AddFromOutbox<T>> {
  const [encode, writer] = [jobEncoder(queue.name, queueOptions), await queue.outboxWriter({})]
  return async (transaction, value, options = {}) => {
    const [id, nowMs] = [randomUUID(), client.connection().ports.clock.wallMs()]
    const times = { addedAtMs: Math.floor(nowMs), readAtMs: nowMs }
    await writer.prepare({ ...encode(value, options), id, ...times })(transaction)
    return { id }
  }
}
