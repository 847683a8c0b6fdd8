/**
 * Every view that shows, searches or writes a record uses its schema, in each format and with non-ASCII text. The schema
 * pages are tested in Chromium. The tests run in order on three nodes with authentication and ACLs.
 */
// @module-tag release
import { readFileSync } from 'node:fs'
import { type Browser, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { csvOf, lineOf } from '../../src/console/records/record-text.ts'
import { type EndpointRequest } from '../../src/protocol/http/core/endpoints.ts'
import {
  type ChangeView,
  type RecordView,
  type StepView,
} from '../../src/protocol/http/core/views.ts'
import { hasBrowser, launchBrowser, waitForLogin } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { WebApi } from '../processes/web-api.ts'

const polling = { timeout: 60_000 }
const password = 'a-long-password'
const markup = '../<img src=x onerror=document.title=1> ?#%2F'
const json = '{"id":100,"name":"Müller 東京"}'
const avro = (...more: readonly object[]): string =>
  JSON.stringify({
    type: 'record',
    name: 'Payment',
    fields: [{ name: 'id', type: 'int' }, { name: 'name', type: 'string' }, ...more],
  })
const properties = { id: { type: 'integer' }, name: { type: 'string', format: 'email' } }
const formats = [
  { topic: 'avro', type: 'AVRO', schema: avro() },
  {
    topic: 'proto',
    type: 'PROTOBUF',
    schema:
      'syntax = "proto3"; message Other {} message Payment { int32 id = 1; string name = 2; }',
    message: 'Payment',
  },
  { topic: 'json', type: 'JSON', schema: JSON.stringify({ type: 'object', properties }) },
] as const

let running: TemporaryCluster
let client: Client
let api: WebApi
let address: string
let browser: Browser | undefined
let page: Page
const pageErrors: string[] = []

beforeAll(async () => {
  running = await startTemporaryCluster({
    set: [
      longFetchTimeout,
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password}";`,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'super.users=User:admin',
    ],
  })
  address = running.status.nodes[0]?.http ?? ''
  api = new WebApi(address, `admin:${password}`)
  client = new Client({
    bootstrap: running.bootstrap,
    sasl: { username: 'admin', password },
    requestTimeoutMs: 60_000,
  })
  expect(await api.call('GET /subjects')).toMatchObject({
    registry: { compatibility: 'BACKWARD' },
    subjects: [],
  })
  await client.admin.users.set('reader', password)
  await client.admin.acls.add([
    { principal: 'User:reader', operation: 'read', resourceType: 'topic', name: 'avro' },
  ])
  for (const topic of ['avro', 'proto', 'json', 'all.dead'])
    await client.admin.createTopic(topic, { partitions: 1 })
  await waitForMetadata(client)
})

afterAll(async () => {
  await browser?.close()
  await client.close()
  await running[Symbol.asyncDispose]()
})

type NewRecord = EndpointRequest<'POST /topics/{topic}/records'>['records'][number]

async function produce(name: string, record: NewRecord, dryRun?: true): Promise<ChangeView> {
  const input = { records: [record], logicalTypes: true }
  return api.call('POST /topics/{topic}/records', { name, input, ...(dryRun && { dryRun }) })
}

async function search(name: string, where = ''): Promise<StepView> {
  return api.call('POST /topics/{topic}/search', { name, input: { where, logicalTypes: true } })
}

async function cli(args: readonly string[], input = ''): Promise<string> {
  const env = { SLUICE_USER: 'admin', SLUICE_PASSWORD: password }
  const { status, stdout, stderr } = await sluice([...args, '--bootstrap', running.bootstrap], {
    env,
    input,
  })
  expect(status, stderr).toBe(0)
  return stdout
}

const written: RecordView[] = []

