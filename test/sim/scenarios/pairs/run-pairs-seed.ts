/**
 * Runs one seed of the `pairs` scenario. Under load, a first fault is injected and left in place until the cluster has
 * adapted to it. A second fault follows. While both last, and again after they are healed, the cluster must serve
 * whatever `Injections` says it can. In the end, every replica must be repaired and in sync.
 */
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { recoveryMsMax } from '../checker/progress-checker.ts'
import { ClusterMonitor } from '../cluster/cluster-monitor.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { runUntilViolation } from '../cluster/run-until-violation.ts'
import { orUndefined } from '../recovery/operator.ts'
import { type RunSeed } from '../run-seeds.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { Injections, type PlacedPartition } from './injections.ts'
import { PairChecker } from './pair-checker.ts'
import { hostedReplicas, PairClients, type PairContext } from './pair-clients.ts'
import { isReady, PairFaults } from './pair-faults.ts'
import { consume, scrub } from './pair-readers.ts'
import { type FaultPair, type PairShape, pairShape } from './pair-shape.ts'

const eventCountMax = 1_000_000
const pollMs = 250

export const runPairsSeed = pairsScenario({})

/** `fixed` replaces the faults that the seed draws. */
export function pairsScenario(fixed: Partial<FaultPair>): RunSeed {
  return async ({ seed, host }) => {
    const scheduler = new SimScheduler({ seed: `pairs/${seed}`, host })
    const shape = pairShape(scheduler.random.fork('shape'), fixed)
    const violations: Violation[] = []
    const counts: Record<string, number> = {}
    const context = prepare(scheduler, shape, violations, counts)
    const { cluster, monitor } = context
    await runUntilViolation(scheduler, violations, {
      inspect: () => {
        if (shape.checksNodes) monitor.inspect(cluster)
        else monitor.refreshImage(cluster)
      },
      main: async () => new PairRun(context, violations).runPhases(),
      eventCountMax,
    })
    return {
      seed,
      eventCount: scheduler.eventCount(),
      traceHash: scheduler.traceHash(),
      violations: violations.map(({ rule, message }) => ({
        rule,
        message: `${shape.first}, then ${shape.second}: ${message}`,
      })),
      counts: { ...counts, compactions: cluster.compactionCount() },
      log: cluster.telemetry.lines(),
    }
  }
}

function prepare(
  scheduler: SimScheduler,
  shape: PairShape,
  violations: Violation[],
  counts: Record<string, number>,
): PairContext {
  const violate = (violation: Violation): void => {
    violations.push(violation)
  }
  const count = (name: string): void => {
    counts[name] = (counts[name] ?? 0) + 1
  }
  const monitor = new ClusterMonitor(violate)
  const cluster = new SimCluster(scheduler, shape, {
    violate,
    onResponse: (served) => {
      if (shape.checksNodes) monitor.onResponse(served)
    },
    onLog: ({ event }) => {
      if (event === 'broker-demoted') count('demotions')
    },
  })
  const voters = shape.nodes.filter(({ roles }) => roles.includes('controller'))
  const injections = new Injections(voters.map(({ id }) => id))
  const checker = new PairChecker(injections)
  return { cluster, shape, monitor, injections, checker, count }
}

class PairRun {
  readonly #context: PairContext
  readonly #violations: Violation[]
  readonly #clients: PairClients
  /** When the latest fault took effect, or all were healed. Infinity while that is in progress. */
  #changedAtMs = Infinity

  constructor(context: PairContext, violations: Violation[]) {
    this.#context = context
    this.#violations = violations
    this.#clients = new PairClients(context)
  }

