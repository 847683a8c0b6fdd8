/** Keeps the machine of a client from the cluster for a while, so that it comes back with what it knew before. */
import { sleep } from '../../engine/runtime/sleep.ts'
import { type SimCluster } from '../sim-cluster.ts'
import { type SimMachine } from '../sim-machine.ts'

/** `stall`: its process stands still. `cut`: it runs, and no node hears of it. */
export async function holdUp(
  cluster: SimCluster,
  machine: SimMachine,
  { how, ms }: { readonly how: 'stall' | 'cut'; readonly ms: number },
): Promise<void> {
  if (how === 'stall') {
    const process = machine.process()
    process?.pause()
    await sleep(cluster.clock, ms)
    process?.resume()
    return
  }
  const { links } = cluster.network
  const wires = cluster.nodes.flatMap(({ host }) => [
    [host, machine.name] as const,
    [machine.name, host] as const,
  ])
  for (const [from, to] of wires) links.cut(from, to)
  await sleep(cluster.clock, ms)
  for (const [from, to] of wires) links.heal(from, to)
}
