/** Checks that a reader of a compacted topic ends with the last acknowledged value of each key, and with no other. */
import { type Violation } from '../../../../src/testkit/sim/history.ts'

/** A record as a reader finds it. A tombstone has no value. */
export interface KeyedRecord {
  /** The key as the application means it, whatever the order of its fields. */
  readonly key: string
  readonly partition: number
  readonly value: string | undefined
}

/** `found` is in offset order within each partition. Partitions have no order, so each one must agree with `latest`. */
export function checkCompacted(
  latest: ReadonlyMap<string, string | undefined>,
  found: readonly KeyedRecord[],
): readonly Violation[] {
  const byKey = Map.groupBy(found, ({ key }) => key)
  return [...new Set([...latest.keys(), ...byKey.keys()])].flatMap((key) => {
    const ends = new Map(byKey.get(key)?.map(({ partition, value }) => [partition, value]))
    const values = ends.size === 0 ? [undefined] : [...ends.values()]
    if (values.every((value) => value === latest.get(key))) return []
    const shown = values.map((value) => value ?? 'nothing').join(' or ')
    const message = `a reader ends with ${shown} for ${key}, instead of ${latest.get(key) ?? 'nothing'}`
    return [{ rule: 'compacted', message }]
  })
}
