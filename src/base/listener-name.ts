/** Compares the names of listeners, for the settings and for all code that looks for a listener of another node. */

/** As in Kafka, the case of a listener's name does not matter. Each node tells its names as its own `listeners` spells them. */
export function isSameListener(one: string, other: string): boolean {
  return one === other || one.toUpperCase() === other.toUpperCase()
}
