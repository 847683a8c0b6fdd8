/** Suspends a client's machine or partitions it from the cluster for a while, so that it returns with stale state. */
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'

/** `stall` pauses the client's process. `cut` lets it run, but partitions it from all nodes. */
export async function disruptClient(
  cluster: SimCluster,
  machine: SimMachine,
  { fault, ms }: { readonly fault: 'stall' | 'cut'; readonly ms: number },
): Promise<void> {
  if (fault === 'stall') {
    const process = machine.process()
    process?.pause()
    await sleep(cluster.clock, ms)
    process?.resume()
    return
  }
  const { links } = cluster.network
  const pairs = cluster.nodes.flatMap(({ host }) => [
    [host, machine.name] as const,
    [machine.name, host] as const,
  ])
  for (const [from, to] of pairs) links.cut(from, to)
  await sleep(cluster.clock, ms)
  for (const [from, to] of pairs) links.heal(from, to)
}
