/** Records in an unavailable object store are not reported as deleted to Kafka clients, the JSON API or a mirror. */
// @module-tag release
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { until } from '../chaos/until.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const topics = ['absent', 'failing', 'unreadable']
const manifests = new Map<string, string>()
let directory: string
let running: TemporaryCluster

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'sluice-store-'))
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      `remote.log.storage.url=${pathToFileURL(directory).href}`,
      'remote.log.manager.task.interval.ms=50',
      'remote.log.upload.interval.ms=50',
      'offsets.topic.num.partitions=1',
    ],
  })
  await using client = new Client({ bootstrap: running.bootstrap })
  const config = { 'remote.storage.enable': 'true', 'local.retention.bytes': '0' }
  for (const name of topics) {
    await client.admin.createTopic(name, { partitions: 1, config })
    await client.producer().send(name, { value: 'remote' })
  }
  await until('the records have left the broker', 60_000, async () => {
    const logs = (await client.admin.describeLogDirs(1, { topics })).flatMap((one) => one.logs)
    return logs.every(({ bytes }) => bytes === 0) || undefined
  })
  const keys = await readdir(directory, { recursive: true })
  for (const name of topics) {
    const { id } = await client.admin.describeTopic(name)
    const key = keys.find((one) => one.includes(id) && one.endsWith('manifest.json'))
    manifests.set(name, join(directory, key ?? id))
  }
})

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  await rm(directory, { recursive: true, force: true })
})

/** Restarts the node after `change`, which gets the path of its configuration file. */
async function restart(change: (file: string) => Promise<void>): Promise<void> {
  await sluice(['cluster', 'down', '--dir', running.dir])
  await change(join(running.dir, 'node-1', 'node.properties'))
  const up = await sluice(['cluster', 'up', '--dir', running.dir], { limitMs: 200_000 })
  expect(up.status).toBe(0)
}

async function expectUnavailable(reason: RegExp): Promise<void> {
  const { bootstrap, status } = running
  const report = await until('doctor names every topic', 60_000, async () => {
    const { stdout } = await sluice(['doctor', '--json', '--bootstrap', bootstrap])
    return stdout.includes(`Affected topics: ${topics.join(', ')}.`) ? stdout : undefined
  })
  expect(report).toMatch(reason)
  const retry = { retries: 0 }
  const kafka = new Kafka({
    brokers: [bootstrap],
    logLevel: logLevel.NOTHING,
    retry,
    connectionTimeout: 30_000,
  })
  const admin = kafka.admin()
  await Promise.all(
    topics.map(async (name) => {
      await expect(admin.fetchTopicOffsets(name)).rejects.toThrow(/no leader/)
      await expect(admin.fetchTopicOffsetsByTimestamp(name, 1)).rejects.toThrow(/no leader/)
      const path = `/api/v1/topics/${name}/records?from=earliest`
      const response = await fetch(`http://${status.nodes[0]?.http}${path}`)
      expect(await response.text()).toMatch(reason)
    }),
  )
  await admin.disconnect()
}

test('clients get a retriable error without the URL and with lost manifests, and a mirror then copies every record', async () => {
  let settings = ''
  await restart(async (file) => {
    settings = await readFile(file, 'utf8')
    await writeFile(file, settings.replace(/^remote\.log\.storage\.url.*\n/m, ''))
  })
  await using target = await TestCluster.start({ brokers: 1, ports: 'auto' })
  const mirrored = target.client()
  await mirrored.admin.mirrors.start({
    from: running.bootstrap,
    topics: topics.join('|'),
    syncMs: 200,
  })
  await expectUnavailable(/remote\.log\.storage\.url is not set/)

  const pathOf = (name: string): string => manifests.get(name) ?? name
  const savedAt = (name: string): string => join(dirname(pathOf(name)), 'saved')
  await restart(async (file) => {
    await writeFile(file, settings)
    for (const name of topics) await rename(pathOf(name), savedAt(name))
    await mkdir(pathOf('failing'))
    await writeFile(pathOf('unreadable'), '{"format":1,"obj')
  })
  await expectUnavailable(/manifest\.json/)

  await rm(pathOf('failing'), { recursive: true })
  for (const name of topics) await rename(savedAt(name), pathOf(name))
  for (const name of topics) {
    await using consumer = mirrored.consumer({ from: 'earliest' })
    await until(`${name} is mirrored`, 60_000, async () =>
      (await mirrored.admin.listTopics()).find((topic) => topic.name === name),
    )
    for await (const record of consumer.subscribe(name)) {
      expect(record.offset).toBe(0)
      break
    }
  }
})