describe.each(formats)('$type', ({ topic, type, schema, ...named }) => {
  test('produce encodes the key and the value, names an invalid field, and warns of raw text', async () => {
    for (const name of [`${topic}-key`, `${topic}-value`])
      await api.call('POST /subjects/{subject}/versions', { name, input: { type, schema } })
    const id = (await api.call('GET /topics/{topic}/schemas', { name: topic })).value[0]?.id ?? 0
    const messages = 'message' in named && {
      keyMessage: named.message,
      valueMessage: named.message,
    }
    const record = { key: json, value: json, keySchemaId: id, valueSchemaId: id, ...messages }
    for (const side of ['key', 'value'])
      await expect(
        produce(topic, { ...record, [side]: '{"id":1,"name":true}' }, true),
      ).rejects.toThrow(
        new RegExp(`400 INVALID_RECORD .*the ${side} does not match schema ${id}: .*name`),
      )
    await expect(produce(topic, { ...record, value: '{"id":' })).rejects.toThrow('line 1, column 7')
    expect((await produce(topic, { value: json }, true)).warnings).toEqual([
      expect.stringContaining(`${topic}-value`),
    ])
    const planned = await produce(topic, record, true)
    expect(planned.warnings).toBeUndefined()
    expect(planned.command).toContain(`"value":${json}`)
    await produce(topic, record)
    await produce(topic, { ...record, key: '{"id":1,"name":"k"}', value: '{"id":7,"name":"bob"}' })
    const [first] = (await search(topic)).records
    expect(first).toMatchObject({ readableKey: { json }, readableValue: { schemaId: id, json } })
    if (first !== undefined) written.push(first)
  })

  test('search and live tail find words and fields, and explain an unknown field', async () => {
    for (const where of [
      'müller',
      '東京',
      'value.name="Müller 東京"',
      'key.id==100',
      'is:schema value.id>50',
    ])
      expect(
        (await search(topic, where)).records.map(({ offset }) => offset),
        where,
      ).toEqual([0])
    expect(await search(topic, 'value.nme=bob')).toMatchObject({
      records: [],
      hints: [{ message: 'No searched record has the field value.nme. Did you mean value.name?' }],
    })
    for await (const first of api.follow(topic, { from: 'earliest', where: 'value.name:müller' })) {
      expect(first).toMatchObject({ event: 'record', json: { offset: 0, readableValue: { json } } })
      break
    }
  })
})

test('dead letters, scheduled records, downloads and the CLI show each format as JSON', async () => {
  const name = 'all.dead'
  const headers = {
    'dead-letter-reason': 'late',
    'dead-letter-topic': 'avro',
    'dead-letter-partition': '0',
    'dead-letter-offset': '0',
    'dead-letter-group': 'g',
  }
  const download = written.map((record) => `${lineOf({ ...record, headers })}\n`).join('')
  expect(download.split(json)).toHaveLength(7)
  expect(csvOf(written).split(json.replaceAll('"', '""'))).toHaveLength(7)
  await cli(['produce', name, '--format', 'json'], download)
  expect((await search(name, 'value.id=100')).records.map(({ value }) => value)).toEqual(
    written.map(({ value }) => value),
  )
  await using producer = client.producer()
  for (const { value } of written) {
    const bytes =
      typeof value === 'string' ? Buffer.from(value) : Buffer.from(value?.base64 ?? '', 'base64')
    await producer.send(name, { key: bytes, value: bytes, delayMs: 3_600_000 })
  }
  const decoded = formats.map(() => ({ readableKey: { json }, readableValue: { json } }))
  const queue = { waiting: { records: decoded }, dead: { records: decoded } }
  await expect
    .poll(async () => api.call('GET /topics/{topic}/queue', { name }), polling)
    .toMatchObject(queue)
  for (const command of ['scheduled', 'dlq'])
    expect((await cli([command, 'list', name])).split(json)).toHaveLength(7)
})

test('a decimal is written, shown and searched as a number only with logicalTypes', async () => {
  const amount = {
    name: 'amount',
    type: ['null', { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 }],
    default: null,
  }
  const { id } = await client.admin.schemas.register('avro-value', { text: avro(amount) })
  const value = '{"id":3,"name":"ann","amount":40.58}'
  await produce('avro', { value, valueSchemaId: id })
  expect((await search('avro', 'value.amount>40.5')).records).toMatchObject([
    { readableValue: { json: value } },
  ])
  const { records } = await api.call('GET /topics/{topic}/records', {
    name: 'avro',
    input: { from: '2' },
  })
  expect(records[0]?.readableValue?.json).toContain(String.raw`"amount":"\u000fÚ"`)
})

