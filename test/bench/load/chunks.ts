/**
 * A workload of producers that each write a chunk of records and wait for it before the next one. A chunk is either
 * committed as a transaction or flushed. kafka/Transactions.java runs the same loop.
 */
import { type Client, type ProducerRecord, serde } from '../../../src/app/sdk/index.ts'
import { type LoadResult, type LoadSpec, type Work } from './spec.ts'
import { Window } from './window.ts'

type ChunksWork = Extract<Work, { type: 'chunks' }>

/** Counts the records of the chunks that complete within the measurement window. */
export async function chunks(
  client: Client,
  spec: LoadSpec,
  work: ChunksWork,
): Promise<LoadResult> {
  const topic = client.topic(spec.topic, { value: serde.bytes })
  const value = new Uint8Array(work.recordBytes)
  const records = Array.from(
    { length: work.chunkCount },
    (): ProducerRecord<Uint8Array, Uint8Array> => ({ value }),
  )
  const writers = Array.from({ length: work.producerCount }, (_, index) => {
    if (!work.isTransactional) {
      const producer = client.producer()
      return async () => {
        await producer.sendMany(topic, records)
        await producer.flush()
      }
    }
    const producer = client.producer({ transactionalId: `${spec.topic}-${index}` })
    return async () => producer.transaction(async (tx) => tx.sendMany(topic, records))
  })
  const runFor = async (seconds: number): Promise<number> => {
    const untilMs = performance.now() + seconds * 1000
    const counts = writers.map(async (write) => {
      let count = 0
      for (;;) {
        await write()
        if (performance.now() > untilMs) return count
        count += records.length
      }
    })
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0)
  }
  await runFor(spec.warmUpSeconds)
  const window = new Window(spec.brokerPids)
  const count = await runFor(spec.seconds)
  return { ...window.end(count), recordsPerSecond: count / spec.seconds }
}
