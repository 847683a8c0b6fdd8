/**
 * Leaves random partitions without a leader while the drill runs. The scenario's faults rarely do that for long, because
 * any in-sync replica can take over.
 */
import { type PortableClient } from '../../../portable-client.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'

const pollMs = 100
const stepMsMax = 30_000
const moveAttemptCount = 6
/** Enough for the last complete restore point to reach its retention in many seeds. */
const partialCountMin = 3

/**
 * Moves two partitions onto one broker, kills it until several partial restore points exist, and waits for a complete
 * one after its restart. `kinds` has an entry for each restore point so far, which is true if it is partial.
 */
export async function stageOutage(
  { cluster, monitor, count }: WorkloadContext,
  { admin }: PortableClient,
  kinds: () => readonly boolean[],
): Promise<readonly Violation[]> {
  const random = cluster.scheduler.random.fork('outage')
  const pick = <T>(items: readonly T[]): T | undefined =>
    items[random.below(Math.max(1, items.length))]
  const holds = async (condition: () => boolean, ms = stepMsMax): Promise<boolean> => {
    const endAtMs = cluster.clock.nowMs() + ms
    while (!condition() && cluster.clock.nowMs() < endAtMs) await sleep(cluster.clock, pollMs)
    return condition()
  }
  const brokerIds = [...(monitor.image()?.brokers.keys() ?? [])]
  const { voters } = await admin.describeQuorum()
  const id = pick(
    brokerIds.filter((one) => voters.length >= 3 || voters.every((voter) => voter.nodeId !== one)),
  )
  const node = cluster.nodes.find(({ planned }) => planned.id === id)
  if (brokerIds.length < 3 || id === undefined || node === undefined) return []
  const all = partitionsOf(monitor.image())
  const moves = [...new Set([pick(all), pick(all)])].flatMap((one) =>
    one === undefined ? [] : { topic: one.topic, partition: one.partition, replicas: [id] },
  )
  const movedCount = (): number =>
    partitionsOf(monitor.image()).filter(
      ({ registration }) => registration.replicas.join() === String(id),
    ).length
  // The controller gives an internal topic its replicas back, possibly between two polls.
  for (let attempt = 1; ; attempt++) {
    await admin.reassignments.start(moves)
    if (await holds(() => movedCount() >= moves.length, stepMsMax / moveAttemptCount)) break
    if (attempt === moveAttemptCount) return [stalled('a reassignment does not end')]
  }
  const names = moves.map(({ topic, partition }) => `${topic}-${partition}`).join(' and ')
  const before = kinds().length
  count('staged outages')
  const hasPartialPoints = (): boolean => {
    // The restart that ends an earlier fault may still be pending.
    if (node.shouldRun) cluster.stop(node, 'kill')
    return kinds().slice(before).filter(Boolean).length >= partialCountMin
  }
  if (!(await holds(hasPartialPoints)))
    return [stalled(`no partial restore point is taken while ${names} have no leader`)]
  cluster.start(node)
  const isComplete = await holds(() => kinds().at(-1) === false)
  return isComplete ? [] : [stalled(`no restore point is complete after ${names} have returned`)]
}

function stalled(what: string): Violation {
  return {
    rule: 'B10 an unavailable partition stops no other backup',
    message: `for ${stepMsMax} ms, ${what}`,
  }
}
