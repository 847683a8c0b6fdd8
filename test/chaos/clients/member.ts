/**
 * One consumer group member, run in a worker thread so that it can be killed without leaving the group. It reports its
 * assignments, processed records and acknowledged commits. With `copyTo`, it instead writes each record's
 * `partition@offset` to another topic, exactly once.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { setTimeout as pause } from 'node:timers/promises'
import { utf8 } from '../../../src/base/bytes.ts'
import { SluiceError } from '../../../src/client/errors.ts'
import { type GroupConsumer } from '../../../src/client/group/group-consumer.ts'
import { type MemberEvent } from './group-checker.ts'
import { type MemberConfig } from './member-pool.ts'
import { quietClient } from './quiet-client.ts'

const { clientOptions, group, topic, name, copyTo } = workerData as MemberConfig
const assignedAtMs = new Map<number, number>()
const client = quietClient(clientOptions, name)
const consumer = client.consumer({
  group,
  from: 'beginning',
  rebalanceTimeoutMs: 5000,
  onEvent: ({ type, partitions }) => {
    if (type !== 'assigned') return
    for (const { partition } of partitions) assignedAtMs.set(partition, Date.now())
  },
})
for (;;) {
  try {
    await (copyTo === undefined ? handle(consumer) : copy(consumer, copyTo))
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    report({ type: 'failed', member: name, why: cause.message, atMs: Date.now() })
    await pause(100)
  }
}

async function handle(from: GroupConsumer): Promise<void> {
  for await (const batch of from.batches(topic)) {
    const { partition } = batch
    const { baseOffset: first, nextOffset: end } = batch
    const atMs = assignedAtMs.get(partition)
    if (atMs !== undefined) report({ type: 'began', partition, offset: first, atMs })
    assignedAtMs.delete(partition)
    report({ type: 'handled', partition, from: first, to: end, atMs: Date.now() })
    if (await batch.commit())
      report({ type: 'committed', partition, offset: end, atMs: Date.now() })
  }
}

async function copy(from: GroupConsumer, to: string): Promise<void> {
  await using producer = client.producer({ transactionalId: name, transactionTimeoutMs: 10_000 })
  for await (const batch of from.batches(topic, { recordCountMax: 200, waitMsMax: 500 }))
    await producer.transaction(async (tx) => {
      tx.commitOffsets(from)
      const positions = Array.from(batch, ({ partition, offset }) => `${partition}@${offset}`)
      await Promise.all(positions.map(async (position) => tx.send(to, { value: utf8(position) })))
    })
}

function report(event: MemberEvent): void {
  parentPort?.postMessage(event)
}
