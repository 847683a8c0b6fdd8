/** Compares the time of an offset commit on three brokers, with one commit in flight. */
import { type Release } from '../../../rolling/releases.ts'
import { measureAlternating } from '../../alternate.ts'
import { startReleasedServer } from '../../cases/released-side.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type KafkaServer } from '../../kafka/java.ts'
import { createTopic } from '../../kafka/topics.ts'
import { connectCommitter, type OffsetCommitter } from '../../offset-committer.ts'
import { type Suite } from '../../row.ts'

const topic = 'commits'

/** With a `release`, the baseline is that release's brokers. Otherwise it is Kafka. */
export function commits(release: Release | undefined, pairCount: number): Suite {
  return async ({ isQuick }) => {
    // Both brokers are still compiling after 5,000 commits, which doubles their time.
    const [warmUpCount, commitCount] = isQuick ? [10, 50] : [20_000, 1000]
    await using clusters = await startClusterPair(
      3,
      release && (async (nodeCount) => startReleasedServer(release, nodeCount)),
    )
    await using ours = await committerOn(clusters.ours)
    await using theirs = await committerOn(clusters.theirs)
    await Promise.all([meanMs(ours, warmUpCount), meanMs(theirs, warmUpCount)])
    const comparison = {
      name: `offset commit, one at a time, vs ${release?.name ?? 'Kafka'}`,
      unit: 'ms',
      isLowerBetter: true,
      goal: 1,
      ours: async () => meanMs(ours, commitCount),
      theirs: async () => meanMs(theirs, commitCount),
    }
    return [await measureAlternating(comparison, pairCount)]
  }
}

async function committerOn(server: KafkaServer): Promise<OffsetCommitter> {
  await createTopic(server, topic, { partitions: 1, replicas: 3 })
  return connectCommitter(Number(server.bootstrap.split(':').at(-1)), topic)
}

async function meanMs({ commit }: OffsetCommitter, count: number): Promise<number> {
  const startMs = performance.now()
  for (let index = 0; index < count; index++) await commit()
  return (performance.now() - startMs) / count
}
