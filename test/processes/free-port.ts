/** Finds a free TCP port for a test. */
import { planNodes } from '../../src/app/local-cluster/plan.ts'

/**
 * Returns a loopback port that has no listener, and that no concurrent test can take. It is reserved like the ports of
 * a local cluster, outside the ephemeral range: the kernel gives a closed ephemeral port to the next listener on port 0.
 */
export async function freePort(): Promise<number> {
  const [node] = await planNodes({ nodeCount: 1, isSplit: false, ports: 'auto' })
  if (node === undefined) throw new Error('the plan has no node')
  return node.ports.http
}
