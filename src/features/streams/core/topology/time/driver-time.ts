/**
 * Watermarks for `TopologyTestDriver`, whose one task runs all subtopologies. It behaves like an application whose inputs
 * all become idle after each record.
 */
import { planStages } from '../async/stage-queues.ts'
import { type GraphNode } from '../graph.ts'
import { type Topology } from '../topology.ts'
import { type TopicTime } from './topic-time.ts'
import { TaskClock, nothingPassableMs } from './task-clock.ts'
import { type TimePlan } from './time-plan.ts'
import { type WriterLimit } from './writer-limit.ts'

interface Input {
  readonly isRepartition: boolean
  /** The stamp of the next record that the topology writes to the topic. */
  readonly writtenMs: () => number
  /** The `ClockInput.passableMs` while no record is queued. */
  readonly passableMs: () => number
  readonly limit: WriterLimit | undefined
  readonly domain: readonly string[]
  readonly primaryTime: TopicTime | undefined
  readonly secondaryTimes: readonly TopicTime[]
  readMs: number
}

export class DriverTime {
  readonly clock: TaskClock
  /** Intermediate topics come last, because they follow other topics only when their writers have nothing left. */
  readonly #inputs: ReadonlyMap<string, Input>

  constructor(topology: Topology, plan: TimePlan, nodes: readonly GraphNode[]) {
    const topics = topology.subtopologies.flatMap(({ sourceTopics }) => sourceTopics)
    const { stageOf } = planStages(nodes)
    this.clock = new TaskClock(plan, { nodes, topics }, (error) => {
      throw error
    })
    const times = topics.flatMap((topic) => [
      { topic, name: topic },
      ...plan.secondaryTimesOf(topic),
    ])
    const inputs = times.map(({ topic, name }): [string, Input] => {
      const writers = nodes
        .filter(({ role }) => role.type === 'sink' && role.topic === topic)
        .map((sink) => ({ sink, clock: this.clock.ofStage(stageOf(sink)) }))
      const stamps = writers.map(({ sink, clock }) => clock.stampsOf(sink))
      const isRepartition = topology.internalTopics.some((each) => each.name === topic)
      const limit = plan.newWriterLimit(topic, -1)
      const awaited = isRepartition || limit !== undefined ? writers : []
      const input = {
        isRepartition,
        writtenMs: () => Math.min(...stamps.map((stamp) => stamp())),
        passableMs: () => Math.min(...awaited.map(({ sink, clock }) => clock.passableMsAt(sink))),
        limit,
        domain: plan.domainOf(name),
        primaryTime: plan.primaryTimeOf(name),
        secondaryTimes: plan.secondaryTimesOf(name),
        readMs: -1,
      }
      return [name, input]
    })
    const rankOf = ([, { limit }]: [string, Input]): number => Number(limit !== undefined)
    this.#inputs = new Map(inputs.sort((one, other) => rankOf(one) - rankOf(other)))
  }

  /** Returns the stamp of a record at the moment when it is written to a topic. */
  stamp(topic: string, eventTimeOf: (primary: TopicTime | undefined) => number): number {
    const input = this.#inputs.get(topic)
    if (input === undefined) return -1
    if (input.isRepartition) return input.writtenMs()
    input.readMs = Math.max(input.readMs, eventTimeOf(input.primaryTime))
    return input.limit?.apply(input.readMs) ?? input.readMs
  }

  /** Fires the timers that are due before a record with this stamp. */
  advance(topic: string, stampMs: number, eventTimeOf: (time: TopicTime) => number): void {
    for (const name of this.#inputs.keys()) this.clock.input(name).passableMs = nothingPassableMs
    for (const time of this.#inputs.get(topic)?.secondaryTimes ?? [])
      this.clock.input(time.name).targetMs = this.stamp(time.name, () => eventTimeOf(time))
    this.#advanceTo(topic, stampMs)
  }

  #advanceTo(topic: string, stampMs: number): void {
    const input = this.clock.input(topic)
    input.targetMs = Math.max(input.targetMs, stampMs)
    this.clock.advance()
    this.clock.stampMs = stampMs
  }

  /** Advances one input while no record is queued. Returns false if none can advance. `wallMs` is -1 unless it is followed. */
  follow(wallMs: number): boolean {
    for (const [topic, input] of this.#inputs) {
      const ms = input.isRepartition ? input.writtenMs() : this.#followDomain(input, wallMs)
      if (ms <= this.clock.input(topic).ms) continue
      this.#advanceTo(topic, ms)
      return true
    }
    return this.clock.bufferPlans.length > 0 && this.#releaseBuffers()
  }

  #releaseBuffers(): boolean {
    for (const [topic, { passableMs }] of this.#inputs) {
      const input = this.clock.input(topic)
      if (passableMs() <= input.passableMs) continue
      input.passableMs = passableMs()
      this.clock.advance()
      return true
    }
    return false
  }

  #followDomain(input: Input, wallMs: number): number {
    const { limit, domain, writtenMs } = input
    input.readMs = Math.max(wallMs, ...domain.map((topic) => this.#inputs.get(topic)?.readMs ?? -1))
    limit?.raise(
      { watermarkMs: writtenMs(), throughMs: Infinity, highestMs: writtenMs() },
      input.readMs,
    )
    return limit?.apply(input.readMs) ?? input.readMs
  }
}
