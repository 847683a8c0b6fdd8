/** An application fails to start if its changed topology would misread an existing store. */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { startCluster } from '../../client/start-cluster.ts'

const clicks = topic('clicks', { key: serde.string, value: serde.string })

test.each(['', '/state'])(
  'a changed window size is rejected with stateDir "%s"',
  async (stateDir) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('clicks', { partitions: 1 })
    await client.producer().send(clicks, { key: 'ann', value: 'x' })
    const appOf = (sizeMs: number): StreamsApp => {
      const builder = new StreamsBuilder()
      const window = windows.tumbling({ sizeMs, graceMs: 0 })
      builder.stream(clicks).groupByKey().windowedBy(window).count({ store: 'counts' })
      return new StreamsApp(client, builder.build(), { applicationId: 'clicks', stateDir })
    }
    const first = appOf(60_000)
    await first.start()
    await cluster.waitUntil(() => first.metrics()[0]?.recordCount === 1)
    await first.close()
    await expect(appOf(300_000).start()).rejects.toThrow(
      'the store counts contains windows of 60000 ms in rows of 60000 ms with int64, keys text, starts every 60000 ms from 0, but this topology expects windows of 300000 ms',
    )
    const again = appOf(60_000)
    await again.start()
    expect(await again.store('counts').all()).toHaveLength(1)
    await again.close()
  },
)
