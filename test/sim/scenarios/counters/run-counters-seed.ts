/**
 * Runs one seed of the `counters` scenario: every node sends requests to the counters that it coordinates, while faults
 * are injected. At the end, all responses must be linearizable (`counter-history.ts`). This tests the replicated state
 * machine loop on which every coordinator runs (`log/state-machine`).
 */
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type Random } from '../../../../src/base/random.ts'
import { clusterShape, type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { ClusterMonitor } from '../cluster/cluster-monitor.ts'
import { FaultSchedule } from '../cluster/fault-schedule.ts'
import { operatorJobs } from '../cluster/operators.ts'
import { runUntilViolation } from '../cluster/run-until-violation.ts'
import { type RunSeed } from '../run-seeds.ts'
import { SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { CounterHistory } from './counter-history.ts'
import { CounterWorkload, counterTopic } from './counter-workload.ts'

const startMsMax = 20_000
const healMsMax = 60_000
const eventCountMax = 1_000_000
/** Longer than any request can take. */
const drainMs = 3000
const pollMs = 50
const partitionCount = 2

interface CountersRun {
  readonly cluster: SimCluster
  readonly monitor: ClusterMonitor
  readonly shape: CountersShape
  readonly faults: FaultSchedule
  readonly histories: readonly CounterHistory[]
  /** The workload of each node's latest incarnation. */
  readonly workloads: Map<string, CounterWorkload>
  /** Counters of operator actions. */
  readonly counts: Map<string, number>
  isStopped: boolean
}

interface CountersShape extends ClusterShape {
  readonly topicConfig: Readonly<Record<string, string>>
}

export const runCountersSeed: RunSeed = async ({ seed, host }) => {
  const scheduler = new SimScheduler({ seed: `counters/${seed}`, host })
  const violations: Violation[] = []
  const monitor = new ClusterMonitor((violation) => violations.push(violation))
  const run = prepare(scheduler, monitor, (violation) => violations.push(violation))
  const { cluster, faults, histories } = run
  await runUntilViolation(scheduler, violations, {
    inspect: () => {
      monitor.inspect(cluster)
    },
    main: async () => runPhases(run),
    eventCountMax,
  })
  return {
    seed,
    eventCount: scheduler.eventCount(),
    traceHash: scheduler.traceHash(),
    violations,
    counts: {
      answered: histories.reduce((sum, history) => sum + history.responseCount(), 0),
      compactions: cluster.compactionCount(),
      ...Object.fromEntries(run.counts),
      ...faults.counts(),
    },
    log: cluster.telemetry.lines(),
  }
}

function prepare(
  scheduler: SimScheduler,
  monitor: ClusterMonitor,
  violate: (violation: Violation) => void,
): CountersRun {
  const shape = compactingShape(scheduler.random.fork('shape'))
  const indexes = Array.from({ length: partitionCount }, (_, index) => index)
  const histories = indexes.map((index) => new CounterHistory(`${counterTopic}-${index}`))
  const workloads = new Map<string, CounterWorkload>()
  const cluster = new SimCluster(scheduler, shape, {
    violate,
    onResponse: (served) => {
      monitor.onResponse(served)
    },
    onStarted: ({ host, incarnation }, deps, { clock }) => {
      const name = `${host}/${incarnation}`
      const random = scheduler.random.fork(name)
      const onDefect = (cause: unknown): void => {
        const text = cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)
        violate({ rule: 'DEFECT', message: `${name}: ${text}` })
      }
      const work = new CounterWorkload({ ...deps, name, clock, random, onDefect, histories })
      workloads.set(host, work)
      work.run(() => run.isStopped).catch(onDefect)
    },
  })
  const faults = new FaultSchedule(cluster, shape, scheduler.random.fork('faults'))
  const run: CountersRun = {
    cluster,
    monitor,
    shape,
    faults,
    histories,
    workloads,
    counts: new Map(),
    isStopped: false,
  }
  return run
}

/** Draws a configuration in which compaction runs often and tombstones expire quickly. */
function compactingShape(random: Random): CountersShape {
  const shape = clusterShape(random)
  return {
    ...shape,
    settings: { ...shape.settings, 'log.cleaner.backoff.ms': '100' },
    topicConfig: {
      'cleanup.policy': 'compact',
      'segment.bytes': '16384',
      'segment.ms': String(100 + random.below(900)),
      'min.cleanable.dirty.ratio': '0.01',
      'delete.retention.ms': String(random.below(1000)),
    },
  }
}

async function runPhases(run: CountersRun): Promise<readonly Violation[]> {
  const { cluster, faults, shape, histories } = run
  await cluster.format()
  for (const node of cluster.nodes) cluster.start(node)
  const client = newClient(cluster)
  if (!(await createTopicWithRetry(run, client)))
    return [livenessViolation('the topic has not been created')]
  const operators = operatorJobs(
    {
      cluster,
      shape,
      image: () => run.monitor.image(),
      movable: [{ name: counterTopic, partitionCount }],
      count: (name) => run.counts.set(name, (run.counts.get(name) ?? 0) + 1),
    },
    client,
  )
  const operating = Promise.all(operators.map(async (work) => work.run(cluster.clock)))
  operating.catch(() => undefined) // Awaited after the faults have ended.
  cluster.network.resetChance = shape.resetChance
  cluster.slowDisks(shape.diskLatencyFactor)
  await faults.run((rollback) => {
    run.monitor.rolledBack(rollback)
  })
  faults.heal()
  cluster.telemetry.note('simulation', 'healed')
  for (const work of operators) work.stop()
  await operating
  run.isStopped = true
  await sleep(cluster.clock, drainMs)
  await client.close()
  const violations: Violation[] = []
  for (const [partition, history] of histories.entries()) {
    const newest = await lastChange(run, partition)
    if (newest === undefined)
      return [livenessViolation(`no node responds for ${counterTopic}-${partition}`)]
    violations.push(...history.check(newest))
  }
  return violations
}

/** Creates the topic, retrying until `startMsMax` has passed. Returns whether it succeeded. */
async function createTopicWithRetry(run: CountersRun, client: PortableClient): Promise<boolean> {
  const { cluster } = run
  const endAtMs = cluster.scheduler.nowMs() + startMsMax
  let wasCreated = await tryCreateTopic(client, run.shape)
  while (!wasCreated && cluster.scheduler.nowMs() < endAtMs) {
    await sleep(cluster.clock, pollMs)
    wasCreated = await tryCreateTopic(client, run.shape)
  }
  return wasCreated
}

function newClient(cluster: SimCluster): PortableClient {
  const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  return new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
}

async function tryCreateTopic(client: PortableClient, shape: CountersShape): Promise<boolean> {
  const { replicationFactor, topicConfig: config } = shape
  try {
    const topic = { partitions: partitionCount, replicationFactor, config }
    await client.admin.createTopic(counterTopic, topic)
    return true
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return cause.code === 'TOPIC_ALREADY_EXISTS'
  }
}

/** Makes a final change to a counter of the partition. Returns its ID, or undefined if no node responds in time. */
async function lastChange(
  { cluster, workloads }: CountersRun,
  partition: number,
): Promise<string | undefined> {
  const endAtMs = cluster.scheduler.nowMs() + healMsMax
  while (cluster.scheduler.nowMs() < endAtMs) {
    for (const work of workloads.values()) {
      const shard = work.shardFor(partition)
      const id = shard && (await work.request(shard, { type: 'add', name: 'end' }))
      if (id !== undefined) return id
    }
    await sleep(cluster.clock, pollMs)
  }
  return undefined
}

function livenessViolation(message: string): Violation {
  return { rule: 'liveness', message }
}
