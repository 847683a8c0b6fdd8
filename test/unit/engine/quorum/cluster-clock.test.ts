/** Tests the exchange of clock readings between nodes whose messages are delayed, or whose releases differ. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../src/base/id.ts'
import {
  type QuorumFetchRequest,
  type QuorumFetchResponse,
} from '../../../../src/core/api/quorum.ts'
import { ClusterClock } from '../../../../src/engine/quorum/cluster-clock.ts'
import { momentOf } from '../../../../src/engine/runtime/skipped-time.ts'

const dayMs = 86_400_000
const startMs = 20_000 * dayMs
const request = { waitMsMax: 500 } as QuorumFetchRequest
/** The quorum itself, which is all that an older release has. */
const plainFetch = async () =>
  Promise.resolve({ ok: true, value: {} as QuorumFetchResponse } as const)

function world() {
  let trueMs = 0
  return {
    node: (machine: number, aheadMs = 0) =>
      new ClusterClock({
        clock: {
          nowMs: () => trueMs + machine * 1e9,
          wallMs: () => startMs + trueMs + aheadMs,
          after: () => expect.unreachable(),
        },
        telemetry: { log: () => undefined },
        machine: nodeId(machine),
        isOnlyHost: () => false,
      }),
    /** Three fetches by each follower. */
    fetch: async (
      leader: ClusterClock,
      followers: readonly ClusterClock[],
      { thereMs = 0, backMs = 0 } = {},
    ) => {
      for (const follower of [...followers, ...followers, ...followers]) {
        trueMs += 200
        await follower.send(request, async (sent) => {
          trueMs += thereMs
          const outcome = await leader.serve(sent, plainFetch)
          trueMs += backMs
          return outcome
        })
      }
    },
    errorsMs: (...nodes: readonly ClusterClock[]) =>
      nodes.map(({ clock }) => {
        const { wallMs, unconfirmedMs } = momentOf(clock)
        return unconfirmedMs === undefined ? wallMs - startMs - trueMs : 'unconfirmed'
      }),
  }
}

test.each(['thereMs', 'backMs'])(
  'a message that is delayed by a day (%s) changes no time',
  async (leg) => {
    const { node, fetch, errorsMs } = world()
    const [leader, right, wrong] = [node(1), node(2), node(3, -dayMs)]
    await fetch(leader, [right, wrong])
    await fetch(leader, [wrong, right], { [leg]: dayMs })
    expect(errorsMs(leader, right, wrong)).toEqual([0, 0, 0])
    expect(leader.status().skews).toEqual([{ machine: 3, aheadMs: -dayMs }])
  },
)

test('the broker processes of one host count as one clock', async () => {
  const { node, fetch, errorsMs } = world()
  const [leader, processes] = [node(1), [node(3, dayMs), node(3, dayMs), node(3, dayMs)]]
  await fetch(leader, [...processes, node(2)])
  expect(errorsMs(leader, ...processes)).toEqual([0, 0, 0, 0])
})

test('a node whose peers run an older release trusts its host, until upgraded peers correct it', async () => {
  const { node, fetch, errorsMs } = world()
  const [leader, follower] = [node(1), node(2, dayMs)]
  expect(errorsMs(leader, follower)).toEqual(['unconfirmed', 'unconfirmed'])
  await leader.serve(request, plainFetch)
  await follower.send(request, plainFetch)
  expect(errorsMs(leader, follower)).toEqual([0, dayMs])
  await fetch(leader, [node(3), follower])
  await follower.send(request, plainFetch)
  expect(errorsMs(leader, follower)).toEqual([0, 0])
})

test.each([2, 3, 4].flatMap((hostCount) => [1, 2].map((wrongId) => ({ hostCount, wrongId }))))(
  'no node confirms a time that is more than 2 minutes off: %j',
  async ({ hostCount, wrongId }) => {
    for (const aheadMs of [119_000, 121_000, 239_000, dayMs].flatMap((ms) => [ms, -ms])) {
      const { node, fetch, errorsMs } = world()
      const nodes = Array.from({ length: hostCount }, (_, at) =>
        node(at + 1, at + 1 === wrongId ? aheadMs : 0),
      )
      await fetch(nodes[0], nodes.slice(1))
      const confirmed = errorsMs(...nodes).filter((error) => error !== 'unconfirmed')
      expect(confirmed.filter((errorMs) => Math.abs(errorMs) > 120_000)).toEqual([])
      if (hostCount > 2) expect(confirmed).toHaveLength(hostCount)
    }
  },
)
