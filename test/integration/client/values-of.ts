/** Reads a whole topic, to check what transactions left in it. */
import { type PortableClient } from '../../portable-client.ts'
import { serde } from '../../../src/client/serde.ts'

/** Appends the sentinel value `end`, and returns all values before the first such sentinel. */
export async function valuesOf(
  client: Pick<PortableClient, 'consumer' | 'producer' | 'topic'>,
  topic: string,
  isolation: 'committed' | 'uncommitted' = 'committed',
): Promise<readonly string[]> {
  await using consumer = client.consumer({ from: 'beginning', isolation })
  await using producer = client.producer()
  await producer.send(topic, { value: 'end' })
  const values: string[] = []
  for await (const record of consumer.subscribe(client.topic(topic, { value: serde.string }))) {
    if (record.value === 'end') break
    values.push(record.value)
  }
  return values
}
