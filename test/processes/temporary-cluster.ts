/**
 * Starts a local cluster on free ports in a temporary directory, for end-to-end tests and benchmarks. The directory is
 * removed on disposal, and if startup fails.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { server } from './bundled.ts'
import { sluice } from './command.ts'
import { LocalCluster, type LocalClusterStatus } from '../../src/app/local-cluster/local-cluster.ts'

/** Longer than the time that `sluice cluster up` itself waits for its nodes. */
const upLimitMs = 200_000

/**
 * A setting for tests that are not about elections. By default, a node that gets no CPU time for a second considers the
 * controller lost: commands then print warnings, and a deletion has an unknown outcome. A killed controller is still
 * replaced immediately.
 */
export const longFetchTimeout = 'controller.quorum.fetch.timeout.ms=10000'

export interface TemporaryClusterOptions {
  readonly nodeCount?: number
  readonly isSplit?: boolean
  /** Settings for every node, each as `key=value`. */
  readonly set?: readonly string[]
  /** Additional environment variables for every node. */
  readonly env?: Readonly<Record<string, string>>
}

/** A running cluster, with its directory and addresses. */
export interface TemporaryCluster {
  readonly cluster: LocalCluster
  readonly dir: string
  readonly status: LocalClusterStatus
  readonly bootstrap: string
  readonly [Symbol.asyncDispose]: () => Promise<void>
}

/** Applies the preload of the Vitest project, if it has one. */
function preloadEnv(): Record<string, string> {
  const { TEMPORARY_NODE_PRELOAD: path, NODE_OPTIONS: others = '' } = process.env
  return path === undefined ? {} : { NODE_OPTIONS: `--require=${JSON.stringify(path)} ${others}` }
}

/** Starts the cluster and waits until every node is ready. */
export async function startTemporaryCluster(
  options: TemporaryClusterOptions = {},
): Promise<TemporaryCluster> {
  const parent = await mkdtemp(join(tmpdir(), 'sluice-cluster-'))
  const dir = join(parent, 'cluster')
  const cluster = new LocalCluster(dir, server)
  const remove = async (): Promise<void> => {
    await cluster.wipe().catch(() => undefined)
    await rm(parent, { recursive: true, force: true })
  }
  try {
    const { nodeCount = 3, isSplit = false, set = [] } = options
    const env = { ...preloadEnv(), ...options.env }
    const args = ['cluster', 'up', '--dir', dir, '--nodes', String(nodeCount), '--ports', 'auto']
    if (isSplit) args.push('--split-roles')
    const settings = set.flatMap((one) => ['--set', one])
    const up = await sluice([...args, ...settings, '--json'], { limitMs: upLimitMs, env })
    if (up.status !== 0) throw new Error(up.stderr)
    const status = JSON.parse(up.stdout) as LocalClusterStatus
    return { cluster, dir, status, bootstrap: status.bootstrap, [Symbol.asyncDispose]: remove }
  } catch (cause) {
    await remove()
    throw cause
  }
}
