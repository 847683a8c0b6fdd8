/**
 * The workload of the `groups` scenario: consumer groups that read the base workload's topics. Each slot in a group is
 * filled by a succession of members, which join, are sometimes paused or partitioned, and then leave or are killed.
 * When the faults have ended, the last members stay and read every partition to its end.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { GroupChecker, type GroupTimeouts } from '../checker/group-checker.ts'
import { type PartitionName, type Violation } from '../../../../src/testkit/sim/history.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { disruptClient } from '../cluster/disrupt-client.ts'
import { topicsOf, type WorkloadContext } from '../cluster/start-workload.ts'
import { GroupMember, type MemberContext } from './group-member.ts'
import { commitDelayMsMax } from './flaky-transport.ts'

/** The configuration of a seed's groups. */
export interface GroupPlan {
  readonly groupCount: number
  /** Number of slots in each group. */
  readonly memberCount: number
  readonly timeouts: GroupTimeouts
  /** Whether some members are static, so that the next member in the slot takes over their assignment. */
  readonly hasStaticMembers: boolean
  /** Maximum time until a member's next fault, in ms. */
  readonly lifetimeMsMax: number
  /** Fraction of the critical requests that the members' transports fail. */
  readonly transportFaultChance: number
}

type MemberFault = 'leave' | 'kill' | 'stall' | 'cut'

export class GroupWorkload implements ScenarioWorkload {
  readonly topics = []
  readonly #context: WorkloadContext
  readonly #groups: readonly GroupDriver[]
  readonly #running: Promise<unknown>[] = []

