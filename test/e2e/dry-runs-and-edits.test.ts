/**
 * A dry run changes nothing, and an edit keeps what the user did not change. The tables are checked against the lists of
 * operations, commands and endpoints, and against the console's source, so a new entry needs a row.
 */
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Command } from 'commander'
import { type Browser, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { loadProgram } from '../../src/app/cli/program.ts'
import { Client, serde, topic } from '../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../src/features/streams/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { apis } from '../../src/protocol/core/api/apis.ts'
import { encodeRecord } from '../../src/cluster/metadata/core/record-codec.ts'
import { endpoints, type ChangeName } from '../../src/protocol/http/core/endpoints.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'
import { bytes, definitions, headers } from './awkward-schedules.ts'

let running: TemporaryCluster
let client: Client
let api: WebApi
let clusterId: string
let backup: { readonly url: string; readonly series: string }

beforeAll(async () => {
  const set = [
    longFetchTimeout,
    'offsets.topic.num.partitions=1',
    'scheduled.topic.num.partitions=1',
    'transaction.state.log.num.partitions=1',
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
  ]
  running = await startTemporaryCluster({ nodeCount: 1, set })
  client = new Client({ bootstrap: running.bootstrap })
  api = new WebApi(running.status.nodes[0]?.http ?? '')
  clusterId = (await client.admin.describeCluster()).clusterId
  backup = await backUpAnotherCluster()
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.admin.schemas.register('typed-value', { type: 'AVRO', text: '"string"' })
  await client.admin.createTopic('typed', {
    partitions: 1,
    config: { 'sluice.schema.validation': 'true' },
  })
  await client.admin.createTopic('drafts', {
    partitions: 1,
    config: { 'sluice.schema.validation': 'true' },
  })
})

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
})

async function backUpAnotherCluster(): Promise<typeof backup> {
  const url = pathToFileURL(join(running.dir, 'store')).href
  const settings = { 'remote.log.storage.url': url, 'backup.topics': '.*' }
  await using source = await TestCluster.start({ brokers: 1, settings })
  const { admin } = source.client()
  await admin.createTopic('saved', { partitions: 1 })
  await admin.groups.resetOffsets('readers', 'earliest', { topic: 'saved' })
  await source.backup()
  const { stdout } = await sluice(['backup', 'status', '--store', url, '--json'])
  const [point] = JSON.parse(stdout) as { readonly id: string }[]
  return { url, series: point?.id.split('/')[0] ?? '' }
}

/** The end of the metadata log and of every partition. Any change of state moves one of them. */
async function logEnds(): Promise<Record<string, unknown>> {
  const { admin } = client
  const ends = (await admin.listTopics({ internal: true })).map(async ({ name }) => {
    const offsets = await admin.listOffsets(name, { type: 'latest' })
    return [name, offsets.map(({ offset }) => offset)] as const
  })
  const metadata = (await admin.describeQuorum()).highWatermark
  expect(metadata).toBeGreaterThan(0)
  return { metadata, ...Object.fromEntries(await Promise.all(ends)) }
}

async function cli(line: string): Promise<string> {
  const args = line.split(' ').map((word) =>
    word
      .replace('FILE', join(running.dir, 'wanted.yaml'))
      .replace('STORE', () => backup.url)
      .replace('SERIES', () => backup.series),
  )
  const { status, stdout, stderr } = await sluice([...args, '--bootstrap', running.bootstrap])
  if (status !== 0) throw new Error(stderr)
  return stdout
}

const acl = {
  principal: 'User:ann',
  permission: 'allow',
  operation: 'read',
  resourceType: 'topic',
  patternType: 'literal',
  name: 'jobs',
  host: '*',
} as const
const yearly = { cron: '@yearly', value: 'x' }
const draft = topic('drafts', { value: serde.avro<string>('string') })
const preview = { validateOnly: true }
/** Gets the ID of a delayed job once there is one. */
const delayedJob = { group: 'workers', id: '0-0' }

