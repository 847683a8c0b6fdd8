/**
 * Measures end-to-end latency like Kafka's `EndToEndLatency`: send one record, wait for its acknowledgement, wait until
 * the consumer receives it, and repeat. Kafka's tool has no warm-up, so this workload has none either.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { type Client, type ConsumedRecord, serde } from '../../../src/app/sdk/index.ts'
import { Histogram } from './histogram.ts'
import { payloads } from './payload.ts'
import { type LoadResult, type LoadSpec, type Work } from './spec.ts'
import { Window } from './window.ts'

type EndToEndWork = Extract<Work, { type: 'end-to-end' }>

export async function endToEnd(
  client: Client,
  spec: LoadSpec,
  work: EndToEndWork,
): Promise<LoadResult> {
  const topic = client.topic(spec.topic, { value: serde.bytes })
  await using producer = client.producer()
  await using consumer = client.consumer({ from: 'end' })
  const records = consumer.subscribe(topic)
  const values = payloads(work.recordBytes)
  const latencies = new Histogram()
  await untilPositioned(records, async () =>
    producer.send(topic, { value: values[0] ?? new Uint8Array() }),
  )
  const window = new Window(spec.brokerPids)
  for (let index = 0; index < work.recordCount; index++) {
    const value = values[index % values.length] ?? new Uint8Array()
    const sentAtMs = performance.now()
    const { offset } = await producer.send(topic, { value })
    await untilReceived(records, offset)
    latencies.record(performance.now() - sentAtMs)
  }
  return { ...window.end(work.recordCount), latency: latencies.percentiles() }
}

/** Sends until the consumer receives a record. It misses the records that were sent before it had a position. */
async function untilPositioned(
  records: AsyncIterator<unknown>,
  send: () => Promise<unknown>,
): Promise<void> {
  const first = records.next()
  for (;;) {
    await send()
    const late = pause(200, 'late')
    if ((await Promise.race([first, late])) !== 'late') return
  }
}

async function untilReceived(
  records: AsyncIterator<ConsumedRecord<Uint8Array, Uint8Array>>,
  offset: number,
): Promise<void> {
  for (;;) {
    const next = await records.next()
    if (next.done === true) throw new Error('the consumer ended')
    if (next.value.offset === offset) return
  }
}
