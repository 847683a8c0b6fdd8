/** Generates arbitrary cluster events, for properties of the controller and of the metadata that it writes. */
import fc from 'fast-check'
import { expect } from 'vitest'
import { epoch, offset, partitionIndex } from '../../src/base/id.ts'
import { type ControllerHarness } from '../golden/controller/clerk.ts'

export const brokerIds = [1, 2, 3, 4]
export const anyBroker = fc.constantFrom(...brokerIds)
const topic = fc.constantFrom('a', 'b', '__consumer_offsets')

/** Applies one event to the controller. */
export type Act = (clerk: ControllerHarness) => void

// The leader proposes an ISR of itself and the replicas whose bits are set in `mask`.
function shrinkOrGrow(clerk: ControllerHarness, name: string, mask: number): void {
  if (!clerk.image().topicIds.has(name)) return
  const { leader, replicas } = clerk.partition(name, 0)
  if (leader === undefined) return
  const isr = replicas.filter((id, index) => id === leader || (mask & (1 << index)) !== 0)
  clerk.alterIsr(name, 0, { isr })
}

function registerUnclean(
  clerk: ControllerHarness,
  id: number,
  reason: 'interval' | 'corrupt' | 'damaged',
): void {
  const uncleanLogs = [...clerk.image().topics.values()].map((image, index) => ({
    topicId: image.id,
    partition: partitionIndex(0),
    reason,
    lastEpoch: epoch(index),
    endOffset: offset(id * 10),
  }))
  clerk.register(id, { uncleanLogs })
  for (const { topicId } of uncleanLogs) {
    const partition = clerk.image().topics.get(topicId)?.partitions[0]
    expect(partition?.isr).not.toContain(id)
    expect(partition?.elr).not.toContain(id)
  }
}

/** Any cluster event. */
export const anyAct: fc.Arbitrary<Act> = fc.oneof(
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.register(id),
  ),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.register(id, { directories: [`new${id}`] }),
  ),
  fc
    .tuple(anyBroker, fc.constantFrom('interval' as const, 'corrupt' as const, 'damaged' as const))
    .map(([id, reason]): Act => (clerk) => {
      registerUnclean(clerk, id, reason)
    }),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.heartbeat(id),
  ),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.heartbeat(id),
  ),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.heartbeat(id, { fence: true }),
  ),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.heartbeat(id, { shutdown: true }),
  ),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.heartbeat(id, { offline: [`dir${id}`] }),
  ),
  anyBroker.map(
    (id): Act =>
      (clerk) =>
        clerk.fence(id),
  ),
  fc.tuple(topic, fc.integer({ min: 1, max: 4 })).map(
    ([name, replication]): Act =>
      (clerk) =>
        clerk.create(name, { partitions: 2, replication }),
  ),
  fc.tuple(topic, fc.nat(15)).map(([name, mask]): Act => (clerk) => {
    shrinkOrGrow(clerk, name, mask)
  }),
  fc.tuple(topic, fc.nat(15)).map(([name, mask]): Act => (clerk) => {
    shrinkOrGrow(clerk, name, mask)
  }),
  topic.map((name): Act => (clerk) => {
    if (clerk.image().topicIds.has(name)) clerk.alterIsr(name, 0, { resigns: true })
  }),
  fc.tuple(topic, fc.constantFrom('1', '2', '3')).map(
    ([name, value]): Act =>
      (clerk) =>
        clerk.configure({ type: 'topic', name }, 'min.insync.replicas', value),
  ),
  fc.tuple(topic, fc.constantFrom('true', 'false')).map(
    ([name, value]): Act =>
      (clerk) =>
        clerk.configure({ type: 'topic', name }, 'unclean.leader.election.enable', value),
  ),
  topic.map(
    (name): Act =>
      (clerk) =>
        clerk.request('delete-topics', { names: [name] }),
  ),
  fc.tuple(topic, fc.shuffledSubarray(brokerIds, { minLength: 1 })).map(
    ([name, replicas]): Act =>
      (clerk) =>
        clerk.reassign(name, 0, replicas),
  ),
  topic.map(
    (name): Act =>
      (clerk) =>
        clerk.reassign(name, 0),
  ),
  fc.constant<Act>((clerk) => clerk.rebalance()),
  fc.constant<Act>((clerk) => clerk.addReplicas()),
)
