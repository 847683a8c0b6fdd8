/**
 * Looks up listeners by name, both in the settings and among the endpoints of another node. Each node advertises its
 * listener names as spelled in its own `listeners` setting, and two of them may differ only in case.
 */

/**
 * Prefers an exact match. Otherwise returns the first case-insensitive match, since Kafka ignores case in listener
 * names.
 */
export function findListener<T extends string | { readonly listener: string }>(
  listeners: readonly T[],
  name: string,
): T | undefined {
  const nameOf = (candidate: T): string =>
    typeof candidate === 'string' ? candidate : candidate.listener
  return (
    listeners.find((candidate) => nameOf(candidate) === name) ??
    listeners.find((candidate) => nameOf(candidate).toUpperCase() === name.toUpperCase())
  )
}
