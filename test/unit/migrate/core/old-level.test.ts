import { expect, test } from 'vitest'
import { directoryId, nodeId, offset } from '../../../../src/base/id.ts'
import { type QuorumReplica } from '../../../../src/protocol/core/api/quorum.ts'
import { emptyImage } from '../../../../src/cluster/metadata/core/image/empty.ts'
import { decided } from '../../../../src/log/state-machine/core/state-machine.ts'
import {
  decideAsFollower,
  decideAsLeader,
  leaderWaitMsMax,
  type LevelStep,
  oldLevelOf,
  silenceMsMax,
} from '../../../../src/migrate/core/old-level.ts'
import { ControllerHarness, idOf } from '../../../golden/controller/controller-harness.ts'

const raise = {
  type: 'raise',
  record: { type: 'feature-level', name: 'metadata.version', level: 9 },
}

function setLevel(harness: ControllerHarness, level: number): void {
  harness.perform(decided([{ type: 'feature-level', name: 'metadata.version', level }], {}))
}

/** A replica that has fetched, and has stated `max` if it is given. */
function running(id: number, max?: number): QuorumReplica {
  return {
    nodeId: nodeId(id),
    directoryId: directoryId(idOf(`dir${id}`)),
    logEndOffset: offset(9),
    lagMs: 0,
    lastFetchMs: 0,
    ...(max !== undefined && { metadataVersionMax: max }),
  }
}

const silent = (id: number): QuorumReplica => ({ ...running(id), logEndOffset: offset(0) })

/** Node 1 leads. Broker 4 is no voter, and its host has an additional broker. */
function decide(voters: QuorumReplica[], observers: QuorumReplica[], waitedMs = 0): LevelStep {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 4)
  harness.register(1004, { machine: 4 })
  const replicas = { voters: [running(1), ...voters], observers }
  return decideAsLeader({ nodeId: nodeId(1), image: harness.image(), level: 5, replicas, waitedMs })
}

test('only a level below 9 is old, and a cluster that is not bootstrapped has none', () => {
  const harness = new ControllerHarness()
  expect(oldLevelOf(emptyImage)).toBeUndefined()
  setLevel(harness, 9)
  expect(oldLevelOf(harness.image())).toBeUndefined()
  setLevel(harness, 8)
  expect(oldLevelOf(harness.image())).toBe(8)
})

test('the leader raises the level as soon as every node supports it', () => {
  expect(decide([running(2, 10), running(3, 9)], [running(4, 10)])).toEqual(raise)
})

test('a silent voter or broker delays the raise, but does not prevent it', () => {
  const voters = [running(2, 10), silent(3)]
  expect(decide(voters, [], silenceMsMax - 1)).toEqual({ type: 'wait', nodeIds: [3, 4] })
  expect(decide(voters, [], silenceMsMax)).toEqual(raise)
})

test('the leader stops and names each older node, however long it has waited', () => {
  expect(decide([running(2, 10), running(3, 8)], [running(4, 5)], Infinity)).toEqual({
    type: 'stop',
    message: expect.stringMatching(
      /^Nodes 3, 4 run an older release\. The cluster is at metadata\.version 5,.* Stop all nodes.* 0\.5\.0 .*sluice features upgrade$/,
    ) as unknown,
  })
})

test.each([
  ['voter', [running(2, 10), running(3)], [running(4, 10)], 3],
  ['observer', [running(2, 10), running(3, 10)], [silent(4)], 4],
])('a running %s that states no level is older', (_, voters, observers, id) => {
  expect(decide(voters, observers, Infinity)).toEqual({
    type: 'stop',
    message: expect.stringContaining(`Node ${id} runs an older release`) as unknown,
  })
})

test('a follower outwaits a leader of this release, and then names the leader', () => {
  expect(decideAsFollower(5, nodeId(2), silenceMsMax + 5000).type).toBe('wait')
  expect(decideAsFollower(5, nodeId(2), leaderWaitMsMax)).toEqual({
    type: 'stop',
    message: expect.stringContaining('Node 2 runs an older release') as unknown,
  })
})

test('an older broker that was unreachable during the raise is neither unfenced nor registered again', () => {
  const harness = new ControllerHarness()
  setLevel(harness, 5)
  const features = [
    { name: 'metadata.version', min: 1, max: 5 },
    { name: 'transaction.version', min: 1, max: 2 },
  ]
  const older = { incarnation: 'older', features }
  expect(harness.register(2, older).ok).toBe(true)
  setLevel(harness, 9)
  expect(harness.heartbeat(2)).toMatchObject({ code: 'STALE_BROKER_EPOCH' })
  expect(harness.register(2, older)).toMatchObject({
    code: 'UNSUPPORTED_VERSION',
    message: expect.stringMatching(
      /^Broker 2 runs an older release: .* supports 5 at most\. Start/,
    ) as unknown,
  })
  expect(harness.image().brokers.get(nodeId(2))?.isFenced).toBe(true)
})
