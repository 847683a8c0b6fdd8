/** What happened in one life of an application. `life.ts` records it, and `oracle.ts` judges it. */

export type Input = 'orders' | 'clicks' | 'prices'

/** One input record. No two have the same `timeMs`. */
export interface Sent {
  readonly id: number
  readonly topic: Input
  readonly partition: number
  readonly key: string
  readonly user: string
  readonly timeMs: number
  /** The cluster's time when it was written. */
  readonly sentMs: number
}

/** Its name is also that of its operator, its store and its output topic. */
export type Query = {
  readonly name: string
  /** With `user`, the topology changes the key. */
  readonly by: 'key' | 'user'
} & (
  | { readonly kind: 'count' | 'sequence' | 'last'; readonly isMerged: boolean }
  | { readonly kind: 'latest-date'; readonly isMerged: boolean; readonly hasSerde: boolean }
  | {
      readonly kind: 'windows'
      readonly isMerged: boolean
      readonly sizeMs: number
      readonly advanceMs: number
      readonly graceMs: number
    }
  | { readonly kind: 'lookup'; readonly isLeft: boolean }
  | { readonly kind: 'pairs'; readonly withinMs: number; readonly graceMs: number }
)

export interface Plan {
  readonly brokerCount: number
  readonly partitionCount: number
  readonly keyCount: number
  readonly queries: readonly Query[]
  /** True if the event time is a date in the value, and not the record's timestamp. */
  readonly hasTimeInValue: boolean
  /** The inputs whose producers use librdkafka's partitioner. */
  readonly crc32Inputs: readonly Input[]
  /** Otherwise, the inputs have the default retention of seven days. */
  readonly keepsInput: boolean
  readonly hasCompactedPrices: boolean
  /** The error of a clock that is always fast, or 0. Its producer writes half of partition 0, also during stops. */
  readonly fastProducerMs: number
}

/** A time in which some task may not have run: a stop, a kill or an exception. */
export interface Outage {
  readonly fromMs: number
  readonly toMs: number
}

export interface History {
  readonly plan: Plan
  /** In the order of writing. */
  readonly sent: readonly Sent[]
  readonly outages: readonly Outage[]
  /** The IDs of the records that retention has deleted. */
  readonly deleted: ReadonlySet<number>
  /** The committed records of each query's output topic. */
  readonly outputs: ReadonlyMap<string, readonly (readonly [key: string, value: unknown])[]>
  /** The topic of dropped records. */
  readonly dropped: readonly {
    readonly operator: string
    readonly reason: string
    readonly timeMs: number
  }[]
  /** The error that stopped the application, other than an exception of the test's functions. */
  readonly refusal: string | undefined
}

export function groupBy<T, K>(items: readonly T[], keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const item of items) groups.set(keyOf(item), [...(groups.get(keyOf(item)) ?? []), item])
  return groups
}
