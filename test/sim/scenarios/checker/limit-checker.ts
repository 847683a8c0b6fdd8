/**
 * Checks the limits of one share group from what its members saw. A broker acts at some point between a request and its
 * response, so each rule counts only what is certain.
 *
 * - L1: with order, a record is delivered only while fewer than `keyConcurrency` earlier records of its key are unfinished.
 * - L2: members hold at most `keyConcurrency` records of a key.
 * - L3: members hold at most `concurrency` records.
 * - L4: at most `max` attempts start within any period of `intervalMs`.
 * - L5: nothing is delivered while every broker knows that the group is paused.
 * - L6: a record is not delivered once it has been discarded.
 * - L7: at most `max` attempts of a key start within any period of `intervalMs`.
 */
import { type QueueLimits } from '../../../../src/features/queues/core/settings/queue-settings.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type QueueEvent } from './queue-checker.ts'

type EventOf<T extends QueueEvent['type']> = Extract<QueueEvent, { readonly type: T }>

interface Period {
  readonly fromMs: number
  readonly toMs: number
}

/** A delivery, and the period in which its member certainly held the lock. */
interface Hold extends Period {
  readonly delivery: EventOf<'delivered'>
}

/** The records of the topic in the order of their offsets. `key` includes the partition. */
type KeyedRecords = readonly { readonly name: string; readonly key: string | undefined }[]

export class LimitChecker {
  readonly #limits: Omit<QueueLimits, 'isPaused'>
  readonly #lockMs: number
  readonly #deliveries: EventOf<'delivered'>[] = []
  readonly #acknowledgements: EventOf<'said'>[] = []
  readonly #starts: EventOf<'started'>[] = []
  readonly #leftAtMs = new Map<string, number>()
  readonly #pauses: Period[] = []
  /** By record: from the first request to discard it until the first confirmation. */
  readonly #discards = new Map<string, Period>()

  constructor(limits: Omit<QueueLimits, 'isPaused'>, lockMs: number) {
    this.#limits = limits
    this.#lockMs = lockMs
  }

  observe(event: QueueEvent): void {
    if (event.type === 'delivered') this.#deliveries.push(event)
    else if (event.type === 'said') this.#acknowledgements.push(event)
    else if (event.type === 'started') this.#starts.push(event)
    else if (event.type === 'leaves' && !this.#leftAtMs.has(event.member))
      this.#leftAtMs.set(event.member, event.sentAtMs)
  }

  paused(period: Period): void {
    this.#pauses.push(period)
  }

  /** `toMs` is Infinity if the request failed, so that it may or may not take effect. */
  discarded(recordNames: readonly string[], { fromMs, toMs }: Period): void {
    for (const name of recordNames) {
      const before = this.#discards.get(name) ?? { fromMs, toMs }
      this.#discards.set(name, { fromMs: before.fromMs, toMs: Math.min(before.toMs, toMs) })
    }
  }

  mayBeDiscarded(recordName: string): boolean {
    return this.#discards.has(recordName)
  }

  finish(records: KeyedRecords): readonly Violation[] {
    const { concurrency = Infinity, keyConcurrency = Infinity } = this.#limits
    const { keyOrdered, rateLimit, keyRateLimit } = this.#limits
    const said = Map.groupBy(this.#acknowledgements, ({ recordName }) => recordName)
    const holds = this.#deliveries.map((one) => this.#holdOf(one, said.get(one.recordName) ?? []))
    const keys = new Map(records.map(({ name, key }) => [name, key]))
    const keyed = holds.filter(({ delivery }) => keys.get(delivery.recordName) !== undefined)
    const byKey = Map.groupBy(keyed, ({ delivery }) => keys.get(delivery.recordName))
    const messages = {
      L1: keyOrdered === false ? undefined : this.#findOvertaking(records, said),
      L2: [...byKey.values()].map((same) => findOverlap(same, keyConcurrency)).find(Boolean),
      L3: findOverlap(holds, concurrency),
      L4: this.#findBurst(holds, rateLimit),
      L5: this.#findDelivery(({ sentAtMs, atMs }) =>
        this.#pauses.some(({ fromMs, toMs }) => fromMs < sentAtMs && atMs < toMs),
      )?.concat(', while the group was paused'),
      L6: this.#findDelivery(
        ({ recordName, sentAtMs }) => sentAtMs > (this.#discards.get(recordName)?.toMs ?? Infinity),
      )?.concat(', after it was discarded'),
      L7: [...byKey.values()].map((same) => this.#findBurst(same, keyRateLimit)).find(Boolean),
    }
    return Object.entries(messages).flatMap(([rule, message]) =>
      message === undefined ? [] : { rule, message },
    )
  }

  /**
   * Renewals are ignored, because a deposed leader may have accepted them. The `return` of an earlier delivery has the
   * same delivery count, and may end this one only if the worker does not start it.
   */
  #holdOf(delivery: EventOf<'delivered'>, said: readonly EventOf<'said'>[]): Hold {
    const { member, deliveryCount, sentAtMs, atMs } = delivery
    const startedAtMs = this.#startOf(delivery)?.atMs ?? -Infinity
    const endings = said.filter(
      (one) =>
        one.member === member &&
        (one.acknowledgeType !== 'return' || one.sentAtMs >= startedAtMs) &&
        (one.deliveryCount ?? deliveryCount) === deliveryCount &&
        one.acknowledgeType !== 'renew' &&
        one.acknowledgeType !== 'start',
    )
    const toMs = Math.min(
      sentAtMs + this.#lockMs,
      this.#leftAtMs.get(member) ?? Infinity,
      ...endings.map((one) => one.sentAtMs),
    )
    return { delivery, fromMs: atMs, toMs }
  }

  /** The attempt that a worker started after this delivery, and before its next one of that record. */
  #startOf(delivery: EventOf<'delivered'>): EventOf<'started'> | undefined {
    const { member, recordName, deliveryCount, atMs } = delivery
    const isSame = (one: EventOf<'delivered' | 'started'>): boolean =>
      one.member === member && one.recordName === recordName
    const next = this.#deliveries.find((one) => isSame(one) && one.atMs > atMs)
    const start = this.#starts.find((one) => isSame(one) && one.atMs >= atMs)
    const isOwn = start?.attempt === deliveryCount && start.atMs < (next?.atMs ?? Infinity)
    return isOwn ? start : undefined
  }

