/** Writes the archive of one `metadata.version` with the node, the SDK and the command of a release. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import type * as Sdk from '../../src/app/sdk/index.ts'
import { quietClient } from '../chaos/clients/quiet-client.ts'
import { shiftHostDate } from '../host-date.ts'
import { type Build, commandOf, importFrom, streamsEntryOf } from '../rolling/releases.ts'
import { environmentOf, pack, settingsOf, storeUrlOf } from './archive.ts'
import { type Context, type Feature, writtenAtMs } from './feature.ts'
import { featuresOf } from './features/all.ts'

/** What a release writes, and on which cluster. */
export interface WritePlan {
  readonly build: Build
  readonly level: number
  /** The directory for the cluster, the object store and the Streams state. */
  readonly dir: string
  /** The options of `sluice cluster up` that choose the nodes. */
  readonly shape: readonly string[]
  readonly features: readonly Feature[]
}

/** Leaves a transaction and a job unfinished, so the caller must end the process. A failure keeps the directory. */
export async function writeArchive(build: Build, level: number): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), 'sluice-formats-'))
  console.log(`${build.name} writes level ${level} in ${dir}`)
  const plan = { build, level, dir, shape: ['--nodes', '1'], features: featuresOf(level) }
  const ids = await writeFeatures(plan, writtenAtMs - Date.now()).finally(async () =>
    new LocalCluster(join(dir, 'cluster')).kill(1),
  )
  await pack(dir, level, { commit: build.name, ids })
  await rm(dir, { recursive: true })
}

/** Creates the cluster and leaves it running, with the date shifted. Returns the IDs that the release chose. */
export async function writeFeatures(
  { build, level, dir, shape, features }: WritePlan,
  shiftMs: number,
): Promise<Record<string, string>> {
  shiftHostDate(shiftMs)
  Object.assign(process.env, environmentOf(shiftMs))
  const clusterDir = join(dir, 'cluster')
  const cluster = new LocalCluster(clusterDir)
  const up = ['cluster', 'up', '--dir', clusterDir, ...shape]
  const set = settingsOf(level, dir).flatMap((setting) => ['--set', setting])
  await commandOf(build, [...up, '--ports', 'auto', ...set])
  const { bootstrap } = await cluster.status()
  const sdk = await importFrom<typeof Sdk>(build, 'src/app/sdk/index.ts')
  const context: Context = {
    level,
    sdk,
    loadStreams: async () => importFrom(build, streamsEntryOf(build.root)),
    client: new sdk.Client({ bootstrap }),
    reader: quietClient({ bootstrap }, 'reader'),
    command: async (...args) => commandOf(build, [...args, '--bootstrap', bootstrap]),
    dir,
    storeUrl: storeUrlOf(dir),
    ids: {},
  }
  if (level < build.level)
    await context.client.admin.updateFeatures({ 'metadata.version': level }, { mayLower: true })
  for (const { name, write } of features) await withDeadline(name, write?.(context))
  await cluster.down()
  await commandOf(build, up)
  for (const { name, writeLast } of features) await withDeadline(name, writeLast?.(context))
  return context.ids
}

async function withDeadline(name: string, writing: Promise<void> | undefined): Promise<void> {
  if ((await Promise.race([writing, pause(120_000, 'late')])) === 'late')
    throw new Error(`timed out while writing the ${name}`)
}
