/** The cluster that a rolling scenario runs on, and the wait for it to recover after each restart. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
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
  /** The options with which the `sluice` command authenticates as the operator, if it has to. */
  readonly credentials: readonly string[]
}

interface ClusterShape {
  readonly build: Build
  readonly isSplit: boolean
  readonly hasStore?: boolean
  /** Requires SASL/SCRAM on all listeners, with these further settings. */
  readonly saslSettings?: readonly string[]
}

const recoveryMsMax = 90_000
const sasl = { username: 'admin', password: 'admin-secret' }
const requiresSasl = [
  'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${sasl.username}" password="${sasl.password}";`,
]

/**
 * Creates a cluster with the given build, and runs a scenario on it. If the scenario fails, the node logs
 * are kept and the error says where.
 */
export async function onCluster<T>(
  { build, isSplit, hasStore = false, saslSettings }: ClusterShape,
  scenario: (fixture: RollingFixture) => Promise<T>,
): Promise<T> {
  const parent = await mkdtemp(join(tmpdir(), 'sluice-rolling-'))
  const dir = join(parent, 'cluster')
  const cluster = new LocalCluster(dir)
  const set = [...build.set, ...(saslSettings ? [...requiresSasl, ...saslSettings] : [])]
  const passwordFile = join(parent, 'admin-password')
  const credentials = saslSettings ? ['--user', sasl.username, '--password-file', passwordFile] : []
  let result: T
  try {
    await writeFile(passwordFile, sasl.password)
    await commandOf(build, [
      ...['cluster', 'up', '--dir', dir, '--nodes', '3', '--ports', 'auto'],
      ...(isSplit ? ['--split-roles'] : []),
      ...(hasStore
        ? ['--set', `remote.log.storage.url=${pathToFileURL(join(parent, 'store')).href}`]
        : []),
      ...set.flatMap((setting) => ['--set', setting]),
    ])
    const { bootstrap } = await cluster.status()
    await using client = quietClient({ bootstrap, ...(saslSettings && { sasl }) }, 'operator')
    using load = new Load(parent)
    result = await scenario({ parent, dir, cluster, client, load, credentials })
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
