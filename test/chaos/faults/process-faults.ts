/** Faults of node processes: kills, freezes, graceful restarts and wiped disks. */
import { setTimeout as pause } from 'node:timers/promises'
import { type Stage } from '../stage/stage.ts'
import { type Fault, mustBe, type Struck } from './fault.ts'

/** Kills all target nodes at once with SIGKILL. */
export const kill: Fault = async (stage, { ids }) => {
  const before = await incarnationsOf(stage, ids)
  await all(ids, async (id) => stage.kill(id))
  for (const id of ids) mustBe((await stage.look(id)).state === 'gone', `node ${id} is killed`)
  return {
    isSilencing: true,
    heal: async () => {
      await all(ids, async (id) => stage.start(id))
      return expectRestarted(stage, ids, before)
    },
  }
}

/** Stops the target nodes with SIGTERM. Healing restarts them. */
export const restart: Fault = async (stage, { ids }) => {
  const before = await incarnationsOf(stage, ids)
  await all(ids, async (id) => stage.stop(id))
  return {
    isSilencing: true,
    heal: async () => {
      await all(ids, async (id) => stage.start(id))
      return expectRestarted(stage, ids, before)
    },
  }
}

/** Restarts one node at a time, as in an upgrade, and waits for a healthy cluster after each. */
export function rollingRestart(isWhole: () => Promise<unknown>): Fault {
  return async (stage, { ids }) => {
    const before = await incarnationsOf(stage, ids)
    for (const id of ids) {
      await stage.stop(id)
      await stage.start(id)
      await isWhole()
    }
    return { isSilencing: false, heal: async () => expectRestarted(stage, ids, before) }
  }
}

/** Sends SIGSTOP. Connections stay open, but the node does not respond. */
export const freeze: Fault = async (stage, { ids }) => standStill(stage, ids, 'signal')

/** Uses the cgroup freezer, like `docker pause`. */
export const freezeAll: Fault = async (stage, { ids }) => standStill(stage, ids, 'freezer')

/** Kills a broker and deletes its data directories. */
export const wipedDisk: Fault = async (stage, { ids }) => {
  const [id] = ids.filter((one) => stage.nodes.some((node) => node.id === one && node.isBroker))
  mustBe(id !== undefined, 'a broker is among the targets of the disk wipe')
  if (id === undefined) return { isSilencing: false, heal: async () => Promise.resolve('') }
  await stage.kill(id)
  await stage.wipe(id)
  return {
    isSilencing: true,
    heal: async () => {
      await stage.start(id)
      return `node ${id} started with empty directories`
    },
  }
}

async function standStill(
  stage: Stage,
  ids: readonly number[],
  how: 'signal' | 'freezer',
): Promise<Struck> {
  await all(ids, async (id) => stage.freeze(id, how))
  // The kernel takes a moment to stop all threads of a process.
  for (const id of ids) {
    for (let tries = 0; tries < 50 && (await stage.look(id)).state !== 'frozen'; tries += 1)
      await pause(20)
    mustBe((await stage.look(id)).state === 'frozen', `node ${id} is frozen`)
  }
  return {
    isSilencing: true,
    heal: async () => {
      await all(ids, async (id) => stage.thaw(id))
      return `froze ${nodes(ids)}`
    },
  }
}

async function incarnationsOf(stage: Stage, ids: readonly number[]): Promise<readonly string[]> {
  return Promise.all(ids.map(async (id) => (await stage.look(id)).incarnation))
}

async function expectRestarted(
  stage: Stage,
  ids: readonly number[],
  before: readonly string[],
): Promise<string> {
  const now = await incarnationsOf(stage, ids)
  for (const [index, id] of ids.entries())
    mustBe(now[index] !== before[index] && before[index] !== '', `node ${id} restarted`)
  return `${nodes(ids)} restarted`
}

async function all(ids: readonly number[], act: (id: number) => Promise<void>): Promise<void> {
  await Promise.all(ids.map(act))
}

/** Formats IDs as `node 2` or `nodes 1, 2, 3`. */
function nodes(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`
}
