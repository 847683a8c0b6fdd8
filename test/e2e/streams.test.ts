/** A Streams application with worker threads, and the commands that describe it, reset it and replay its late records. */
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
  windows,
} from '../../src/features/streams/sdk/index.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

const source = new URL('../../src', import.meta.url).href

const topology = `
import { serde, StreamsBuilder, topic } from '${source}/features/streams/sdk/index.ts'
const builder = new StreamsBuilder()
builder
  .stream(topic('lines', { value: serde.string }))
  .flatMapValues((line) => line.split(' '))
  .groupBy((word) => word, { key: serde.string })
  .count({ store: 'words' })
export default builder.build()
`
const program = `
import { Client } from '${source}/app/sdk/index.ts'
import { StreamsApp } from '${source}/features/streams/sdk/index.ts'
await using client = new Client({ bootstrap: process.argv[2] })
const module = new URL('./topology.mts', import.meta.url)
await using app = new StreamsApp(client, module, { applicationId: 'words', workers: 2, stateDir: process.argv[3] })
await app.start()
const words = app.store('words')
while ((await words.all()).length < 3 || (await words.get('tea')) !== 3) await new Promise((resolve) => setTimeout(resolve, 100))
console.log(JSON.stringify((await words.all()).map(({ key }) => key).sort()))
await new Promise((resolve) => process.stdin.once('data', resolve))
process.stdin.destroy()
`

test('two threads count words, and the application can be reset once it has stopped', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap } = running
  const command = async (...words: readonly string[]) =>
    sluice([...words, '--bootstrap', bootstrap])
  await command('topic', 'create', 'lines', '--partitions', '4')
  const directory = mkdtempSync(join(tmpdir(), 'sluice-streams-'))
  writeFileSync(join(directory, 'topology.mts'), topology)
  writeFileSync(join(directory, 'app.mts'), program)
  await sluice(['produce', 'lines', '--bootstrap', bootstrap], {
    input: 'tea milk\ntea\nmilk tea rum\n',
  })
  const app = spawn(process.execPath, [
    join(directory, 'app.mts'),
    bootstrap,
    join(directory, 'state'),
  ])
  const exited = new Promise((resolve) => app.once('exit', resolve))
  for await (const line of createInterface(app.stdout)) {
    expect(JSON.parse(line)).toEqual(['milk', 'rum', 'tea'])
    break
  }
  const rejected = await command('streams', 'reset', 'words')
  expect(rejected.stderr).toMatch(
    /Application words is running in sluice at .* and 1 more: stop it first/,
  )
  app.stdin.write('\n')
  expect(await exited).toBe(0)
  const planned = await command('streams', 'reset', 'words', '--dry-run', '--json')
  expect(JSON.parse(planned.stdout)).toMatchObject({
    dryRun: true,
    deletedTopics: ['words-tasks', 'words-words-changelog', 'words-words-repartition'],
  })
  expect((await command('streams', 'reset', 'words')).status).toBe(0)
  const after = await command('streams', 'describe', 'words', '--json')
  expect(JSON.parse(after.stdout)).toMatchObject({ state: 'Empty', topics: [], members: [] })
  rmSync(directory, { recursive: true })
})

test(
  'streams replay corrects a closed window, in which an out-of-order record has taken its place',
  { tags: 'release' },
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 3 })
    const { bootstrap } = running
    await using client = new Client({ bootstrap })
    await client.admin.createTopic('clicks', { partitions: 3 })
    await waitForTopic(client, 'clicks')
    const clicks = topic('clicks', { key: serde.string, value: serde.string })
    const builder = new StreamsBuilder()
    const paths = builder
      .stream(clicks)
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs: 1000, graceMs: 0 }))
      .reduce((all, page) => all + page, { store: 'paths' })
    await using producer = client.producer()
    for (const [value, timestampMs] of Object.entries({ d: 40, a: 10, c: 30, z: 5000, b: 20 }))
      await producer.send(clicks, { key: 'ann', value, timestampMs })
    await using app = new StreamsApp(client, builder.build(), { applicationId: 'paths' })
    await app.start()
    const isKept = async () =>
      (await client.admin.listOffsets('paths-dropped-records', { type: 'latest' }))[0]?.offset
    await expect.poll(isKept, { timeout: 30_000 }).toBeGreaterThan(1)
    expect(await app.store(paths).get('ann', 0)).toBe('acd')
    for (const replayedCount of [1, 0]) {
      const { stdout, stderr, status } = await sluice([
        'streams',
        'replay',
        'paths',
        '--json',
        '--bootstrap',
        bootstrap,
      ])
      expect(status, stderr).toBe(0)
      expect(JSON.parse(stdout)).toEqual({
        applicationId: 'paths',
        replayedCount,
        rejected: [],
      })
      expect(await app.store(paths).get('ann', 0)).toBe('abcd')
    }
  },
)
