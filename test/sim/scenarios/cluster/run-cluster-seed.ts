/**
 * Runs one seed of the `cluster` scenario. It starts a cluster, runs clients while faults are injected, and heals
 * everything. The cluster must then converge: every send completes, every partition accepts new records, the consumer
 * reaches the end, and all replicas are in sync and byte-identical. Finally the history is checked.
 *
 * Most other scenarios reuse this driver through `clusterScenario`, and add their own clients and checkers.
 */
import { type Random } from '../../../../src/base/random.ts'
import { isReassigning } from '../../../../src/cluster/metadata/core/image/reassignment.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { HistoryChecker } from '../checker/history-checker.ts'
import { RetentionChecker } from '../checker/retention-checker.ts'
import { type RunSeed } from '../run-seeds.ts'
import { type SeedResult } from '../seed-result.ts'
import { SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { type ClusterShape, clusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { ClusterMonitor } from './cluster-monitor.ts'
import { FaultSchedule } from './fault-schedule.ts'
import { checkFinalState, partitionsOf, unconvergedReplica } from './final-state.ts'
import { isFollowerResponse, withRacks } from './racks.ts'
import { findOrphanedLog } from './reassignments.ts'
import { plannedDeletionOf, retentionLimitsOf } from './retention-monitor.ts'
import { runUntilViolation } from './run-until-violation.ts'
import { type ScenarioWorkload } from './scenario-workload.ts'
import { startWorkload, type Workload, type WorkloadContext } from './start-workload.ts'

const startMsMax = 20_000
const healMsMax = 60_000
const eventCountMax = 1_000_000
const pollMs = 50
/** Maps the log events that are counted to the names of their counters. */
const countedEvents: Readonly<Record<string, string>> = {
  'log-start-moved': 'retentions',
  'records-deleted': 'deletions',
  'broker-demoted': 'demotions',
  'log-moved': 'log moves',
  'reassignments-completed': 'reassignments',
  'range-repaired': 'rebuilds',
  'snapshot-taken': 'snapshots',
  'snapshot-installed': 'snapshots installed',
}

/** Defines a scenario that runs on the cluster driver. */
export interface ClusterScenario<S extends ClusterShape> {
  readonly name: string
  readonly shapeOf: (random: Random) => S
  readonly scenarioWorkload?: (context: WorkloadContext, shape: S) => ScenarioWorkload
  /**
   * Whether the quorum and replication checkers run after each event. Default: true. A scenario with many partitions
   * that only checks its own workload runs twice as fast without them, and other scenarios cover these invariants.
   */
  readonly checksNodes?: boolean
}

interface ClusterRun extends WorkloadContext {
  readonly faults: FaultSchedule
  readonly scenarioWorkload: ScenarioWorkload | undefined
  /** Counters of rare events. */
  readonly counts: ReadonlyMap<string, number>
}

export const runClusterSeed = clusterScenario({ name: 'cluster', shapeOf: withRacks(clusterShape) })

/** Returns the function that runs one seed of a scenario. */
export function clusterScenario<S extends ClusterShape>(scenario: ClusterScenario<S>): RunSeed {
  return async ({ seed, host }) => {
    const scheduler = new SimScheduler({ seed: `${scenario.name}/${seed}`, host })
    return { seed, ...(await runOne(scenario, scheduler)) }
  }
}

async function runOne<S extends ClusterShape>(
  scenario: ClusterScenario<S>,
  scheduler: SimScheduler,
): Promise<Omit<SeedResult, 'seed'>> {
  const violations: Violation[] = []
  const run = prepare(scenario, scheduler, (violation) => violations.push(violation))
  const { checksNodes = true } = scenario
  await runUntilViolation(scheduler, violations, {
    inspect: () => {
      if (checksNodes) run.monitor.inspect(run.cluster)
      else run.monitor.refreshImage(run.cluster)
    },
    main: async () => runPhases(run),
    eventCountMax,
  })
  const { ok, info, fail, read } = run.history.counts()
  return {
    eventCount: scheduler.eventCount(),
    traceHash: scheduler.traceHash(),
    violations,
    counts: {
      acknowledged: ok,
      unknown: info,
      refused: fail,
      read,
      ...compactions(run),
      ...Object.fromEntries(run.counts),
      ...run.scenarioWorkload?.counts(),
      ...run.faults.counts(),
    },
    log: run.cluster.telemetry.lines(),
  }
}

function prepare<S extends ClusterShape>(
  { shapeOf, scenarioWorkload }: ClusterScenario<S>,
  scheduler: SimScheduler,
  violate: (violation: Violation) => void,
): ClusterRun {
  const shape = shapeOf(scheduler.random.fork('shape'))
  const monitor = new ClusterMonitor(violate)
  const keepsTombstones = shape.compaction?.keepsTombstones ?? true
  const history = new HistoryChecker({ keepsTombstones })
  const retention = new RetentionChecker(retentionLimitsOf(shape))
  const counts = new Map<string, number>()
  const count = (name: string): void => {
    counts.set(name, (counts.get(name) ?? 0) + 1)
  }
  const cluster: SimCluster = new SimCluster(scheduler, shape, {
    violate,
    portsOf: (_, process, ports) => extraWorkload?.portsOf?.(process, ports) ?? ports,
    onResponse: (served) => {
      monitor.onResponse(served)
      if (shape.clientRack !== undefined && isFollowerResponse(served, monitor.image()))
        count('follower reads')
    },
    onLog: (line) => {
      const { event, fields } = line
      if (event === 'replica-diverged')
        violate({
          rule: 'P12',
          message: `a follower refused to truncate: ${JSON.stringify(fields)}`,
        })
      const name = countedEvents[event]
      if (name !== undefined) count(name)
      const deletion = plannedDeletionOf(cluster, line)
      if (deletion === undefined) return
      const violation = retention.check(deletion, scheduler.nowMs())
      if (violation !== undefined) violate(violation)
      else
        history.observe({
          type: 'deletion-due',
          partition: deletion.partition,
          before: deletion.to,
        })
    },
  })
  const faults = new FaultSchedule(cluster, shape, scheduler.random.fork('faults'))
  const context = {
    cluster,
    shape,
    monitor,
    history,
    retention,
    count,
    isStopping: () => faults.isStopping(),
  }
  const extraWorkload = scenarioWorkload?.(context, shape)
  return { ...context, faults, counts, scenarioWorkload: extraWorkload }
}

async function runPhases(run: ClusterRun): Promise<readonly Violation[]> {
  const { cluster, faults, shape, history, scenarioWorkload } = run
  await cluster.format()
  for (const node of cluster.nodes) cluster.start(node)
  const workload = await startWorkload(run, {
    msMax: startMsMax,
    extraTopics: scenarioWorkload?.topics ?? [],
  })
  if (workload === undefined)
    return [livenessViolation('start', startMsMax, 'the topics have not been created')]
  scenarioWorkload?.start()
  cluster.network.resetChance = shape.resetChance
  cluster.slowDisks(shape.diskLatencyFactor)
  await faults.run((rollback) => {
    run.monitor.rolledBack(rollback)
  })
  faults.heal()
  cluster.telemetry.note('simulation', 'healed')
  const pending = await awaitConvergence(run, workload)
  if (pending !== undefined) return [livenessViolation('healing', healMsMax, pending)]
  const partitions = workload.partitions(run.monitor.image())
  const differences = await checkFinalState(
    { cluster, partitions, compaction: shape.compaction },
    (event) => {
      history.observe(event)
    },
  )
  const workloadViolations = (await scenarioWorkload?.close()) ?? []
  await workload.close()
  return [...differences, ...history.finish(), ...workloadViolations]
}

/** Counts the compactions that shrank a log, and whether this seed had any. */
function compactions({ cluster }: ClusterRun): Readonly<Record<string, number>> {
  const count = cluster.compactionCount()
  return { compactions: count, 'compacted seeds': Math.min(1, count) }
}

function livenessViolation(since: string, ms: number, what: string): Violation {
  return { rule: 'liveness', message: `${ms} ms after ${since}: ${what}` }
}

/** Waits until all work has finished and the cluster has converged. On timeout, describes what is still pending. */
async function awaitConvergence(run: ClusterRun, workload: Workload): Promise<string | undefined> {
  const { clock, scheduler } = run.cluster
  const endAtMs = scheduler.nowMs() + healMsMax
  const finishing = workload.finish()
  run.scenarioWorkload?.finish()
  for (;;) {
    const pending = workload.isFinished()
      ? (pendingWorkOf(run, workload) ?? (await findOrphanedLog(run.cluster, run.monitor.image())))
      : 'sends have not completed'
    if (pending === undefined) break
    if (scheduler.nowMs() > endAtMs) return pending
    await sleep(clock, pollMs)
  }
  await finishing
  return undefined
}

function pendingWorkOf(run: ClusterRun, workload: Workload): string | undefined {
  const { monitor, cluster, faults } = run
  const image = monitor.image()
  if (faults.isStopping()) return 'a node is stopping'
  if (!faults.isScrubComplete()) return 'the scrubber may not have found the bit rot yet'
  for (const { topic, partition, registration } of partitionsOf(image)) {
    const { isr, replicas } = registration
    if (isr.length < replicas.length)
      return `${topic}-${partition} has ISR ${isr.join()} of ${replicas.join()}`
    if (isReassigning(registration)) return `${topic}-${partition} is still being reassigned`
  }
  for (const context of workload.partitions(image)) {
    const { topic, partition } = context
    const name = `${topic}-${partition}`
    const end = monitor.highWatermarkOf(topic, partition)
    if (Math.max(workload.consumedTo(name), run.history.deletedTo(name)) < end)
      return `${name} is consumed to ${workload.consumedTo(name)} of ${end}`
    const unsettled = unconvergedReplica(cluster, context)
    if (unsettled !== undefined) return unsettled
  }
  for (const node of cluster.nodes) {
    const metadataOffset = cluster.partsOf(node)?.metadata.current().offset
    if (metadataOffset !== image?.offset)
      return `${node.host} has metadata up to ${metadataOffset ?? 'nothing'}`
  }
  return run.scenarioWorkload?.pendingWork()
}
