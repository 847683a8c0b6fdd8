/**
 * Brokers that share a machine fail together, so placement and the operator's commands count machines. A machine goes by the
 * id of its first broker, and a broker that names no machine is the first of its own.
 */

/** A broker, as the image and the clients' metadata have it. */
export interface OnMachine<Id extends number = number> {
  readonly id: Id
  readonly machine?: Id
}

/** The further processes of a node (`broker.processes`) have the ids `node.id` + 1000, + 2000, …. */
export const processIdStep = 1000

/** How many processes of its node come before this broker: 2 for broker 2007 of machine 7, and 0 for a node of its own. */
export function processIndexOf(broker: OnMachine): number {
  const index = (broker.id - machineOf(broker)) / processIdStep
  return Number.isInteger(index) && index > 0 ? index : 0
}

/** The id of the first broker on this broker's machine. */
export function machineOf<Id extends number>({ id, machine }: OnMachine<Id>): Id {
  return machine ?? id
}

/** On how many machines these brokers run. */
export function countMachines(brokers: Iterable<OnMachine>): number {
  return new Set(Array.from(brokers, machineOf)).size
}

/** The brokers that an operator means by an id: the whole machine for its first broker, else that broker alone. */
export function brokersMeant(brokers: readonly OnMachine[], id: number): readonly number[] {
  const further = brokers.filter(({ machine }) => machine === id).map((broker) => broker.id)
  return [id, ...further.toSorted((left, right) => left - right)]
}

/**
 * For each broker that has neighbours, its rank on its machine, such as `2 of 4`. Replicas of a partition rather lie on brokers of
 * one rank: a broker then copies from one broker of each other machine, in few large requests, and not from all in many small ones.
 */
export function ranksOf(brokers: readonly OnMachine[]): ReadonlyMap<number, string> {
  const ranks = new Map<number, string>()
  for (const machine of new Set(brokers.flatMap((broker) => broker.machine ?? []))) {
    const ids = brokersMeant(brokers, machine)
    for (const [index, id] of ids.entries()) ranks.set(id, `${index + 1} of ${ids.length}`)
  }
  return ranks
}