test('a JSON Schema is validated with its references, and subjects link in both directions', async () => {
  const money = {
    $id: 'https://example.com/money.json',
    properties: { cents: { type: 'integer' } },
  }
  await client.admin.schemas.register(markup, { type: 'JSON', text: JSON.stringify(money) })
  const references = [{ name: 'money.json', subject: markup, version: -1 }]
  const input = {
    type: 'JSON',
    schema: '{"properties":{"price":{"$ref":"money.json"}}}',
    references,
  } as const
  await api.call('POST /subjects/{subject}/versions', { name: 'priced', input })
  const priced = await api.call('GET /subjects/{subject}', { name: 'priced' })
  expect(priced).toMatchObject({ topic: null, references: [{ subject: markup, version: 1 }] })
  await expect(
    produce('json', { value: '{"price":{"cents":"x"}}', valueSchemaId: priced.selected.id }),
  ).rejects.toThrow('price.cents')
})

/** Checks that the page fits the screen, labels its controls, and escapes markup. */
async function expectSound(route: string, text: string): Promise<void> {
  await page.goto(`http://${address}/#/${route}`)
  await page.getByText(text).first().waitFor()
  const unnamed = (await page.locator('main').ariaSnapshot()).match(
    /- (button|link|textbox|searchbox|combobox|table|img)(:.*)?$/gm,
  )
  const overflow: unknown = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
  const imageCount = await page.locator('img').count()
  expect({ route, unnamed, overflow, imageCount }).toEqual({
    route,
    unnamed: null,
    overflow: 0,
    imageCount: 0,
  })
}

async function logIn(user: string): Promise<void> {
  const { token } = await new WebApi(address, `${user}:${password}`).call('POST /session')
  await page.goto(`http://${address}/#session=${token}`)
  await waitForLogin(page, user)
}

test.runIf(hasBrowser)(
  'by keyboard, a record leads to its schema, and a new version is checked, registered and compared',
  async () => {
    browser = await launchBrowser()
    page = await browser.newPage({ viewport: { width: 390, height: 844 }, colorScheme: 'dark' })
    page.on('pageerror', (error) => pageErrors.push(error.message))
    await logIn('admin')
    const dialog = page.getByRole('dialog')
    await expectSound('topics/avro?where=bob', '1 record found')
    await page.getByRole('link', { name: 'schema 1' }).press('Enter')
    await page.getByRole('heading', { name: 'Version 1' }).waitFor()
    await page.getByRole('button', { name: 'Register new version' }).press('Enter')
    const [schema, register] = [
      dialog.getByRole('textbox', { name: 'Schema' }),
      dialog.getByRole('button', { name: 'Register new version' }),
    ]
    await schema.fill(avro({ name: 'city', type: 'string' }))
    await dialog.getByText(/incompatible[^]*city/).waitFor()
    expect(await register.isDisabled()).toBe(true)
    await schema.fill(avro({ name: 'city', type: 'string', default: markup }))
    await dialog.getByText('The schema is compatible (BACKWARD)').waitFor()
    await register.press('Enter')
    await page.getByRole('heading', { name: 'Version 3' }).waitFor()
    await expectSound('schemas/avro-value/compare?from=1', '0 removed')
    expect((await page.locator('ins').allInnerTexts()).join('')).toContain('"city"')

    await page.getByRole('button', { name: 'Change compatibility' }).press('Enter')
    await dialog.getByRole('combobox').selectOption('FULL')
    await dialog.getByText('--compatibility FULL').waitFor()
    await dialog.getByRole('button', { name: 'Change compatibility' }).press('Enter')
    await page.getByText('set for this subject').waitFor()
    await expectSound('schemas/priced/references', 'money.json')
    await page.getByRole('link', { name: markup }).press('Enter')
    // The previous subject's page has a link with the same name.
    await page.getByRole('heading', { name: markup, level: 1 }).waitFor()
    await page.getByRole('link', { name: 'References (1)' }).press('Enter')
    await page.getByRole('table', { name: 'Referenced by' }).getByText('priced').waitFor()
  },
)

