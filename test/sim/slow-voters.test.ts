/**
 * Tests leader election when responses take about as long as the timeouts, as on a CPU-starved host or a slow network.
 */
import { expect, test } from 'vitest'
import { clusterId, directoryId, nodeId } from '../../src/base/id.ts'
import { Heap } from '../../src/base/heap.ts'
import { seededRandom } from '../../src/base/random.ts'
import { VoterSet } from '../../src/cluster/raft/core/voter-set.ts'
import { RaftChecker } from './scenarios/raft/raft-checker.ts'
import { RaftDisk } from './scenarios/raft/raft-disk.ts'
import { SimRaftNode, type NodeEnvironment } from './scenarios/raft/raft-node.ts'
import { bootstrapBatch } from './scenarios/raft/sim-batch.ts'

interface Event {
  readonly atMs: number
  readonly number: number
  readonly work: () => void
}

const times = {
  fetchTimeoutMs: 1000,
  electionTimeoutMs: 500,
  fetchWaitMsMax: 500,
  retryMs: 50,
  fetchBytesMax: 1,
}
const requestTimeoutMs = 1000
const twoMinutesMs = 120_000

test('two of three voters elect a leader within a minute, although responses outlast the timeouts', () => {
  const longestMs = Array.from({ length: 40 }, (_, seed) => longestWithoutLeader(seed, 600))
  expect(Math.max(...longestMs)).toBeLessThan(60_000)
})

test('voters with low latency elect a leader within three seconds', () => {
  const longestMs = Array.from({ length: 10 }, (_, seed) => longestWithoutLeader(seed, 20))
  expect(Math.max(...longestMs)).toBeLessThan(3000)
})

/** Returns the longest period without an active controller in two minutes. The third voter is down throughout. */
function longestWithoutLeader(seed: number, delayMsMean: number): number {
  const random = seededRandom(`far voters ${seed}`)
  const delays = random.fork('delays')
  const events = new Heap<Event>((left, right) =>
    left.atMs === right.atMs ? left.number < right.number : left.atMs < right.atMs,
  )
  let [nowMs, count] = [0, 0]
  const schedule = (delayMs: number, work: () => void): void => {
    events.push({ atMs: nowMs + delayMs, number: ++count, work })
  }
  const arrive = (work: () => void): void => {
    schedule(-Math.log(1 - delays.next()) * delayMsMean, work)
  }
  const open = new Map<number, (response: Parameters<NodeEnvironment['reply']>[2]) => void>()
  const checker = new RaftChecker()
  const environment: NodeEnvironment = {
    nowMs: () => nowMs,
    checker,
    schedule: (_, delayMs, work) => {
      schedule(delayMs, work)
    },
    syncMs: () => 1,
    batchesPerFetchMax: () => 8,
    post: (from, { to, requestId, request }) => {
      let isOpen = true
      const finish = (work: () => void): void => {
        if (isOpen) work()
        isOpen = false
      }
      const waitMs = request.api === 'quorum-fetch' ? request.waitMsMax : 0
      schedule(requestTimeoutMs + waitMs, () => {
        finish(() => {
          from.step({ type: 'no-answer', requestId, isRejected: false })
        })
      })
      const callee = nodes.find(({ key }) => to.type === 'node' && key.nodeId === to.nodeId)
      if (callee === undefined) return
      const incomingId = ++count
      open.set(incomingId, (response) => {
        arrive(() => {
          finish(() => {
            from.onResponse(requestId, response)
          })
        })
      })
      arrive(() => {
        callee.step({ type: 'request', requestId: incomingId, request })
      })
    },
    reply: (_, incomingId, response) => {
      open.get(incomingId)?.(response)
    },
    nextBatchId: () => ++count,
    acknowledged: () => undefined,
    onVoterChangeResult: () => undefined,
  }
  const voters = new VoterSet(
    [1, 2, 3].map((id) => ({ ...keyOf(id), endpoints: [endpointOf(id)] })),
  )
  const nodes = [1, 2].map(
    (id) =>
      new SimRaftNode(
        {
          key: keyOf(id),
          endpoint: endpointOf(id),
          times,
          clusterId: clusterId('raftraftraftraftraftra'),
          disk: new RaftDisk([bootstrapBatch(voters)]),
          random: random.fork(`node ${id}`),
        },
        environment,
      ),
  )
  checker.setNodes(nodes)
  for (const node of nodes) node.start()
  let [lastLeaderAtMs, longestMs] = [0, 0]
  for (let next = events.pop(); next !== undefined && nowMs < twoMinutesMs; next = events.pop()) {
    nowMs = next.atMs
    next.work()
    longestMs = Math.max(longestMs, nowMs - lastLeaderAtMs)
    if (nodes.some((node) => node.raft()?.activeSince() !== undefined)) lastLeaderAtMs = nowMs
  }
  expect(checker.violations).toEqual([])
  return longestMs
}

function keyOf(id: number): SimRaftNode['key'] {
  return { nodeId: nodeId(id), directoryId: directoryId(String(id).padStart(22, '0')) }
}

function endpointOf(id: number): { listener: string; host: string; port: number } {
  return { listener: 'CONTROLLER', host: `node${id}`, port: 7093 }
}
