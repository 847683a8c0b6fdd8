/** Starts this version on a cluster that an old release has written and is still running. See `test/migration/README.md`. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { metadataVersionMin } from '../../src/cluster/metadata/core/features.ts'
import { backupKey, environmentOf, storeUrlOf } from '../formats/archive.ts'
import { hourMs, type OpenArchive, waitUntil, writtenAtMs } from '../formats/feature.ts'
import { featuresOf } from '../formats/features/all.ts'
import { groups, openTransaction, transactions } from '../formats/features/coordinators.ts'
import { journal, records } from '../formats/features/logs.ts'
import { featureLevel, topics } from '../formats/features/metadata.ts'
import { commandAt, connect } from '../formats/open-archive.ts'
import { shiftHostDate } from '../host-date.ts'
import { OldCluster } from '../migration/old-cluster.ts'
import { crashes, forgetOneNode, suspendOneBroker, upgradeOneNode } from '../migration/steps.ts'
import { openKafkaSource } from '../processes/kafka-source.ts'
import { buildOf, isInHistory, lastRelease, thisBuild } from '../rolling/releases.ts'
import { isSample } from '../sample.ts'

interface Case {
  readonly commit: string
  /** The highest `metadata.version` of the release. */
  readonly levelMax: number
  /** The cluster's level, if it is lower. */
  readonly level?: number
  /** Three brokers and three controllers, instead of three nodes with both roles. */
  readonly isSplit?: true
  readonly crash?: keyof typeof crashes
  /** A broker of the release is unreachable during the migration. */
  readonly isSuspended?: true
}

/** Every released build. CI runs the first case, with the features of the log and its coordinators. */
const cases: readonly Case[] = [
  { commit: '2724cf4e', levelMax: 7, crash: 'before the level is committed' },
  { commit: 'cb9b4ae', levelMax: 1, crash: 'right after the level is committed' },
  { commit: 'cfa61ff7', levelMax: 3, isSplit: true, crash: 'while the leader waits' },
  { commit: 'a7cfe02f', levelMax: 4, crash: 'while the leader waits' },
  { commit: '57bb21c1', levelMax: 4, isSplit: true, isSuspended: true },
  { commit: 'a07948d3', levelMax: 5 },
  { commit: 'a8d63adc', levelMax: 5, crash: 'right after the level is committed' },
  { commit: '0b0817f1', levelMax: 5, crash: 'before the level is committed' },
  { commit: '32781f14', levelMax: 5, isSplit: true, crash: 'before the level is committed' },
  { commit: 'f3afc3e3', levelMax: 6, crash: 'while the leader waits' },
  { commit: '68ca9662', levelMax: 9, level: 8, crash: 'right after the level is committed' },
  { commit: '68ca9662', levelMax: 9 },
]

const sampled = [featureLevel, topics, records, groups, transactions, openTransaction, journal]

describe.runIf(await isInHistory(lastRelease))('this version has all data of', () => {
  for (const [index, each] of cases.entries())
    test(titleOf(each), { tags: index === 0 ? [] : ['release'], timeout: 900_000 }, async () => {
      const dir = await mkdtemp(join(tmpdir(), 'sluice-migration-'))
      await migrate(each, dir).catch((cause: unknown) => {
        throw new Error(`${String(cause)}\nThe logs of the nodes are in ${dir}`, { cause })
      })
      await rm(dir, { recursive: true })
    })
})

function titleOf({
  commit,
  levelMax,
  level = levelMax,
  isSplit,
  crash,
  isSuspended,
}: Case): string {
  return [
    `${isSplit ? 'six' : 'three'} nodes of ${commit} at level ${level}`,
    ...(crash === undefined ? [] : [`after a crash ${crash}`]),
    ...(isSuspended ? ['and rejects an older broker that resumes'] : []),
  ].join(', ')
}

async function migrate(each: Case, dir: string): Promise<void> {
  const { commit, levelMax, level = levelMax, isSplit, crash, isSuspended } = each
  const features = isSample ? sampled : featuresOf(level)
  await using stack = new AsyncDisposableStack()
  const build = await buildOf({ name: commit, level: levelMax, set: [] })
  const shape = ['--nodes', '3', ...(isSplit ? ['--split-roles'] : [])]
  const featureNames = features.map(({ name }) => name)
  const shiftMs = writtenAtMs - Date.now()
  const cluster = await OldCluster.create(
    { build, level, dir, shape, featureNames, shiftMs },
    stack,
  )
  const all = cluster.nodeIds()

  cluster.variables = environmentOf(shiftMs)
  if (level < metadataVersionMin) await upgradeOneNode(cluster, build)
  if (isSuspended) await suspendOneBroker(cluster)
  else if (levelMax < metadataVersionMin) await forgetOneNode(cluster)
  await cluster.kill(all)

  // The checks expect an hour to have passed. The new shift also makes it look as if the hosts had rebooted.
  stack.defer(shiftHostDate(shiftMs + hourMs))
  const source = stack.use(await openKafkaSource('mirrored', writtenAtMs))
  source.append('new')
  const redirects = { [cluster.ids['sourcePort'] ?? '']: source.port }
  cluster.variables = environmentOf(shiftMs + hourMs, redirects)
  if (crash !== undefined) await crashes[crash](cluster)
  cluster.start(all, thisBuild)
  await cluster.ready(all)

  await writeFile(join(dir, 'backup.key'), backupKey)
  const opened = {
    level,
    command: commandAt(cluster.bootstrap(), cluster.variables),
    dir,
    storeUrl: storeUrlOf(dir),
    ids: cluster.ids,
    saslAddress: cluster.saslAddress(),
  }
  const context = connect(cluster.bootstrap(), opened, stack)
  await waitForThreeReplicas(context)
  for (const { name, check } of features)
    await check(context).catch((cause: unknown) => {
      throw new Error(`the cluster lacks its ${name}: ${String(cause)}`, { cause })
    })
  if (isSample) return

  await cluster.stop(all)
  cluster.start(all, await buildOf(lastRelease))
  await cluster.ready(all)
  await waitForThreeReplicas(context)
  await records.check(context)
}

async function waitForThreeReplicas({ client }: OpenArchive): Promise<void> {
  await waitUntil('every replica is in sync', async () => {
    const { topics: found } = await client.admin.describeCluster({ topics: 'all' })
    const partitions = found.flatMap((topic) => topic.partitions)
    return partitions.every(({ isr, replicas }) => isr.length === replicas.length)
  })
  const { partitions } = await client.admin.describeTopic('records')
  expect(partitions.map(({ replicas }) => replicas.length)).toEqual([3, 3, 3])
}