/** The path parameter and the body of each change. */
const changes: Readonly<Record<ChangeName, readonly [name: string, input?: object]>> = {
  'POST /topics': ['', { name: 'new' }],
  'DELETE /topics/{topic}': ['jobs'],
  'POST /topics/{topic}/partitions': ['jobs', { partitions: 2, force: true }],
  'POST /topics/{topic}/elect': ['jobs'],
  'PATCH /topics/{topic}/config': ['jobs', { 'retention.ms': '5000' }],
  'POST /topics/{topic}/records': ['jobs', { records: [{ value: 'x' }] }],
  'POST /streams/{application}/replay': ['app'],
  'POST /tables/{table}/flush': ['tabled'],
  'POST /tables/{table}/resume': ['tabled'],
  'POST /tables/{table}/rebuild': ['tabled'],
  'DELETE /tables/{table}': ['disabled'],
  'PATCH /subjects': ['', { compatibility: 'NONE' }],
  'PATCH /subjects/{subject}': ['typed-value', { compatibility: 'NONE' }],
  'DELETE /subjects/{subject}': ['typed-value'],
  'POST /subjects/{subject}/versions': ['new-value', { type: 'AVRO', schema: '"int"' }],
  'POST /topics/{topic}/queue/retry': ['gone', { all: true }],
  'POST /topics/{topic}/queue/delete': ['gone', { all: true }],
  'PUT /topics/{topic}/schedules': ['jobs', { name: 'new', ...yearly }],
  'PATCH /topics/{topic}/schedules': ['jobs', { name: 'active', everyMs: 5000 }],
  'POST /topics/{topic}/schedules/pause': ['jobs', { name: 'active' }],
  'POST /topics/{topic}/schedules/resume': ['jobs', { name: 'paused' }],
  'POST /topics/{topic}/schedules/run': ['jobs', { name: 'active' }],
  'POST /topics/{topic}/schedules/remove': ['jobs', { name: 'active' }],
  'POST /topics/{topic}/jobs/retry': ['jobs', delayedJob],
  'POST /topics/{topic}/jobs/cancel': ['jobs', delayedJob],
  'PATCH /groups/{group}/limits': ['workers', { concurrency: 2 }],
  'POST /groups/{group}/pause': ['workers'],
  'POST /groups/{group}/resume': ['workers'],
  'DELETE /groups/{group}': ['billing'],
  'POST /groups/{group}/reset': ['billing', { to: 'latest' }],
  'POST /transactions/{id}/abort': ['open'],
  'PUT /users/{user}': ['bob', { password: 'a-long-password' }],
  'DELETE /users/{user}': ['ann'],
  'POST /acls': ['', { ...acl, operation: 'write' }],
  'POST /acls/remove': ['', acl],
  'PATCH /quotas': ['', { user: 'ann', quotas: { producer_byte_rate: 1000 } }],
}

const commands: Readonly<Record<string, string>> = {
  apply: '-f FILE --prune --force',
  'backup restore': 'saved --point=SERIES --store STORE',
  'group reset-offsets': 'billing --to latest',
  'queue purge': 'jobs --group workers --scheduled',
  'schedule set': 'jobs new --every 1d --value x',
  'schedule edit': 'jobs active --every 1d',
  'streams reset': 'app',
}

const requests: Readonly<Record<string, object>> = {
  'create-topics': { topics: [{ name: 'new', configs: {} }] },
  'create-partitions': { topics: [{ name: 'jobs', partitionCount: 2 }], force: true },
  'alter-configs': {
    resources: [
      { resource: { type: 'topic', name: 'jobs' }, changes: [{ key: 'retention.ms', value: '1' }] },
    ],
  },
  'update-features': { updates: [{ name: 'transaction.version', level: 1, mayLower: true }] },
  'restore-metadata': {
    get clusterId() {
      return clusterId
    },
    common: [],
    intact: [encodeRecord({ type: 'config', resource: 'group/lost', key: 'a', value: 'b' })],
  },
  'change-schedule': {
    partition: 0,
    action: 'remove',
    topic: 'jobs',
    schedule: 'active',
    metadataOffset: 0,
  },
}

