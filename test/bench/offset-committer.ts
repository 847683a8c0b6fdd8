/** Commits offsets one at a time over the Kafka protocol, for a group without members. */
import { findCoordinatorApi } from '../../src/protocol/kafka/core/schemas/groups.ts'
import { offsetCommitApi } from '../../src/protocol/kafka/core/schemas/offsets.ts'
import { until } from '../chaos/until.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

export interface OffsetCommitter extends AsyncDisposable {
  readonly commit: () => Promise<void>
}

const readyLimitMs = 60_000

/** Finds the coordinator through the broker at `port`, and waits until it accepts commits for partition 0 of `topic`. */
export async function connectCommitter(port: number, topic: string): Promise<OffsetCommitter> {
  await using broker = await TestKafkaClient.connect(port)
  const coordinatorPort = await until('the group has a coordinator', readyLimitMs, async () => {
    broker.send(findCoordinatorApi, 2, 1, { key: 'g', keyType: 0 })
    const found = await broker.read(findCoordinatorApi, 2)
    return found.errorCode === 0 ? found.port : undefined
  })
  const coordinator = await TestKafkaClient.connect(coordinatorPort)
  let committedOffset = 0
  const tryCommit = async (): Promise<number> => {
    const partitions = [{ partitionIndex: 0, committedOffset: committedOffset++ }]
    const topics = [{ name: topic, partitions }]
    coordinator.send(offsetCommitApi, 8, 1, { groupId: 'g', generationIdOrMemberEpoch: -1, topics })
    return (await coordinator.read(offsetCommitApi, 8)).topics[0].partitions[0].errorCode
  }
  const isLoaded = async (): Promise<true | undefined> => (await tryCommit()) === 0 || undefined
  await until('the coordinator is loaded', readyLimitMs, isLoaded)
  return {
    commit: async () => {
      const errorCode = await tryCommit()
      if (errorCode !== 0) throw new Error(`OffsetCommit failed with error ${errorCode}.`)
    },
    [Symbol.asyncDispose]: async () => coordinator[Symbol.asyncDispose](),
  }
}
