/**
 * Groups brokers by host. Brokers on one host fail together, so replica placement and operator commands count hosts. A
 * host is identified by the ID of its first broker; additional brokers store that ID in their `machine` field.
 */

/** The fields that identify a broker's host. Read them with `hostIdOf`. */
export interface HostedBroker<Id extends number = number> {
  readonly id: Id
  /** In the image and the protocol. */
  readonly machine?: Id
  /** In the results of the SDK. */
  readonly hostId?: Id
}

/** The additional broker processes of a node (`broker.processes`) have the IDs `node.id` + 1000, + 2000, and so on. */
export const processIdStep = 1000

/** The index of a broker among its node's processes: 2 for broker 2007 on host 7, and 0 for the node's first broker. */
export function processIndexOf(broker: HostedBroker): number {
  const index = (broker.id - hostIdOf(broker)) / processIdStep
  return Number.isInteger(index) && index > 0 ? index : 0
}

/** The ID of the first broker on this broker's host. */
export function hostIdOf<Id extends number>({ id, machine, hostId }: HostedBroker<Id>): Id {
  return hostId ?? machine ?? id
}

function isAdditional(broker: HostedBroker): boolean {
  return hostIdOf(broker) !== broker.id
}

export function countHosts(brokers: Iterable<HostedBroker>): number {
  return new Set(Array.from(brokers, hostIdOf)).size
}

/**
 * The brokers that an ID in an operator's command selects: the whole host for its first broker, otherwise only that
 * broker.
 */
export function brokersSelectedBy(brokers: readonly HostedBroker[], id: number): readonly number[] {
  const additional = brokers
    .filter((broker) => isAdditional(broker) && hostIdOf(broker) === id)
    .map((broker) => broker.id)
  return [id, ...additional.toSorted((left, right) => left - right)]
}

/**
 * Returns the rank, such as `2 of 4`, of each broker that shares its host. Placement prefers brokers of equal rank for
 * the replicas of a partition. A broker then fetches from one broker on each other host with a few large requests,
 * instead of from all of them with many small ones.
 */
export function ranksOf(brokers: readonly HostedBroker[]): ReadonlyMap<number, string> {
  const ranks = new Map<number, string>()
  for (const hostId of new Set(brokers.filter(isAdditional).map(hostIdOf))) {
    const ids = brokersSelectedBy(brokers, hostId)
    for (const [index, id] of ids.entries()) ranks.set(id, `${index + 1} of ${ids.length}`)
  }
  return ranks
}

/**
 * The failure domain of each broker: its rack, or else its host. Fewer than three racks are ignored, because the cluster
 * could not do without one of them.
 */
export function failureDomainsOf(
  all: Iterable<HostedBroker & { readonly rack?: string }>,
): ReadonlyMap<number, string> {
  const brokers = [...all]
  const usesRacks = new Set(brokers.flatMap(({ rack }) => rack ?? [])).size >= 3
  return new Map(
    brokers.map((broker) => [
      broker.id,
      usesRacks && broker.rack !== undefined ? `rack ${broker.rack}` : `host ${hostIdOf(broker)}`,
    ]),
  )
}
