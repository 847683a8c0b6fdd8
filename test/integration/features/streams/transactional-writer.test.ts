/** `TransactionalWriter` recovers from a transaction that fails to begin. */
import { expect, test } from 'vitest'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import {
  TransactionalWriter,
  TransactionUndone,
} from '../../../../src/features/streams/client/producer/transactional-writer.ts'
import { interceptedClient, startCluster } from '../../client/start-cluster.ts'

// Regression test for seed 179830492992485 of the streams scenario, in which no later transaction ever began.
test.each(['offsets', 'records'])(
  'after a transaction fails to begin with its %s, the next one commits',
  async (first) => {
    await using cluster = await startCluster(1)
    let isRejected = false
    const client = interceptedClient(cluster, async (api, send) =>
      isRejected && api === 'init-producer-id' ? reject('INVALID_REQUEST', 'not now') : send(),
    )
    for (const name of ['in', 'out']) await client.admin.createTopic(name, { partitions: 1 })
    await client.producer().send('in', { value: 'v' })
    const consumer = client.consumer({ group: 'g', from: 'earliest' })
    for await (const record of consumer.subscribe('in')) if (record.offset === 0) break
    const writer = new TransactionalWriter(() => client.producer({ transactionalId: 'x' }))
    const write = async (): Promise<void> =>
      writer.sendMany(topic('out'), [{ value: new Uint8Array(1) }])
    isRejected = true
    const failing = first === 'offsets' ? writer.commit(consumer) : write()
    await expect(failing).rejects.toThrow(TransactionUndone)
    isRejected = false
    await write()
    await writer.commit(consumer)
    const reader = client.consumer({ from: 'earliest', isolation: 'committed' })
    const read = await reader.subscribe('out')[Symbol.asyncIterator]().next()
    expect(read.value).toMatchObject({ offset: 0 })
    expect(writer.isOpen).toBe(false)
  },
)
