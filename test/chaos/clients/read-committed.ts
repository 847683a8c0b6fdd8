/** Reads all committed records of a topic. */
import { textOf, utf8 } from '../../../src/base/bytes.ts'
import { type Client } from '../../../src/app/sdk/client.ts'
import { type Until } from '../until.ts'

const readMsMax = 60_000
const sentinelPrefix = 'mark '

/** A topic whose values are short strings. */
export interface TextTopic {
  readonly name: string
  readonly partitionCount: number
}

/**
 * Returns the values of all partitions. It writes a sentinel record to each partition and reads up to it. A sentinel
 * becomes visible only after all earlier transactions have ended, so this also detects a hanging transaction.
 */
export async function readCommitted(
  client: Client,
  { name, partitionCount }: TextTopic,
  until: Until,
): Promise<readonly string[]> {
  const sentinel = `${sentinelPrefix}${performance.now()}`
  const missing = new Set(Array.from({ length: partitionCount }, (_, partition) => partition))
  const producer = client.producer({ deliveryTimeoutMs: 10_000 })
  for (const partition of missing)
    await until(`${name} accepts a sentinel in partition ${partition}`, readMsMax, async () =>
      producer.send(name, { partition, value: utf8(sentinel) }),
    )
  await producer.close()
  const found: string[] = []
  const consumer = client.consumer({ from: 'beginning', isolation: 'committed' })
  const reading = (async () => {
    for await (const { partition, value } of consumer.subscribe(name)) {
      const text = textOf(value ?? new Uint8Array())
      if (text === sentinel) missing.delete(partition)
      else if (missing.has(partition) && !text.startsWith(sentinelPrefix)) found.push(text)
      if (missing.size === 0) return
    }
  })()
  reading.catch(() => undefined) // Awaited below.
  try {
    await until(`all of ${name} can be read`, readMsMax, async () =>
      Promise.resolve(missing.size === 0 || undefined),
    )
  } finally {
    await consumer.close()
  }
  await reading
  return found
}
