/**
 * Checks scheduled records by comparing the results of their sends with what a consumer of the target topic received.
 * Times are simulation time, which clock jumps do not affect.
 *
 * - A record is delivered at most once, and never if it was rejected, aborted or cancelled.
 * - An acknowledged record is delivered unless it was cancelled.
 * - A record is not delivered before its due time. Without faults, it is delivered at most 100 ms after it.
 * - Records with an absolute due time, from one producer to one partition, are delivered in order of due time, then in
 *   send order.
 */
import { type Violation } from './history.ts'

/** Everything that is known about one scheduled record. */
export interface TrackedRecord {
  readonly name: string
  /** Records with the same order key must be delivered in order. */
  line: string | undefined
  readonly kind: 'at' | 'delay'
  /** The earliest possible due time. `latestMs` is the latest, and is known once the send is acknowledged. */
  earliestMs: number
  latestMs: number
  /** `kept`: the record must be delivered. `gone`: it must not be delivered. */
  fate: 'unknown' | 'kept' | 'gone'
  /** Why the record must not be delivered, for the violation message. */
  why?: string
  /** The record was retried although its dead letter said that an earlier attempt may have been delivered. */
  mayRepeat?: true
  readonly deliveries: Map<string, number>
}

/** The kinds of record whose timing can be checked, given the clocks and faults of the seed. */
export interface TimingChecks {
  readonly early: readonly TrackedRecord['kind'][]
  readonly late: readonly TrackedRecord['kind'][]
}

const lateMsMax = 100
/** Wall clocks have a resolution of one millisecond. */
const roundingMs = 2

export class ScheduledChecker {
  readonly #timing: TimingChecks
  /** In send order. */
  readonly #records = new Map<string, TrackedRecord>()
  readonly #violations: Violation[] = []

  constructor(timing: TimingChecks) {
    this.#timing = timing
  }

  /** Registers a record that is about to be sent. The sender updates the returned object as it learns more. */
  sending(record: Pick<TrackedRecord, 'name' | 'line' | 'kind' | 'earliestMs'>): TrackedRecord {
    const facts: TrackedRecord = {
      ...record,
      latestMs: Infinity,
      fate: 'unknown',
      deliveries: new Map(),
    }
    this.#records.set(record.name, facts)
    return facts
  }

  find(name: string): TrackedRecord | undefined {
    return this.#records.get(name)
  }

  /** Records that the consumer received a record. */
  arrived(name: string, at: { partition: string; offset: number; nowMs: number }): void {
    const facts = this.#records.get(name)
    if (facts === undefined) {
      this.#break('invented', `${name} was never sent`)
      return
    }
    const location = `${at.partition} at ${at.offset}`
    if (facts.deliveries.has(location)) return
    facts.deliveries.set(location, at.offset)
    if (facts.deliveries.size > 1 && facts.mayRepeat !== true)
      this.#break('twice', `${name} is in ${[...facts.deliveries.keys()].join(' and in ')}`)
    if (this.#timing.early.includes(facts.kind) && at.nowMs < facts.earliestMs - roundingMs)
      this.#break('early', `${name} was delivered ${facts.earliestMs - at.nowMs} ms early`)
    if (this.#timing.late.includes(facts.kind) && at.nowMs > facts.latestMs + lateMsMax)
      this.#break('late', `${name} was delivered ${at.nowMs - facts.latestMs} ms late`)
  }

  /** Returns the name of a record that must be delivered but has not been yet. */
  awaited(): string | undefined {
    for (const { name, fate, deliveries } of this.#records.values())
      if (fate === 'kept' && deliveries.size === 0) return name
    return undefined
  }

  arrivedCount(): number {
    return [...this.#records.values()].filter(({ deliveries }) => deliveries.size > 0).length
  }

  /** Runs the final checks, and returns all violations. */
  finish(): readonly Violation[] {
    const lines = new Map<string, TrackedRecord[]>()
    for (const facts of this.#records.values()) {
      const { name, fate, why = '', deliveries, line } = facts
      if (fate === 'gone' && deliveries.size > 0)
        this.#break('undead', `${name} was delivered, although ${why}`)
      if (line === undefined || fate !== 'kept') continue
      const before = lines.get(line) ?? []
      const passed = before.find(
        (other) => other.earliestMs <= facts.earliestMs && offsetOf(other) > offsetOf(facts),
      )
      if (passed !== undefined) this.#break('order', `${name} was delivered before ${passed.name}`)
      lines.set(line, [...before, facts])
    }
    return this.#violations
  }

  #break(rule: string, message: string): void {
    this.#violations.push({ rule: `later: ${rule}`, message })
  }
}

function offsetOf({ deliveries }: TrackedRecord): number {
  return Math.min(...deliveries.values())
}
