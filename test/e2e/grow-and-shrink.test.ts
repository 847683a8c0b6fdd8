/** A cluster changes its size and its addresses by the manual, with default settings. */
// @module-tag release
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { command } from '../processes/bundled.ts'
import { sluice } from '../processes/command.ts'
import { freePort } from '../processes/free-port.ts'

const polling = { timeout: 90_000, interval: 250 }
const ids = [1, 2, 3]

async function newAddresses(): Promise<string[]> {
  return Promise.all(ids.map(async () => `127.0.0.1:${await freePort()}`))
}

async function hosts() {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'sluice-resize-'))
  const addresses = { clients: await newAddresses(), controllers: await newAddresses() }
  const children = new Map<number, ChildProcess>()
  const stop = async (id: number, signal: NodeJS.Signals = 'SIGTERM') => {
    const child = children.get(id)
    if (child?.kill(signal) === true) await once(child, 'exit')
  }
  const start = async (id: number, servers: readonly string[], ...args: string[]) => {
    const settings = [
      `node.id=${id}`,
      'http.listener=',
      `listeners=CLIENT://${addresses.clients[id - 1]},CONTROLLER://${addresses.controllers[id - 1]}`,
      `log.dirs=${dir.path}/${id}/records`,
      `controller.quorum.bootstrap.servers=${servers.join()}`,
    ]
    const sets = settings.flatMap((setting) => ['--set', setting])
    const child = spawn(process.execPath, [command, 'start', ...args, ...sets])
    children.set(id, child)
    let output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (output += text))
    await expect.poll(() => output, polling).toContain('sluice ready')
  }
  const cli = async (...args: string[]) =>
    sluice([...args, '--bootstrap', addresses.clients[0] ?? '', '--timeout', '90s'], {
      limitMs: 100_000,
    })
  const run = async (...args: string[]) => {
    const result = await cli(...args)
    expect(result, args.join(' ')).toMatchObject({ status: 0 })
    return result.stdout
  }
  const format = ['--format-if-new', '--cluster-id=iRnGMiTiOlntoBEgJirj0Q']
  return {
    addresses,
    start,
    stop,
    cli,
    run,
    startFirst: async () => start(1, addresses.controllers.slice(0, 1), ...format, '--standalone'),
    async addOthers() {
      const joining = [...format, '--no-initial-controllers']
      await Promise.all([2, 3].map(async (id) => start(id, addresses.controllers, ...joining)))
      for (const id of ['2', '3']) await run('quorum', 'add-voter', id)
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(ids.map(async (id) => stop(id, 'SIGKILL')))
      dir.remove()
    },
  }
}

test('one node grows to three and shrinks back under load, and loses no record', async () => {
  await using nodes = await hosts()
  const { cli, run } = nodes
  await nodes.startFirst()
  await using client = new Client({ bootstrap: nodes.addresses.clients[0] ?? '' })
  const { admin } = client
  await admin.createTopic('default', { partitions: 4 })
  await admin.createTopic('single', { partitions: 4, replicationFactor: 1 })
  const factors = async () => {
    const { topics } = await admin.describeCluster({ topics: 'all' })
    const countsOf = (topic: (typeof topics)[number]) =>
      new Set(topic.partitions.flatMap(({ replicas, isr }) => [replicas.length, isr.length]))
    return Object.fromEntries(topics.map((topic) => [topic.name, [...countsOf(topic)].join()]))
  }
  const [sent, received] = [new Set<string>(), new Set<string>()]
  const load = new AbortController()
  const producing = (async () => {
    await using producer = client.producer()
    for (let count = 0; !load.signal.aborted; count++) {
      await producer.send(count % 2 === 0 ? 'default' : 'single', {
        key: `${count}`,
        value: `${count}`,
      })
      sent.add(`${count}`)
      await sleep(20)
    }
  })()
  const consumer = client.consumer({ group: 'readers' })
  const consuming = (async () => {
    for await (const { value } of consumer.subscribe(['default', 'single']))
      received.add(new TextDecoder().decode(value))
  })()
  await expect.poll(() => received.size, polling).toBeGreaterThan(0)

  const tooMany = await cli('topic', 'alter', 'single', '--replication-factor', '3')
  expect(tooMany.stderr).toContain('3 replicas of single need 3 hosts, but only 1 can')
  await nodes.addOthers()
  await expect
    .poll(factors, polling)
    .toEqual({ default: '3', single: '1', __consumer_offsets: '3' })
  expect((await cli('doctor')).stdout).toContain('sluice topic alter single --replication-factor 3')
  await run('topic', 'alter', 'single', '--replication-factor', '3')
  await run('topic', 'alter', '__consumer_offsets', '--replication-factor', '2')
  await run('reassign', 'apply', '--wait')
  await sleep(6000) // longer than the controller takes to add a missing replica
  await expect
    .poll(factors, polling)
    .toEqual({ default: '3', single: '3', __consumer_offsets: '2' })

  expect((await cli('broker', 'decommission', '3')).stderr).toContain('add --fewer-replicas')
  for (const id of [3, 2]) {
    if (id === 2)
      expect((await cli('broker', 'decommission', '2')).stderr).toContain('remove-voter 2')
    await run('quorum', 'remove-voter', `${id}`)
    await run('broker', 'drain', `${id}`, '--fewer-replicas')
    await nodes.stop(id)
    await run('broker', 'decommission', `${id}`)
  }
  await expect
    .poll(factors, polling)
    .toEqual({ default: '1', single: '1', __consumer_offsets: '1' })
  await run('doctor')
  load.abort()
  await producing
  await expect.poll(() => received, polling).toEqual(sent)
  await consumer.close()
  await consuming
  const read = async (topic: string) =>
    (await run('consume', topic, '--from', 'beginning', '--until', 'end')).trim().split('\n')
  const stored = [...(await read('default')), ...(await read('single'))]
  expect(stored.toSorted()).toEqual([...sent].toSorted())
}, 400_000)

test('all controllers move to new addresses, and then exchange them', async () => {
  await using nodes = await hosts()
  const { addresses, run } = nodes
  await nodes.startFirst()
  await nodes.addOthers()
  await run('topic', 'create', 'orders')
  const moves = [await newAddresses()]
  moves.push([1, 2, 0].map((index) => moves[0]?.[index] ?? ''))
  for (const [round, controllers] of moves.entries()) {
    await Promise.all(ids.map(async (id) => nodes.stop(id, 'SIGKILL')))
    Object.assign(addresses, { controllers, clients: await newAddresses() })
    await Promise.all(ids.map(async (id) => nodes.start(id, controllers)))
    await using client = new Client({ bootstrap: addresses.clients.join() })
    const recorded = async () => {
      const { voters } = await client.admin.describeQuorum()
      return voters.map(({ endpoint }) => `${endpoint?.host}:${endpoint?.port}`)
    }
    await expect.poll(recorded, polling).toEqual(controllers)
    await client.producer().send('orders', { value: `${round}` })
  }
  const read = await run('consume', 'orders', '--from', 'beginning', '--until', 'end')
  expect(read.trim().split('\n').toSorted()).toEqual(['0', '1'])
}, 400_000)
