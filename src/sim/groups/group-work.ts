/**
 * Consumer groups that share the workload's topics while everything else happens. Each place in a group
 * has one member after the other: it joins, stalls or is cut off now and then, leaves or is killed. When
 * the faults are over the last ones stay and read everything to its end.
 */
import { type Random } from '../../base/random.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { GroupRules, type GroupTerms } from '../checker/group-rules.ts'
import { type PartitionName, type Violation } from '../checker/history.ts'
import { type Guests } from '../cluster/guests.ts'
import { holdUp } from '../cluster/hold-up.ts'
import { topicsOf, type WorkloadPlace } from '../cluster/start-workload.ts'
import { GroupMember, type MemberPlace } from './group-member.ts'
import { lateMsMax } from './weak-line.ts'

/** The groups of one seed. */
export interface GroupPlan {
  readonly groupCount: number
  /** Places in each group. */
  readonly memberCount: number
  readonly terms: GroupTerms
  /** Some members are static: who comes next in their place takes over. */
  readonly hasStaticMembers: boolean
  /** How long a member stays at most, in ms. */
  readonly stayMsMax: number
  /** Share of the requests that matter which the members' lines fail. */
  readonly lineFaultChance: number
}

type MemberEnd = 'leave' | 'kill' | 'stall' | 'cut'

/** All groups of one seed. */
export class GroupWork implements Guests {
  readonly topics = []
  readonly #place: WorkloadPlace
  readonly #groups: readonly WorkingGroup[]
  readonly #running: Promise<unknown>[] = []

  constructor(place: WorkloadPlace, plan: GroupPlan) {
    this.#place = place
    this.#groups = Array.from({ length: plan.groupCount }, (_, index) => {
      const name = `group-${index}`
      return new WorkingGroup(place, plan, {
        name,
        random: place.cluster.scheduler.random.fork(name),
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
    return this.#place.watch.highWatermarkOf(
      partition.slice(0, at),
      Number(partition.slice(at + 1)),
    )
  }
}

/** One group. */
class WorkingGroup {
  /** Counts of the members' work, by name. */
  readonly counts = new Map<string, number>()
  readonly #rules: GroupRules
  readonly #partitions: readonly PartitionName[]
  readonly #place: MemberPlace
  readonly #plan: GroupPlan
  readonly #random: Random
  readonly #clock: Clock
  readonly #failed: (cause: unknown) => void
  readonly #last: GroupMember[] = []
  /** The machine of each member. */
  readonly #hosts = new Map<string, string>()
  #failure: { readonly cause: unknown } | undefined
  #isFinishing = false

  constructor(
    { cluster, watch, history, shape }: WorkloadPlace,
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
    const record: MemberPlace['record'] = (event) => {
      if (event.type === 'committed') this.#count('commits')
      if (event.type === 'began') this.#count('assignments')
      this.#rules.observe(event)
    }
    this.#place = {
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

  /** Members come and go until `finish`; then one stays in each place. */
  async run(): Promise<void> {
    const places = Array.from({ length: this.#plan.memberCount }, async (_, index) =>
      this.#fill(index),
    )
    await Promise.all(places)
  }

  finish(): void {
    this.#isFinishing = true
  }

  /** Where the group is not at the end of a partition. */
  missing(endOf: (partition: PartitionName) => number): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    const { group } = this.#place
    if (this.#last.length < this.#plan.memberCount) return `members of ${group} still come and go`
    const behind = this.#partitions.find((name) => this.#rules.committedTo(name) < endOf(name))
    if (behind === undefined) return undefined
    return `${group} is at ${this.#rules.committedTo(behind)} of ${endOf(behind)} in ${behind}`
  }

  async close(): Promise<readonly Violation[]> {
    // A commit that is still on its way to the coordinator must not change where the group is.
    await sleep(this.#clock, lateMsMax)
    await this.#last[0]?.askProgress()
    await Promise.all(this.#last.map(async (member) => member.leave()))
    const { brokenAtMs } = this.#place.cluster.network
    return this.#rules.finish((member) => brokenAtMs.get(this.#hosts.get(member) ?? '') ?? [])
  }

  /** One place in the group. */
  async #fill(place: number): Promise<void> {
    const random = this.#random.fork(`place-${place}`)
    const isStatic = this.#plan.hasStaticMembers && random.chance(0.5)
    for (let life = 0; ; life++) {
      await sleep(this.#clock, random.next() * 500)
      const name = `${this.#place.group}/${place}.${life}`
      const instanceId = isStatic ? { instanceId: `place-${place}` } : {}
      const member = new GroupMember(this.#place, {
        name,
        random: random.fork(`life-${life}`),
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

  /** The member lives for a while; false when it is gone, or stays for good. */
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
        // Often longer than a session.
        const ms = random.next() * 2 * this.#plan.terms.sessionTimeoutMs
        await holdUp(this.#place.cluster, member.machine, { how: ending, ms })
        return true
      }
    }
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }
}
