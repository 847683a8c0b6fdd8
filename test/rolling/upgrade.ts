/**
 * The rolling upgrade scenario. A cluster of an older release is upgraded node by node, rolled back and upgraded again,
 * while programs of all versions run. Then its features are upgraded, and so are the programs. The scenario rejects at
 * the first failure. A second scenario follows the changelog's upgrade steps on a cluster with SASL.
 */
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { type Client } from '../../src/app/sdk/client.ts'
import { metadataVersionMax } from '../../src/cluster/metadata/core/features.ts'
import { SluiceError } from '../../src/client/errors.ts'
import { until } from '../chaos/until.ts'
import { allJobs, type Job, loadTopic } from './load.ts'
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
type RollScenario = Pick<UpgradeScenario, 'order' | 'report'> & RollingFixture

interface RolledNode {
  readonly dir: string
  readonly isFirst: boolean
}

const shop = { username: 'shop', password: 'shop-secret' }
const renamed = { from: 'http.plaintext.login.enable', to: 'http.plaintext.auth.enable' }
const authorizer = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin',
]
/** The changelog's ACLs for a Streams application and a queue. */
const newAcls = [
  '--operation write --transactional-id shop-app- --prefixed',
  '--operation all --topic shop-app- --prefixed',
  `--operation create --operation write --topic ${loadTopic}.shop-workers.dead`,
]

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
 * Follows the numbered upgrade steps of the changelog, in their order. Returns the number of records, each of which was
 * completed as a job and counted, and the `security.exceptions` line that the first node asked for.
 */
export async function followUpgradeSteps(
  from: Build,
  { hasAcls }: { readonly hasAcls: boolean },
): Promise<{ readonly recordCount: number; readonly exceptions: string | undefined }> {
  const saslSettings = [`${renamed.from}=true`, ...(hasAcls ? authorizer : [])]
  return onCluster({ build: from, isSplit: false, saslSettings }, async (fixture) => {
    const { cluster, client, load, credentials } = fixture
    const { bootstrap, nodes } = await cluster.status()
    const sluice = async (line: string): Promise<string> =>
      commandOf(thisBuild, [...line.split(' '), '--bootstrap', bootstrap, ...credentials])
    const runProgram = async ({ root }: Build, jobs: readonly Job[]): Promise<void> => {
      const options = { bootstrap, sasl: shop }
      await load.start({ name: shop.username, root, client: options, hasDefaultGuarantee: true })
      load.begin(shop.username, jobs)
      await load.waitForProgress()
    }
    await client.admin.createTopic(loadTopic, { partitions: 3, replicationFactor: 3 })
    await client.admin.users.set(shop.username, shop.password)
    if (hasAcls) await grantAsBefore(client)
    await runProgram(from, allJobs)

    for (const { dir } of nodes)
      await editConfig(dir, (text) => text.replace(renamed.from, renamed.to))
    let exceptions: string | undefined
    const start = async (node: RolledNode, startNode: () => Promise<unknown>): Promise<void> => {
      if (node.isFirst) {
        const refusal = await startNode().then(() => undefined, String)
        if (refusal === undefined) return
        exceptions = refusal.match(/security\.exceptions=[\w,-]+/g)?.at(-1)
        assert(exceptions !== undefined, refusal)
      }
      await editConfig(node.dir, (text) => `${text}\n${exceptions ?? ''}\n`)
      await startNode()
    }
    await roll({ ...fixture, order: 'nnN', report: () => undefined }, { to: thisBuild, start })
    for (const line of hasAcls ? newAcls : []) await sluice(`acl add --principal User:shop ${line}`)

    // The upgraded program inherits a backlog of jobs and uncounted records.
    await load.finish()
    await runProgram(from, ['write'])
    await load.finish()
    await runProgram(thisBuild, allJobs)

    assert.partialDeepStrictEqual(JSON.parse(await sluice('features upgrade --json')), newest)
    await load.waitForProgress()
    return { recordCount: await load.finish(), exceptions }
  })
}

/** What the program needs on 0.5.0: no transactional ID, no dead-letter topic, and no topic for dropped records. */
async function grantAsBefore({ admin }: Client): Promise<void> {
  const principal = `User:${shop.username}`
  const own = {
    principal,
    name: `${shop.username}-`,
    patternType: 'prefixed',
    operation: 'all',
  } as const
  await admin.acls.add([
    { principal, resourceType: 'topic', name: loadTopic, operation: 'read' },
    { principal, resourceType: 'topic', name: loadTopic, operation: 'write' },
    ...['counts', 'ticks', 'app-counts', 'app-tasks'].map(
      (name) => ({ ...own, resourceType: 'topic', name: `${own.name}${name}` }) as const,
    ),
    { ...own, resourceType: 'group' },
  ])
}

async function editConfig(dir: string, edit: (text: string) => string): Promise<void> {
  await writeFile(configFileOf(dir), edit(await readFile(configFileOf(dir), 'utf8')))
}

/**
 * Restarts each node with the build `to`. With `killsFirst`, the first node is killed, so that the other version has to
 * recover its logs.
 */
async function roll(
  scenario: RollScenario,
  options: {
    readonly to: Build
    readonly killsFirst?: true
    readonly triesToRaise?: boolean
    /** Does what an operator has to do around the start of a node. */
    readonly start?: (node: RolledNode, startNode: () => Promise<unknown>) => Promise<void>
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
    const startNode = async (): Promise<unknown> =>
      commandOf(options.to, ['cluster', 'start', String(node.id), '--dir', dir])
    await (options.start?.({ dir: node.dir, isFirst: done.length === 0 }, startNode) ?? startNode())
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
async function expectCommandRejected({ cluster }: RollScenario, oldId: number): Promise<void> {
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
  { client, report }: RollScenario,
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
