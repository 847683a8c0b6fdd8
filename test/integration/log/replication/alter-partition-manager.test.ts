/** Tests how `AlterPartitionManager` sends resignations and ISR changes. */
import { partitionKey } from '../../../../src/base/id.ts'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { type AlterPartitionRequest } from '../../../../src/protocol/core/api/alter-partition.ts'
import { type PartitionId } from '../../../../src/log/partitions/core/fetch-session.ts'
import { AlterPartitionManager } from '../../../../src/log/replication/alter-partition-manager.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'

// Simulator seed 179826479372010, scenario `queues`.
test('a late response to one resignation does not complete the partition’s next resignation', async () => {
  const requestedEpochs: number[] = []
  const responseGate = new Notifier()
  const request = async (_api: string, { partitions }: AlterPartitionRequest): Promise<unknown> => {
    requestedEpochs.push(...partitions.map(({ leaderEpoch }) => leaderEpoch))
    await responseGate.wait()
    return { ok: true, value: { partitions } }
  }
  const manager = new AlterPartitionManager({
    connection: { request },
    registrationState: { brokerEpoch: () => 1 },
    telemetry: { log: () => undefined },
  } as never)
  const stop = new AbortController()
  const running = manager.run(stop.signal)
  let leaderEpoch = 0
  const leader = { registration: () => ({ leaderEpoch, partitionEpoch: leaderEpoch, isr: [] }) }
  const id = { topicId: 't', partition: 0 } as never as PartitionId
  const hosted = { ...id, key: partitionKey(id), isDropped: () => false, state: leader }
  for (leaderEpoch of [1, 2]) {
    manager.resign(hosted as never, leader as never, false)
    await nextTurn()
  }
  responseGate.notify()
  await nextTurn()
  expect(requestedEpochs).toEqual([1, 2])
  stop.abort()
  responseGate.notify()
  await running
})

test('behind a full request, an ISR change is decided when it can be sent', async () => {
  const sent: number[] = []
  const request = async (_api: string, { partitions }: AlterPartitionRequest): Promise<unknown> => {
    sent.push(...partitions.map(({ newIsr }) => newIsr.length))
    await nextTurn()
    return { ok: true, value: { partitions } }
  }
  const manager = new AlterPartitionManager({
    clock: { nowMs: () => 0 },
    connection: { request },
    registrationState: { brokerEpoch: () => 1 },
    telemetry: { log: () => undefined },
  } as never)
  const caughtUp = [{ brokerId: 1 }]
  const partitions = Array.from({ length: 2500 }, (_, partition) => {
    let proposal: unknown
    const leader = {
      registration: () => ({ isr: [1], replicas: [1, 2, 3] }),
      proposal: () => proposal,
      decideIsr: () => (proposal = { partitionEpoch: 0, newIsr: [...caughtUp] }),
    }
    const id = { topicId: 't', partition } as never as PartitionId
    const log = { corruptFrom: () => undefined }
    const state = { leader: () => leader }
    return { ...id, key: partitionKey(id), isDropped: () => false, state, log }
  })
  for (const brokerId of [2, 3]) {
    caughtUp.push({ brokerId })
    for (const hosted of partitions) manager.maybeUpdateIsr(hosted as never)
  }
  const stop = new AbortController()
  const running = manager.run(stop.signal)
  // Each request takes one turn of the event loop, however slow the host is.
  for (let turn = 0; turn < 10; turn += 1) await nextTurn()
  expect(sent).toHaveLength(2500)
  expect(sent.filter((isrCount) => isrCount === 3)).toHaveLength(1500)
  stop.abort()
  await running
})
