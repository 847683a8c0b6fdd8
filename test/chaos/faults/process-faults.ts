/** Faults of node processes: kills, freezes, graceful restarts and wiped disks. */
import { setTimeout as pause } from 'node:timers/promises'
import { type ChaosCluster } from '../cluster/chaos-cluster.ts'
import { type Fault, assertEffect, type ActiveFault } from './fault.ts'

/** Kills all target nodes at once with SIGKILL. */
export const kill: Fault = async (cluster, { ids }) => {
  const before = await incarnationsOf(cluster, ids)
  await forEachNode(ids, async (id) => cluster.kill(id))
  for (const id of ids)
    assertEffect((await cluster.status(id)).state === 'gone', `node ${id} is killed`)
  return {
    forcesFailover: true,
    heal: async () => {
      await forEachNode(ids, async (id) => cluster.start(id))
      return expectRestarted(cluster, ids, before)
    },
  }
}

/** Stops the target nodes with SIGTERM. Healing restarts them. */
export const restart: Fault = async (cluster, { ids }) => {
  const before = await incarnationsOf(cluster, ids)
  await forEachNode(ids, async (id) => cluster.stop(id))
  return {
    forcesFailover: true,
    heal: async () => {
      await forEachNode(ids, async (id) => cluster.start(id))
      return expectRestarted(cluster, ids, before)
    },
  }
}

/** Restarts one node at a time, as in an upgrade, and waits for a healthy cluster after each. */
export function rollingRestart(untilHealthy: () => Promise<unknown>): Fault {
  return async (cluster, { ids }) => {
    const before = await incarnationsOf(cluster, ids)
    for (const id of ids) {
      await cluster.stop(id)
      await cluster.start(id)
      await untilHealthy()
    }
    return { forcesFailover: false, heal: async () => expectRestarted(cluster, ids, before) }
  }
}

/** Sends SIGSTOP. Connections stay open, but the node does not respond. */
export const freeze: Fault = async (cluster, { ids }) => freezeNodes(cluster, ids, 'signal')

/** Uses the cgroup freezer, like `docker pause`. */
export const freezeCgroup: Fault = async (cluster, { ids }) => freezeNodes(cluster, ids, 'freezer')

/** Kills a broker and deletes its data directories. */
export const wipedDisk: Fault = async (cluster, { ids }) => {
  const [id] = ids.filter((one) => cluster.nodes.some((node) => node.id === one && node.isBroker))
  assertEffect(id !== undefined, 'a broker is among the targets of the disk wipe')
  if (id === undefined) return { forcesFailover: false, heal: async () => Promise.resolve('') }
  await cluster.kill(id)
  await cluster.wipe(id)
  return {
    forcesFailover: true,
    heal: async () => {
      await cluster.start(id)
      return `node ${id} started with empty directories`
    },
  }
}

async function freezeNodes(
  cluster: ChaosCluster,
  ids: readonly number[],
  method: 'signal' | 'freezer',
): Promise<ActiveFault> {
  await forEachNode(ids, async (id) => cluster.freeze(id, method))
  // The kernel takes a moment to stop all threads of a process.
  for (const id of ids) {
    for (
      let attempts = 0;
      attempts < 50 && (await cluster.status(id)).state !== 'frozen';
      attempts += 1
    )
      await pause(20)
    assertEffect((await cluster.status(id)).state === 'frozen', `node ${id} is frozen`)
  }
  return {
    forcesFailover: true,
    heal: async () => {
      await forEachNode(ids, async (id) => cluster.thaw(id))
      return `froze ${formatNodes(ids)}`
    },
  }
}

async function incarnationsOf(
  cluster: ChaosCluster,
  ids: readonly number[],
): Promise<readonly string[]> {
  return Promise.all(ids.map(async (id) => (await cluster.status(id)).incarnation))
}

async function expectRestarted(
  cluster: ChaosCluster,
  ids: readonly number[],
  before: readonly string[],
): Promise<string> {
  const now = await incarnationsOf(cluster, ids)
  for (const [index, id] of ids.entries())
    assertEffect(now[index] !== before[index] && before[index] !== '', `node ${id} restarted`)
  return `${formatNodes(ids)} restarted`
}

async function forEachNode(
  ids: readonly number[],
  action: (id: number) => Promise<void>,
): Promise<void> {
  await Promise.all(ids.map(action))
}

/** Formats IDs as `node 2` or `nodes 1, 2, 3`. */
function formatNodes(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`
}
