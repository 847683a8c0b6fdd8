/**
 * Plays an operator who asks for more partitions of the topics that keep the state of coordinators. Their number says
 * where a group or a transaction is kept, so the cluster must refuse.
 */
import { type Random } from '../../base/random.ts'
import {
  offsetsTopic,
  scheduledTopic,
  shareStateTopic,
  transactionsTopic,
} from '../../core/api/internal-topics.ts'
import { type ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { partitionsOf } from './final-state.ts'
import { type Onlooker, type SideJob } from './side-work.ts'

const topics = [offsetsTopic, transactionsTopic, shareStateTopic, scheduledTopic]
const timeoutMs = 1000

/** Asks for one of those that the cluster has; for any of them while it has none. A topic that has grown ends the seed. */
export function coordinatorGrowth(
  { admin }: ClusterClient,
  random: Random,
  { image, count }: Onlooker,
): SideJob {
  const sizes = new Map<string, number>()
  // The image tells, since the answer may get lost.
  const look = (): void => {
    const partitions = partitionsOf(image())
    for (const name of topics) {
      const size = partitions.filter(({ topic }) => topic === name).length
      if (size > (sizes.get(name) ?? size))
        throw new Error(`${name} got more partitions: what it keeps is not found any more`)
      if (size > 0) sizes.set(name, size)
    }
  }
  return {
    act: async () => {
      look()
      const present = topics.filter((name) => sizes.has(name))
      const choice = present.length > 0 ? present : topics
      const topic = choice[random.below(choice.length)] ?? offsetsTopic
      try {
        await admin.createPartitions(topic, (sizes.get(topic) ?? 0) + 1, { timeoutMs })
      } catch (cause) {
        if (!(cause instanceof SluiceError) || cause.code !== 'INVALID_TOPIC_EXCEPTION') throw cause
        count('growths refused')
      }
    },
    close: async () => {
      look()
      return Promise.resolve()
    },
  }
}
