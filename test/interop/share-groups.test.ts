/** Runs Kafka's share group tools against Sluice. Part of `npm run interop`. */
import { expect, test } from 'vitest'
import { kafkaTool } from '../bench/kafka/java.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

const isFullRun = process.env['INTEROP'] === 'all'

test.skipIf(!isFullRun)(
  'kafka-console-share-consumer.sh and kafka-share-groups.sh work (only in `npm run interop`)',
  async () => {
    await using cluster = await startTemporaryCluster({ nodeCount: 1 })
    const bootstrapArgs = ['--bootstrap', cluster.bootstrap]
    const tool = async (name: string, line: string): Promise<string> =>
      (await kafkaTool(name, ['--bootstrap-server', cluster.bootstrap, ...line.split(' ')], 120))
        .stdout
    const groups = async (line: string): Promise<string> =>
      tool('consumer.group.ShareGroupCommand', line)
    await sluice(['topic', 'create', 'jobs', '--partitions', '1', ...bootstrapArgs])
    await sluice(['produce', 'jobs', ...bootstrapArgs], { input: 'a\nb\nc\n' })
    await groups('--reset-offsets --group g --topic jobs --to-earliest --execute')
    const consumer = 'consumer.ConsoleShareConsumer'
    expect(await tool(consumer, '--topic jobs --group g --max-messages 3')).toBe('a\nb\nc\n')
    await sluice(['produce', 'jobs', ...bootstrapArgs], { input: 'd\n' })
    expect(await groups('--list --state')).toMatch(/^g +Empty/m)
    expect(await groups('--describe --group g')).toMatch(/^g +jobs +0 +3 +1 *$/m)
    expect(await groups('--delete-offsets --group g --topic jobs')).toMatch(/jobs +Successful/)
    expect(await groups('--delete --group g')).toContain('was successful')
  },
  400_000,
)
