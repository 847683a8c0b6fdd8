/** What can happen between the last day of an old release and the first day of this one. See `README.md`. */
import { globSync, readFileSync } from 'node:fs'
import { expect } from 'vitest'
import { present } from '../../src/base/assert.ts'
import { metadataVersionMin } from '../../src/cluster/metadata/core/features.ts'
import { encodeRecord } from '../../src/cluster/metadata/core/record-codec.ts'
import { until } from '../chaos/until.ts'
import { type Build, thisBuild } from '../rolling/releases.ts'
import { type OldCluster } from './old-cluster.ts'

const limitMs = 120_000

/** Two of three voters then elect a leader at once, instead of waiting for the third. */
const withoutRestartWait = { 'controller.quorum.restart.wait.ms': '0' }

/** Upgrades one follower of the quorum alone. It must stop and name the leader, and then run the release again. */
export async function upgradeOneNode(cluster: OldCluster, release: Build): Promise<void> {
  const leader = await until('the release has an active controller', limitMs, async () =>
    Promise.resolve(cluster.nodeIds('controller').find((id) => isActive(cluster.logOf(id)))),
  )
  const follower = cluster.nodeIds('controller').find((id) => id !== leader) ?? -1
  await cluster.stop([follower])
  cluster.start([follower], thisBuild)
  // Another election is possible, and then this node may lead and name both of the others.
  const others = cluster.nodeIds().filter((id) => id !== follower)
  expect(others).toEqual(expect.arrayContaining(await namedByExit(cluster, [follower])))
  cluster.start([follower], release)
  await cluster.ready([follower])
}

/** Restarts all nodes but the last broker with this version. One of them must stop and name that broker. */
export async function forgetOneNode(cluster: OldCluster): Promise<void> {
  const forgotten = lastBrokerOf(cluster)
  const others = cluster.nodeIds().filter((id) => id !== forgotten)
  await cluster.kill(others)
  cluster.start(others, thisBuild)
  expect(await namedByExit(cluster, others)).toEqual([forgotten])
  await cluster.kill(others)
  for (const id of others) expect(cluster.logOf(id)).not.toContain('metadata-version-raised')
}

/** Suspends the last broker until the level is raised. When it resumes, the controller must reject it by name. */
export async function suspendOneBroker(cluster: OldCluster): Promise<void> {
  const suspended = lastBrokerOf(cluster)
  const others = cluster.nodeIds().filter((id) => id !== suspended)
  cluster.signal([suspended], 'SIGSTOP')
  await cluster.kill(others)
  cluster.start(others, thisBuild)
  await cluster.ready(others)
  cluster.signal([suspended], 'SIGCONT')
  await nodeThatLogs(cluster, others, `Broker ${suspended} runs an older release`)
}

/** Each starts stopped nodes with this version, and kills them at one point of the migration. */
export const crashes = {
  async 'while the leader waits'(cluster: OldCluster): Promise<void> {
    const voters = cluster.nodeIds('controller').slice(0, 2)
    cluster.start(voters, thisBuild, withoutRestartWait)
    await nodeThatLogs(cluster, voters, 'migration-waiting')
    await cluster.kill(voters)
    for (const id of voters) expect(cluster.logOf(id)).not.toContain('metadata-version-raised')
  },

  /** The leader waits for the third voter, and then appends the level while its only follower is suspended. */
  async 'before the level is committed'(cluster: OldCluster): Promise<void> {
    const voters = cluster.nodeIds('controller').slice(0, 2)
    const keepsLeading = { 'controller.quorum.fetch.timeout.ms': '10000' }
    cluster.start(voters, thisBuild, { ...withoutRestartWait, ...keepsLeading })
    // A follower waits only for the leader, so it never lists the third voter.
    const third = cluster.nodeIds('controller')[2]
    const waiting = new RegExp(`"nodeIds":\\[[\\d,]*\\b${third}\\b.*migration-waiting`)
    const leader = await nodeThatLogs(cluster, voters, waiting)
    cluster.signal(
      voters.filter((id) => id !== leader),
      'SIGSTOP',
    )
    await until('the leader has written the level', limitMs, async () =>
      Promise.resolve(hasLevelRecord(cluster, leader) || undefined),
    )
    await cluster.kill(voters)
    expect(voters.filter((id) => hasLevelRecord(cluster, id))).toEqual([leader])
    expect(cluster.logOf(leader)).not.toContain('metadata-version-raised')
  },

  async 'right after the level is committed'(cluster: OldCluster): Promise<void> {
    const all = cluster.nodeIds()
    cluster.start(all, thisBuild)
    await nodeThatLogs(cluster, all, 'metadata-version-raised')
    await cluster.kill(all)
  },
}

function lastBrokerOf(cluster: OldCluster): number {
  return present(cluster.nodeIds('broker').at(-1), 'a broker')
}

function isActive(log: string): boolean {
  return log.lastIndexOf('controller-active') > log.lastIndexOf('controller-inactive')
}

async function nodeThatLogs(
  cluster: OldCluster,
  ids: readonly number[],
  text: string | RegExp,
): Promise<number> {
  return until(`a node logs ${text}`, limitMs, async () =>
    Promise.resolve(ids.find((id) => new RegExp(text).test(cluster.logOf(id)))),
  )
}

/** Waits until one of the nodes exits with the upgrade step, and returns the older nodes that it names. */
async function namedByExit(cluster: OldCluster, ids: readonly number[]): Promise<number[]> {
  const exited = await until('a node of this version exits', limitMs, async () =>
    Promise.resolve(ids.find((id) => cluster.hasExited(id))),
  )
  const message =
    /^sluice: Nodes? ([\d, ]+) runs? an older release\. .* Stop all nodes, .* 0\.5\.0 .* sluice features upgrade$/m
  const log = cluster.logOf(exited)
  expect(log).toMatch(message)
  return (message.exec(log)?.[1] ?? '').split(', ').map(Number)
}

/** Whether the node has written the record that raises the level, committed or not. */
function hasLevelRecord(cluster: OldCluster, id: number): boolean {
  const record = {
    type: 'feature-level',
    name: 'metadata.version',
    level: metadataVersionMin,
  } as const
  const bytes = Buffer.from(encodeRecord(record))
  return globSync(`${cluster.metadataDirOf(id)}/journal/*.journal`).some((path) =>
    readFileSync(path).includes(bytes),
  )
}
