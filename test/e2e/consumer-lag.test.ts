/** The SDK, the JSON API and the metrics report the same consumer lag. */
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

test('lag excludes deleted records and includes transaction markers in every interface', async () => {
  await using running = await startTemporaryCluster({
    nodeCount: 1,
    set: ['offsets.topic.num.partitions=1', 'transaction.state.log.num.partitions=1'],
  })
  await using client = new Client({ bootstrap: running.bootstrap })
  const { admin } = client
  const http = running.status.nodes[0]?.http ?? ''
  const api = new WebApi(http)

  // Each group consumes the topic of the same name.
  const expected = { behind: 9, deleted: 2, marker: 1 }
  for (const topic of Object.keys(expected)) await admin.createTopic(topic, { partitions: 1 })
  await using producer = client.producer()
  for (const topic of ['behind', 'deleted'])
    await Promise.all(Array.from({ length: 10 }, async () => producer.send(topic, { value: 'v' })))
  await using transactional = client.producer({ transactionalId: 'writer' })
  await transactional.transaction(async (tx) => tx.send('marker', { value: 'v' }))
  for (const topic of Object.keys(expected))
    await admin.groups.resetOffsets(topic, { offset: 1 }, { topic })
  await admin.deleteRecords('deleted', [{ partition: 0, before: 8 }])

  async function lagsOf(group: string): Promise<object> {
    const { partitions } = await admin.groups.describe(group)
    const { lag, standstill } = await api.call('GET /groups/{group}', { name: group })
    const metrics = await (await fetch(`http://${http}/metrics`)).text()
    const sample = new RegExp(`^kafka_consumergroup_lag\\{consumergroup="${group}".* (\\d+)$`, 'm')
    const metric = Number(sample.exec(metrics)?.[1])
    return { sdk: partitions[0]?.lag, api: lag, metric, isStuck: standstill !== null }
  }
  for (const [group, lag] of Object.entries(expected))
    await expect
      .poll(async () => lagsOf(group), { timeout: 30_000, interval: 250 })
      .toEqual({ sdk: lag, api: lag, metric: lag, isStuck: group !== 'marker' })
}, 120_000)
