/** A destructive command or API request affects exactly what its preview, dry run or confirmation showed. */
// @module-tag release
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { serde, StreamsApp, StreamsBuilder, topic } from '../../src/features/streams/sdk/index.ts'
import { shellWord } from '../../src/base/command-line.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { runShellLine } from '../processes/shell-line.ts'
import { WebApi } from '../processes/web-api.ts'

const polling = { timeout: 60_000 }

let running: TemporaryCluster
let client: Client
let api: WebApi

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
  client = new Client({ bootstrap: running.bootstrap })
  api = new WebApi(running.status.nodes[0]?.http ?? '')
  await client.admin.createTopic('jobs', { partitions: 1 })
})

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
})

async function addDeadLetters(name: string, reasons: readonly string[]): Promise<void> {
  await client.admin.createTopic(name, { partitions: 1, ifNotExists: true })
  await using producer = client.producer()
  for (const reason of reasons) {
    const headers = { 'dead-letter-reason': reason, 'dead-letter-topic': 'jobs' }
    await producer.send(name, { key: 'k', value: 'v', headers })
  }
}

async function idsOf(name: string): Promise<readonly string[]> {
  return (await client.admin.deadLetters.list(name)).records.map(({ id }) => id)
}

test.each(['retry', 'delete'] as const)(
  'the API and its command %s the records with one reason, and a snapshot excludes later ones',
  async (verb) => {
    const [name, endpoint] = [`dead-${verb}`, `POST /topics/{topic}/queue/${verb}`] as const
    await addDeadLetters(name, ['order 1', 'order 12'])
    const input = { exactReason: 'order 1' }
    const { snapshot = '', command } = await api.call(endpoint, { name, input, dryRun: true })
    await addDeadLetters(name, ['order 1'])
    await api.call(endpoint, { name, input: { ...input, snapshot } })
    expect(await idsOf(name)).toEqual(['0@1', '0@2'])
    await runShellLine(verb === 'delete' ? `${command} --yes` : command, running)
    expect(await idsOf(name)).toEqual(['0@1'])
    for (const wrong of [
      {},
      { reason: '' },
      { reasons: 'x' },
      { all: true, exactReason: 'x' },
      { all: true, snapshot: 'x' },
    ])
      await expect(api.call(endpoint, { name, input: wrong })).rejects.toThrow('400')
  },
)

test.runIf(process.platform === 'linux' && existsSync('/usr/bin/script'))(
  'dlq delete keeps records that arrive during the confirmation prompt',
  async () => {
    await addDeadLetters('dead-confirm', ['a', 'b'])
    const words = [
      process.execPath,
      'node_modules/.bin/sluice',
      'dlq',
      'delete',
      'dead-confirm',
      '--all',
      '--bootstrap',
      running.bootstrap,
    ]
    const terminal = spawn(
      '/usr/bin/script',
      ['-qec', words.map(shellWord).join(' '), '/dev/null'],
      { timeout: 120_000 },
    )
    const exited = once(terminal, 'exit')
    let shown = ''
    terminal.stdout.on('data', (chunk: Buffer) => (shown += chunk.toString()))
    await expect.poll(() => shown, polling).toContain('Delete 2 ')
    await addDeadLetters('dead-confirm', ['c'])
    terminal.stdin.end('y\n')
    await exited
    expect(await idsOf('dead-confirm')).toEqual(['0@2'])
  },
)

test('a deletion by ID spares a recreated topic', async () => {
  const create = async () => (await client.admin.createTopic('recreated', { partitions: 1 })).id
  const remove = async (id?: string) => client.admin.deleteTopic('recreated', { id })
  const oldId = await create()
  await remove(oldId)
  const newId = await create()
  await expect(remove(oldId)).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_ID' })
  await expect(remove('recreated')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await remove(newId)
})

test('an invalid reset target is reported by its JSON key, not by a command-line flag', async () => {
  const reset = api.call('POST /groups/{group}/reset', { name: 'any', input: { to: 'yesterday' } })
  await expect(reset).rejects.toThrow(/ to takes earliest, .* not 'yesterday'/)
})

test('an offset reset with the snapshot of its dry run skips no record that arrived since', async () => {
  await addDeadLetters('skipped', ['a', 'b'])
  const [name, input] = ['readers', { to: 'latest', topic: 'skipped' }]
  await client.admin.groups.resetOffsets(name, 'earliest', { topic: 'skipped' })
  const endpoint = 'POST /groups/{group}/reset'
  const { snapshot = '', offsets } = await api.call(endpoint, { name, input, dryRun: true })
  await addDeadLetters('skipped', ['c'])
  expect(await api.call(endpoint, { name, input: { ...input, snapshot } })).toMatchObject({
    offsets,
  })
  expect((await client.admin.groups.describe(name)).partitions).toMatchObject([
    { committed: 2, lag: 1 },
  ])
  const other = { to: 'latest', topic: 'jobs', snapshot }
  await expect(api.call(endpoint, { name, input: other })).rejects.toThrow('400')
})

test('streams reset deletes the topics of one application, though another ID starts with its own', async () => {
  const input = topic('shop-audit-changelog', { key: serde.string, value: serde.string })
  await addDeadLetters(input.name, ['a'])
  const run = async (applicationId: string, stores: readonly string[]) => {
    const builder = new StreamsBuilder()
    const grouped = builder.stream(input).groupByKey()
    for (const store of stores) grouped.count({ store })
    await using app = new StreamsApp(client, builder.build(), { applicationId })
    await app.start()
    await expect.poll(async () => app.store(stores[0] ?? '').get('k'), polling).toBe(1)
  }
  await run('shop', ['eu', 'eu-totals'])
  await run('shop-eu', ['sums'])
  // An application of another client library, which has no tasks topic.
  await client.admin.createTopic('shop-us-sums-changelog', { partitions: 1 })
  await client.admin.groups.resetOffsets('shop-us', 'earliest', { topic: 'jobs' })
  const reset = async (...words: readonly string[]) => {
    const { stdout } = await sluice([
      'streams',
      'reset',
      ...words,
      '--yes',
      '--json',
      '--bootstrap',
      running.bootstrap,
    ])
    return (JSON.parse(stdout) as { deletedTopics: string[] }).deletedTopics
  }
  expect(await reset('shop-eu', '--dry-run')).toEqual(['shop-eu-sums-changelog', 'shop-eu-tasks'])
  await client.admin.deleteTopic('shop-eu-changelog')
  await expect(run('shop', ['eu', 'eu-totals'])).rejects.toThrow('sluice streams reset shop')
  const shown = await reset('shop', '--dry-run')
  expect(shown).toEqual(['shop-eu-totals-changelog', 'shop-tasks'])
  expect(await reset('shop')).toEqual(shown)
  await run('shop', ['eu', 'eu-totals'])
  await run('shop-eu', ['sums'])
})
