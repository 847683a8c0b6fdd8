/**
 * Injects one fault at a time, and waits for a healthy cluster after each. Node 1 is restarted only in the first round
 * and afterwards only paused, because a restart would hide a leak in its process.
 */
import { present } from '../../../src/base/assert.ts'
import { type Random } from '../../../src/base/random.ts'
import { assertEffect, type Fault } from '../../chaos/faults/fault.ts'
import { freeze, kill, rollingRestart } from '../../chaos/faults/process-faults.ts'
import { sleep, type Soak, type Workload } from '../soak.ts'

export const longLivedNode = 1

const restartedNodes = [2, 3]
const allNodes = [longLivedNode, ...restartedNodes]
const pauseMs = 45_000
/** Some faults end before the broker's session times out, and some after it. */
const faultMs = { min: 1000, spread: 11_000 }

export const nodeFaults: Workload = async (soak) => {
  const { cluster, findings } = soak
  const oneOf = (ids: readonly number[], random: Random): readonly number[] => [
    present(ids[random.below(ids.length)], 'a node'),
  ]
  const inject = async (fault: Fault, ids: readonly number[], forMs: number): Promise<string> => {
    const active = await fault(cluster, { ids, choice: 0 })
    await sleep(forMs, soak.stopping)
    return active.heal()
  }
  const lengthMs = (random: Random): number => faultMs.min + random.below(faultMs.spread)
  const inTurn = rollingRestart(async () => untilHealthy(soak))
  let stepCount = 0
  const steps = Object.entries<(random: Random) => Promise<string>>({
    'rolling restarts': async () => inject(inTurn, stepCount === 1 ? allNodes : restartedNodes, 0),
    'nodes killed': async (random) => inject(kill, oneOf(restartedNodes, random), lengthMs(random)),
    'brokers added and drained': async () => addAndDrain(soak),
    'nodes paused': async (random) => inject(freeze, oneOf(allNodes, random), lengthMs(random)),
  }).map(([name, run]) => ({ name, run, count: findings.activity(name, Infinity) }))
  soak.writer('faults', 0, async (random) => {
    // The first round is faster in a short run, so that it fits.
    const meanMs = stepCount < steps.length ? soak.scaled(pauseMs) : pauseMs
    await sleep(meanMs * (0.5 + random.next()), soak.stopping)
    // Overtime is for activities that have not happened yet, and more faults would only delay them.
    const isOver = stepCount >= steps.length && findings.elapsedMs() > soak.durationMs
    if (isOver || soak.stopping.aborted) return
    await untilHealthy(soak)
    const { name, run, count } = present(steps[stepCount++ % steps.length], 'a fault')
    const atMs = findings.elapsedMs()
    const evidence = await run(random)
    await untilHealthy(soak)
    findings.faults.push({ atMs, endMs: findings.elapsedMs(), what: `${name}: ${evidence}` })
    count()
  })
  return Promise.resolve()
}

/** Follows the manual: adds a broker, balances the cluster, drains the broker and unregisters it. */
async function addAndDrain(soak: Soak): Promise<string> {
  const { admin } = soak.operator
  const id = await soak.cluster.addBroker()
  const replicaCount = async (): Promise<number> => {
    const { topics } = await admin.describeCluster({ topics: 'all' })
    const replicas = topics.flatMap(({ partitions }) => partitions.flatMap((one) => one.replicas))
    return replicas.filter((replica) => replica === id).length
  }
  await untilHealthy(soak)
  await soak.command(['reassign', 'apply', '--wait'])
  await sleep(soak.scaled(pauseMs / 2), soak.stopping)
  const movedCount = await soak.until('the replicas are counted', replicaCount)
  assertEffect(movedCount > 0, `broker ${id} has replicas`)
  await soak.command(['broker', 'drain', String(id)])
  await soak.until(`broker ${id} is empty`, async () => (await replicaCount()) === 0 || undefined)
  await soak.cluster.removeBroker(id)
  await soak.retry(
    `broker ${id} is unregistered`,
    async () => admin.unregisterBroker(id),
    'BROKER_ID_NOT_REGISTERED',
  )
  return `broker ${id} had ${movedCount} replicas`
}

/** Waits until every broker is unfenced and every replica is in sync. Reports and restarts a node that has exited. */
export async function untilHealthy(soak: Soak): Promise<void> {
  const { cluster, findings, operator } = soak
  let offset: number | undefined
  await soak.until('every broker is unfenced and every replica is in sync', async () => {
    for (const { id } of cluster.nodes) {
      if ((await cluster.status(id)).state !== 'gone') continue
      findings.violate('crash', `node ${id} has exited: see its log`)
      await cluster.start(id)
    }
    // A broker that has just started or resumed may have stale metadata, so each one must agree with the quorum.
    offset ??= (await operator.admin.describeQuorum()).highWatermark
    if (!(await soak.hasPropagated(offset))) return undefined
    const { brokers, topics } = await operator.admin.describeCluster({ topics: 'all' })
    const isInSync = topics.every(({ partitions }) =>
      partitions.every(
        ({ isr, replicas, leader }) => leader !== undefined && isr.length >= replicas.length,
      ),
    )
    const unfencedCount = brokers.filter(({ isFenced }) => !isFenced).length
    return (isInSync && unfencedCount === cluster.nodes.length) || undefined
  })
}
