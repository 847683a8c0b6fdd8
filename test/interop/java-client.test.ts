/** One round trip of Kafka's Java client, which CI runs. It downloads only the client's jars. */
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { kafkaVersion } from '../bench/kafka/fetch.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { isInstalled, outputOf } from './external-programs.ts'
import { mavenJars } from './maven.ts'

const program = new URL('RoundTrip.java', import.meta.url).pathname

test.runIf(isInstalled('mvn', '--version'))(
  "Kafka's Java client produces, consumes in a group and commits",
  async () => {
    const jars = await mavenJars([`org.apache.kafka:kafka-clients:${kafkaVersion}`])
    await using running = await startTemporaryCluster({
      nodeCount: 1,
      set: ['offsets.topic.num.partitions=1'],
    })
    await using client = new Client({ bootstrap: running.bootstrap })
    await client.admin.createTopic('orders', { partitions: 3 })
    await client.producer().send('orders', { partition: 1, value: 'sdk' })

    const args = ['-XX:TieredStopAtLevel=1', '-cp', `${jars}/*`, program, running.bootstrap]
    const printed = await outputOf('java', args, { limitMs: 180_000 })
    expect(printed.trim().split('\n').sort()).toEqual([
      '0@0 java',
      '1@0 sdk',
      '1@1 java',
      '2@0 java',
    ])
    const { partitions } = await client.admin.groups.describe('java')
    expect(partitions.map(({ committed }) => committed)).toEqual([1, 2, 1])
  },
)
