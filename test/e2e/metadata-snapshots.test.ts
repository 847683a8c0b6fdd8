/**
 * Metadata log snapshots on real nodes: the log is snapshotted and trimmed, and lagging or new nodes catch up from a
 * snapshot.
 */
// @module-tag release
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

interface Status {
  readonly clusterId: string
  readonly logStartOffset: number
  readonly voters: readonly { readonly id: number; readonly directoryId: string }[]
}

/** Takes a snapshot every few topics, and retains nothing of the log below it. */
const frequentSnapshots = [
  'metadata.log.max.record.bytes.between.snapshots=4096',
  'metadata.max.retention.bytes=0',
]

/** Whether no partition is waiting for an ISR change, and every voter has the whole metadata log. */
async function isQuiet(bootstrap: string): Promise<boolean> {
  await using client = new Client({ bootstrap })
  const { admin } = client
  for (const { name } of await admin.listTopics({ internal: true })) {
    const { partitions } = await admin.describeTopic(name)
    if (partitions.some(({ isr, replicas }) => isr.length < replicas.length)) return false
  }
  const { voters, highWatermark } = await admin.describeQuorum()
  return voters.every(({ logEndOffset }) => logEndOffset === highWatermark)
}

test('killed nodes, and a node with an empty disk, catch up from a metadata snapshot', async () => {
  await using running = await startTemporaryCluster({
    set: [...frequentSnapshots, 'auto.leader.rebalance.enable=false'],
  })
  const { cluster, dir, bootstrap } = running
  const cli = async (...args: readonly string[]): Promise<CommandResult> => {
    const result = await sluice([...args, '--bootstrap', bootstrap])
    expect(result).toMatchObject({ status: 0 })
    return result
  }
  const status = async (): Promise<Status> =>
    JSON.parse((await cli('quorum', 'status', '--json')).stdout) as Status
  let topicCount = 0
  /** Changes the metadata until the log start offset has advanced by more than 50. */
  const churn = async (): Promise<void> => {
    const { logStartOffset: before } = await status()
    // Use a new client: one that loses its connection cannot know whether its topic was created.
    await using client = new Client({ bootstrap })
    for (let rounds = 0; (await status()).logStartOffset <= before + 50; rounds++) {
      expect(rounds).toBeLessThan(60)
      const names = Array.from({ length: 10 }, () => `topic-${++topicCount}`)
      const shape = { partitions: 3, replicationFactor: 2 }
      await Promise.all(names.map(async (name) => client.admin.createTopic(name, shape)))
      await Promise.all(names.slice(1).map(async (name) => client.admin.deleteTopic(name)))
    }
  }
  const nodeDir = nodeDirOf(dir, 3)
  const metadata = join(nodeDir, 'metadata')

  await churn()
  await cluster.kill(2)
  await churn()
  expect(await cluster.start(2)).toBe(true)
  // Until node 2 has rejoined, node 3 has the only in-sync replica of some partitions.
  await expect.poll(async () => isQuiet(bootstrap), { timeout: 60_000 }).toBe(true)

  // A controller with a new disk joins as an empty observer, and then becomes a voter.
  await cluster.kill(3)
  for (const path of [metadata, join(nodeDir, 'data')]) rmSync(path, { recursive: true })
  const { clusterId } = await status()
  const joining = ['--cluster-id', clusterId, '--no-initial-controllers']
  expect(await sluice(['format', '--config', configFileOf(nodeDir), ...joining])).toMatchObject({
    status: 0,
  })
  await churn()
  expect(await cluster.start(3)).toBe(true)
  await cli('quorum', 'remove-voter', '3')
  await cli('quorum', 'add-voter', '3')
  await cluster.kill(1)
  await cli('topic', 'create', 'last', '--replication-factor', '2')
  expect(await cluster.start(1)).toBe(true)

  // A shutdown or a crash moves leaders, and the nodes that stop first would miss those records.
  await expect.poll(async () => isQuiet(bootstrap), { timeout: 60_000 }).toBe(true)
  await Promise.all([1, 2, 3].map(async (id) => cluster.pause(id)))
  for (const id of [1, 2, 3]) await cluster.kill(id)
  const trees = new Set<string>()
  for (const id of [1, 2, 3]) {
    const path = join(nodeDirOf(dir, id), 'metadata')
    expect(await sluice(['log', 'verify', path])).toMatchObject({ status: 0 })
    const tree = await sluice(['metadata', 'tree', '/topics', '--offline', path])
    trees.add(tree.stdout)
    const names = readdirSync(join(path, 'snapshots'))
    expect(names.length).toBeLessThanOrEqual(3)
    const newest = join(path, 'snapshots', names.at(-1) ?? '')
    expect(existsSync(newest)).toBe(true)
    const snapshot = await sluice(['metadata', 'tree', '/topics', '--offline', newest])
    expect(snapshot).toMatchObject({ status: 0 })
  }
  expect([...trees]).toHaveLength(1)
}, 300_000)
