/**
 * `sluice table` and the Iceberg REST catalog, on one secured node with the default warehouse. The tests run in order.
 * `test/interop/iceberg` has the real query engines.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, type TableDescription } from '../../src/app/sdk/index.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'

const polling = { timeout: 60_000, interval: 100 }
const password = 'p&ss:w+rd'
const tablesPath = 'namespaces/topics/tables'
const as = (user: string): RequestInit => ({
  headers: { authorization: `Basic ${btoa(`${user}:${password}`)}` },
})

let running: TemporaryCluster
let client: Client

beforeAll(async () => {
  const set = [
    longFetchTimeout,
    'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:admin',
  ]
  running = await startTemporaryCluster({ nodeCount: 1, set })
  const sasl = { username: 'admin', password }
  client = new Client({ bootstrap: running.bootstrap, sasl, requestTimeoutMs: 60_000 })
  const { admin } = client
  for (const name of ['orders', 'hidden']) {
    await admin.createTopic(name, { partitions: 1, config: { 'sluice.iceberg.mode': 'string' } })
    await client.producer().send(name, { value: 'tea' })
    await admin.tables.flush(name)
  }
  for (const [user, operation] of [
    ['ann', 'read'],
    ['viewer', 'describe'],
  ] as const) {
    await admin.users.set(user, password)
    await admin.acls.add([
      { principal: `User:${user}`, operation, resourceType: 'topic', name: 'orders' },
    ])
  }
  await waitForMetadata(client)
})

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
  expect(existsSync(running.dir)).toBe(false)
})

async function catalog(
  path: string,
  init: RequestInit,
): Promise<{ status: number; json: unknown }> {
  const response = await fetch(`http://${running.status.nodes[0]?.http}/iceberg/v1/${path}`, init)
  const text = await response.text()
  return { status: response.status, json: text === '' ? null : JSON.parse(text) }
}

async function cli(line: string, user = 'admin'): Promise<CommandResult> {
  const env = { SLUICE_USER: user, SLUICE_PASSWORD: password }
  return sluice([...line.split(' '), '--bootstrap', running.bootstrap, '--timeout', '60s'], { env })
}

test('the catalog lists the tables that the caller may describe, and loads those that it may read', async () => {
  for (const user of ['ann', 'viewer'])
    expect((await catalog(tablesPath, as(user))).json).toEqual({
      identifiers: [{ namespace: ['topics'], name: 'orders' }],
    })
  const { contents } = await client.admin.tables.describe('orders')
  expect(contents?.location).toContain(join(running.dir, 'warehouse'))
  expect((await catalog(`${tablesPath}/orders`, as('ann'))).json).toMatchObject({
    metadata: { 'format-version': 2, location: contents?.location },
  })
})

test.each([
  [`HEAD ${tablesPath}/orders`, 'ann', 204, undefined],
  ['HEAD namespaces/topics', 'ann', 204, undefined],
  [`HEAD ${tablesPath}/absent`, 'admin', 404, undefined],
  [`HEAD ${tablesPath}/orders`, 'viewer', 403, undefined],
  [`GET ${tablesPath}/orders`, 'viewer', 403, 'ForbiddenException'],
  [`GET ${tablesPath}/absent`, 'ann', 403, 'ForbiddenException'],
  [`GET ${tablesPath}/orders`, 'mistyped', 401, 'NotAuthorizedException'],
  [`GET ${tablesPath}/absent`, 'admin', 404, 'NoSuchTableException'],
  [`GET ${tablesPath}/orders@..%2F..`, 'ann', 404, 'NoSuchTableException'],
  ['GET namespaces/topics%1Forders/tables/files', 'ann', 404, 'NoSuchTableException'],
  ['GET namespaces/other/tables', 'ann', 404, 'NoSuchNamespaceException'],
  ['GET namespaces?parent=other', 'ann', 404, 'NoSuchNamespaceException'],
  [`POST ${tablesPath}/orders`, 'admin', 405, 'UnsupportedOperationException'],
  [`DELETE ${tablesPath}/orders`, 'admin', 405, 'UnsupportedOperationException'],
])('%s as %s returns %d', async (route, user, status, type) => {
  const [method = '', path = ''] = route.split(' ')
  expect(await catalog(path, { method, ...as(user) })).toMatchObject({
    status,
    json: type === undefined ? null : { error: { type, code: status } },
  })
})

test('a token stands for the credentials that obtained it, and ends with them', async () => {
  const request = async (form: Record<string, string>, init: RequestInit = {}) =>
    catalog('oauth/tokens', { method: 'POST', body: new URLSearchParams(form), ...init })
  const form = { grant_type: 'client_credentials', client_id: 'ann', client_secret: password }
  const { access_token: token } = (await request(form)).json as { access_token: string }
  const bearer = { headers: { authorization: `Bearer ${token}` } }
  expect((await catalog(`${tablesPath}/orders`, bearer)).status).toBe(200)
  expect((await catalog(`${tablesPath}/hidden`, bearer)).status).toBe(403)
  const exchange = { grant_type: 'urn:ietf:params:oauth:grant-type:token-exchange' }
  expect((await request(exchange, bearer)).json).toMatchObject({ access_token: token })
  expect((await request({ grant_type: form.grant_type }, as('ann'))).status).toBe(200)
  expect((await request({ ...form, grant_type: 'password' })).json).toMatchObject({
    error: 'unsupported_grant_type',
  })
  expect(await request({ ...form, client_secret: 'wrong' }, bearer)).toMatchObject({
    status: 401,
    json: { error: 'invalid_client' },
  })
  expect((await request(form, { headers: { 'x-forwarded-for': '192.0.2.1' } })).status).toBe(403)
  expect((await request({ ...form, scope: 'x'.repeat(20_000) })).status).toBe(413)
  await client.admin.users.set('ann', 'another password')
  await expect.poll(async () => (await catalog('config', bearer)).status, polling).toBe(401)
})

test('describe prints the lines for each engine with the address of the catalog, and no password', async () => {
  const { stdout } = await cli('table describe orders')
  expect(stdout).toMatch(/State +running[^]*Rows +1\nInvalid rows +0[^]*Location +file:/)
  expect(stdout.split(`http://${running.status.nodes[0]?.http}/iceberg`)).toHaveLength(6)
  expect(stdout).not.toContain(password)
  expect(await cli('table describe orders --for duckdb', 'viewer')).toMatchObject({
    stdout: expect.stringMatching(/^ATTACH .*CLIENT_ID 'viewer'.*\nSELECT .*\n$/) as unknown,
    stderr: expect.stringContaining('use --catalog') as unknown,
  })
  expect((await cli('table describe orders --for trino')).status).toBe(2)
})

test('an invalid record that pauses a table is reported by flush, list and doctor until a resume', async () => {
  await cli('config set topic orders sluice.iceberg.invalid.records=pause')
  await waitForMetadata(client)
  await client.producer().send('orders', { value: Uint8Array.of(0xff) })
  expect(await cli('table flush orders')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('sluice table resume orders') as unknown,
  })
  expect((await cli('table list')).stdout).toMatch(/orders +paused +string +1 +0 .* 1 /)
  expect((await cli('doctor')).stdout).toMatch(
    /table of orders is paused: .*sluice table resume orders$/m,
  )
  expect((await cli('table resume orders --json')).stdout).toBe(
    '{"name":"orders","wasPaused":true}\n',
  )
  expect((await cli('table flush orders')).stdout).toBe(
    'Table orders is up to date: 2 rows, 1 invalid.\n',
  )
  expect((await cli('doctor')).stdout).toMatch(/orders .*lag 0.*1 invalid.*file:/)
})

test('the catalog opens a table by a name that was split at its dots, and by sluice.iceberg.name', async () => {
  await cli(
    'topic create Shop.public.users --config sluice.iceberg.mode=bytes --config sluice.iceberg.name=users',
  )
  await cli('table flush Shop.public.users')
  for (const path of [
    'topics.Shop.public/tables/users',
    'topics%1FShop%1Fpublic/tables/users',
    'topics/tables/users',
  ]) {
    expect((await catalog(`namespaces/${path}`, as('admin'))).json).toMatchObject({
      metadata: { properties: { 'sluice.topic': 'Shop.public.users' } },
    })
    expect((await catalog(`namespaces/${path}`, as('viewer'))).status).toBeGreaterThanOrEqual(403)
  }
  expect(JSON.stringify((await catalog(tablesPath, as('admin'))).json)).toContain('"users"')
})

test('erase finds a key in each version of its schema, and delete-records points to it', async () => {
  const name = 'Shop.public.users'
  for (const text of ['"int"', '"long"']) {
    const { id } = await client.admin.schemas.register(`${name}-key`, { text })
    for (const zigzag of [14, 16])
      await client.producer().send(name, { key: Uint8Array.of(0, 0, 0, 0, id, zigzag), value: 'v' })
  }
  expect((await cli(`table erase ${name} --key 7`)).status).toBe(2)
  expect((await cli(`table erase ${name} --key 7 --yes`)).stdout).toContain('Erased 2 rows')
  expect((await cli(`table erase ${name} --key-hex 000000000110 --yes`)).stdout).toContain(
    'Erased 1 row',
  )
  expect((await cli(`topic delete-records ${name} --before end --yes`)).stderr).toContain(
    'sluice table erase',
  )
  await cli(`config set topic ${name} sluice.iceberg.mode=disabled`)
  expect((await cli(`table delete ${name} --yes`)).status).toBe(0)
})

test('rebuild and delete need a confirmation, and a table outlives its topic', async () => {
  expect(await cli('table rebuild hidden')).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/its 1 row.*--yes/) as unknown,
  })
  await client.admin.deleteRecords('hidden', [{ partition: 0, before: 1 }])
  expect((await client.admin.tables.describe('hidden')).contents?.rowCount).toBe(1)
  expect((await cli('table rebuild hidden --yes')).status).toBe(0)
  expect((await cli('table flush hidden')).stdout).toContain('0 rows')

  for (const line of ['table delete orders', 'table delete orders --yes'])
    expect((await cli(line)).stderr).toContain('sluice.iceberg.mode=disabled')
  const { topicId } = await client.admin.tables.describe('orders')
  const name = `orders@${topicId}`
  expect((await cli('topic delete orders --yes')).stderr).toContain(`sluice table delete ${name}`)
  const list = async () => JSON.parse((await cli('table list --json')).stdout) as TableDescription[]
  await expect
    .poll(list, polling)
    .toMatchObject([
      { name: 'hidden' },
      { name, state: 'topic-deleted', contents: { rowCount: 2 } },
    ])
  expect((await cli(`table delete ${name}`)).status).toBe(2)
  expect((await cli(`table delete ${name} --yes`)).status).toBe(0)
  expect(await list()).toMatchObject([{ name: 'hidden' }])
})
