/**
 * The workload of the `queues` scenario: a share group that processes the base workload's first topic. Each slot in the
 * group is filled by a succession of members. When the faults have ended, the last members stay until the cluster
 * reports that every record is finished.
 */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { QueueChecker, type QueueEvent } from '../checker/queue-checker.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { disruptClient } from '../cluster/disrupt-client.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { QueueMember, type QueueMemberContext } from './queue-member.ts'

/** The configuration of a seed's share group. */
export interface QueuePlan extends Pick<
  QueueMemberContext,
  'isPlain' | 'lockMs' | 'faultChance' | 'delaysReturns' | 'handlerMsMax'
> {
  readonly memberCount: number
  /** Maximum time until a member's next fault, in ms. */
  readonly lifetimeMsMax: number
}

/** The topic of the group, and the hooks of a scenario that checks more. */
interface QueueTarget {
  readonly topic: string
  readonly partitionCount: number
  readonly observe?: (event: QueueEvent) => void
  readonly mayBeDiscarded?: (recordName: string) => boolean
}

export const queueGroup = 'workers'
const [group, deadLetter] = [queueGroup, 'dead']
const faults = ['leave', 'kill', 'stall', 'cut'] as const
/** Slow handlers continue this long after the faults. A few workers need the remaining time for a large backlog. */
const slowHandlersMs = 30_000

export class QueueWorkload implements ScenarioWorkload {
  readonly topics = [{ name: deadLetter, partitionCount: 1 }]
  readonly #context: WorkloadContext
  readonly #plan: QueuePlan
  readonly #target: QueueTarget
  readonly #memberContext: QueueMemberContext
  readonly #checker = new QueueChecker()
  readonly #counts: Record<string, number> = {}
  readonly #finalMembers: QueueMember[] = []
  readonly #running: Promise<void>[] = []
  /** By partition: the offset below which all records are finished, as last reported by the cluster. */
  #doneTo: ReadonlyMap<number, number> = new Map()
  #phase: 'working' | 'finishing' | 'closed' = 'working'
  #slowHandlersEndAtMs = Infinity
  #failure: { readonly cause: unknown } | undefined

