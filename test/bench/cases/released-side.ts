/**
 * An earlier Sluice release as the baseline of a comparison. It uses that release's nodes, SDK and benchmark harness.
 */
import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { buildOf, type Release } from '../../rolling/releases.ts'
import { registerCleanup } from '../cleanup.ts'
import { type RunningServer, startSluiceServer } from '../cluster-pair.ts'
import { type Side } from './side.ts'
import type { runLoad } from './sluice-side.ts'

/** Starts a cluster of the release, with the load generator of its own harness. */
export async function startReleased(release: Release, nodeCount: number): Promise<Side> {
  const { startSluice } = (await importFrom(release, 'test/bench/cases/sluice-side.ts')) as {
    readonly startSluice: (nodeCount: number) => Promise<Side>
  }
  const side = await startSluice(nodeCount)
  return { ...side, name: release.name, close: registerCleanup(side.close) }
}

/** Starts a cluster of the release for Kafka clients. */
export async function startReleasedServer(
  release: Release,
  nodeCount: number,
  settings: readonly string[] = [],
): Promise<RunningServer> {
  const released = (await importFrom(release, 'test/processes/temporary-cluster.ts')) as {
    readonly startTemporaryCluster: typeof startTemporaryCluster
  }
  return startSluiceServer(nodeCount, released.startTemporaryCluster, settings)
}

/** Returns the release's load generator, which uses its SDK. */
export async function releasedLoad(release: Release): Promise<typeof runLoad> {
  const released = (await importFrom(release, 'test/bench/cases/sluice-side.ts')) as {
    readonly runLoad: typeof runLoad
  }
  return released.runLoad
}

/** Builds the release and imports one of its modules. The paths and names are those of the release's source tree. */
async function importFrom(release: Release, path: string): Promise<unknown> {
  const { root } = await buildOf(release)
  // The release's bundler reads license files from its own `node_modules`.
  const modules = join(root, 'node_modules')
  if (!existsSync(modules))
    symlinkSync(fileURLToPath(new URL('../../../node_modules', import.meta.url)), modules)
  const { setup } = (await import(join(root, 'test/processes/bundled.ts'))) as {
    readonly setup: () => Promise<void>
  }
  await setup()
  return import(join(root, path))
}
