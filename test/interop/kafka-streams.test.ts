/** Runs Kafka Streams against Sluice with the streams rebalance protocol (KIP-1071). Part of `npm run interop`. */
import { expect, test } from 'vitest'
import { fetchKafka } from '../bench/kafka/fetch.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { outputOf } from './external-programs.ts'

const isFullRun = process.env['INTEROP'] === 'all'
const program = new URL('StreamsWordCount.java', import.meta.url).pathname

test.skipIf(!isFullRun)(
  'a Kafka Streams application gets active and standby tasks through the streams protocol (only in `npm run interop`)',
  async () => {
    const { classPath } = await fetchKafka()
    await using cluster = await startTemporaryCluster({ nodeCount: 1 })
    const bootstrapArgs = ['--bootstrap', cluster.bootstrap]
    await sluice(['topic', 'create', 'lines', '--partitions', '4', ...bootstrapArgs])
    await sluice(['topic', 'create', 'counts', '--partitions', '1', ...bootstrapArgs])
    const options = { limitMs: 280_000 }
    const printed = await outputOf(
      'java',
      ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classPath, program, cluster.bootstrap],
      options,
    )
    expect(printed.split('\n').filter((line) => /^(one|standbys)/.test(line))).toEqual([
      'one 4, two 4',
      'standbys: one 0, two 0',
      'standbys: one 2, two 2',
      'one 8',
    ])
    const described = await sluice(['group', 'list', '--json', ...bootstrapArgs])
    expect(JSON.parse(described.stdout)).toContainEqual(
      expect.objectContaining({ group: 'java-words', type: 'streams' }),
    )
  },
  300_000,
)
