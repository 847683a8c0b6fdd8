/**
 * A destructive change has the same guard on every path. Each change is crossed with the CLI, `apply` and the console's
 * API, and for a protected topic also with the SDK and a Kafka client.
 */
import { type Command } from 'commander'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { loadProgram } from '../../src/app/cli/program.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { serde, StreamsApp, StreamsBuilder, topic } from '../../src/features/streams/sdk/index.ts'
import { ignoredTopicSettings, topicSettings } from '../../src/config/settings/topic-settings.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { WebApi } from '../processes/web-api.ts'

type Values = Readonly<Record<string, string>>

const protection = 'sluice.deletion.protection'
const hourMs = 3_600_000
const patch = 'PATCH /topics/{topic}/config'

let running: TemporaryCluster
let client: Client
let api: WebApi
let kafka: kafkajs.Admin
let topicCount = 0

beforeAll(async () => {
  const set = [
    longFetchTimeout,
    'offsets.topic.num.partitions=1',
    'transaction.state.log.num.partitions=1',
    `log.retention.check.interval.ms=${hourMs}`,
  ]
  running = await startTemporaryCluster({ nodeCount: 1, set })
  client = new Client({ bootstrap: running.bootstrap })
  api = new WebApi(running.status.nodes[0]?.http ?? '')
  kafka = new kafkajs.Kafka({
    brokers: [running.bootstrap],
    logLevel: kafkajs.logLevel.NOTHING,
  }).admin()
  await kafka.connect()
})

afterAll(async () => {
  await kafka.disconnect()
  await client.close()
  await running[Symbol.asyncDispose]()
})

const script = async (line: string, input = '') =>
  sluice([...line.split(' '), '--bootstrap', running.bootstrap], { input })
const typed = async (line: string, reply: string) =>
  sluice([...line.split(' '), '--bootstrap', running.bootstrap], {
    input: `${reply}\n`,
    isTyped: true,
  })
const apply = async (file: object, flags = '') => script(`apply -f -${flags}`, JSON.stringify(file))

async function newTopic(config: Values = {}): Promise<string> {
  const name = `t${++topicCount}-x`
  await client.admin.createTopic(name, { partitions: 3, config })
  await waitForMetadata(client)
  return name
}

/** Writes two records with timestamps of two hours ago and a new one. Partition 0 stays empty. */
async function fill(name: string): Promise<string> {
  await using producer = client.producer()
  for (const [partition, ageMs] of [
    [1, 2 * hourMs],
    [2, 2 * hourMs],
    [2, 0],
  ] as const)
    await producer.send(name, {
      partition,
      key: `${partition}-${ageMs}`,
      value: 'v',
      timestampMs: Date.now() - ageMs,
    })
  return name
}

async function configOf(name: string): Promise<Values> {
  await waitForMetadata(client)
  return (await client.admin.describeTopic(name)).config
}

async function protect(name: string, isOn = true): Promise<void> {
  await client.admin.alterConfig({ type: 'topic', name }, { [protection]: String(isOn) })
  await waitForMetadata(client)
}

async function alterWithKafka(name: string, config: Values): Promise<unknown> {
  const configEntries = Object.entries(config).map(([key, value]) => ({ name: key, value }))
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name, configEntries }]
  return kafka.alterConfigs({ validateOnly: false, resources })
}

const compacted = { 'cleanup.policy': 'compact' }
/** A change, the number of filled records that it exposes, and the topic's config before. */
const cuts: readonly (readonly [key: string, value: string, count: number, before: Values])[] = [
  ['retention.ms', '7', 3, {}],
  ['retention.ms', `${hourMs}`, 0, {}],
  ['retention.bytes', '1', 3, {}],
  ['retention.bytes', '1000000000', 0, {}],
  ['cleanup.policy', 'compact', 3, {}],
  ['cleanup.policy', 'delete', 3, { ...compacted, 'retention.ms': '7' }],
  ['delete.retention.ms', '1', 3, compacted],
  ['min.compaction.lag.ms', '0', 3, { ...compacted, 'min.compaction.lag.ms': `${24 * hourMs}` }],
  ['remote.storage.enable', 'false', 3, { 'remote.storage.enable': 'true' }],
  ['sluice.iceberg.retention.ms', '7', 3, {}],
]

test('every config and command whose name suggests a deletion is guarded, or deletes no topic’s records', async () => {
  const harmless = [
    'file.delete.delay.ms',
    'max.compaction.lag.ms',
    'local.retention.ms',
    'local.retention.bytes',
    'remote.log.delete.on.disable',
  ]
  const keys = Object.keys({ ...topicSettings, ...ignoredTopicSettings }).filter((key) =>
    /retention|cleanup|compact|delete|storage/.test(key),
  )
  expect(new Set(keys)).toEqual(new Set([...cuts.map(([key]) => key), ...harmless]))
  const unguarded = (command: Command, path: string): string[] => [
    ...(/delete|purge|reset|wipe|alter|rebuild|config (un)?set/.test(path) &&
    !command.options.some(({ long }) => long === '--yes')
      ? [path.trim()]
      : []),
    ...command.commands.flatMap((each) => unguarded(each, `${path} ${each.name()}`)),
  ]
  expect(unguarded(await loadProgram(), '')).toEqual([
    'group reset-offsets',
    'group delete',
    'group delete-offsets',
  ])
})

