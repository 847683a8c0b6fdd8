/**
 * The names that releases up to 0.3.3 took for a feature's topics, and neither exported nor pruned. A file of
 * `formatVersion` 1 may omit such a topic without meaning to delete it. This rule is frozen: `cluster/ownership/core` has today's.
 */

const suffixPattern =
  /\..+\.retry$|\.settled$|-(changelog|repartition|subscription-(registration|response)-topic)$/

export function topicsKeptBySuffix(
  topics: readonly { readonly name: string }[],
): readonly string[] {
  const names = new Set(topics.map(({ name }) => name))
  return [...names].filter((name) => {
    const join = /^(.+)-(subscriptions|answers)$/.exec(name)?.[1]
    if (join === undefined) return suffixPattern.test(name)
    return names.has(`${join}-subscriptions`) && names.has(`${join}-answers`)
  })
}
