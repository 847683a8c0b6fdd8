/** The cluster that a rolling scenario runs on, and the wait for it to recover after each restart. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import { type Client } from '../../src/app/sdk/client.ts'
import { quietClient } from '../chaos/clients/quiet-client.ts'
import { until } from '../chaos/until.ts'
import { Load } from './load.ts'
import { type Build, commandOf } from './releases.ts'

export interface RollingFixture {
  /** A directory for the scenario's files. */
  readonly parent: string
  /** The directory of the cluster. */
  readonly dir: string
  readonly cluster: LocalCluster
  readonly client: Client
  readonly load: Load
}

interface ClusterShape {
  readonly build: Build
  readonly isSplit: boolean
  readonly hasStore?: boolean
}

const recoveryMsMax = 90_000

/**
 * Creates a cluster with the given build, and runs a scenario on it. If the scenario fails, the node logs
 * are kept and the error says where.
 */
export async function onCluster<T>(
  { build, isSplit, hasStore = false }: ClusterShape,
  scenario: (fixture: RollingFixture) => Promise<T>,
): Promise<T> {
  const parent = await mkdtemp(join(tmpdir(), 'sluice-rolling-'))
  const dir = join(parent, 'cluster')
  const cluster = new LocalCluster(dir)
  let result: T
  try {
    await commandOf(build, [
      ...['cluster', 'up', '--dir', dir, '--nodes', '3', '--ports', 'auto'],
      ...(isSplit ? ['--split-roles'] : []),
      ...(hasStore
        ? ['--set', `remote.log.storage.url=${pathToFileURL(join(parent, 'store')).href}`]
        : []),
      ...build.set.flatMap((setting) => ['--set', setting]),
    ])
    await using client = quietClient({ bootstrap: (await cluster.status()).bootstrap }, 'operator')
    using load = new Load(parent)
    result = await scenario({ parent, dir, cluster, client, load })
  } catch (cause) {
    await cluster.down().catch(() => undefined)
    throw new Error(`${String(cause)}\nThe logs of the nodes are in ${dir}`, { cause })
  }
  await cluster.wipe()
  await rm(parent, { recursive: true, force: true })
  return result
}

/** Waits until every broker is unfenced and every replica is in sync. Rejects immediately if a node has exited. */
export async function waitForHealthy(cluster: LocalCluster, { admin }: Client): Promise<void> {
  await until('every broker is unfenced and every replica is in sync', recoveryMsMax, async () => {
    const exited = (await cluster.status()).nodes.find(({ state }) => state !== 'running')
    if (exited !== undefined)
      throw new Error(`node ${exited.id} has exited: see ${exited.dir}/node.log`)
    const { brokers, topics } = await admin.describeCluster({ topics: 'all', timeoutMs: 5000 })
    const partitions = topics.flatMap((topic) => topic.partitions)
    const isHealthy =
      brokers.every(({ isFenced }) => !isFenced) &&
      partitions.every(({ isr, replicas }) => isr.length === replicas.length)
    return isHealthy || undefined
  })
}
