/** Benchmarks the web console on a large cluster: the time to first render of its main pages, and search throughput. */
import { Client } from '../../../src/app/sdk/index.ts'
import { mapBounded } from '../../../src/runtime/semaphore.ts'
import { launchBrowser } from '../../processes/browser.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { WebApi } from '../../processes/web-api.ts'
import { median, rounded, type Row, type Suite } from '../row.ts'

const [topicCount, partitionCount, groupCount] = [1000, 10, 1000]
const timeoutMs = 300_000

export const consoleSuite: Suite = async ({ isQuick }) => {
  await using running = await startTemporaryCluster({ nodeCount: isQuick ? 1 : 3 })
  await using client = new Client({ bootstrap: running.bootstrap, requestTimeoutMs: timeoutMs })
  const address = running.status.nodes[0]?.http ?? ''
  const api = new WebApi(address)
  const searched = await searchRow(client, api)
  const names = Array.from({ length: topicCount }, (_, index) => `topic-${index}`)
  // Create the groups first, while listing all topics is still cheap.
  await mapBounded(16, names.slice(0, groupCount), async (name) =>
    client.admin.groups.resetOffsets(`group-of-${name}`, 'earliest', { topic: 'searched' }),
  )
  await mapBounded(16, names, async (name) =>
    client.admin.createTopic(name, { partitions: partitionCount }),
  )
  await client.admin.listOffsets(names.at(-1) ?? '', { type: 'latest' })
  await api.call('GET /groups/{group}', { name: `group-of-topic-${groupCount - 1}` })
  await using browser = await launchBrowser()
  const rows: Row[] = []
  for (const route of ['overview', 'topics', 'groups']) {
    const times: number[] = []
    for (let round = 0; round < 3; round++) {
      // Each new page starts with an empty cache.
      await using page = await browser.newPage({ bypassCSP: true })
      await page.goto(`http://${address}/#/${route}`)
      const renderedAt =
        "document.querySelector('tbody tr') && !document.querySelector('.loading') && performance.now()"
      times.push(
        Number(
          await (await page.waitForFunction(renderedAt, undefined, { polling: 20 })).jsonValue(),
        ),
      )
    }
    const name = `first view of ${route}, ${topicCount * partitionCount} partitions, ${groupCount} groups`
    rows.push({ name, value: rounded(median(times)), unit: 'ms', atMost: 1000 })
  }
  return [...rows, searched]
}

async function searchRow(client: Client, api: WebApi): Promise<Row> {
  const count = 200_000
  await client.admin.createTopic('searched', { partitions: partitionCount })
  const records = Array.from({ length: count }, (_, id) => ({
    value: JSON.stringify({ id, item: 'tea'.repeat(60) }),
  }))
  const producer = client.producer()
  await producer.sendMany('searched', records)
  await producer.flush()
  await api.call('GET /topics/{topic}/records', { name: 'searched' })
  const startMs = performance.now()
  for (let cursor: string | null | undefined; cursor !== null;) {
    const requested = {
      where: 'value.id<0',
      order: 'newest',
      ...(cursor !== undefined && { cursor }),
    } as const
    ;({ cursor } = await api.call('POST /topics/{topic}/search', {
      name: 'searched',
      input: requested,
    }))
  }
  const value = rounded(count / ((performance.now() - startMs) / 1000))
  return { name: 'search by a JSON field, records of 200 bytes', value, unit: 'records/s' }
}
