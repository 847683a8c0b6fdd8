/**
 * Degrades one node while clients with default options write to every partition and commit to every coordinator, one
 * operation at a time. No other broker may be demoted (L3).
 */
import { present } from '../../../../src/base/assert.ts'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { PortableClient } from '../../../portable-client.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { checkProgress, recoveryMsMax, type TimedOperation } from '../checker/progress-checker.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type WorkloadTopic } from '../cluster/workload.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type Degradation, degradations } from './degradations.ts'

export interface DegradationPlan {
  readonly degradation: Degradation
  readonly isController: boolean
}

const topic = 'progress'
const warmUpMs = 3000
const healthyMs = 5000
const faultMs = recoveryMsMax + 12_000
export const progressRunMs = warmUpMs + healthyMs + faultMs
const pauseMs = 300
const value = new Uint8Array(16 * 1024)

export class ProgressWorkload implements ScenarioWorkload {
  readonly topics: readonly WorkloadTopic[]
  readonly #context: WorkloadContext
  readonly #plan: DegradationPlan
  readonly #brokerCount: number
  readonly #operations: TimedOperation[] = []
  #result: Promise<readonly Violation[]> | undefined
  #isRunning = true
  #isDone = false

  constructor(context: WorkloadContext, plan: DegradationPlan) {
    this.#context = context
    this.#plan = plan
    this.#brokerCount = context.cluster.bootstrap().length
    this.topics = [{ name: topic, partitionCount: this.#brokerCount }]
  }

  start(): void {
    this.#result = this.#run()
  }

  finish(): void {
    this.#isRunning = false
  }

  pendingWork(): string | undefined {
    return this.#isDone ? undefined : 'writes or commits have not completed'
  }

  async close(): Promise<readonly Violation[]> {
    return present(this.#result, 'a started workload')
  }

  counts(): Readonly<Record<string, number>> {
    return { [this.#plan.degradation]: 1, 'timed operations': this.#operations.length }
  }

  async #run(): Promise<readonly Violation[]> {
    const { cluster, monitor } = this.#context
    const { degradation, isController } = this.#plan
    const random = cluster.scheduler.random.fork('degradation')
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const client = new PortableClient(cluster.clientPorts(), { bootstrap })
    const lanes = Array.from({ length: this.#brokerCount }, async (_, index) =>
      this.#runLanes(client, index),
    )
    await sleep(cluster.clock, warmUpMs)
    this.#operations.length = 0
    await sleep(cluster.clock, healthyMs)
    const replicas = partitionsOf(monitor.image())
      .filter((partition) => partition.topic === topic)
      .flatMap(({ registration }): readonly number[] => registration.replicas)
    // A broker that registered late has no replica of the topic, so a narrow link would leave it below the thresholds.
    const isIdle = ({ id, roles }: ClusterNode['planned']): boolean =>
      roles.includes('broker') && !replicas.includes(id)
    const candidates = cluster.nodes.filter(
      ({ node, planned }) =>
        node?.status().isActiveController === isController && (isController || !isIdle(planned)),
    )
    const node = present(candidates[random.below(candidates.length)], 'a node to degrade')
    const fromMs = cluster.clock.nowMs()
    cluster.telemetry.note(node.host, `fault: ${degradation}`)
    await degradations[degradation]({ cluster, node, random, durationMs: faultMs })
    await Promise.all(lanes)
    await client.close()
    this.#isDone = true
    const name = `${degradation} on ${node.host}${isController ? ', the active controller' : ''}`
    const wronged = [...(monitor.image()?.brokers.values() ?? [])].filter(
      ({ id, demotionHistory }) => id !== node.planned.id && demotionHistory !== undefined,
    )
    return [
      ...checkProgress(this.#operations, { name, fromMs, toMs: fromMs + faultMs }),
      ...wronged.map(({ id }) => ({ rule: 'L3', message: `${name}: broker ${id} was demoted` })),
    ]
  }

  /** Consecutive group IDs belong to consecutive partitions of the offsets topic. */
  async #runLanes(client: PortableClient, partition: number): Promise<void> {
    const producer = client.producer()
    const write = async (): Promise<unknown> => producer.send(topic, { partition, value })
    await write()
    const groupId = `g${partition}`
    const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: groupId })
    const topicId = present(this.#context.monitor.image()?.topicIds.get(topic), 'the topic')
    let committed = 0
    const commit = async (): Promise<void> => {
      const partitions = [
        {
          topicId,
          partition: partitionIndex(partition),
          offset: offset(committed++),
          metadata: '',
        },
      ]
      const outcome = await coordinator.request(
        'commit-offsets',
        { groupId, partitions },
        { atMs: Infinity },
      )
      const error = outcome.ok ? outcome.value.partitions[0]?.error : outcome
      if (error !== undefined) throw new SluiceError(error.code, error.message)
    }
    await Promise.all([
      this.#repeat('write', `${topic}-${partition}`, write),
      this.#repeat('commit', groupId, commit),
    ])
  }

  /** A failed operation is retried, and counts until it succeeds. */
  async #repeat(
    kind: TimedOperation['kind'],
    target: string,
    operation: () => Promise<unknown>,
  ): Promise<void> {
    const { clock } = this.#context.cluster
    let startedAtMs: number | undefined
    while (this.#isRunning || startedAtMs !== undefined) {
      startedAtMs ??= clock.nowMs()
      try {
        await operation()
        this.#operations.push({ kind, target, startedAtMs, latencyMs: clock.nowMs() - startedAtMs })
        startedAtMs = undefined
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
      }
      await sleep(clock, pauseMs)
    }
  }
}
