/**
 * The stateless operators, such as `filter`, `map` and `split`. Each handles one record at a time and needs no store.
 * User functions take the value first.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Operator } from '../operator.ts'
import { requireSync, requirePair } from '../topology-error.ts'

export type Predicate<K, V> = (value: V, key: K) => boolean

export function filter<K, V>(predicate: Predicate<K, V>, passes = true): Operator<K, V, K, V> {
  return ({ forward }) =>
    (record) => {
      if (requireSync(predicate(copyOf(record.value), copyOf(record.key))) === passes)
        forward(record)
    }
}

export function map<K, V, K2, V2>(
  fn: (value: V, key: K) => readonly [K2, V2],
): Operator<K, V, K2, V2> {
  return ({ forward }) =>
    ({ key, value, timestampMs, headers }) => {
      const pair = requirePair(fn(value, key))
      forward({ key: pair[0], value: pair[1], timestampMs, headers })
    }
}

export function mapValues<K, V, V2>(fn: (value: V, key: K) => V2): Operator<K, V, K, V2> {
  return ({ forward }) =>
    ({ key, value, timestampMs, headers }) => {
      forward({ key, value: requireSync(fn(value, copyOf(key))), timestampMs, headers })
    }
}

export function flatMap<K, V, K2, V2>(
  fn: (value: V, key: K) => Iterable<readonly [K2, V2]>,
): Operator<K, V, K2, V2> {
  return ({ forward }) =>
    ({ key, value, timestampMs, headers }) => {
      for (const pair of requireSync(fn(value, key))) {
        const [newKey, newValue] = requirePair(pair)
        // The function may return the same object in several pairs.
        forward({ key: copyOf(newKey), value: copyOf(newValue), timestampMs, headers })
      }
    }
}

export function flatMapValues<K, V, V2>(
  fn: (value: V, key: K) => Iterable<V2>,
): Operator<K, V, K, V2> {
  return ({ forward }) =>
    ({ key, value, timestampMs, headers }) => {
      for (const item of requireSync(fn(value, copyOf(key)))) {
        forward({ key: copyOf(key), value: copyOf(item), timestampMs, headers })
      }
    }
}

export function selectKey<K, V, K2>(fn: (value: V, key: K) => K2): Operator<K, V, K2, V> {
  return ({ forward }) =>
    ({ key, value, timestampMs, headers }) => {
      forward({ key: requireSync(fn(copyOf(value), key)), value, timestampMs, headers })
    }
}

export function peek<K, V>(fn: (value: V, key: K) => unknown): Operator<K, V, K, V> {
  return ({ forward }) =>
    (record) => {
      requireSync(fn(copyOf(record.value), copyOf(record.key)))
      forward(record)
    }
}

export function forEach<K, V>(fn: (value: V, key: K) => unknown): Operator<K, V, never, never> {
  return () => (record) => {
    requireSync(fn(record.value, record.key))
  }
}

/** Forwards each record to the first child whose predicate matches, or else to the child `otherwise`. */
export function split<K, V>(
  branches: readonly (readonly [child: string, test: Predicate<K, V>])[],
  otherwise: string,
): Operator<K, V, K, V> {
  return ({ forwardTo }) =>
    (record) => {
      const branch = branches.find(([, predicate]) =>
        requireSync(predicate(copyOf(record.value), copyOf(record.key))),
      )
      forwardTo(branch === undefined ? otherwise : branch[0], record)
    }
}

/** Forwards every record unchanged. Used for merge nodes and branches. */
export function passThrough<K, V>(): Operator<K, V, K, V> {
  return ({ forward }) => forward
}