test.each(cuts)(
  '%s=%s, which exposes %i records, has the same guard on every path',
  async (key, value, count, before) => {
    const name = await newTopic(before)
    const input = { [key]: value }
    const file = { topics: { [name]: { config: input } } }
    const commands = [
      `topic alter ${name} --config ${key}=${value}`,
      `config set topic ${name} ${key}=${value}`,
    ] as const
    expect((await apply(file, ' --dry-run')).stdout).toMatch(new RegExp(`-> ${value}\n$`))
    await fill(name)

    await protect(name)
    for (const { status, stderr } of [
      await script(`${commands[0]} --yes`),
      await apply(file, ' --yes'),
    ])
      expect([status === 0, stderr]).toEqual([false, expect.stringContaining('is protected')])
    await expect(api.call(patch, { name, input })).rejects.toThrow('POLICY_VIOLATION')
    await expect(
      client.admin.alterConfig({ type: 'topic', name }, { ...input, [protection]: 'false' }),
    ).rejects.toThrow('is protected')
    await expect(alterWithKafka(name, { ...before, ...input })).rejects.toMatchObject({
      type: 'POLICY_VIOLATION',
    })
    await protect(name, false)

    const preview = await api.call(patch, { name, input, dryRun: true })
    if (count === 0) {
      expect(preview.confirmText).toBeUndefined()
      expect(await typed(commands[0], 'n')).toMatchObject({ status: 0, stderr: '' })
      await client.admin.alterConfig({ type: 'topic', name }, { [key]: undefined })
      expect(await apply(file)).toMatchObject({ status: 0, stderr: 'Applied.\n' })
    } else {
      const loss: unknown = expect.stringContaining(`${key} deletes up to ${count} records`)
      expect(preview).toMatchObject({ warnings: [loss], confirmText: name })
      expect(await apply(file)).toMatchObject({ status: 2, stderr: loss })
      for (const command of commands) {
        expect(await typed(command, 'n')).toMatchObject({ status: 1, stderr: loss })
        expect(await script(command)).toMatchObject({ status: 2, stderr: loss })
      }
      expect(await configOf(name)).toEqual({ ...before, [protection]: 'false' })
      expect(await script(`${commands[0]} --yes`)).toMatchObject({ status: 0, stderr: '' })
    }
    expect(await configOf(name)).toMatchObject(input)
    await client.admin.deleteTopic(name)
  },
)

test('a script may remove an override if the default keeps the records', async () => {
  const name = await fill(await newTopic({ 'retention.ms': `${24 * hourMs}` }))
  expect(await script(`config unset topic ${name} retention.ms`)).toMatchObject({ status: 0 })
  await client.admin.deleteTopic(name)
})

test('an inherited default and a removed override have the same guards', async () => {
  const name = await fill(await newTopic())
  const defaults = ['cluster', 'broker 1'].map((node) => `config set ${node} log.retention.ms=7`)
  const expectGuarded = async (line: string): Promise<void> => {
    await protect(name, false)
    expect((await typed(line, 'n')).stderr).toContain(`up to 3 records of topic ${name}`)
    await protect(name)
    expect((await script(`${line} --yes`)).stderr).toContain(`${name} is protected`)
  }
  expect(await apply({ cluster: { 'log.retention.ms': 7 } })).toMatchObject({ status: 2 })
  for (const line of defaults) await expectGuarded(line)
  for (const line of [
    `config set topic ${name} retention.ms=-1`,
    'config set broker 1 log.retention.ms=7',
  ])
    expect(await typed(line, 'n')).toMatchObject({ status: 0, stderr: '' })
  await expectGuarded(`config unset topic ${name} retention.ms`)
  await script('config unset broker 1 log.retention.ms')
})

test.each(['delete NAME', 'delete-records NAME --before end'])(
  'topic %s asks on a terminal, and proceeds in a script',
  async (words) => {
    const lineOf = async () => `topic ${words.replace('NAME', await fill(await newTopic()))}`
    const [line, loss] = [await lineOf(), expect.stringContaining('3 records') as unknown]
    expect(await typed(line, '')).toMatchObject({ status: 1, stderr: loss })
    expect(await typed(line, 'y')).toMatchObject({ status: 0, stderr: loss })
    expect(await typed(`${await lineOf()} --yes`, 'n')).toMatchObject({ status: 0, stderr: '' })
    expect(await script(await lineOf())).toMatchObject({ status: 0, stderr: '' })
  },
)

