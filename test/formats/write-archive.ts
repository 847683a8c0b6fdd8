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
import { type Context, writtenAtMs } from './feature.ts'
import { featuresOf } from './features/all.ts'

/** Leaves a transaction and a job unfinished, so the caller must end the process. A failure keeps the directory. */
export async function writeArchive(build: Build, level: number): Promise<void> {
  const shiftMs = writtenAtMs - Date.now()
  shiftHostDate(shiftMs)
  Object.assign(process.env, environmentOf(shiftMs))
  const dir = await mkdtemp(join(tmpdir(), 'sluice-formats-'))
  const clusterDir = join(dir, 'cluster')
  const cluster = new LocalCluster(clusterDir)
  const ids = {}
  console.log(`${build.name} writes level ${level} in ${dir}`)
  await commandOf(build, [
    ...['cluster', 'up', '--dir', clusterDir, '--nodes', '1', '--ports', 'auto'],
    ...settingsOf(level, dir).flatMap((setting) => ['--set', setting]),
  ])
  try {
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
      ids,
    }
    if (level < build.level)
      await context.client.admin.updateFeatures({ 'metadata.version': level }, { mayLower: true })
    for (const { name, write } of featuresOf(level)) await withDeadline(name, write?.(context))
    await cluster.stop(1)
    await commandOf(build, ['cluster', 'start', '1', '--dir', clusterDir])
    for (const { name, writeLast } of featuresOf(level))
      await withDeadline(name, writeLast?.(context))
  } finally {
    await cluster.kill(1)
  }
  await pack(dir, level, { commit: build.name, ids })
  await rm(dir, { recursive: true })
}

async function withDeadline(name: string, writing: Promise<void> | undefined): Promise<void> {
  if ((await Promise.race([writing, pause(120_000, 'late')])) === 'late')
    throw new Error(`timed out while writing the ${name}`)
}
