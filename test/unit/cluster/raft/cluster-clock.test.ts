/** Tests the exchange of clock readings between nodes whose messages are delayed, or whose releases differ. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../src/base/id.ts'
import {
  type QuorumFetchRequest,
  type QuorumFetchResponse,
} from '../../../../src/protocol/core/api/quorum.ts'
import { ClusterClock } from '../../../../src/cluster/clock/cluster-clock.ts'
import { momentOf } from '../../../../src/runtime/skipped-time.ts'

const dayMs = 86_400_000
const startMs = 20_000 * dayMs
const request = { waitMsMax: 500 } as QuorumFetchRequest
/** The quorum itself, which is all that an older release has. */
const plainFetch = async () =>
  Promise.resolve({ ok: true, value: {} as QuorumFetchResponse } as const)

function world() {
  let trueMs = 0
  const jumpsMs = new Map<number, number>()
  return {
    setClock: (machine: number, aheadMs: number) => jumpsMs.set(machine, aheadMs),
    node: (machine: number, aheadMs = 0) =>
      new ClusterClock({
        clock: {
          nowMs: () => trueMs + machine * 1e9,
          wallMs: () => startMs + trueMs + (jumpsMs.get(machine) ?? aheadMs),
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

const clusters = [2, 3, 4].flatMap((hostCount) => [1, 2].map((wrongId) => ({ hostCount, wrongId })))
const skewsMs = [59_000, 61_000, 119_000, 121_000, dayMs].flatMap((ms) => [ms, -ms])

test.each(clusters)(
  'no node confirms a time that is more than 1 minute off: %j',
  async ({ hostCount, wrongId }) => {
    for (const aheadMs of skewsMs) {
      const { node, fetch, errorsMs } = world()
      const nodes = Array.from({ length: hostCount }, (_, at) =>
        node(at + 1, at + 1 === wrongId ? aheadMs : 0),
      )
      await fetch(nodes[0], nodes.slice(1))
      const confirmed = errorsMs(...nodes).filter((error) => error !== 'unconfirmed')
      expect(confirmed.filter((errorMs) => Math.abs(errorMs) > 60_000)).toEqual([])
      if (hostCount > 2) expect(confirmed).toHaveLength(hostCount)
    }
  },
)

test.each(clusters)(
  'a clock that swings adds at most 2 minutes to an age: %j',
  async ({ hostCount, wrongId }) => {
    for (const swing of skewsMs.flatMap((fromMs) => skewsMs.map((toMs) => [0, fromMs, toMs]))) {
      const { node, setClock, fetch, errorsMs } = world()
      const nodes = Array.from({ length: hostCount }, (_, at) => node(at + 1))
      const confirmed: number[] = []
      for (const aheadMs of swing) {
        setClock(wrongId, aheadMs)
        await fetch(nodes[0], nodes.slice(1))
        confirmed.push(...errorsMs(...nodes).filter((error) => error !== 'unconfirmed'))
      }
      // Any node may assign the timestamp, and any node may compute the age.
      const addedMs = Math.max(...confirmed) - Math.min(...confirmed)
      expect(addedMs, swing.join(' to ')).toBeLessThanOrEqual(120_000)
    }
  },
)