test('no path adds partitions to a compacted topic with records, unless it is forced', async () => {
  const name = await newTopic(compacted)
  await client.admin.createPartitions(name, 4)
  await fill(name)
  const plain = await fill(await newTopic())
  const countOf = async (which: string): Promise<number> => {
    await waitForMetadata(client)
    return (await client.admin.describeTopic(which)).partitions.length
  }
  const grow = 'POST /topics/{topic}/partitions'
  const reason = `The compacted topic ${name} has records`
  for (const { status, stderr } of [
    await script(`topic alter ${name} --partitions 5 --yes`),
    await apply({ topics: { [name]: { partitions: 5 } } }, ' --yes'),
  ])
    expect([status === 0, stderr]).toEqual([false, expect.stringContaining(reason)])
  await expect(client.admin.createPartitions(name, 5)).rejects.toThrow(reason)
  await expect(api.call(grow, { name, input: { partitions: 5 } })).rejects.toThrow(reason)
  await expect(
    kafka.createPartitions({
      topicPartitions: [name, plain].map((one) => ({ topic: one, count: 5 })),
    }),
  ).rejects.toMatchObject({ type: 'POLICY_VIOLATION' })
  await expect(client.admin.createPartitions(name, 2)).rejects.toMatchObject({
    code: 'INVALID_PARTITIONS',
  })
  expect([await countOf(name), await countOf(plain)]).toEqual([4, 5])

  await script(`topic alter ${name} --partitions 5 --force`)
  expect(await countOf(name)).toBe(5)
  await apply({ topics: { [name]: { partitions: 6 } } }, ' --force')
  expect(await countOf(name)).toBe(6)
  await api.call(grow, { name, input: { partitions: 7, force: true } })
  expect(await countOf(name)).toBe(7)
  for (const one of [name, plain]) await client.admin.deleteTopic(one)
})

test('no path deletes a protected topic or its records, or lifts the protection by omitting it', async () => {
  const name = await fill(await newTopic({ [protection]: 'true' }))
  const prune = ` --scope ${name} --prune --yes`
  await alterWithKafka(name, {})
  expect(await apply({ topics: { [name]: {} } }, prune)).toMatchObject({ stdout: 'No changes.\n' })
  for (const { status, stderr } of [
    await script(`topic delete ${name} --yes`),
    await script(`topic delete-records ${name} --before end --yes`),
    await apply({ topics: {} }, `${prune} --dry-run`),
  ])
    expect([status === 0, stderr]).toEqual([false, expect.stringContaining(`${protection}=false`)])
  await expect(api.call('DELETE /topics/{topic}', { name, dryRun: true })).rejects.toThrow(
    'POLICY_VIOLATION',
  )
  const violation = { type: 'POLICY_VIOLATION' }
  await expect(kafka.deleteTopics({ topics: [name] })).rejects.toMatchObject(violation)
  await expect(
    kafka.deleteTopicRecords({ topic: name, partitions: [{ partition: 2, offset: '-1' }] }),
  ).rejects.toMatchObject({ cause: { partitions: [{ error: violation }] } })
  await protect(name, false)
  expect((await script(`topic delete ${name} --yes`)).status).toBe(0)
})

test('streams reset changes no offset if it is declined, or if a changelog is protected', async () => {
  const builder = new StreamsBuilder()
  builder
    .stream(topic(await fill(await newTopic()), { key: serde.string }))
    .groupByKey()
    .count({ store: 'n' })
  const committed = async () =>
    (await client.admin.groups.describe('app')).partitions.reduce(
      (sum, one) => sum + (one.committed ?? 0),
      0,
    )
  {
    await using app = new StreamsApp(client, builder.build(), {
      applicationId: 'app',
      commitIntervalMs: 100,
    })
    await app.start()
    await expect.poll(committed, { timeout: 60_000 }).toBe(3)
  }
  expect((await typed('streams reset app', 'n')).stderr).toContain('app-n-changelog')
  await protect('app-n-changelog')
  expect((await script('streams reset app --yes')).stderr).toContain('is protected')
  expect(await committed()).toBe(3)
})

test('a prune deletes a topic with a suffix of Streams only if every file with topics has formatVersion 2', async () => {
  await client.admin.createTopic('product-changelog', { partitions: 1 })
  const prune = async (file: string) => script('apply -f - --scope product- --prune --yes', file)
  const current = 'formatVersion: 2\ntopics: {}\n---\n'
  expect(await prune(`${current}topics: {}`)).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('not pruning product-changelog') as unknown,
  })
  expect(await prune('formatVersion: 3\ntopics: {}')).toMatchObject({ status: 2 })
  expect((await prune(`${current}groups: {}`)).stdout).toContain('- topic product-changelog')
})

test.runIf(hasBrowser)(
  'the console makes the user type the topic’s name before a change deletes records',
  { tags: 'release' },
  async () => {
    const name = await fill(await newTopic())
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(`http://${running.status.nodes[0]?.http}/#/topics/${name}/settings`)
    await page.getByRole('button', { name: `Change: Set ${protection}` }).waitFor()
    await page.getByRole('button', { name: 'Change: Set retention.ms', exact: true }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('retention.ms', { exact: true }).fill('7')
    await dialog.getByText('deletes up to 3 records').waitFor()
    expect(await dialog.locator('[type=submit]').isDisabled()).toBe(true)
    await dialog.getByLabel(`Type ${name} to confirm`).fill(name)
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'hidden' })
    expect(await configOf(name)).toEqual({ 'retention.ms': '7' })
  },
)