const dryRuns: Readonly<Record<string, () => Promise<unknown>>> = {
  ...Object.fromEntries(
    Object.entries(changes).map(([endpoint, [name, input]]) => [
      endpoint,
      async () => api.call(endpoint as ChangeName, { name, input: input as never, dryRun: true }),
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(commands).map(([name, rest]) => [
      name,
      async () => cli(`${name} ${rest} --dry-run`),
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(requests).map(([name, request]) => [
      name,
      async () => {
        const cluster = client.connection()
        const [to, options] = [cluster.cache.brokers[0]?.id as never, { timeoutMs: 30_000 }]
        const outcome = await cluster.request(
          to,
          name as never,
          { ...request, ...preview } as never,
          options,
        )
        if (!outcome.ok || JSON.stringify(outcome).includes('"error"'))
          throw new Error(JSON.stringify(outcome))
      },
    ]),
  ),
  createTopic: async () => client.admin.createTopic('new', preview),
  'groups.resetOffsets': async () =>
    client.admin.groups.resetOffsets('billing', 'latest', { topic: 'jobs', dryRun: true }),
  'queues.purge': async () =>
    client.admin.queues.purge('jobs', { group: 'workers', scheduled: true, dryRun: true }),
  'queues.retryJob': async () =>
    client.admin.queues.retryJob('jobs', delayedJob.id, { group: 'workers', ...preview }),
  'deadLetters.retry': async () => client.admin.deadLetters.retry('gone', preview),
  'deadLetters.delete': async () => client.admin.deadLetters.delete('gone', preview),
  'schedules.upsert': async () => client.admin.schedules.upsert(draft, 'new', yearly, preview),
  'schedules.pause': async () => client.admin.schedules.pause('jobs', 'active', preview),
  'schedules.resume': async () => client.admin.schedules.resume('jobs', 'paused', preview),
  'schedules.runNow': async () => client.admin.schedules.runNow('jobs', 'active', preview),
  'schedules.remove': async () => client.admin.schedules.remove('jobs', 'active', preview),
}

/** Runs every dry run, and returns the errors of those that were rejected. */
async function expectNoChange(): Promise<Record<string, string>> {
  const errors: Record<string, string> = {}
  let before = await logEnds()
  for (const [name, run] of Object.entries(dryRuns)) {
    await run().catch((cause: unknown) => (errors[name] = String(cause)))
    const after = await logEnds()
    expect.soft(after, name).toEqual(before)
    before = after
  }
  return errors
}

test('the table has every operation, command and endpoint with a dry run', async () => {
  const withFlag = (command: Command, path: string): string[] => [
    ...(command.options.some(({ long }) => long === '--dry-run') ? [path.trim()] : []),
    ...command.commands.flatMap((each) => withFlag(each, `${path} ${each.name()}`)),
  ]
  const listed = [
    ...withFlag(await loadProgram(), ''),
    ...Object.entries(endpoints).flatMap(([name, { kind }]) => (kind === 'change' ? name : [])),
    ...Object.entries(apis).flatMap(([name, { request }]) =>
      JSON.stringify(request).includes('"validateOnly"') ? name : [],
    ),
  ]
  expect(Object.keys({ ...changes, ...commands, ...requests }).sort()).toEqual(listed.sort())
})

test('on a new cluster, a dry run creates no internal topic', async () => {
  await writeFile(
    join(running.dir, 'wanted.yaml'),
    'topics:\n  new: { partitions: 1 }\n  jobs: { partitions: 2, config: { retention.ms: 5000 } }\n',
  )
  const errors = await expectNoChange()
  for (const name of ['schedules.upsert', 'schedule set', 'PUT /topics/{topic}/schedules', 'apply'])
    expect.soft(errors[name], name).toBeUndefined()
})

test('a dry run that succeeds moves no log', { tags: 'release' }, async () => {
  const { admin } = client
  await using producer = client.producer()
  await producer.send('jobs', { key: 'k', value: 'x' })
  delayedJob.id = (
    await producer.send('jobs', { value: 'x', deliverAtMs: Date.now() + 86_400_000 })
  ).scheduleId
  for (const name of ['tabled', 'disabled']) {
    await admin.createTopic(name, { partitions: 1, config: { 'sluice.iceberg.mode': 'bytes' } })
    await admin.tables.flush(name)
  }
  await admin.alterConfig({ type: 'topic', name: 'disabled' }, { 'sluice.iceberg.mode': undefined })
  await admin.createTopic('gone', { partitions: 1 })
  await producer.send('gone', { value: 'x', deliverAtMs: Date.now() + 1500 })
  await admin.deleteTopic('gone')
  for (const name of ['active', 'paused']) await admin.schedules.upsert('jobs', name, yearly)
  await admin.schedules.pause('jobs', 'paused')
  await admin.groups.resetOffsets('billing', 'earliest', { topic: 'jobs' })
  await admin.users.set('ann', 'a-long-password')
  await admin.acls.add([acl])
  {
    const builder = new StreamsBuilder()
    builder
      .stream(topic('jobs', { key: serde.string, value: serde.string }))
      .groupByKey()
      .count({ store: 'n' })
    await using app = new StreamsApp(client, builder.build(), { applicationId: 'app' })
    await app.start()
    await expect.poll(async () => app.store('n').get('k'), { timeout: 60_000 }).toBe(1)
  }
  {
    await using queue = client.queue('jobs', { group: 'workers', from: 'earliest' })
    await new Promise((resolve, reject) => void queue.run(resolve).catch(reject))
  }
  await admin.queues.setLimits('workers', {
    concurrency: 3,
    rateLimit: { max: 7, intervalMs: 1500 },
  })
  await producer.send('jobs', { key: 'k', value: 'unread' })
  await expect
    .poll(async () => (await admin.deadLetters.list('gone')).count, { timeout: 60_000 })
    .toBe(1)
  await admin.createTopic('gone', { partitions: 1 })
  await using open = client.producer({ transactionalId: 'open', transactionTimeoutMs: 600_000 })
  await open.transaction(async (transaction) => {
    await transaction.send('gone', { value: 'x' })
    // A running application would move logs itself.
    expect(await expectNoChange()).toEqual({
      'POST /streams/{application}/replay': expect.stringContaining('is not running') as unknown,
    })
  })
  await expect(
    admin.schedules.upsert(
      topic('typed', { value: serde.avro<number>('int') }),
      'a',
      { ...yearly, value: 1 },
      preview,
    ),
  ).rejects.toMatchObject({ code: 'INCOMPATIBLE_SCHEMA' })
})

const scheduleOf = async (name: keyof typeof definitions) =>
  client.admin.schedules.get(definitions[name][0], name)

test(
  'schedule edit and the HTTP API keep the parts that they are not given',
  { tags: 'release' },
  async () => {
    await client.admin.createTopic('mixed', { partitions: 1 })
    await client.admin.schemas.register('mixed-value', { type: 'AVRO', text: '"string"' })
    for (const [name, [to, definition]] of Object.entries(definitions))
      await client.admin.schedules.upsert(to, name, definition, { allowNewGroup: true })
    const before = await scheduleOf('binary')
    await cli('schedule edit jobs binary --catch-up 5s')
    expect(await scheduleOf('binary')).toEqual({ ...before, catchUpMs: 5000 })

    const { endAtMs: _, ...endless } = await scheduleOf('limited')
    await cli('schedule edit jobs limited --no-end --count-max 8')
    expect(await scheduleOf('limited')).toEqual({ ...endless, countMax: 8 })

    const shown = await api.call('GET /topics/{topic}/schedules/definition', {
      name: 'jobs',
      input: { name: 'binary' },
    })
    expect(JSON.parse(await cli('schedule describe jobs binary --json'))).toEqual(shown)
    expect(await cli('schedule describe typed avro')).toMatch(/Value +"x"/)
    expect(await cli('schedule list typed')).toMatch(/VALUE\n.*"x"/)
    const { name, key, value, headers: byName, headerOrder = [] } = shown
    const put = async (input: object) =>
      api.call('PUT /topics/{topic}/schedules', {
        name: 'jobs',
        input: { name, cron: '0 9 1 1 *', value, ...input },
        dryRun: true,
      })
    const whole = { timeZone: 'Asia/Kolkata', catchUpMs: 5000, key, headers: byName, headerOrder }
    expect((await put(whole)).summary).toContain('unchanged')
    expect((await put({ ...whole, cron: '@daily' })).command).toBe(
      'sluice schedule edit jobs binary --cron @daily',
    )
    expect((await put({ value: '' })).warnings?.join()).toContain(
      'time zone, catch-up window, key, value, headers',
    )
  },
)

/** A form that starts with stored values: its page, the buttons that open it, and the state that saving it must keep. */
type Form = readonly [page: string, buttons: readonly string[], state: () => Promise<unknown>]

const topicConfig = async () =>
  (await client.admin.describeConfig({ type: 'topic', name: 'edited' })).map(({ key, value }) => [
    key,
    value,
  ])
const lastRecord = async () =>
  (
    await api.call('GET /topics/{topic}/records', { name: 'edited', input: { from: '-1' } })
  ).records.map(({ key, value, headers: byName, headerOrder }) => ({
    key,
    value,
    byName,
    headerOrder,
  }))
const schemaTexts = {
  AVRO: '{"type":"record","name":"A","doc":"a  b","fields":[{"name":"n","type":"long","default":9007199254740993}]}',
  JSON: '{"type":"object","properties":{"2":{"maximum":1.50},"1":{"const":"\\u00fc"}}}',
  PROTOBUF: 'syntax = "proto3";\n// A note.\nmessage A {\n  string a = 1;\n}\n',
} as const

const forms: Readonly<Record<string, readonly Form[]>> = {
  'features/queues/console/schedule-forms.tsx': Object.keys(definitions).map((name) => [
    'schedules',
    [`Edit: Update ${name}`],
    async () => scheduleOf(name as keyof typeof definitions),
  ]),
  'features/queues/console/queue-limits.tsx': [
    ['queues/jobs/workers', ['Set limits'], async () => client.admin.queues.limits('workers')],
  ],
  'console/pages/topic.tsx': ['cleanup.policy', 'retention.bytes'].map((key) => [
    'topics/edited/settings',
    [`Change: Set ${key}`],
    topicConfig,
  ]),
  'console/records/produce.tsx': [
    ['topics/edited', ['Offset 0 of partition 0', 'Edit and resend: Resend'], lastRecord],
  ],
  'features/schemas/console/schema-changes.tsx': [
    ...Object.keys(schemaTexts).map((type): Form => [
      `schemas/${type}`,
      ['Register new version'],
      async () => client.admin.schemas.version(type),
    ]),
    ...['schemas', 'schemas/AVRO'].map((page): Form => [
      page,
      ['Change compatibility'],
      async () => (await api.call('GET /subjects/{subject}', { name: 'AVRO' })).compatibility,
    ]),
  ],
  // These start empty or with a suggestion, not with a stored value.
  'console/pages/access.tsx': [],
  'console/pages/group.tsx': [],
  // Its labels and values are figures, and its buttons have no fields.
  'features/tables/console/table.tsx': [],
}

test('the table has every console form that starts with a value', async () => {
  const root = join(import.meta.dirname, '../../src')
  const found: string[] = []
  for (const file of await readdir(root, { recursive: true })) {
    const source = file.endsWith('.tsx') ? await readFile(join(root, file), 'utf8') : ''
    if (
      /<(Change|Edit)Button/.test(source) &&
      /label: [^{}]*\bvalue(:| })/.test(source.replaceAll(/\$\{.*?\}/g, ''))
    )
      found.push(file)
  }
  expect(Object.keys(forms).sort()).toEqual(found.sort())
})

describe.runIf(hasBrowser)('in the console', { tags: 'release' }, () => {
  let browser: Browser
  let page: Page

  beforeAll(async () => {
    const { admin } = client
    const config = { 'cleanup.policy': 'compact,delete', 'retention.bytes': '123456789012' }
    await admin.createTopic('edited', { partitions: 1, config })
    await using producer = client.producer()
    await producer.send('edited', { key: 'a\r\nb', value: bytes, headers })
    for (const [type, text] of Object.entries(schemaTexts))
      await admin.schemas.register(type, { type: type as keyof typeof schemaTexts, text })
    await admin.schemas.configure({ compatibility: 'FULL' })
    browser = await launchBrowser()
    page = await browser.newPage()
  })

  afterAll(async () => browser.close())

  async function save(
    [path, buttons]: Form,
    edits: Readonly<Record<string, (text: string) => string>> = {},
  ) {
    await page.goto(`http://${running.status.nodes[0]?.http}/#/${path}`)
    for (const name of buttons) await page.getByRole('button', { name, exact: true }).click()
    const dialog = page.getByRole('dialog')
    for (const [label, edit] of Object.entries(edits)) {
      const field = dialog.getByLabel(new RegExp(`^${label}`))
      await field.fill(edit(await field.inputValue()))
    }
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'hidden' })
  }

  test.each(Object.values(forms).flat())(
    'opening and saving a form keeps everything: %s %j',
    async (...form) => {
      const before = await form[2]()
      await save(form)
      expect(await form[2]()).toEqual(before)
    },
  )

  test('editing one field of a schedule keeps the others', async () => {
    const before = await scheduleOf('binary')
    const form: Form = ['schedules', ['Edit: Update binary'], async () => scheduleOf('binary')]
    await save(form, { Cron: () => '0 10 1 1 *', Headers: (text) => `${text}\nadded=1` })
    expect(await form[2]()).toEqual({
      ...before,
      cron: '0 10 1 1 *',
      nextAtMs: expect.any(Number) as number,
      upcomingAtMs: expect.any(Array) as number[],
      headers: [...before.headers, { name: 'added', value: Uint8Array.of(49) }],
    })
  })
})
