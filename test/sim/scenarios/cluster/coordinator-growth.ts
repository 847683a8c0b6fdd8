/**
 * Operator job that tries to add partitions to the internal topics that store coordinator state. The partition count
 * determines which partition holds a group or a transaction, so the cluster must reject the request.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  offsetsTopic,
  scheduledTopic,
  shareStateTopic,
  transactionsTopic,
} from '../../../../src/protocol/core/api/internal-topics.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { partitionsOf } from './final-state.ts'
import { type SeedObserver, type BackgroundJob } from './job-runner.ts'

const topics = [offsetsTopic, transactionsTopic, shareStateTopic, scheduledTopic]
const timeoutMs = 1000

/** Targets an internal topic that exists, or any of them while none exists. The seed fails if one of them grows. */
export function coordinatorGrowth(
  { admin }: PortableClient,
  random: Random,
  { image, count }: SeedObserver,
): BackgroundJob {
  const sizes = new Map<string, number>()
  // Checks the metadata image, because the response may be lost.
  const checkUnchanged = (): void => {
    const partitions = partitionsOf(image())
    for (const name of topics) {
      const size = partitions.filter(({ topic }) => topic === name).length
      if (size > (sizes.get(name) ?? size))
        throw new Error(`${name} gained partitions, so its keys no longer map to their state`)
      if (size > 0) sizes.set(name, size)
    }
  }
  return {
    runOnce: async () => {
      checkUnchanged()
      const present = topics.filter((name) => sizes.has(name))
      const choice = present.length > 0 ? present : topics
      const topic = choice[random.below(choice.length)] ?? offsetsTopic
      try {
        await admin.createPartitions(topic, (sizes.get(topic) ?? 0) + 1, { timeoutMs })
      } catch (cause) {
        if (!(cause instanceof SluiceError) || cause.code !== 'INVALID_TOPIC_EXCEPTION') throw cause
        count('coordinator growths rejected')
      }
    },
    close: async () => {
      checkUnchanged()
      return Promise.resolve()
    },
  }
}
