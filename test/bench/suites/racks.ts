/** Counts the record bytes that a consumer fetches from other racks, with and without fetch from follower. */
import { Client } from '../../../src/app/sdk/index.ts'
import { consumedBytes, startRackCluster } from '../../processes/rack-cluster.ts'
import { type TemporaryCluster } from '../../processes/temporary-cluster.ts'
import { type Row, type Suite } from '../row.ts'

const topic = 'racks'
const roundRecordCount = 100
const value = new Uint8Array(1024)

/** A consumer in the rack of broker 1 reads records while they are produced: first without `rack`, then with it. */
export const racks: Suite = async ({ isQuick }) => {
  await using running = await startRackCluster()
  await using client = new Client({ bootstrap: running.bootstrap })
  const recordCount = isQuick ? 3000 : 30_000
  const bytes: number[] = []
  for (const rack of ['', 'rack-1']) {
    const name = `${topic}-${bytes.length}`
    const assignments = [1, 2, 3, 1, 2, 3].map((id) => [id, (id % 3) + 1, ((id + 1) % 3) + 1])
    await client.admin.createTopic(name, { assignments })
    const before = await crossRackBytes(running)
    await using reader = new Client({ bootstrap: running.bootstrap, rack })
    await Promise.all([consume(reader, name, recordCount), produce(client, name, recordCount)])
    bytes.push((await crossRackBytes(running)) - before)
  }
  const [without = NaN, withRack = NaN] = bytes
  return [
    { name: 'racks: fetched from other racks, without rack', value: without / 1e6, unit: 'MB' },
    { name: 'racks: fetched from other racks, with rack', value: withRack / 1e6, unit: 'MB' },
    {
      name: 'racks: cross-rack consumer bytes saved',
      value: 100 * (1 - withRack / without),
      unit: '%',
      atLeast: 95,
    },
  ] satisfies Row[]
}

async function crossRackBytes(running: TemporaryCluster): Promise<number> {
  return (await consumedBytes(running, 2)) + (await consumedBytes(running, 3))
}

async function produce(client: Client, name: string, recordCount: number): Promise<void> {
  await using producer = client.producer()
  for (let sent = 0; sent < recordCount; sent += roundRecordCount) {
    const partitions = Array.from({ length: roundRecordCount }, (_, at) => (sent + at) % 6)
    await Promise.all(
      partitions.map(async (partition) => producer.send(name, { value, partition })),
    )
  }
}

async function consume(client: Client, name: string, recordCount: number): Promise<void> {
  let left = recordCount
  for await (const batch of client.consumer({ from: 'earliest' }).batches(name)) {
    left -= [...batch].length
    if (left <= 0) return
  }
}
