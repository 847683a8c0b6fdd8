/**
 * Judges records for later by what their senders were told and what a reader of their topics saw. Times are those of
 * the simulation, which no clock's jump moves.
 *
 * - A record arrives at most once, and not at all if it was refused, aborted or cancelled.
 * - One that was acknowledged arrives, unless it was cancelled.
 * - It arrives no earlier than its time and, where nothing fails, no later than 100 ms after it.
 * - Records of one sender for one partition and a time of day arrive in the order of their times, then of their sends.
 */
import { type Violation } from './history.ts'

/** One record, and all that is known of it. */
export interface LaterFacts {
  readonly name: string
  /** Records of one line, if they have one, arrive in order. */
  line: string | undefined
  readonly kind: 'at' | 'delay'
  /** Its time, as early as it can be; and as late, once it is acknowledged. */
  earliestMs: number
  latestMs: number
  /** `kept`: it has to arrive; `gone`: it must not. */
  fate: 'unknown' | 'kept' | 'gone'
  /** Why it is gone, for the message. */
  why?: string
  /** Its dead letter said that a try may have arrived, and it was retried all the same. */
  mayRepeat?: true
  readonly places: Map<string, number>
}

/** For which kinds of record the clocks and faults of a seed allow to judge times. */
export interface TimesJudged {
  readonly early: readonly LaterFacts['kind'][]
  readonly late: readonly LaterFacts['kind'][]
}

const lateMsMax = 100
/** Clocks show whole ms. */
const roundingMs = 2

export class LaterRules {
  readonly #judged: TimesJudged
  /** In the order of the sends. */
  readonly #records = new Map<string, LaterFacts>()
  readonly #violations: Violation[] = []

  constructor(judged: TimesJudged) {
    this.#judged = judged
  }

  /** A record is about to be sent. Its sender changes the facts as it learns more. */
  sending(record: Pick<LaterFacts, 'name' | 'line' | 'kind' | 'earliestMs'>): LaterFacts {
    const facts: LaterFacts = { ...record, latestMs: Infinity, fate: 'unknown', places: new Map() }
    this.#records.set(record.name, facts)
    return facts
  }

  find(name: string): LaterFacts | undefined {
    return this.#records.get(name)
  }

  /** The reader has got a record. */
  arrived(name: string, at: { partition: string; offset: number; nowMs: number }): void {
    const facts = this.#records.get(name)
    if (facts === undefined) {
      this.#break('invented', `${name} was never sent`)
      return
    }
    const place = `${at.partition} at ${at.offset}`
    if (facts.places.has(place)) return
    facts.places.set(place, at.offset)
    if (facts.places.size > 1 && facts.mayRepeat !== true)
      this.#break('twice', `${name} is in ${[...facts.places.keys()].join(' and in ')}`)
    if (this.#judged.early.includes(facts.kind) && at.nowMs < facts.earliestMs - roundingMs)
      this.#break('early', `${name} came ${facts.earliestMs - at.nowMs} ms before its time`)
    if (this.#judged.late.includes(facts.kind) && at.nowMs > facts.latestMs + lateMsMax)
      this.#break('late', `${name} came ${at.nowMs - facts.latestMs} ms after its time`)
  }

  /** A record that has to arrive and has not yet. */
  awaited(): string | undefined {
    for (const { name, fate, places } of this.#records.values())
      if (fate === 'kept' && places.size === 0) return name
    return undefined
  }

  arrivedCount(): number {
    return [...this.#records.values()].filter(({ places }) => places.size > 0).length
  }

  /** All rules that were broken. */
  finish(): readonly Violation[] {
    const lines = new Map<string, LaterFacts[]>()
    for (const facts of this.#records.values()) {
      const { name, fate, why = '', places, line } = facts
      if (fate === 'gone' && places.size > 0) this.#break('undead', `${name} came, though ${why}`)
      if (line === undefined || fate !== 'kept') continue
      const before = lines.get(line) ?? []
      const passed = before.find(
        (other) => other.earliestMs <= facts.earliestMs && offsetOf(other) > offsetOf(facts),
      )
      if (passed !== undefined) this.#break('order', `${name} came before ${passed.name}`)
      lines.set(line, [...before, facts])
    }
    return this.#violations
  }

  #break(rule: string, message: string): void {
    this.#violations.push({ rule: `later: ${rule}`, message })
  }
}

function offsetOf({ places }: LaterFacts): number {
  return Math.min(...places.values())
}
