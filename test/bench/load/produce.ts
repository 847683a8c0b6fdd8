/** An unthrottled produce workload that uses either `sendMany` or one `send` promise per record. */
import {
  type Client,
  type Producer,
  serde,
  type ProducerOptions,
} from '../../../src/app/sdk/index.ts'
import { payloads } from './payload.ts'
import { type LoadResult, type LoadSpec, type Work } from './spec.ts'
import { Window } from './window.ts'

type ProduceWork = Extract<Work, { type: 'produce' }>

const chunkCount = 1000
/** The limit on unacknowledged records. It is enough to keep several frames in flight. */
const pendingCountMax = 32_000

/** Counts only acknowledged records, because the measurement window starts and ends with a flush. */
export async function produce(
  client: Client,
  spec: LoadSpec,
  work: ProduceWork,
): Promise<LoadResult> {
  const { batchBytesMax, lingerMs } = work
  const options: ProducerOptions = {
    ...(batchBytesMax !== undefined && { batchBytesMax }),
    ...(lingerMs !== undefined && { lingerMs }),
  }
  await using producer = client.producer(options)
  const step =
    work.call === 'send'
      ? sendStep(client, producer, spec, work)
      : sendManyStep(client, producer, spec, work)
  await runFor(spec.warmUpSeconds, step)
  await producer.flush()
  const window = new Window(spec.brokerPids)
  const count = await runFor(spec.seconds, step)
  await producer.flush()
  return window.end(count)
}

async function runFor(seconds: number, step: () => Promise<unknown>): Promise<number> {
  const untilMs = performance.now() + seconds * 1000
  let count = 0
  while (performance.now() < untilMs) {
    await step()
    count += chunkCount
  }
  return count
}

function sendManyStep(
  client: Client,
  producer: Producer,
  spec: LoadSpec,
  work: ProduceWork,
): () => Promise<unknown> {
  const topic = client.topic(spec.topic, { value: serde.bytes })
  const chunks = chunksOf(work.recordBytes)
  let chunkIndex = 0
  return async () => {
    const values = chunks[chunkIndex++ % chunks.length] ?? []
    await producer.sendMany(
      topic,
      values.map((value) => ({ value })),
    )
  }
}

function sendStep(
  client: Client,
  producer: Producer,
  spec: LoadSpec,
  work: ProduceWork,
): () => Promise<unknown> {
  const topic = client.topic(spec.topic, { value: serde.bytes })
  const chunks = chunksOf(work.recordBytes)
  let chunkIndex = 0
  let pendingCount = 0
  let failure: Error | undefined
  let resume: (() => void) | undefined
  const onAcknowledged = (): void => {
    pendingCount -= 1
    if (pendingCount > pendingCountMax || resume === undefined) return
    resume()
    resume = undefined
  }
  const onFailed = (cause: unknown): void => {
    failure ??= cause instanceof Error ? cause : new Error(String(cause))
    onAcknowledged()
  }
  return async () => {
    for (const value of chunks[chunkIndex++ % chunks.length] ?? []) {
      producer.send(topic, { value }).then(onAcknowledged, onFailed)
      pendingCount += 1
    }
    if (pendingCount > pendingCountMax)
      await new Promise<void>((resolve) => {
        resume = resolve
      })
    if (failure !== undefined) throw failure
  }
}

function chunksOf(bytes: number): readonly (readonly Uint8Array[])[] {
  const values = payloads(bytes)
  const count = values.length / chunkCount
  return Array.from({ length: count }, (_, index) =>
    values.slice(index * chunkCount, (index + 1) * chunkCount),
  )
}
