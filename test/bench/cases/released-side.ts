/** A released version as the other side: its nodes and its SDK, driven by its own bench. */
import { join } from 'node:path'
import { buildOf, type Release } from '../../rolling/releases.ts'
import { remember } from '../leftovers.ts'
import { type Side } from './side.ts'

/** A cluster of so many nodes. */
export async function startReleased(release: Release, nodeCount: number): Promise<Side> {
  const { root } = await buildOf(release)
  const { setup } = (await import(join(root, 'test/processes/bundled.ts'))) as {
    readonly setup: () => Promise<void>
  }
  const { startSluice } = (await import(join(root, 'test/bench/cases/sluice-side.ts'))) as {
    readonly startSluice: (nodeCount: number) => Promise<Side>
  }
  await setup()
  const side = await startSluice(nodeCount)
  return { ...side, name: release.name, close: remember(side.close) }
}
