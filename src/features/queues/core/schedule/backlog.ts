/** Sums the scheduled records of topics, for the SDK and for a broker's metrics. */

/**
 * The scheduled records that a share group's topics will receive, such as jobs in a long backoff. They are in no
 * partition yet, so the lag omits them. `counts` may have one entry per topic and partition of `__scheduled`.
 */
export function scheduledBacklog(
  counts: readonly { readonly topic: string; readonly waitingCount: number }[],
  topics: readonly string[],
): readonly { readonly topic: string; readonly count: number }[] {
  const sums = new Map(topics.toSorted().map((topic) => [topic, 0]))
  for (const { topic, waitingCount } of counts) {
    const sum = sums.get(topic)
    if (sum !== undefined) sums.set(topic, sum + waitingCount)
  }
  return [...sums].flatMap(([topic, count]) => (count > 0 ? { topic, count } : []))
}
