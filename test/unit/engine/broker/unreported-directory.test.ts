/**
 * Tests that the controller always learns which directory holds a log. Otherwise a start without that directory would
 * create an empty log in the assigned one, and that log would be considered complete.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type BrokerHeartbeatRequest } from '../../../../src/core/api/broker-heartbeat.ts'
import { type PortsHook } from '../../../../src/sim/sim-cluster.ts'
import { wrapRequests } from '../../../../src/sim/wrap-requests.ts'
import { type BrokerStage, offsetsOf, onBrokers } from './stage.ts'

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

function homeOf(stage: BrokerStage): string {
  return present(stage.replica(3, 't'), 'a replica').log.directory().path
}

/** Restarts broker 3 without the directory of its log, and then broker 2. Returns the record count. */
async function loseDirectory(stage: BrokerStage): Promise<number> {
  const { cluster } = stage
  const node = stage.node(3)
  const { topicId } = present(stage.replica(3, 't'), 'a replica')
  const left = homeOf(stage) === '/data' ? '/more' : '/data'
  cluster.stop(node, 'power-loss')
  Object.assign(node, { settings: { ...node.settings, 'log.dirs': [left] } })
  cluster.start(node)
  await stage.until(() => stage.isRunning(node))
  await stage.sleep(500)
  cluster.start(stage.node(2))
  await stage.until(() => stage.replica(2, 't')?.state.registration()?.isr.length === 2)
  await stage.sleep(500)
  return offsetsOf(await stage.fetch(await stage.leaderOf('t'), topicId)).length
}

test('a delayed heartbeat does not reassign a log to a directory that it has left', async () => {
  let first: Moves | undefined
  let isLate = false
  const change = (moves: Moves): Moves => {
    if (moves.length > 0) first ??= moves
    return isLate ? (first ?? []) : moves
  }
  const play = async (stage: BrokerStage): Promise<void> => {
    await stage.produce(3, await stage.topic('t', [3, 2], { 'min.insync.replicas': '2' }))
    for (const path of homeOf(stage) === '/data' ? ['/more', '/data'] : ['/data', '/more']) {
      await stage.request(3, 'alter-replica-log-dirs', { moves: [{ ...topicPartition, path }] })
      await stage.until(() => homeOf(stage) === path)
      await stage.sleep(2000)
    }
    await stopFollower(stage)
    isLate = true
    await stage.sleep(2000)
    isLate = false
    expect(await loseDirectory(stage)).toBe(1)
  }
  await onBrokers(5, play, settings, withHeartbeats(change))
})

test('a replica that returns to a broker does not use its old log in another directory', async () => {
  const play = async (stage: BrokerStage): Promise<void> => {
    const reassign = async (ids: readonly number[]): Promise<void> => {
      const partitions = [{ ...topicPartition, replicas: ids.map((id) => nodeId(id)) }]
      await stage.request(1, 'alter-reassignments', { partitions })
    }
    // Makes the first directory the emptier one by the time the replica returns.
    await stage.topic('deleted', [3])
    await stage.produce(2, await stage.topic('t', [2, 3], { 'min.insync.replicas': '2' }))
    expect(homeOf(stage)).toBe('/more')
    await stage.request(1, 'delete-topics', { names: ['deleted'] })
    stage.cluster.stop(stage.node(3), 'kill')
    await reassign([2])
    await reassign([2, 3])
    stage.cluster.start(stage.node(3))
    await stage.until(
      () =>
        stage.replica(2, 't')?.state.registration()?.addingReplicas.length === 0 &&
        stage.replica(3, 't')?.log.endOffset() === 1,
    )
    await stopFollower(stage)
    expect(await loseDirectory(stage)).toBe(1)
  }
  await onBrokers(
    5,
    play,
    settings,
    withHeartbeats(() => []),
  )
})

/** Stops broker 2, which stays in the ELR. */
async function stopFollower(stage: BrokerStage): Promise<void> {
  stage.cluster.stop(stage.node(2), 'power-loss')
  await stage.until(() => stage.replica(3, 't')?.state.registration()?.elr.length === 1)
}
