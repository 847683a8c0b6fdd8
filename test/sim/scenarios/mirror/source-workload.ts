/**
 * Drives one topic of the simulated Kafka source while it is mirrored: writes, transactions, commits, elections, and
 * the faults that the seed allows.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type SimTopic } from './kafka-handlers.ts'
import { type SimKafka } from './sim-kafka.ts'
import { type SourceLog } from './source-log.ts'

/** Source faults after which mirroring may, or must, stop. */
export const sourceFaults = ['lose-tail', 'drop-early', 'recreate'] as const

export interface SourcePlan {
  readonly isOld: boolean
  readonly faults: readonly (typeof sourceFaults)[number][]
  readonly pauseMsMax: number
}

export interface SourceContext {
  readonly kafka: SimKafka
  readonly random: Random
  readonly wallMs: () => number
  /** Returns the high watermark of a mirror partition. */
  readonly mirroredTo: (topic: string, partition: number) => number
  readonly count: (name: string) => void
}

/** Chosen to collide with the first producer IDs that the target cluster allocates. */
const idempotentIds = [0, 1, 1000, 2000]
const transactionalId = 2

export class SourceWorkload {
  readonly name: string
  /** Logs whose mirroring may have stopped, and logs whose mirroring must have stopped. */
  readonly mayStop = new Set<SourceLog>()
  readonly mustStop = new Set<SourceLog>()
  /** The topic that the mirror first saw, if the topic has been recreated since. */
  replaced: SimTopic | undefined
  topic: SimTopic
  readonly #context: SourceContext
  readonly #plan: SourcePlan
  readonly #open = new Set<SourceLog>()
  #producerEpoch = 0
  #valueCount = 0

  constructor(context: SourceContext, plan: SourcePlan, name: string) {
    this.#context = context
    this.#plan = plan
    this.name = name
    this.topic = context.kafka.create(name, 1 + context.random.below(2))
    for (let count = context.random.below(40); count > 0; count--) this.#write(this.#pick().log)
    for (const log of this.topic.logs)
      if (context.random.chance(0.3)) log.deleteBefore(context.random.below(80))
  }

  /** Performs one random action. */
  step(): void {
    const { kafka, random, mirroredTo } = this.#context
    const { log, partition } = this.#pick()
    const draw = random.below(100)
    if (draw < 70) this.#write(log)
    else if (draw < 78) this.endTransaction(random.chance(0.7))
    else if (draw < 86)
      kafka.commit(`group-${random.below(2)}`, `${this.name}-${partition}`, log.endOffset)
    else if (draw < 91) log.elect(1 + random.below(2))
    else if (draw < 94)
      log.deleteBefore(random.below(1 + Math.min(log.servedTo, mirroredTo(this.name, partition))))
    else if (draw < 95 && this.topic.logs.length < 3) kafka.addPartition(this.topic)
    else if (draw >= 97) this.#injectFault(log)
  }

  /** Changes the topic's configuration and committed offsets, but not its records. It may run during a promotion. */
  changeConfigAndOffsets(): void {
    const { kafka, random, count } = this.#context
    count('late changes')
    this.topic.configs = random.chance(0.7)
      ? { 'segment.ms': String(3_600_000 + random.below(1000)) }
      : {}
    for (const offsets of kafka.groups.values())
      for (const [partition, log] of this.topic.logs.entries()) {
        const context = `${this.name}-${partition}`
        if (random.chance(0.3)) offsets.delete(context)
        else offsets.set(context, random.below(log.endOffset + 1))
      }
  }

  /** Ends the transaction in all of its partitions. */
  endTransaction(isCommit: boolean): void {
    const producer = { id: transactionalId, epoch: ++this.#producerEpoch }
    for (const log of this.#open) log.writeMarker(producer, isCommit, this.#context.wallMs())
    this.#open.clear()
  }

  /** Writes an abort marker to every partition, including those that lost a marker in an unclean election. */
  abortAll(): void {
    for (const log of this.topic.logs) this.#open.add(log)
    this.endTransaction(false)
  }

  #pick(): { readonly log: SourceLog; readonly partition: number } {
    const partition = this.#context.random.below(this.topic.logs.length)
    const log = this.topic.logs[partition]
    return log === undefined ? this.#pick() : { log, partition }
  }

  #write(log: SourceLog): void {
    const { random, wallMs } = this.#context
    const values = Array.from({ length: 1 + random.below(4) }, () => `v${this.#valueCount++}`)
    const write = { values, timestampMs: wallMs() }
    const draw = random.below(4)
    if (draw === 0) {
      this.#open.add(log)
      log.write({
        ...write,
        producer: { id: transactionalId, epoch: this.#producerEpoch },
        isTransactional: true,
      })
    } else if (draw === 1)
      log.write({ ...write, producer: { id: idempotentIds[random.below(4)] ?? 0, epoch: 0 } })
    else {
      // Compaction leaves a gap, and never removes the last batch.
      if (draw === 2) log.write(write).isCompacted = true
      log.write(write)
    }
  }

  #injectFault(log: SourceLog): void {
    const { kafka, random, count } = this.#context
    const fault = this.#plan.faults[random.below(Math.max(1, this.#plan.faults.length))]
    if (fault === undefined) return
    count(fault)
    this.mayStop.add(log)
    if (fault === 'lose-tail') log.elect(1 + random.below(2), 1 + random.below(6))
    else if (fault === 'drop-early') {
      this.#write(log)
      if (log.servedTo > 0) this.mustStop.add(log)
      log.deleteBefore(log.endOffset)
    } else if (this.replaced === undefined) {
      this.replaced = this.topic
      this.topic = kafka.create(this.name, this.topic.logs.length)
      this.#open.clear()
      for (const offsets of kafka.groups.values())
        for (const partition of this.topic.logs.keys()) offsets.delete(`${this.name}-${partition}`)
    }
  }
}