  constructor(
    context: WorkloadContext,
    plan: QueuePlan,
    target: QueueTarget = {
      topic: 'topic-0',
      partitionCount: context.shape.partitionCounts[0] ?? 0,
    },
  ) {
    const { topic } = target
    this.#target = target
    this.#context = context
    this.#plan = plan
    this.#memberContext = {
      ...plan,
      cluster: context.cluster,
      group,
      topic,
      deadLetter,
      allowsSlowHandlers: () => context.cluster.clock.nowMs() < this.#slowHandlersEndAtMs,
      nameOf: (_topicId, partition) => `${topic}-${partition}`,
      record: (event) => {
        if (event.type === 'delivered')
          this.#count(event.deliveryCount === 1 ? 'first deliveries' : 'redeliveries')
        if (event.type === 'taken') this.#count(`${event.acknowledgeType}s`)
        this.#checker.observe(event)
        target.observe?.(event)
      },
    }
  }

  start(): void {
    const random = this.#context.cluster.scheduler.random.fork('queue')
    for (let slot = 0; slot < this.#plan.memberCount; slot++)
      this.#spawn(this.#runSlot(slot, random.fork(`place-${slot}`)))
  }

  finish(): void {
    this.#phase = 'finishing'
    this.#slowHandlersEndAtMs = this.#context.cluster.clock.nowMs() + slowHandlersMs
    this.#spawn(this.#pollProgress())
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    if (this.#finalMembers.length < this.#plan.memberCount)
      return `members of ${group} are still being replaced`
    if (this.#checker.firstViolation() !== undefined) return undefined
    for (const [partition, end] of this.#ends().entries()) {
      const doneTo = this.#doneTo.get(partition) ?? 0
      if (doneTo < end)
        return `${group} is at ${doneTo} of ${end} in ${this.#target.topic}-${partition}`
    }
    return undefined
  }

  async close(): Promise<readonly Violation[]> {
    this.#phase = 'closed'
    await Promise.all(this.#running)
    await Promise.all(this.#finalMembers.map(async (member) => member.leave()))
    const { topic, mayBeDiscarded } = this.#target
    const recordNames = this.#ends().flatMap((end, partition) =>
      Array.from({ length: end }, (_, at) => `${topic}-${partition}@${at}`),
    )
    return this.#checker.finish(
      recordNames.filter((name) => mayBeDiscarded?.(name) !== true),
      await this.#deadLettered(),
    )
  }

  counts(): Readonly<Record<string, number>> {
    return this.#counts
  }

  /** Runs a succession of members in one slot. */
  async #runSlot(slot: number, random: Random): Promise<void> {
    const { clock } = this.#context.cluster
    for (let incarnation = 0; ; incarnation++) {
      await sleep(clock, random.next() * 500)
      const name = `${group}/${slot}.${incarnation}`
      const member = new QueueMember(this.#memberContext, {
        name,
        random: random.fork(`life-${incarnation}`),
      })
      member.run().catch((cause: unknown) => {
        this.#failure ??= { cause }
      })
      while (await this.#runUntilFault(member, random));
      if (member.machine.process() === undefined) continue
      this.#finalMembers.push(member)
      return
    }
  }

  /**
   * Lets the member run for a while, then injects a fault. Returns false if the member is gone or the faults have
   * ended.
   */
  async #runUntilFault(member: QueueMember, random: Random): Promise<boolean> {
    const { cluster } = this.#context
    await sleep(cluster.clock, random.next() * this.#plan.lifetimeMsMax)
    if (this.#phase !== 'working') return false
    const fault = faults[random.below(faults.length)] ?? 'leave'
    this.#count(`worker ${fault}`)
    if (fault === 'leave') await member.leave()
    else if (fault === 'kill') member.machine.kill()
    else
      await disruptClient(cluster, member.machine, {
        fault,
        ms: random.next() * 2 * this.#plan.lockMs,
      })
    return member.machine.process() !== undefined
  }

  /** Polls the group's progress, because a member may be killed before it sees that its acknowledgements succeeded. */
  async #pollProgress(): Promise<void> {
    const client = this.#newClient()
    while (this.#phase === 'finishing') {
      await sleep(this.#context.cluster.clock, 300)
      try {
        const { partitions } = await client.admin.groups.describe(group, { timeoutMs: 3000 })
        this.#doneTo = new Map(partitions.map((one) => [one.partition, one.committed ?? 0]))
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
      }
    }
    await client.close()
  }

  /** Returns the names of the records that were dead-lettered. */
  async #deadLettered(): Promise<ReadonlySet<string>> {
    const client = this.#newClient()
    const recordNames = new Set<string>()
    const all = { from: 'earliest', until: 'end' } as const
    for await (const { headers } of client.consumer().subscribe(deadLetter, all)) {
      const [partition, at] = ['partition', 'offset'].map((field) => {
        const header = headers.find(({ name }) => name === `dead-letter-${field}`)
        return textOf(header?.value ?? new Uint8Array())
      })
      recordNames.add(`${this.#target.topic}-${partition ?? ''}@${at ?? ''}`)
    }
    await client.close()
    this.#counts['dead letters'] = recordNames.size
    return recordNames
  }

  #newClient(): PortableClient {
    const { cluster } = this.#context
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    return new PortableClient(cluster.clientPorts(), { bootstrap })
  }

  /** Returns the high watermarks of the topic's original partitions. */
  #ends(): readonly number[] {
    const { monitor } = this.#context
    const { topic, partitionCount: length } = this.#target
    return Array.from({ length }, (_, partition) => monitor.highWatermarkOf(topic, partition))
  }

  #spawn(work: Promise<void>): void {
    const guarded = work.catch((cause: unknown) => {
      this.#failure ??= { cause }
    })
    this.#running.push(guarded)
  }

  #count(name: string): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1
  }
}
