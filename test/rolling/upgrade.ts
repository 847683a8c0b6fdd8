/**
 * The rolling upgrade scenario. A cluster of an older release is upgraded node by node, rolled back and upgraded again,
 * while programs of all versions run. Then its features are upgraded, and so are the programs. The scenario rejects at
 * the first failure.
 */
import assert from 'node:assert/strict'
import { type Client } from '../../src/app/sdk/client.ts'
import { metadataVersionMax } from '../../src/cluster/metadata/core/features.ts'
import { SluiceError } from '../../src/client/errors.ts'
import { until } from '../chaos/until.ts'
import { allJobs, loadTopic } from './load.ts'
import { nextNode } from './orders.ts'
import { type Build, commandOf, thisBuild } from './releases.ts'
import { waitForHealthy, onCluster, type RollingFixture } from './fixture.ts'

export interface UpgradeScenario {
  readonly from: Build
  /** The order of the nodes. See `orders.ts`. */
  readonly order: string
  /** One program runs with the SDK of each of these builds. */
  readonly programs: readonly Build[]
  /** If false, the cluster is upgraded only once, and the programs are not upgraded. */
  readonly isFull: boolean
  readonly report: (line: string) => void
}

type Scenario = UpgradeScenario & RollingFixture

const timeoutMs = 60_000
const newest = { 'metadata.version': metadataVersionMax }

/** Runs the scenario, and returns the number of records. */
export async function runUpgrade(scenario: UpgradeScenario): Promise<number> {
  const { from: build, order } = scenario
  const shape = { build, isSplit: order.includes('b'), hasStore: true }
  return onCluster(shape, async (fixture) => steps({ ...scenario, ...fixture }))
}

async function steps(scenario: Scenario): Promise<number> {
  const { from, programs, isFull, cluster, client, load, report } = scenario
  const { bootstrap } = await cluster.status()
  const startPrograms = async (sdkOf: (build: Build) => Build): Promise<void> => {
    await Promise.all(
      programs.map(async (build) =>
        load.start({
          name: build.name,
          root: sdkOf(build).root,
          client: { bootstrap },
          writerCount: programs.length,
        }),
      ),
    )
  }
  const startJobs = async (): Promise<void> => {
    for (const { name } of programs) load.begin(name, allJobs)
    await load.waitForProgress()
  }
  await client.admin.createTopic(loadTopic, { partitions: 3, replicationFactor: 3 })
  await startPrograms((build) => build)
  await startJobs()
  const hasNewLevel = from.level < metadataVersionMax
  await roll(scenario, { to: thisBuild, triesToRaise: hasNewLevel })
  if (isFull) {
    await changeTopics(client)
    await roll(scenario, { to: from, killsFirst: true })
    await roll(scenario, { to: thisBuild, killsFirst: true })
  }
  const raised = await commandOf(thisBuild, [
    'features',
    'upgrade',
    '--bootstrap',
    bootstrap,
    '--json',
  ])
  assert.partialDeepStrictEqual(JSON.parse(raised), newest)
  report(`  metadata.version is ${metadataVersionMax}`)
  await enableTable(client)
  await load.waitForProgress()
  const recordCount = await load.finish()
  await expectTableRows(scenario, recordCount)
  if (!isFull) return recordCount
  // Programs of this version take over the groups, stores and changelogs of the old programs.
  await startPrograms(() => thisBuild)
  await startJobs()
  return load.finish()
}

/**
 * Restarts each node with the build `to`. With `killsFirst`, the first node is killed, so that the other version has to
 * recover its logs.
 */
async function roll(
  scenario: Scenario,
  options: {
    readonly to: Build
    readonly killsFirst?: true
    readonly triesToRaise?: boolean
  },
): Promise<void> {
  const { order, dir, cluster, client, load, report } = scenario
  let { nodes: left } = await cluster.status()
  const done: number[] = []
  for (const letter of order) {
    const node = nextNode(letter, left, await activeController(client))
    assert(node !== undefined, `no node is left for the letter ${letter}`)
    left = left.filter((other) => other !== node)
    const isLastOldNode = options.triesToRaise === true && left.length === 0
    if (isLastOldNode) await expectRaiseRejected(scenario, node.id, await activeController(client))
    if (isLastOldNode) await expectCommandRejected(scenario, node.id)
    if (options.killsFirst === true && done.length === 0) await cluster.kill(node.id)
    else await cluster.stop(node.id)
    if (isLastOldNode)
      await expectRaiseRejected(scenario, node.id, await activeController(client, node.id))
    await commandOf(options.to, ['cluster', 'start', String(node.id), '--dir', dir])
    await waitForHealthy(cluster, client)
    await load.waitForProgress()
    done.push(node.id)
  }
  report(`  nodes ${done.join(', ')} run ${options.to.name}`)
}

async function enableTable({ admin }: Client): Promise<void> {
  await admin.alterConfig({ type: 'topic', name: loadTopic }, { 'sluice.iceberg.mode': 'bytes' })
}

/** The table also has the records that the old release wrote. */
async function expectTableRows({ client, report }: Scenario, count: number): Promise<void> {
  await client.admin.tables.flush(loadTopic, { timeoutMs })
  assert.equal((await client.admin.tables.describe(loadTopic)).contents?.rowCount, count)
  report(`  the table of ${loadTopic} has ${count} rows`)
}

async function activeController({ admin }: Client, stoppedId?: number): Promise<number> {
  return until('a controller is active', timeoutMs, async () => {
    const { leaderId } = await admin.describeQuorum()
    return leaderId === stoppedId ? undefined : leaderId
  })
}

/** The command must name the old node even when that node is the bootstrap server, and knows of no newer level. */
async function expectCommandRejected({ cluster }: Scenario, oldId: number): Promise<void> {
  const { nodes, bootstrap } = await cluster.status()
  const address = nodes.find(({ id }) => id === oldId)?.grpc ?? bootstrap
  await assert.rejects(
    commandOf(thisBuild, ['features', 'upgrade', '--bootstrap', address]),
    new RegExp(`(broker|controller) ${oldId}\\b`),
  )
}

/**
 * Expects the feature upgrade to fail while one node is old, whether it is running or not. A controller of this version
 * names that node. An old controller does not know the level.
 */
async function expectRaiseRejected(
  { client, report }: Scenario,
  oldId: number,
  activeId: number,
): Promise<void> {
  const rejection: unknown = await client.admin
    .updateFeatures(newest)
    .catch((cause: unknown) => cause)
  assert(rejection instanceof SluiceError, `the level was raised while node ${oldId} is old`)
  report(`  rejected: ${rejection.message.split('\n')[0] ?? ''}`)
  if (activeId !== oldId)
    assert.match(rejection.message, new RegExp(`: (broker|controller) ${oldId}\\b`))
}

/** What a controller of this version writes before the feature upgrade must be readable after a rollback. */
async function changeTopics({ admin }: Client): Promise<void> {
  await admin.createTopic('made-by-new', { config: { 'segment.jitter.ms': '5' } })
  await admin.createTopic('deleted-by-new')
  await admin.deleteTopic('deleted-by-new')
}