  #findOvertaking(
    records: KeyedRecords,
    said: ReadonlyMap<string, readonly EventOf<'said'>[]>,
  ): string | undefined {
    const { keyConcurrency = Infinity } = this.#limits
    const mayBeFinished = (name: string, atMs: number): boolean =>
      (this.#discards.get(name)?.fromMs ?? Infinity) <= atMs ||
      (said.get(name) ?? []).some(
        ({ acknowledgeType: type, sentAtMs }) =>
          (type === 'accept' || type === 'reject') && sentAtMs <= atMs,
      )
    const indexes = new Map(records.map(({ name }, index) => [name, index]))
    for (const delivery of this.#deliveries) {
      const index = indexes.get(delivery.recordName) ?? 0
      const key = records[index]?.key
      const unfinished = records
        .slice(0, key === undefined ? 0 : index)
        .filter((one) => one.key === key && !mayBeFinished(one.name, delivery.atMs))
      if (unfinished.length >= keyConcurrency)
        return `${textOf(delivery)}, before ${unfinished.map(({ name }) => name).join(', ')} of its key`
    }
    return undefined
  }

  /** A worker's attempt starts with its handler. That of any other member starts when the broker responds. */
  #findBurst(holds: readonly Hold[], rate: QueueLimits['rateLimit']): string | undefined {
    const { max = Infinity, intervalMs = 0 } = rate ?? {}
    const starts = holds.flatMap(({ delivery, toMs }): readonly Period[] => {
      if (delivery.lockMs === undefined) return [{ fromMs: delivery.sentAtMs, toMs: delivery.atMs }]
      const { atMs = Infinity } = this.#startOf(delivery) ?? {}
      return atMs < toMs ? [{ fromMs: atMs, toMs: atMs }] : []
    })
    for (const { fromMs } of starts) {
      const within = starts.filter((one) => one.fromMs >= fromMs && one.toMs < fromMs + intervalMs)
      if (within.length > max)
        return `${within.length} attempts started within ${intervalMs} ms from ${fromMs}, with a limit of ${max}`
    }
    return undefined
  }

  #findDelivery(isWrong: (delivery: EventOf<'delivered'>) => boolean): string | undefined {
    const found = this.#deliveries.find(isWrong)
    return found && textOf(found)
  }
}

function findOverlap(holds: readonly Hold[], countMax: number): string | undefined {
  for (const { fromMs: atMs } of holds) {
    const held = holds.filter(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs)
    if (held.length > countMax)
      return `at ${atMs}, more than ${countMax} records were held: ${held.map(({ delivery }) => textOf(delivery)).join('; ')}`
  }
  return undefined
}

function textOf({ member, recordName, atMs }: EventOf<'delivered'>): string {
  return `${member} received ${recordName} at ${atMs}`
}
