/**
 * Maps the items of a Kafka request to the entries of one operation, and maps the results back to the items. An invalid
 * item gets its error immediately and is left out of the operation.
 */
import { type ItemError, type Outcome } from '../../../core/api/error-code.ts'
import { topLevelErrorOf } from './plan.ts'

/** The entries to send, and the function that maps the results back. */
export interface ItemMapping<T, E> {
  readonly entries: readonly E[]
  /**
   * Calls `toResponse` for each original item with its error, its result or both, and returns the values in request
   * order.
   */
  readonly mapResults: <V, A extends { readonly error?: ItemError }, R>(
    outcome: Outcome<V>,
    resultsIn: (value: V) => readonly A[],
    toResponse: (item: T, error: ItemError | undefined, result: A | undefined) => R,
  ) => readonly R[]
}

/** Builds the entries. `entryOf` rejects an item by returning an error. */
export function mapItems<T, E extends object>(
  items: readonly T[],
  entryOf: (item: T) => E,
): ItemMapping<T, Exclude<E, ItemError>> {
  const entries: Exclude<E, ItemError>[] = []
  const slots = items.map((item) => {
    const entry = entryOf(item)
    if (isEntry(entry)) return { item, indexOrError: entries.push(entry) - 1 }
    return { item, indexOrError: entry as unknown as ItemError }
  })
  return {
    entries,
    mapResults: (outcome, resultsIn, toResponse) => {
      const results = outcome.ok ? resultsIn(outcome.value) : []
      return slots.map(({ item, indexOrError }) => {
        if (typeof indexOrError !== 'number') return toResponse(item, indexOrError, undefined)
        return toResponse(
          item,
          topLevelErrorOf(outcome) ?? results[indexOrError]?.error,
          results[indexOrError],
        )
      })
    },
  }
}

/**
 * Like `mapItems`, for a request that may name each item only once. As in Kafka, a repeated item is not executed, and
 * has a single error in the response.
 */
export function mapDistinctItems<T, E extends object>(
  items: readonly T[],
  nameOf: (item: T) => string,
  entryOf: (item: T) => E,
): ItemMapping<T, Exclude<E | ItemError, ItemError>> {
  const byName = new Map<string, T>()
  const repeated = new Set<string>()
  for (const item of items) {
    const name = nameOf(item)
    if (byName.has(name)) repeated.add(name)
    else byName.set(name, item)
  }
  return mapItems([...byName.values()], (item): E | ItemError => {
    const name = nameOf(item)
    if (!repeated.has(name)) return entryOf(item)
    return {
      code: 'INVALID_REQUEST',
      message: `${name} appears twice in the request: list it once`,
    }
  })
}

function isEntry<E extends object>(entry: E): entry is Exclude<E, ItemError> {
  return !('code' in entry)
}