  constructor(slot: WorkloadContext, plan: GroupPlan) {
    this.#context = slot
    this.#groups = Array.from({ length: plan.groupCount }, (_, index) => {
      const name = `group-${index}`
      return new GroupDriver(slot, plan, {
        name,
        random: slot.cluster.scheduler.random.fork(name),
      })
    })
  }

  start(): void {
    for (const group of this.#groups) this.#running.push(group.run())
  }

  finish(): void {
    for (const group of this.#groups) group.finish()
  }

  pendingWork(): string | undefined {
    for (const group of this.#groups) {
      const pending = group.pendingWork((name) => this.#endOf(name))
      if (pending !== undefined) return pending
    }
    return undefined
  }

  async close(): Promise<readonly Violation[]> {
    await Promise.all(this.#running)
    const violations = await Promise.all(this.#groups.map(async (group) => group.close()))
    return violations.flat()
  }

  counts(): Readonly<Record<string, number>> {
    const counts: Record<string, number> = {}
    for (const group of this.#groups)
      for (const [name, count] of group.counts) counts[name] = (counts[name] ?? 0) + count
    return counts
  }

  #endOf(partition: PartitionName): number {
    const at = partition.lastIndexOf('-')
    return this.#context.monitor.highWatermarkOf(
      partition.slice(0, at),
      Number(partition.slice(at + 1)),
    )
  }
}

/** Drives the members of one group, and checks their history. */
class GroupDriver {
  readonly counts = new Map<string, number>()
  readonly #checker: GroupChecker
  readonly #partitions: readonly PartitionName[]
  readonly #context: MemberContext
  readonly #plan: GroupPlan
  readonly #random: Random
  readonly #clock: Clock
  readonly #onFailure: (cause: unknown) => void
  readonly #finalMembers: GroupMember[] = []
  /** The host name of each member. */
  readonly #hosts = new Map<string, string>()
  #failure: { readonly cause: unknown } | undefined
  #isFinishing = false

  constructor(
    { cluster, monitor, history, shape }: WorkloadContext,
    plan: GroupPlan,
    { name, random }: { readonly name: string; readonly random: Random },
  ) {
    this.#plan = plan
    this.#random = random
    this.#clock = cluster.clock
    this.#checker = new GroupChecker(plan.timeouts)
    this.#onFailure = (cause) => {
      this.#failure ??= { cause }
    }
    const topics = topicsOf(shape)
    this.#partitions = topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, index) => `${topic.name}-${index}`),
    )
    const record: MemberContext['record'] = (event) => {
      if (event.type === 'committed') this.#count('commits')
      if (event.type === 'began') this.#count('assignments')
      this.#checker.observe(event)
    }
    this.#context = {
      cluster,
      group: name,
      topics: topics.map((topic) => topic.name),
      record,
      recorder: {
        clock: cluster.clock,
        record,
        partitions: this.#partitions,
        nameOf: (topicId, partition) => {
          const topic = [...(monitor.image()?.topics.values() ?? [])].find(
            ({ id }) => id === topicId,
          )
          return `${topic?.name ?? topicId}-${partition}`
        },
      },
      observe: (event) => {
        history.observe(event)
      },
      highWatermarkOf: (topic, partition) => monitor.highWatermarkOf(topic, partition),
      rebalanceTimeoutMs: 1000,
      transportFaultChance: plan.transportFaultChance,
    }
  }

  /** Replaces members until `finish` is called. After that, one member stays in each slot. */
  async run(): Promise<void> {
    const slots = Array.from({ length: this.#plan.memberCount }, async (_, index) =>
      this.#runSlot(index),
    )
    await Promise.all(slots)
  }

  finish(): void {
    this.#isFinishing = true
  }

  /** Describes a partition that the group has not committed to its end. */
  pendingWork(endOf: (partition: PartitionName) => number): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    const { group } = this.#context
    if (this.#finalMembers.length < this.#plan.memberCount)
      return `members of ${group} are still being replaced`
    const behind = this.#partitions.find((name) => this.#checker.committedTo(name) < endOf(name))
    if (behind === undefined) return undefined
    return `${group} is at ${this.#checker.committedTo(behind)} of ${endOf(behind)} in ${behind}`
  }

  async close(): Promise<readonly Violation[]> {
    // Waits for delayed commits, which must not change the group's offsets.
    await sleep(this.#clock, commitDelayMsMax)
    await this.#finalMembers[0]?.fetchOffsets()
    await Promise.all(this.#finalMembers.map(async (member) => member.leave()))
    const { brokenAtMs } = this.#context.cluster.network
    return this.#checker.finish((member) => brokenAtMs.get(this.#hosts.get(member) ?? '') ?? [])
  }

  /** Runs a succession of members in one slot. */
  async #runSlot(slot: number): Promise<void> {
    const random = this.#random.fork(`place-${slot}`)
    const isStatic = this.#plan.hasStaticMembers && random.chance(0.5)
    for (let incarnation = 0; ; incarnation++) {
      await sleep(this.#clock, random.next() * 500)
      const name = `${this.#context.group}/${slot}.${incarnation}`
      const instanceId = isStatic ? { instanceId: `place-${slot}` } : {}
      const member = new GroupMember(this.#context, {
        name,
        random: random.fork(`life-${incarnation}`),
        ...instanceId,
      })
      this.#count('members')
      this.#hosts.set(name, member.machine.name)
      member.run().catch(this.#onFailure)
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
  async #runUntilFault(member: GroupMember, random: Random): Promise<boolean> {
    await sleep(this.#clock, random.next() * this.#plan.lifetimeMsMax)
    if (this.#isFinishing) return false
    const faults: readonly MemberFault[] = ['leave', 'kill', 'stall', 'cut']
    const fault = faults[random.below(faults.length)] ?? 'leave'
    this.#count(`member ${fault}`)
    switch (fault) {
      case 'leave':
        await member.leave()
        return false
      case 'kill':
        if (random.chance(0.7)) await member.hang()
        member.machine.kill()
        return false
      case 'stall':
      case 'cut': {
        // Often longer than the session timeout.
        const ms = random.next() * 2 * this.#plan.timeouts.sessionTimeoutMs
        await disruptClient(this.#context.cluster, member.machine, { fault, ms })
        return true
      }
    }
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }
}
