/** Collects what a soak run observes: violations, the progress of each activity, faults and tolerated errors. */
import { type Violation } from '../../src/testkit/sim/history.ts'
import { type Violate } from './checkers/ledger.ts'

/** No fault may stop an activity or delay a record for this long, even on a saturated host. */
export const stallMsMax = 4 * 60_000

/** The limit for an activity that any fault interrupts, so that it may not complete during a whole round of faults. */
export const longStallMsMax = 3 * stallMsMax

/** Later violations of a rule usually repeat the first ones, so they are only counted. */
const keptPerRuleMax = 20

export interface Activity {
  count: number
  lastAtMs: number
  /** The longest time without progress so far. */
  gapMsMax: number
  readonly limitMs: number
}

/** A reader or a queue, with the wall-clock time since which its oldest record has been waiting. */
export interface Backlog {
  readonly name: string
  readonly pendingSinceMs: () => number | undefined
}

export class Findings {
  readonly violations: (Violation & { readonly atMs: number })[] = []
  readonly activities = new Map<string, Activity>()
  readonly faults: { readonly atMs: number; readonly endMs: number; readonly what: string }[] = []
  /** Errors that faults explain, by kind, with the latest example. */
  readonly errors = new Map<string, { readonly count: number; readonly example: string }>()
  readonly #countsByRule = new Map<string, number>()
  readonly #backlogs: Backlog[] = []
  readonly #stalled = new Set<string>()
  readonly #log: (line: string) => void
  readonly #nowMs: () => number
  readonly #startMs: number

  constructor(log: (line: string) => void, nowMs: () => number = Date.now) {
    this.#log = log
    this.#nowMs = nowMs
    this.#startMs = nowMs()
  }

  get violationCount(): number {
    return [...this.#countsByRule.values()].reduce((sum, count) => sum + count, 0)
  }

  elapsedMs(): number {
    return this.#nowMs() - this.#startMs
  }

  log(line: string): void {
    this.#log(`${formatTime(this.elapsedMs())} ${line}`)
  }

  readonly violate: Violate = (rule, message) => {
    const count = (this.#countsByRule.get(rule) ?? 0) + 1
    this.#countsByRule.set(rule, count)
    if (count > keptPerRuleMax) return
    this.violations.push({ rule, message, atMs: this.elapsedMs() })
    this.log(`VIOLATION ${rule}: ${message}`)
  }

  noteError(kind: string, example: string): void {
    const count = (this.errors.get(kind)?.count ?? 0) + 1
    const at = formatTime(this.elapsedMs())
    this.errors.set(kind, { count, example: `${at} ${example.slice(0, 400)}` })
  }

  /** Registers something that must happen, and never pause for `limitMs`. Returns the function that counts it. */
  activity(name: string, limitMs = stallMsMax): (count?: number) => void {
    const activity = { count: 0, lastAtMs: this.elapsedMs(), gapMsMax: 0, limitMs }
    this.activities.set(name, activity)
    return (count = 1) => {
      if (count === 0) return
      activity.count += count
      activity.gapMsMax = Math.max(activity.gapMsMax, this.elapsedMs() - activity.lastAtMs)
      activity.lastAtMs = this.elapsedMs()
    }
  }

  watch<T extends Backlog>(backlog: T): T {
    this.#backlogs.push(backlog)
    return backlog
  }

  /** The activities that have not happened yet. */
  missing(): readonly string[] {
    return [...this.activities].filter(([, { count }]) => count === 0).map(([name]) => name)
  }

  /** The readers that have not received everything. */
  behind(): readonly string[] {
    return this.#backlogs
      .filter((one) => one.pendingSinceMs() !== undefined)
      .map(({ name }) => name)
  }

  /** Reports each stall once. */
  checkProgress(): void {
    for (const [name, { lastAtMs, limitMs }] of this.activities)
      this.#checkStall(`no progress in: ${name}`, this.elapsedMs() - lastAtMs > limitMs)
    for (const backlog of this.#backlogs) {
      const waitedMs = this.#nowMs() - (backlog.pendingSinceMs() ?? Infinity)
      this.#checkStall(`${backlog.name} lacks an acknowledged record`, waitedMs > stallMsMax)
    }
  }

  #checkStall(message: string, isStalled: boolean): void {
    if (isStalled && !this.#stalled.has(message)) this.violate('liveness', message)
    if (isStalled) this.#stalled.add(message)
    else this.#stalled.delete(message)
  }
}

/** Formats a duration as `MM:SS`. */
export function formatTime(ms: number): string {
  const seconds = Math.floor(ms / 1000)
  return [Math.floor(seconds / 60), seconds % 60]
    .map((part) => String(part).padStart(2, '0'))
    .join(':')
}
