/** A controller loses its disk: the operator gives it an empty one, and its vote back, while the others go on. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { type Ended, sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

interface Quorum {
  readonly clusterId: string
  readonly voters: readonly { readonly id: number; readonly directoryId: string }[]
  readonly observers: readonly { readonly id: number; readonly directoryId: string }[]
}

test('a controller whose disk is lost comes back with an empty one and gets its vote again', async () => {
  await using running = await startTemporaryCluster()
  const on = async (...args: readonly string[]): Promise<Ended> =>
    sluice([...args, '--bootstrap', running.bootstrap])
  const quorum = async (): Promise<Quorum> =>
    JSON.parse((await on('quorum', 'status', '--json')).stdout) as Quorum
  const home = nodeDirOf(running.dir, 3)
  const config = ['--config', configFileOf(home)]

  await running.cluster.kill(3)
  for (const part of ['metadata', 'data']) rmSync(join(home, part), { recursive: true })
  const { clusterId, voters } = await quorum()
  const lost = voters.find(({ id }) => id === 3)?.directoryId
  const unnamed = await sluice(['format', ...config, '--no-initial-controllers'])
  expect(unnamed.stderr).toContain('this shows: sluice quorum status')
  const joining = ['--cluster-id', clusterId, '--no-initial-controllers']
  expect(await sluice(['format', ...config, ...joining])).toMatchObject({ status: 0 })
  expect(await running.cluster.start(3)).toBe(true)
  const [added] = (await quorum()).observers
  expect(added).toMatchObject({ id: 3 })
  expect(added?.directoryId).not.toBe(lost)

  const tooEarly = await on('quorum', 'add-voter', '3')
  expect(tooEarly).toMatchObject({ status: 1 })
  expect(tooEarly.stderr).toContain('sluice quorum remove-voter 3')
  expect((await on('quorum', 'remove-voter', '3')).stdout).toContain('The voters are 1, 2.')
  expect((await on('quorum', 'add-voter', '3')).stdout).toContain('The voters are 1, 2, 3.')

  // With another controller gone nothing is decided without the new one.
  await running.cluster.kill(1)
  const created = await on('topic', 'create', 'orders', '--replication-factor', '2')
  expect(created).toMatchObject({ status: 0 })
  expect((await quorum()).voters.map(({ id }) => id)).toEqual([1, 2, 3])

  // Without a majority the JSON API says that its answers may be old.
  const api = new WebApi(running.status.nodes.find(({ id }) => id === 2)?.http ?? '')
  expect(await api.ask('GET /node')).toMatchObject({ hasController: true })
  await running.cluster.kill(3)
  await expect
    .poll(async () => api.ask('GET /node'), { timeout: 60_000 })
    .toMatchObject({ hasController: false })
}, 200_000)
