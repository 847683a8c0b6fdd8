// Decides which brokers stand in the way of a scale-down. Has no side effects.

/**
 * Takes the output of `sluice broker list --json`, and the numbers of pods and of brokers in each pod that remain.
 * A broker counts as removed unless its IDs show that it stays.
 */
export function undrainedBrokers(brokers, { replicas, processes }) {
  const isKept = ({ id, hostId }) => hostId < replicas && id - hostId < 1000 * processes
  // An empty broker that is not drained could get a replica before it stops.
  return brokers.filter(
    (broker) => !isKept(broker) && (broker.holds.length > 0 || broker.state === 'running'),
  )
}
