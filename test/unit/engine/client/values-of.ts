/** Reads a topic whole, to see what transactions left in it. */
import { type ClusterClient } from '../../../../src/engine/client/client.ts'
import { serde } from '../../../../src/engine/client/serde.ts'

/** The values that a reader from the beginning gets until the end of the topic. */
export async function valuesOf(
  client: Pick<ClusterClient, 'consumer' | 'producer' | 'topic'>,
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
