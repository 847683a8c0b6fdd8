/** Commands report settings that are accepted but ignored, and settings that weaken durability. */
import { expect, test } from 'vitest'
import { TestCluster } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'

test('every command that sets an ignored setting names it, and no other setting', async () => {
  await using cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
  for (const [line, key] of [
    ['topic create t --config retention.ms=1000 --config segment.jitter.ms=1', 'segment.jitter.ms'],
    ['topic alter t --config preallocate=true', 'preallocate'],
    ['config set topic t flush.ms=3', 'flush.ms'],
    ['config set cluster num.partitions=2 num.io.threads=4', 'num.io.threads'],
  ] as const) {
    const result = await sluice([...line.split(' '), '--bootstrap', cluster.bootstrap])
    const stderr = `Accepted for compatibility with Kafka, but ignored: ${key}.\n`
    expect(result).toMatchObject({ status: 0, stderr })
  }
  const stderrOf = async (line: string): Promise<string> =>
    (await sluice([...line.split(' '), '--bootstrap', cluster.bootstrap])).stderr
  expect(await stderrOf('config set topic t errors.deadletterqueue.group.enable=true')).toBe('')
  expect(await stderrOf('config set topic t flush.messages=10000')).toContain('can be lost')
  expect(await stderrOf('config set cluster log.flush=interval')).toContain('can be lost')
  expect(await stderrOf('config set topic t flush.messages=1')).not.toContain('can be lost')
})
