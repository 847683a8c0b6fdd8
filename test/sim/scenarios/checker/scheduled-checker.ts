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
import { type Violation } from '../../../../src/testkit/sim/history.ts'

/** Everything that is known about one scheduled record. */
export interface TrackedRecord {
  readonly name: string
  /** Records with the same order key must be delivered in order. */
  orderKey: string | undefined
  readonly kind: 'at' | 'delay'
  /** The earliest possible due time. `latestMs` is the latest, and is known once the send is acknowledged. */
  earliestMs: number
  latestMs: number
  /** `kept`: the record must be delivered. `gone`: it must not be delivered. */
  expectation: 'unknown' | 'kept' | 'gone'
  /** Why the record must not be delivered, for the violation message. */
  reason?: string
  /** The record was retried although its dead letter said that an earlier attempt may have been delivered. */
  mayRepeat?: true
  readonly deliveries: Map<string, number>
  /** When the consumer received its latest delivery. */
  deliveredAtMs?: number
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
  #readsAllAtMs = 0

  constructor(timing: TimingChecks) {
    this.#timing = timing
  }

  /** Registers a record that is about to be sent. The sender updates the returned object as it learns more. */
  track(record: Pick<TrackedRecord, 'name' | 'orderKey' | 'kind' | 'earliestMs'>): TrackedRecord {
    const tracked: TrackedRecord = {
      ...record,
      latestMs: Infinity,
      expectation: 'unknown',
      deliveries: new Map(),
    }
    this.#records.set(record.name, tracked)
    return tracked
  }

  find(name: string): TrackedRecord | undefined {
    return this.#records.get(name)
  }

  /** Records when the consumer reads all partitions at the latest. Until then, the consumer may cause a delay. */
  readsAllAt(atMs: number): void {
    this.#readsAllAtMs = atMs
  }

  /** Records that the consumer received a record. */
  delivered(name: string, at: { partition: string; offset: number; nowMs: number }): void {
    const tracked = this.#records.get(name)
    if (tracked === undefined) {
      this.#report('invented', `${name} was never sent`)
      return
    }
    const location = `${at.partition} at ${at.offset}`
    if (tracked.deliveries.has(location)) return
    tracked.deliveries.set(location, at.offset)
    if (tracked.deliveries.size > 1 && tracked.mayRepeat !== true)
      this.#report('twice', `${name} is in ${[...tracked.deliveries.keys()].join(' and in ')}`)
    tracked.deliveredAtMs = at.nowMs
    this.checkTiming(tracked)
  }

  /** Checks the time at which a record was delivered. */
  checkTiming({ name, kind, earliestMs, latestMs, deliveredAtMs = NaN }: TrackedRecord): void {
    if (this.#timing.early.includes(kind) && deliveredAtMs < earliestMs - roundingMs)
      this.#report('early', `${name} was delivered ${earliestMs - deliveredAtMs} ms early`)
    const limitMs = Math.max(latestMs, this.#readsAllAtMs) + lateMsMax
    if (this.#timing.late.includes(kind) && deliveredAtMs > limitMs)
      this.#report('late', `${name} was delivered ${deliveredAtMs - latestMs} ms late`)
  }

  /** Returns the name of a record that must be delivered but has not been yet. */
  firstUndelivered(): string | undefined {
    for (const { name, expectation, deliveries } of this.#records.values())
      if (expectation === 'kept' && deliveries.size === 0) return name
    return undefined
  }

  deliveredCount(): number {
    return [...this.#records.values()].filter(({ deliveries }) => deliveries.size > 0).length
  }

  /** Runs the final checks, and returns all violations. */
  finish(): readonly Violation[] {
    const byOrderKey = new Map<string, TrackedRecord[]>()
    for (const tracked of this.#records.values()) {
      const { name, expectation, reason = '', deliveries, orderKey } = tracked
      if (expectation === 'gone' && deliveries.size > 0)
        this.#report('undead', `${name} was delivered, although ${reason}`)
      if (orderKey === undefined || expectation !== 'kept') continue
      const before = byOrderKey.get(orderKey) ?? []
      const overtaken = before.find(
        (other) => other.earliestMs <= tracked.earliestMs && offsetOf(other) > offsetOf(tracked),
      )
      if (overtaken !== undefined)
        this.#report('order', `${name} was delivered before ${overtaken.name}`)
      byOrderKey.set(orderKey, [...before, tracked])
    }
    return this.#violations
  }

  #report(rule: string, message: string): void {
    this.#violations.push({ rule: `later: ${rule}`, message })
  }
}

function offsetOf({ deliveries }: TrackedRecord): number {
  return Math.min(...deliveries.values())
}
