/**
 * The workload of the `groups` scenario: consumer groups that read the base workload's topics. Each slot in a group is
 * filled by a succession of members, which join, are sometimes paused or partitioned, and then leave or are killed.
 * When the faults have ended, the last members stay and read every partition to its end.
 */
import { type Random } from '../../base/random.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { GroupRules, type GroupTerms } from '../checker/group-rules.ts'
import { type PartitionName, type Violation } from '../checker/history.ts'
import { type Guests } from '../cluster/guests.ts'
import { holdUp } from '../cluster/hold-up.ts'
import { topicsOf, type WorkloadContext } from '../cluster/start-workload.ts'
import { GroupMember, type MemberContext } from './group-member.ts'
import { lateMsMax } from './weak-line.ts'

/** The configuration of a seed's groups. */
export interface GroupPlan {
  readonly groupCount: number
  /** Number of slots in each group. */
  readonly memberCount: number
  readonly terms: GroupTerms
  /** Whether some members are static, so that the next member in the slot takes over their assignment. */
  readonly hasStaticMembers: boolean
  /** Maximum time until a member's next fault, in ms. */
  readonly stayMsMax: number
  /** Fraction of the critical requests that the members' transports fail. */
  readonly lineFaultChance: number
}

type MemberEnd = 'leave' | 'kill' | 'stall' | 'cut'

export class GroupWork implements Guests {
  readonly topics = []
  readonly #context: WorkloadContext
  readonly #groups: readonly WorkingGroup[]
  readonly #running: Promise<unknown>[] = []

  constructor(slot: WorkloadContext, plan: GroupPlan) {
    this.#context = slot
    this.#groups = Array.from({ length: plan.groupCount }, (_, index) => {
      const name = `group-${index}`
      return new WorkingGroup(slot, plan, {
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

  missing(): string | undefined {
    for (const group of this.#groups) {
      const missing = group.missing((name) => this.#endOf(name))
      if (missing !== undefined) return missing
    }
    return undefined
  }

  async close(): Promise<readonly Violation[]> {
    await Promise.all(this.#running)
    const broken = await Promise.all(this.#groups.map(async (group) => group.close()))
    return broken.flat()
  }

  counts(): Readonly<Record<string, number>> {
    const counts: Record<string, number> = {}
    for (const group of this.#groups)
      for (const [name, count] of group.counts) counts[name] = (counts[name] ?? 0) + count
    return counts
  }

  #endOf(partition: PartitionName): number {
    const at = partition.lastIndexOf('-')
    return this.#context.watch.highWatermarkOf(
      partition.slice(0, at),
      Number(partition.slice(at + 1)),
    )
  }
}

/** Drives the members of one group, and checks their history. */
class WorkingGroup {
  readonly counts = new Map<string, number>()
  readonly #rules: GroupRules
  readonly #partitions: readonly PartitionName[]
  readonly #context: MemberContext
  readonly #plan: GroupPlan
  readonly #random: Random
  readonly #clock: Clock
  readonly #failed: (cause: unknown) => void
  readonly #last: GroupMember[] = []
  /** The host name of each member. */
  readonly #hosts = new Map<string, string>()
  #failure: { readonly cause: unknown } | undefined
  #isFinishing = false

  constructor(
    { cluster, watch, history, shape }: WorkloadContext,
    plan: GroupPlan,
    { name, random }: { readonly name: string; readonly random: Random },
  ) {
    this.#plan = plan
    this.#random = random
    this.#clock = cluster.clock
    this.#rules = new GroupRules(plan.terms)
    this.#failed = (cause) => {
      this.#failure ??= { cause }
    }
    const topics = topicsOf(shape)
    this.#partitions = topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, index) => `${topic.name}-${index}`),
    )
    const record: MemberContext['record'] = (event) => {
      if (event.type === 'committed') this.#count('commits')
      if (event.type === 'began') this.#count('assignments')
      this.#rules.observe(event)
    }
    this.#context = {
      cluster,
      group: name,
      topics: topics.map((topic) => topic.name),
      record,
      tap: {
        clock: cluster.clock,
        record,
        partitions: this.#partitions,
        nameOf: (topicId, partition) => {
          const topic = [...(watch.image()?.topics.values() ?? [])].find(({ id }) => id === topicId)
          return `${topic?.name ?? topicId}-${partition}`
        },
      },
      observe: (event) => {
        history.observe(event)
      },
      highWatermarkOf: (topic, partition) => watch.highWatermarkOf(topic, partition),
      rebalanceTimeoutMs: 1000,
      lineFaultChance: plan.lineFaultChance,
    }
  }

  /** Replaces members until `finish` is called. After that, one member stays in each slot. */
  async run(): Promise<void> {
    const slots = Array.from({ length: this.#plan.memberCount }, async (_, index) =>
      this.#fill(index),
    )
    await Promise.all(slots)
  }

  finish(): void {
    this.#isFinishing = true
  }

  /** Describes a partition that the group has not committed to its end. */
  missing(endOf: (partition: PartitionName) => number): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    const { group } = this.#context
    if (this.#last.length < this.#plan.memberCount)
      return `members of ${group} are still being replaced`
    const behind = this.#partitions.find((name) => this.#rules.committedTo(name) < endOf(name))
    if (behind === undefined) return undefined
    return `${group} is at ${this.#rules.committedTo(behind)} of ${endOf(behind)} in ${behind}`
  }

  async close(): Promise<readonly Violation[]> {
    // Waits for delayed commits, which must not change the group's offsets.
    await sleep(this.#clock, lateMsMax)
    await this.#last[0]?.fetchOffsets()
    await Promise.all(this.#last.map(async (member) => member.leave()))
    const { brokenAtMs } = this.#context.cluster.network
    return this.#rules.finish((member) => brokenAtMs.get(this.#hosts.get(member) ?? '') ?? [])
  }

  /** Runs a succession of members in one slot. */
  async #fill(slot: number): Promise<void> {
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
      member.run().catch(this.#failed)
      while (await this.#stays(member, random));
      if (member.machine.process() === undefined) continue
      this.#last.push(member)
      return
    }
  }

  /**
   * Lets the member run for a while, then injects a fault. Returns false if the member is gone or the faults have
   * ended.
   */
  async #stays(member: GroupMember, random: Random): Promise<boolean> {
    await sleep(this.#clock, random.next() * this.#plan.stayMsMax)
    if (this.#isFinishing) return false
    const endings: readonly MemberEnd[] = ['leave', 'kill', 'stall', 'cut']
    const ending = endings[random.below(endings.length)] ?? 'leave'
    this.#count(`member ${ending}`)
    switch (ending) {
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
        const ms = random.next() * 2 * this.#plan.terms.sessionTimeoutMs
        await holdUp(this.#context.cluster, member.machine, { how: ending, ms })
        return true
      }
    }
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }
}
