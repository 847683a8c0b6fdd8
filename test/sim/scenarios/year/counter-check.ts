/** Uses the counters that `aged-counters.ts` has moved until they have passed their limits, and checks every record. */
import { present } from '../../../../src/base/assert.ts'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset, partitionIndex } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { agedName, agedProducer, remainingEpochCount } from './aged-counters.ts'
import { type YearCluster } from './year-cluster.ts'

const batchCount = 4

export async function crossLimits(
  cluster: YearCluster,
  client: PortableClient,
  boundary: number,
): Promise<readonly Violation[]> {
  const expected = await wrapSequence(cluster, client)
  const before = await client.admin.transactions.describe(agedName)
  await using producer = client.producer({ transactionalId: agedName })
  for (let index = 0; index < 2 * remainingEpochCount; index++) {
    const value = `transaction ${index}`
    await producer.transaction(async (transaction) => {
      await transaction.send(agedName, { value: utf8(value) })
    })
    expected.push(value)
  }
  const after = await client.admin.transactions.describe(agedName)
  const read: string[] = []
  let lastOffset = 0
  await using consumer = client.consumer({
    group: agedName,
    from: 'earliest',
    isolation: 'committed',
  })
  for await (const record of consumer.subscribe(agedName)) {
    if (record.value !== undefined) read.push(textOf(record.value))
    lastOffset = record.offset
    if (read.at(-1) === expected.at(-1)) break
  }
  const image = cluster.image()
  const claims = {
    [`the aged topic has ${expected.join()}, not ${read.join()}`]: read.join() === expected.join(),
    'the transactional ID has a new producer ID': after.producerId !== before.producerId,
    'the offsets have passed the boundary': Math.min(lastOffset, image.offset) > boundary,
    'the producer IDs have passed the boundary': image.nextProducerId > boundary,
  }
  return Object.entries(claims).flatMap(([claim, holds]) =>
    holds ? [] : [{ rule: 'counters', message: `expected that ${claim}` }],
  )
}

/** Sends each batch twice, as a producer does after a lost response. One of the batches spans the wrap. */
async function wrapSequence(cluster: YearCluster, client: PortableClient): Promise<string[]> {
  const { topicIds, topics } = cluster.image()
  const topicId = present(topicIds.get(agedName), 'the aged topic')
  const leader = present(topics.get(topicId)?.partitions[0]?.leader, 'its leader')
  const connection = client.connection()
  await connection.refresh({ atMs: Infinity })
  const sent: string[] = []
  for (let batch = 0; batch < batchCount; batch++) {
    const values = [`record ${sent.length}`, `record ${sent.length + 1}`]
    const baseSequence = (agedProducer.baseSequence + 1 + sent.length) % 2 ** 31
    for (let attempt = 0; attempt < 2; attempt++) {
      const records = encodeBatch({
        records: values.map((value) => ({ value: utf8(value), timestampMs: cluster.wallMs() })),
        baseOffset: offset(0),
        leaderEpoch: epoch(0),
        producer: { ...agedProducer, baseSequence },
      })
      const partitions = [{ topicId, partition: partitionIndex(0), records }]
      await connection.request(leader, 'produce', { acks: 'all', partitions }, { timeoutMs: 5000 })
    }
    sent.push(...values)
  }
  return sent
}
