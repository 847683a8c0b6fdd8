/**
 * Compares the clocks that the quorum leader hears of, and decides the cluster time. All times here are offsets from the
 * leader's monotonic clock, so a reading stays valid as it ages.
 */
import { present } from '../../../base/assert.ts'
import { type NodeId } from '../../../base/id.ts'
import { type ClockVerdict } from '../../../protocol/core/api/clocks.ts'

/**
 * A clock that is further from the cluster time is wrong. An age can be off by twice as much, because a clock may be
 * behind when it assigns a timestamp and ahead when it computes the age.
 */
export const skewMsMax = 60_000

export interface HostReading {
  readonly machine: NodeId
  readonly hostMs: number
  /** The cluster time that the node knows from an earlier verdict. */
  readonly agreedMs: number | undefined
}

/** A host that has not reported for this long no longer counts. */
const readingLifetimeMs = 5000
/** Every fetch reports, so a large cluster must not compare all clocks each time. */
const decisionIntervalMs = 100

export class ClockPoll {
  readonly #readings = new Map<NodeId, HostReading & { readonly atMs: number }>()
  #decidedAtMs = -Infinity

  /** Returns a verdict if one is due and there are two hosts to compare. `own` is the leader's reading. */
  report(reading: HostReading, own: HostReading, nowMs: number): ClockVerdict | undefined {
    const isNew = !this.#readings.has(reading.machine)
    for (const each of [reading, own]) this.#readings.set(each.machine, { ...each, atMs: nowMs })
    if (!isNew && nowMs - this.#decidedAtMs < decisionIntervalMs) return undefined
    this.#decidedAtMs = nowMs
    for (const { machine, atMs } of this.#readings.values())
      if (nowMs - atMs > readingLifetimeMs) this.#readings.delete(machine)
    return this.#readings.size < 2 ? undefined : decideTime([...this.#readings.values()])
  }
}

function decideTime(readings: readonly HostReading[]): ClockVerdict {
  const times = readings.map(({ hostMs }) => hostMs).toSorted((one, other) => one - other)
  const lowMs = present(times[(times.length - 1) >> 1], 'the lower median')
  const highMs = present(times[times.length >> 1], 'the upper median')
  const wasAgreed = (ms: number): boolean =>
    readings.some(({ agreedMs }) => agreedMs !== undefined && isNear(agreedMs, ms))
  const candidates = isNear(lowMs, highMs) ? [lowMs] : [lowMs, highMs].filter(wasAgreed)
  const isAgreed = candidates.length === 1
  const timeMs = candidates.at(-1) ?? highMs
  const skews = readings
    .filter(({ hostMs }) => !isAgreed || !isNear(hostMs, timeMs))
    .map(({ machine, hostMs }) => ({ machine, aheadMs: Math.round(hostMs - timeMs) }))
    .toSorted((one, other) => one.machine - other.machine)
  return { timeMs, isAgreed, skews }
}

function isNear(oneMs: number, otherMs: number): boolean {
  return Math.abs(oneMs - otherMs) <= skewMsMax
}
