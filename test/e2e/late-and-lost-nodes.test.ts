/** Three nodes start with one fixed command each, as in `cluster/compose.yaml`. One starts late, and one loses its volume. */
// @module-tag release
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { command } from '../processes/bundled.ts'
import { freePort } from '../processes/free-port.ts'

const directoryIds = ['kV0sEPYkzjvjOJXYgjYQtg', 'hv-Cg6Fi2AE1ynf3cDbCwA', 'P3JSHLMc9keX9tZs3fL5XQ']
const polling = { timeout: 90_000, interval: 250 }

test('a late node becomes a voter and a replica, and a node with an empty volume only an observer', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'sluice-first-start-'))
  await using stack = new AsyncDisposableStack()
  const addresses = async () =>
    Promise.all(directoryIds.map(async () => `127.0.0.1:${await freePort()}`))
  const [clients, controllers] = [await addresses(), await addresses()]
  const voters = directoryIds.map((id, index) => `${index + 1}@${controllers[index]}:${id}`)
  const kill = async (child: ChildProcess): Promise<void> => {
    if (child.kill('SIGKILL')) await once(child, 'exit')
  }
  const start = async (id: number) => {
    const settings = [
      `node.id=${id}`,
      'http.listener=',
      `listeners=CLIENT://${clients[id - 1]},CONTROLLER://${controllers[id - 1]}`,
      `log.dirs=${dir.path}/${id}/records`,
      `controller.quorum.bootstrap.servers=${controllers.join()}`,
      'controller.quorum.restart.wait.ms=0',
      'leader.imbalance.delay.ms=0',
    ]
    const child = spawn(process.execPath, [
      ...[command, 'start', '--format-if-new', '--cluster-id=iRnGMiTiOlntoBEgJirj0Q'],
      `--initial-controllers=${voters.join()}`,
      ...settings.flatMap((setting) => ['--set', setting]),
    ])
    stack.defer(async () => kill(child))
    let output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (output += text))
    await expect.poll(() => output, polling).toContain('sluice ready')
    return { child, output }
  }

  const [, second] = await Promise.all([start(1), start(2)])
  const { admin } = stack.use(new Client({ bootstrap: clients.join() }))
  await admin.createTopic('orders', { partitions: 2 })
  expect((await start(3)).output).not.toContain('observer with a new directory ID')
  const inSyncCounts = async () =>
    (await admin.describeTopic('orders')).partitions.map(({ isr }) => isr.length)
  await expect.poll(inSyncCounts, polling).toEqual([3, 3])
  expect((await admin.describeQuorum()).observers).toEqual([])

  await kill(second.child)
  rmSync(`${dir.path}/2`, { recursive: true })
  expect((await start(2)).output).toContain('sluice quorum remove-voter 2')
  const { observers } = await admin.describeQuorum()
  expect(observers).toHaveLength(1)
  expect(directoryIds).not.toContain(observers[0]?.directoryId)
  await expect.poll(inSyncCounts, polling).toEqual([3, 3])
})
