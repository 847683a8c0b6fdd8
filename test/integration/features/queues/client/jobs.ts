/** The topic and the share group that the queue tests use. */
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { serde } from '../../../../../src/client/serde.ts'

export const jobs = { name: 'jobs', key: serde.string, value: serde.string }
export const group = { group: 'g' }

export function numbers(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => String(index))
}

/** Creates the topic `jobs` with these values, and the empty topic `dead`. */
export async function fill(
  client: Client,
  values: readonly string[],
  partitions = 1,
): Promise<void> {
  await client.admin.createTopic('jobs', { partitions })
  await client.admin.createTopic('dead', { partitions: 1 })
  await using producer = client.producer()
  await producer.sendMany(
    jobs,
    values.map((value) => ({ key: value, value })),
  )
}
