/**
 * Tests that the controller always learns which directory holds a log. Otherwise a start without that directory would
 * create an empty log in the assigned one, and that log would be considered complete.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { nodeId, partitionIndex } from '../../../../../src/base/id.ts'
import { type BrokerHeartbeatRequest } from '../../../../../src/protocol/core/api/broker-heartbeat.ts'
import { type PortsHook } from '../../../../../src/testkit/sim/sim-cluster.ts'
import { wrapRequests } from '../../../../sim/scenarios/network/wrap-requests.ts'
import { type BrokerFixture, offsetsOf, withBrokers } from '../broker-fixture.ts'

type Moves = BrokerHeartbeatRequest['movedReplicas']

const settings = { 'log.dirs': '/data,/more' }
const topicPartition = { topic: 't', partition: partitionIndex(0) }

/** Lets `change` replace the directory reports in the heartbeats of broker 3. */
function withHeartbeats(change: (moves: Moves) => Moves): PortsHook {
  return (node, _, ports) => ({
    ...ports,
    transport: wrapRequests(ports.transport, (channel) => async (api, request, options) => {
      const isOurs = node.planned.id === 3 && 'movedReplicas' in request
      const sent = isOurs ? { ...request, movedReplicas: change(request.movedReplicas) } : request
      return channel.request(api, sent, options)
    }),
  })
}

function directoryOf(fixture: BrokerFixture): string {
  return present(fixture.replica(3, 't'), 'a replica').log.directory().path
}

/** Restarts broker 3 without the directory of its log, and then broker 2. Returns the record count. */
async function loseDirectory(fixture: BrokerFixture): Promise<number> {
  const { cluster } = fixture
  const node = fixture.node(3)
  const { topicId, log, state } = present(fixture.replica(3, 't'), 'a replica')
  // Other safeguards can save the record, so the assignment is checked too.
  expect(state.registration()?.directories).toContain(log.directory().directoryId)
  const remaining = directoryOf(fixture) === '/data' ? '/more' : '/data'
  cluster.stop(node, 'power-loss')
  Object.assign(node, { settings: { ...node.settings, 'log.dirs': [remaining] } })
  cluster.start(node)
  await fixture.until(() => fixture.isRunning(node))
  await fixture.sleep(500)
  cluster.start(fixture.node(2))
  await fixture.until(() => fixture.replica(2, 't')?.state.registration()?.isr.length === 2)
  await fixture.sleep(500)
  return offsetsOf(await fixture.fetch(await fixture.leaderOf('t'), topicId)).length
}

test('a delayed heartbeat does not reassign a log to a directory that it has left', async () => {
  let first: Moves | undefined
  let isLate = false
  const change = (moves: Moves): Moves => {
    if (moves.length > 0) first ??= moves
    return isLate ? (first ?? []) : moves
  }
  const play = async (fixture: BrokerFixture): Promise<void> => {
    await fixture.produce(3, await fixture.topic('t', [3, 2], { 'min.insync.replicas': '2' }))
    for (const path of directoryOf(fixture) === '/data' ? ['/more', '/data'] : ['/data', '/more']) {
      await fixture.request(3, 'alter-replica-log-dirs', { moves: [{ ...topicPartition, path }] })
      await fixture.until(() => directoryOf(fixture) === path)
      await fixture.sleep(2000)
    }
    await stopFollower(fixture)
    isLate = true
    await fixture.sleep(2000)
    isLate = false
    expect(await loseDirectory(fixture)).toBe(1)
  }
  await withBrokers(5, play, settings, withHeartbeats(change))
})

test('a replica that returns to a broker does not use its old log in another directory', async () => {
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const reassign = async (ids: readonly number[]): Promise<void> => {
      const partitions = [{ ...topicPartition, replicas: ids.map((id) => nodeId(id)) }]
      await fixture.request(1, 'alter-reassignments', { partitions })
    }
    // Makes the first directory the emptier one by the time the replica returns.
    await fixture.topic('deleted', [3])
    await fixture.produce(2, await fixture.topic('t', [2, 3], { 'min.insync.replicas': '2' }))
    expect(directoryOf(fixture)).toBe('/more')
    await fixture.request(1, 'delete-topics', { names: ['deleted'] })
    fixture.cluster.stop(fixture.node(3), 'kill')
    await reassign([2])
    await fixture.until(() => fixture.replica(2, 't')?.state.registration()?.replicas.length === 1)
    await reassign([2, 3])
    fixture.cluster.start(fixture.node(3))
    await fixture.until(
      () =>
        fixture.replica(2, 't')?.state.registration()?.addingReplicas.length === 0 &&
        fixture.replica(3, 't')?.log.endOffset() === 1,
    )
    await stopFollower(fixture)
    expect(await loseDirectory(fixture)).toBe(1)
  }
  await withBrokers(
    5,
    play,
    settings,
    withHeartbeats(() => []),
  )
})

/** Stops broker 2, which stays in the ELR. */
async function stopFollower(fixture: BrokerFixture): Promise<void> {
  fixture.cluster.stop(fixture.node(2), 'power-loss')
  await fixture.until(() => fixture.replica(3, 't')?.state.registration()?.elr.length === 1)
}