  async runPhases(): Promise<readonly Violation[]> {
    const { cluster, shape, injections, count } = this.#context
    const faults = new PairFaults(this.#context, this.#clients)
    await cluster.format()
    for (const node of cluster.nodes) cluster.start(node)
    await this.#eventually(() => this.#findUnready())
    await this.#clients.createTopics()
    await this.#eventually(() => this.#findOutOfSync())
    await this.#clients.start()

    await this.#change(async () => faults.inject(shape.first))
    await this.#awaitWrites(0)
    await faults.awaitDemotions()

    await this.#change(async () => faults.inject(shape.second))
    const available = this.#clients
      .recordPartitions()
      .filter((one) => injections.mustAcceptWrites(one))
    for (const _ of available) count('partitions that outlast a pair')
    await this.#awaitWrites(shape.overlapMs, shape.readsEarly ? available : [])

    await this.#change(async () => {
      faults.heal()
      await this.#eventually(() => this.#findUnready())
    })
    await this.#awaitWrites(0, this.#clients.recordPartitions())
    await this.#clients.stop()
    await this.#eventually(async () => {
      await this.#reinstateAll()
      return [...(await this.#findUnrepaired()), ...this.#findOutOfSync()]
    })
    await this.#clients.client.close()
    return []
  }

  async #change(step: () => Promise<void>): Promise<void> {
    this.#changedAtMs = Infinity
    await step()
    this.#changedAtMs = this.#context.cluster.clock.nowMs()
  }

  /**
   * Consumes `partitions`, and lets `leastMs` pass. Then waits for a new write to each partition that must accept one.
   * Reads come first, because they reveal corruption.
   */
  async #awaitWrites(leastMs: number, partitions: readonly PlacedPartition[] = []): Promise<void> {
    const { cluster, checker, injections } = this.#context
    const { clock } = cluster
    const writers = this.#clients.writers()
    let fromMs = Infinity
    const read = async (): Promise<void> => {
      const reads = partitions.map(async (one) => this.#eventually(async () => this.#consume(one)))
      await Promise.all([sleep(clock, leastMs), ...reads])
      fromMs = clock.nowMs()
    }
    const watch = async (): Promise<void> => {
      const required = writers.filter(({ target }) => injections.mustAcceptWrites(target))
      while (required.some(({ succeededFromMs }) => succeededFromMs < fromMs)) {
        await sleep(clock, pollMs)
        for (const { target, waitingSinceMs = Infinity } of writers) {
          const waitedMs = clock.nowMs() - Math.max(waitingSinceMs, this.#changedAtMs)
          this.#violations.push(...checker.checkWrite(target, waitedMs))
        }
      }
    }
    await Promise.all([read(), watch()])
  }

  /** A wrong or skipped record ends the run at once. A missing one is returned, because a repair may be in progress. */
  async #consume(target: PlacedPartition): Promise<readonly Violation[]> {
    const { cluster, checker } = this.#context
    const end = this.#endOf(target)
    const limits = { expected: checker.expectedOffsets(target), clock: cluster.clock }
    const runs = await consume(this.#clients.client, target, limits)
    for (const { from, records } of runs)
      this.#violations.push(
        ...checker.checkValues(target, records),
        ...checker.checkGaps(target, from, records),
      )
    return checker.checkContent(
      target,
      end,
      runs.flatMap(({ records }) => records),
    )
  }

  async #findUnrepaired(): Promise<readonly Violation[]> {
    const { cluster, checker } = this.#context
    const found: Violation[] = []
    for (const target of this.#clients.recordPartitions())
      for (const { node, hosted } of hostedReplicas(cluster, target)) {
        const records = await scrub(hosted.log)
        const onNode = ({ rule, message }: Violation): Violation => ({
          rule,
          message: `on broker ${node}, ${message}`,
        })
        this.#violations.push(...checker.checkValues(target, records).map(onNode))
        found.push(...checker.checkContent(target, this.#endOf(target), records).map(onNode))
      }
    return found
  }

  #endOf(target: PlacedPartition): number {
    return (this.#context.checker.acknowledged(target).at(-1)?.offset ?? -1) + 1
  }

  #findUnready(): readonly Violation[] {
    return this.#context.cluster.nodes
      .filter((node) => !isReady(node))
      .map(({ host }) => ({ rule: 'liveness', message: `${host} is not ready` }))
  }

  #findOutOfSync(): readonly Violation[] {
    const { cluster, monitor } = this.#context
    return partitionsOf(monitor.image()).flatMap(({ topic, partition, registration }) => {
      const { isr, replicas } = registration
      const hostedCount = hostedReplicas(cluster, { topic, partition }).length
      if (Math.min(isr.length, hostedCount) === replicas.length) return []
      const message = `${topic}-${partition} has ISR ${isr.join()} of ${replicas.join()}, and ${hostedCount} logs`
      return [{ rule: 'liveness', message }]
    })
  }

  async #reinstateAll(): Promise<void> {
    for (const { id, demotion } of this.#context.monitor.image()?.brokers.values() ?? [])
      if (demotion !== undefined)
        await orUndefined(async () => this.#clients.admin().reinstateBroker(id))
  }

  /** Repeats a check until it finds nothing. What it still finds after `recoveryMsMax` ends the run. */
  async #eventually(
    check: () => readonly Violation[] | Promise<readonly Violation[]>,
  ): Promise<void> {
    const { clock } = this.#context.cluster
    const endAtMs = clock.nowMs() + recoveryMsMax
    for (let found = await check(); found.length > 0; found = await check()) {
      if (clock.nowMs() > endAtMs) this.#violations.push(...found)
      await sleep(clock, 2 * pollMs)
    }
  }
}
