/** Runs nodes as on a later version of Node.js, where they use the fallbacks for private interfaces and V8 flags. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { LocalCluster } from '../../src/app/local-cluster/local-cluster.ts'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { command } from '../processes/bundled.ts'
import { reportNodeVersion } from '../processes/node-version.ts'
import { outputOf } from './external-programs.ts'

test('on an untested Node.js, nodes warn once, print no error, and replicate large records of both protocols', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'sluice-untested-node-'))
  const cluster = new LocalCluster(dir)
  onTestFinished(async () => {
    await cluster.wipe()
    await rm(dir, { recursive: true, force: true })
  })
  const up = [command, 'cluster', 'up', '--dir', dir, '--ports', 'auto']
  const version = `NODE_OPTIONS=${reportNodeVersion('99.0.0')}`
  await outputOf('env', [version, process.execPath, ...up], { limitMs: 200_000 })
  const { bootstrap } = await cluster.status()
  await using client = new Client({ bootstrap })
  const large = client.topic('large', { value: serde.string })
  await client.admin.createTopic(large, { partitions: 1, replicationFactor: 3 })
  const values = Array.from({ length: 6 }, () => randomBytes(300_000).toString('hex'))

  const sender = client.producer()
  await Promise.all(values.map(async (value) => sender.send(large, { value })))
  const kafka = new kafkajs.Kafka({
    brokers: bootstrap.split(','),
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  for (const value of values) await producer.send({ topic: large.name, messages: [{ value }] })
  await producer.disconnect()

  const found = []
  for await (const { value } of client
    .consumer({ from: 'earliest' })
    .subscribe(large, { until: 'end' }))
    found.push(values.indexOf(value))
  expect(found).toEqual([...values.keys(), ...values.keys()])
  const lines = (await readFile(join(dir, 'node-1/node.log'), 'utf8')).split('\n')
  expect(lines.filter((line) => line.includes('nodejs-version-untested'))).toHaveLength(1)
  const selected = lines.filter((line) => line.includes('fast-paths-selected'))
  expect(selected.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { nodejs: '99.0.0', sockets: false, grpc: false, v8Flags: false, cachedReads: false },
  ])
  expect(lines.filter((line) => /^Error|Warning:|"level":[56]0/.test(line))).toEqual([])
})
