/** The ways in which a simulated node can be degraded without failing. Each lasts for a given time, with a random severity. */
import { type Random } from '../../../../src/base/random.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

export interface DegradedNode {
  readonly cluster: SimCluster
  readonly node: ClusterNode
  readonly random: Random
  readonly durationMs: number
}

/** Below the default reserve, but above the level at which followers stop too. */
export const lowFreeBytes = 512 * 2 ** 20

export const degradations = {
  'hung-disk': async (target) => hangDisk(target, ''),
  'hung-log-directory': async (target) => hangDisk(target, '/data'),
  'hung-metadata-directory': async (target) => hangDisk(target, '/metadata'),
  'slow-disk': async (target) => {
    const syncMs = drawBetween(target.random, 80, 3000)
    await delayDisk(target, (operation) => (operation === 'sync' ? syncMs : 0))
  },
  'stuttering-disk': async (target) => {
    const stallMs = drawBetween(target.random, 700, 2500)
    await delayDisk(target, () => Math.max(0, stallMs - (target.cluster.clock.nowMs() % 4000)))
  },
  'low-disk': async (target) => fillDisk(target, lowFreeBytes),
  'full-disk': async (target) => fillDisk(target, 0),
  starved: async (target) => {
    const stopMs = drawBetween(target.random, 90, 900)
    await freezeRepeatedly(target, stopMs, stopMs / 5)
  },
  flapping: async (target) =>
    freezeRepeatedly(
      target,
      drawBetween(target.random, 1500, 12_000),
      drawBetween(target.random, 2000, 7000),
    ),
  'crash-loop': async ({ cluster, node, random, durationMs }) => {
    const runMs = drawBetween(random, 4000, 7000)
    for (const endAtMs = cluster.clock.nowMs() + durationMs; cluster.clock.nowMs() < endAtMs;) {
      cluster.stop(node, 'kill')
      await sleep(cluster.clock, 1500)
      cluster.start(node)
      await sleep(cluster.clock, runMs)
    }
  },
  'slow-link': async (target) => slowLinks(target, drawBetween(target.random, 110, 1500), Infinity),
  'narrow-link': async (target) => slowLinks(target, 0, drawBetween(target.random, 8, 16)),
} as const satisfies Record<string, (target: DegradedNode) => Promise<void>>

export type Degradation = keyof typeof degradations

/** Each order of magnitude is equally likely. */
export function drawBetween(random: Random, low: number, high: number): number {
  return Math.round(low * (high / low) ** random.next())
}

async function hangDisk(target: DegradedNode, prefix: string): Promise<void> {
  const { clock } = target.cluster
  const endAtMs = clock.nowMs() + target.durationMs
  await delayDisk(target, (_, path) =>
    path.startsWith(prefix) ? Math.max(0, endAtMs - clock.nowMs()) : 0,
  )
}

async function delayDisk(
  { cluster, node, durationMs }: DegradedNode,
  extraMs: (operation: string, path: string) => number,
): Promise<void> {
  node.machine.disk.extraLatencyMs = extraMs
  await sleep(cluster.clock, durationMs)
  node.machine.disk.extraLatencyMs = undefined
}

async function fillDisk(
  { cluster, node, durationMs }: DegradedNode,
  freeBytes: number,
): Promise<void> {
  const { disk } = node.machine
  // Another program also takes the space that the node frees.
  disk.capacityBytes = freeBytes === 0 ? 0 : disk.usedBytes() + freeBytes
  await sleep(cluster.clock, durationMs)
  disk.capacityBytes = Infinity
}

async function freezeRepeatedly(
  { cluster: { clock }, node, durationMs }: DegradedNode,
  stopMs: number,
  runMs: number,
): Promise<void> {
  for (const endAtMs = clock.nowMs() + durationMs; clock.nowMs() < endAtMs;) {
    node.machine.process()?.pause()
    await sleep(clock, stopMs)
    node.machine.process()?.resume()
    await sleep(clock, runMs)
  }
}

async function slowLinks(
  { cluster, node, durationMs }: DegradedNode,
  delayMs: number,
  bytesPerMs: number,
): Promise<void> {
  const { slowHosts } = cluster.network.links
  slowHosts.set(node.host, { delayMs, bytesPerMs })
  await sleep(cluster.clock, durationMs)
  slowHosts.delete(node.host)
}