test.runIf(hasBrowser)(
  'the dialogs write with the schema, and records have columns, folding, hints and downloads',
  async () => {
    const dialog = page.getByRole('dialog')
    await expectSound('topics/avro?columns=on', '40.58')
    expect(await page.locator('th.field-name').allInnerTexts()).toEqual(['id', 'name', 'amount'])
    await page.getByRole('button', { name: 'Produce' }).press('Enter')
    const value = dialog.getByRole('textbox', { name: 'Value' })
    await value.fill('{"id":8}')
    await dialog.getByRole('alert').getByText(/name/).waitFor()
    await dialog.getByRole('combobox', { name: 'Value format' }).selectOption('text')
    await dialog.getByText('will fail on this record').waitFor()
    await page.keyboard.press('Escape')

    await page.getByRole('button', { name: 'Offset 0 of partition 0' }).press('Enter')
    await page.getByRole('button', { name: 'Block at line 1' }).last().press('Enter')
    expect(await page.locator('pre').last().innerText()).toBe('{2 hidden}')
    await page.getByRole('button', { name: 'Edit and resend' }).press('Enter')
    await value.fill((await value.inputValue()).replace('東京', 'Köln'))
    await dialog.locator('code').getByText('Köln').waitFor()
    await dialog.getByRole('button', { name: 'Resend' }).press('Enter')
    await page.getByRole('cell', { name: 'Müller Köln', exact: true }).waitFor()
    expect((await search('avro', 'köln')).records).toMatchObject([
      { key: written[0]?.key, readableValue: { schemaId: 1 } },
    ])
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Download as JSON' }).click(),
    ])
    expect(readFileSync(await download.path(), 'utf8')).toContain(
      `"value":${json},"valueSchemaId":1`,
    )
    await expectSound('topics/avro?where=name=bob', 'write value.name=bob')
    await expectSound('topics/avro?start=offset&at=1,031', 'No records at or after this position')
    await expectSound('queues/all.dead', json)
  },
)

test.runIf(hasBrowser)(
  'a schema of 1 MB, its diff and a list of 5,000 subjects render a bounded number of elements',
  async () => {
    const expectBounded = async (route: string, text: string): Promise<void> => {
      await page.goto(`http://${address}/#/${route}`)
      await page.getByText(text).first().waitFor()
      expect(await page.locator('*').count(), route).toBeLessThan(4000)
    }
    for (const prefix of ['a', 'b']) {
      const symbols = Array.from({ length: 9500 }, (_, at) => `${prefix}${at}`.padEnd(100, '_'))
      const text = JSON.stringify({ type: 'enum', name: 'Big', symbols, default: symbols[0] })
      await client.admin.schemas.register('big-value', { text })
    }
    await expectBounded('schemas/big-value', 'Show more')
    await expectBounded('schemas/big-value/compare', 'too many lines to align')
    // Registering this many subjects takes too long, so the list repeats a row of the node's response.
    const { registry, subjects } = await api.call('GET /subjects')
    const rows = Array.from({ length: 5000 }, (_, at) => ({ ...subjects[0], subject: `s${at}` }))
    await page.route(/\/api\/v1\/subjects(\?|$)/, async (route) =>
      route.fulfill({ json: { registry, subjects: rows } }),
    )
    await expectBounded('schemas', '100 of 5,000')
    await page.unrouteAll()
    await page.goto('about:blank')
  },
)

test.runIf(hasBrowser)(
  'a user with limited ACLs sees only the subjects of its topics, and is told what it may not do',
  async () => {
    await logIn('reader')
    await expectSound('topics/avro/schemas', 'Version 3')
    await expectSound('schemas', '4 subjects')
    expect(await page.locator('td a').allInnerTexts()).toEqual([
      markup,
      'avro-key',
      'avro-value',
      'priced',
    ])
    await expectSound('schemas/avro-value', 'Version 3')
    await page.getByRole('button', { name: 'Register new version' }).press('Enter')
    await page
      .getByRole('dialog')
      .getByRole('alert')
      .getByText(/User:reader/)
      .waitFor()
    expect(pageErrors).toEqual([])
  },
)
