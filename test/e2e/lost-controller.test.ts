/**
 * A controller loses its disk, and the operator restores it as a voter with an empty disk while the cluster keeps
 * running. Then two of the three controllers are lost permanently, and `sluice quorum recover` continues with the
 * third.
 */
// @module-tag release
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

interface Quorum {
  readonly clusterId: string
  readonly voters: readonly { readonly id: number; readonly directoryId: string }[]
  readonly observers: readonly { readonly id: number; readonly directoryId: string }[]
}

const polling = { timeout: 60_000 }

test('a controller rejoins the quorum with an empty disk, and the last surviving controller recovers the quorum alone', async () => {
  await using running = await startTemporaryCluster({
    set: ['offsets.topic.replication.factor=1', 'offsets.topic.num.partitions=3'],
  })
  const cli = async (...args: readonly string[]): Promise<CommandResult> =>
    sluice([...args, '--bootstrap', running.bootstrap])
  const quorum = async (): Promise<Quorum> =>
    JSON.parse((await cli('quorum', 'status', '--json')).stdout) as Quorum
  const nodeDir = nodeDirOf(running.dir, 3)
  const config = ['--config', configFileOf(nodeDir)]

  await running.cluster.kill(3)
  for (const part of ['metadata', 'data']) rmSync(join(nodeDir, part), { recursive: true })
  const { clusterId, voters } = await quorum()
  const lost = voters.find(({ id }) => id === 3)?.directoryId
  const unnamed = await sluice(['format', ...config, '--no-initial-controllers'])
  expect(unnamed.stderr).toContain('To see it: sluice quorum status')
  const joining = ['--cluster-id', clusterId, '--no-initial-controllers']
  expect(await sluice(['format', ...config, ...joining])).toMatchObject({ status: 0 })
  expect(await running.cluster.start(3)).toBe(true)
  const [added] = (await quorum()).observers
  expect(added).toMatchObject({ id: 3 })
  expect(added?.directoryId).not.toBe(lost)

  const tooEarly = await cli('quorum', 'add-voter', '3')
  expect(tooEarly).toMatchObject({ status: 1 })
  expect(tooEarly.stderr).toContain('sluice quorum remove-voter 3')
  expect((await cli('quorum', 'remove-voter', '3')).stdout).toContain('The voters are 1, 2.')
  expect((await cli('quorum', 'add-voter', '3')).stdout).toContain('The voters are 1, 2, 3.')

  // Each broker coordinates one of these groups. With a replication factor of 1, no other broker can take over.
  const http = running.status.nodes.find(({ id }) => id === 2)?.http ?? ''
  const api = new WebApi(http)
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('read', { partitions: 1 })
  await waitForTopic(client, 'read')
  for (const name of ['a', 'b', 'c'])
    await client.admin.groups.resetOffsets(name, 'earliest', { topic: 'read' })
  await client.close()
  const states = async (): Promise<readonly string[]> =>
    (await api.call('GET /groups')).map(({ state }) => state).toSorted()
  await expect.poll(states, polling).toEqual(['Empty', 'Empty', 'Empty'])

  // With another controller down, every commit needs the vote of the new one.
  await running.cluster.kill(1)
  const created = await cli('topic', 'create', 'orders', '--replication-factor', '2')
  expect(created).toMatchObject({ status: 0 })
  expect((await quorum()).voters.map(({ id }) => id)).toEqual([1, 2, 3])

  // The JSON API keeps the last known entry for that broker's group, drops a deleted group, and names the broker.
  await expect.poll(async () => (await api.call('GET /brokers'))[0]?.state, polling).toBe('fenced')
  await expect.poll(states, polling).toEqual(['Empty', 'Empty', 'Unknown'])
  const name = (await api.call('GET /groups')).find(({ state }) => state === 'Empty')?.group ?? ''
  await api.call('DELETE /groups/{group}', { name })
  await expect
    .poll(async () => [await states(), (await api.call('GET /node')).unresponsiveBrokers], polling)
    .toEqual([['Empty', 'Unknown'], [1]])

  // Without a majority, the JSON API and the metrics report that there is no active controller.
  await expect
    .poll(async () => api.call('GET /node'), polling)
    .toMatchObject({ hasController: true })
  await running.cluster.kill(3)
  await expect
    .poll(async () => api.call('GET /node'), polling)
    .toMatchObject({ hasController: false })
  const [doctor, state, metrics] = await Promise.all([
    api.call('GET /doctor'),
    api.call('GET /quorum'),
    fetch(`http://${http}/metrics`).then(async (response) => response.text()),
  ])
  expect(doctor.findings.filter(({ ok }) => ok)).toEqual([])
  expect([doctor.ok, state.leaderId]).toEqual([false, null])
  expect(metrics).toMatch(/^kafka_server_raftmetrics_current_leader\S* -1$/m)
  expect(metrics).toMatch(/^kafka_controller_kafkacontroller_activecontrollercount\S* 0$/m)
  // These metrics would be stale counts from the last active controller.
  expect(metrics).not.toMatch(/offlinepartitionscount|activebrokercount/)

  const recover = ['quorum', 'recover', '--config', configFileOf(nodeDirOf(running.dir, 2))]
  expect(await sluice([...recover, '--yes']), 'while the node is running').toMatchObject({
    status: 1,
  })
  await running.cluster.kill(2)
  const unconfirmed = await sluice(recover)
  expect(unconfirmed.status).toBe(1)
  expect(unconfirmed.stderr).toMatch(/up to offset \d+, epoch \d+.* The voters were 1, 2, 3\./)
  expect(unconfirmed.stderr).toContain('Later metadata changes are lost')
  expect(unconfirmed.stdout).toMatch(/^Nothing was changed\..*--yes/)
  const declined = await sluice(recover, { input: 'n\n', isTyped: true })
  expect(declined).toMatchObject({ status: 1, stdout: unconfirmed.stdout })
  expect(declined.stderr).toContain('Continue with node 2 as the only voter? [y/N]')
  const confirmed = await sluice([...recover, '--json'], { input: 'y\n', isTyped: true })
  expect(JSON.parse(confirmed.stdout)).toMatchObject({ voters: [1, 2, 3], isRecovered: true })
  const forced = await sluice([...recover, '--yes'], { isTyped: true })
  expect(forced.status).toBe(0)
  expect(forced.stdout).toContain('Node 2 is the only voter now')
  expect(forced.stderr).not.toContain('[y/N]')

  expect(await running.cluster.start(2)).toBe(true)
  expect((await quorum()).voters.map(({ id }) => id)).toEqual([2])
  expect((await cli('why', 'controller')).stdout).toContain('most voters were lost')
}, 200_000)
