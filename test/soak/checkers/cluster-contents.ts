/** Compares what a client can read from a cluster with what it can read from its restored copy. */
import { type Violate } from './ledger.ts'

/** Facts by name, such as `orders-0@17` for a record or `user ann`. */
export type ClusterContents = ReadonlyMap<string, string>

export function compareContents(
  source: ClusterContents,
  restored: ClusterContents,
  violate: Violate,
): void {
  for (const name of new Set([...source.keys(), ...restored.keys()])) {
    const [expected = 'absent', actual = 'absent'] = [source.get(name), restored.get(name)]
    if (actual !== expected)
      violate('restore', `${name} is ${expected} in the source, but ${actual} after the restore`)
  }
}
