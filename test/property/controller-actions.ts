/** Generates arbitrary cluster events, for properties of the controller and of the metadata that it writes. */
import * as fc from 'fast-check'
import { expect } from 'vitest'
import { epoch, offset, partitionIndex } from '../../src/base/id.ts'
import { type ControllerHarness } from '../golden/controller/controller-harness.ts'

export const brokerIds = [1, 2, 3, 4]
export const anyBroker = fc.constantFrom(...brokerIds)
const topic = fc.constantFrom('a', 'b', '__consumer_offsets')

/** Applies one event to the controller. */
export type Action = (controller: ControllerHarness) => void

// The leader proposes an ISR of itself and the replicas whose bits are set in `mask`.
function shrinkOrGrow(controller: ControllerHarness, name: string, mask: number): void {
  if (!controller.image().topicIds.has(name)) return
  const { leader, replicas } = controller.partition(name, 0)
  if (leader === undefined) return
  const isr = replicas.filter((id, index) => id === leader || (mask & (1 << index)) !== 0)
  controller.alterIsr(name, 0, { isr })
}

function registerUnclean(
  controller: ControllerHarness,
  id: number,
  reason: 'interval' | 'corrupt' | 'damaged',
): void {
  const uncleanLogs = [...controller.image().topics.values()].map((image, index) => ({
    topicId: image.id,
    partition: partitionIndex(0),
    reason,
    lastEpoch: epoch(index),
    endOffset: offset(id * 10),
  }))
  const before = controller.image()
  const outcome = controller.register(id, { uncleanLogs })
  // The broker may be running on a replaced disk. This process is then a duplicate, and its logs do not count.
  if (!outcome.ok) {
    expect(outcome.code).toBe('DUPLICATE_BROKER_REGISTRATION')
    expect(controller.image().topics).toBe(before.topics)
    return
  }
  for (const { topicId } of uncleanLogs) {
    const partition = controller.image().topics.get(topicId)?.partitions[0]
    expect(partition?.isr).not.toContain(id)
    expect(partition?.elr).not.toContain(id)
  }
}

/** Any cluster event. */
export const anyAction: fc.Arbitrary<Action> = fc.oneof(
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.register(id),
  ),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.register(id, { directories: [`new${id}`] }),
  ),
  fc
    .tuple(anyBroker, fc.constantFrom('interval' as const, 'corrupt' as const, 'damaged' as const))
    .map(([id, reason]): Action => (controller) => {
      registerUnclean(controller, id, reason)
    }),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.heartbeat(id),
  ),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.heartbeat(id),
  ),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.heartbeat(id, { fence: true }),
  ),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.heartbeat(id, { shutdown: true }),
  ),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.heartbeat(id, { offline: [`dir${id}`] }),
  ),
  anyBroker.map(
    (id): Action =>
      (controller) =>
        controller.fence(id),
  ),
  fc.tuple(topic, fc.integer({ min: 1, max: 4 })).map(
    ([name, replication]): Action =>
      (controller) =>
        controller.create(name, { partitions: 2, replication }),
  ),
  fc.tuple(topic, fc.nat(15)).map(([name, mask]): Action => (controller) => {
    shrinkOrGrow(controller, name, mask)
  }),
  fc.tuple(topic, fc.nat(15)).map(([name, mask]): Action => (controller) => {
    shrinkOrGrow(controller, name, mask)
  }),
  topic.map((name): Action => (controller) => {
    if (controller.image().topicIds.has(name)) controller.alterIsr(name, 0, { resigns: true })
  }),
  fc.tuple(topic, fc.constantFrom('1', '2', '3')).map(
    ([name, value]): Action =>
      (controller) =>
        controller.configure({ type: 'topic', name }, 'min.insync.replicas', value),
  ),
  fc.tuple(topic, fc.constantFrom('true', 'false')).map(
    ([name, value]): Action =>
      (controller) =>
        controller.configure({ type: 'topic', name }, 'unclean.leader.election.enable', value),
  ),
  topic.map(
    (name): Action =>
      (controller) =>
        controller.request('delete-topics', { names: [name] }),
  ),
  fc.tuple(topic, fc.shuffledSubarray(brokerIds, { minLength: 1 })).map(
    ([name, replicas]): Action =>
      (controller) =>
        controller.reassign(name, 0, replicas),
  ),
  topic.map(
    (name): Action =>
      (controller) =>
        controller.reassign(name, 0),
  ),
  fc.constant<Action>((controller) => controller.rebalance()),
  fc.constant<Action>((controller) => controller.addReplicas()),
)
