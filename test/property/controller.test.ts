/**
 * Checks the controller's partition invariants after every step of random event sequences:
 * - P1: the leader is in the ISR. The ISR and the ELR are disjoint sets of replicas, and the ELR is empty at min ISR.
 * - P2: no fenced or shutting-down broker is in an ISR.
 * - P5: epochs never decrease, and the leader epoch increases with every change of leader.
 * - P6: a replica with an unclean log is in neither the ISR nor the ELR. The action that registers it checks this.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { minInsyncReplicas } from '../../src/config/effective-config.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../src/cluster/metadata/core/image/image.ts'
import {
  isReassigning,
  originalReplicas,
  targetReplicas,
} from '../../src/cluster/metadata/core/image/reassignment.ts'
import { ControllerHarness } from '../golden/controller/controller-harness.ts'
import { anyAction, anyBroker, brokerIds } from './controller-actions.ts'

function checkPartition(
  image: MetadataImage,
  name: string,
  partition: PartitionRegistration,
): void {
  const { replicas, isr, elr, leader } = partition
  const replicaCount = originalReplicas(partition).length
  const minIsr = minInsyncReplicas(image, { name, replicaCount })
  if (leader !== undefined) expect(isr, 'P1: leader in ISR').toContain(leader)
  for (const id of [...isr, ...elr]) expect(replicas, 'P1: members are replicas').toContain(id)
  for (const id of elr) expect(isr, 'P1: disjoint').not.toContain(id)
  if (isr.length >= minIsr) expect(elr, 'P1: no ELR at min ISR').toEqual([])
  for (const id of isr) {
    const member = image.brokers.get(id)
    expect(member?.isFenced, 'P2: no fenced broker in an ISR').toBe(false)
    expect(member?.inControlledShutdown, 'P2: no shutting-down broker in an ISR').toBe(false)
  }
  if (isr.length > 0) expect(leader, 'an ISR has a leader').toBeDefined()
  const target = targetReplicas(partition)
  expect(target, 'a reassignment has target replicas').not.toEqual([])
  const isComplete = target.every((id) => isr.includes(id))
  const deletesReplica = originalReplicas(partition).some((id) => !target.includes(id))
  // One that deletes a replica also waits for the leader's verification.
  if (isReassigning(partition) && !deletesReplica)
    expect(isComplete, 'a reassignment completes when all target replicas are in sync').toBe(false)
}

/** When replicas are removed, the leader epoch must increase, and some remaining replica must have the records. */
function checkReplicaRemoval(before: PartitionRegistration, after: PartitionRegistration): void {
  if (before.replicas.every((id) => after.replicas.includes(id))) return
  expect(after.leaderEpoch, 'the leader epoch increases').toBeGreaterThan(before.leaderEpoch)
  const counted = [...before.isr, ...before.elr, ...before.lastKnownElr]
  const left = [...after.isr, ...after.elr, ...after.lastKnownElr]
  if (counted.length > 0) expect(left, 'some replica has the records').not.toEqual([])
}

function checkStep(before: MetadataImage, after: MetadataImage): void {
  for (const { id, name, partitions } of after.topics.values()) {
    partitions.forEach((partition, index) => {
      checkPartition(after, name, partition)
      const earlier = before.topics.get(id)?.partitions[index]
      if (earlier === undefined || earlier === partition) return
      checkReplicaRemoval(earlier, partition)
      expect(partition.partitionEpoch).toBeGreaterThan(earlier.partitionEpoch)
      expect(partition.leaderEpoch).toBeGreaterThanOrEqual(earlier.leaderEpoch)
      if (partition.leader !== earlier.leader) {
        expect(partition.leaderEpoch, 'P5').toBeGreaterThan(earlier.leaderEpoch)
      }
    })
  }
}

test('the partition invariants P1, P2, P5 and P6 hold after every step', async () => {
  await fc.assert(
    fc.property(fc.array(anyAction, { minLength: 1, maxLength: 60 }), (actions) => {
      const controller = new ControllerHarness()
      controller.startBrokers(1, 2, 3)
      controller.create('a', { partitions: 1, replication: 3 })
      for (const perform of actions) {
        const before = controller.image()
        perform(controller)
        checkStep(before, controller.image())
      }
    }),
    { numRuns: 600 },
  )
})

test('once every broker is back with a clean log, every partition has a leader', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(anyBroker, fc.nat(3)), { maxLength: 40 }), (steps) => {
      const controller = new ControllerHarness()
      controller.startBrokers(...brokerIds)
      for (const name of ['a', 'b', 'c']) controller.create(name, { partitions: 2, replication: 3 })
      for (const [id, kind] of steps) {
        if (kind === 0) controller.fence(id)
        if (kind === 1) controller.register(id)
        if (kind === 2) controller.heartbeat(id)
        if (kind === 3) controller.heartbeat(id, { shutdown: true })
      }
      for (const id of brokerIds) {
        controller.register(id)
        controller.heartbeat(id)
      }
      for (const { partitions } of controller.image().topics.values()) {
        for (const { leader } of partitions) expect(leader).toBeDefined()
      }
    }),
    { numRuns: 300 },
  )
})
