/** A setting of Kafka that steers nothing here is taken with a word that says so. */
import { expect, test } from 'vitest'
import { TestCluster } from '../../src/app/testkit/index.ts'
import { sluice } from '../processes/command.ts'

test('each command that sets one names it, and no other', async () => {
  await using cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
  for (const [line, key] of [
    ['topic create t --config retention.ms=1000 --config segment.jitter.ms=1', 'segment.jitter.ms'],
    ['topic alter t --config preallocate=true', 'preallocate'],
    ['config set topic t flush.ms=3', 'flush.ms'],
    ['config set cluster num.partitions=2 num.io.threads=4', 'num.io.threads'],
  ] as const) {
    const ended = await sluice([...line.split(' '), '--bootstrap', cluster.bootstrap])
    const stderr = `Kept for tools of Kafka, and without effect here: ${key}.\n`
    expect(ended).toMatchObject({ status: 0, stderr })
  }
})
