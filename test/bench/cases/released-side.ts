/**
 * An earlier Sluice release as the baseline of a comparison. It uses that release's nodes, SDK and benchmark harness.
 */
import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildOf, type Release } from '../../rolling/releases.ts'
import { registerCleanup } from '../cleanup.ts'
import { type Side } from './side.ts'

/** Builds the release and starts a cluster. The imported paths and names are those of the release's source tree. */
export async function startReleased(release: Release, nodeCount: number): Promise<Side> {
  const { root } = await buildOf(release)
  // The release's bundler reads license files from its own `node_modules`.
  const modules = join(root, 'node_modules')
  if (!existsSync(modules))
    symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), modules)
  const { setup } = (await import(join(root, 'test/processes/bundled.ts'))) as {
    readonly setup: () => Promise<void>
  }
  const { startSluice } = (await import(join(root, 'test/bench/cases/sluice-side.ts'))) as {
    readonly startSluice: (nodeCount: number) => Promise<Side>
  }
  await setup()
  const side = await startSluice(nodeCount)
  return { ...side, name: release.name, close: registerCleanup(side.close) }
}
