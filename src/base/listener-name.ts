/**
 * Finds listeners by name, for the settings and for all code that looks for a listener of another node. Each node tells its names as
 * its own `listeners` spells them, and may have two that differ only in case.
 */

/** The listener with exactly this name, else the first whose name differs only in case, as Kafka would take it. */
export function findListener<T extends string | { readonly listener: string }>(
  listeners: readonly T[],
  name: string,
): T | undefined {
  const nameOf = (one: T): string => (typeof one === 'string' ? one : one.listener)
  return (
    listeners.find((one) => nameOf(one) === name) ??
    listeners.find((one) => nameOf(one).toUpperCase() === name.toUpperCase())
  )
}
