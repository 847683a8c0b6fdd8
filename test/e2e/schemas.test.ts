/** The schema registry on real nodes: the `sluice schema` commands, and the REST API on the HTTP port. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

test('schemas are added, checked and shown, and their records are produced and consumed as JSON', async () => {
  await using cluster = await startTemporaryCluster({ nodeCount: 1 })
  const run = async (line: string, input = ''): Promise<CommandResult> =>
    sluice([...line.split(' '), '--bootstrap', cluster.bootstrap], { input, cwd: cluster.dir })
  const order = (more: string): string =>
    `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}${more}]}`
  await writeFile(join(cluster.dir, 'order.avsc'), `\uFEFF${order('')}\r\n`)
  await writeFile(
    join(cluster.dir, 'new.json'),
    Buffer.from(`\uFEFF${order(',{"name":"item","type":"string"}')}`, 'utf16le'),
  )
  await writeFile(
    join(cluster.dir, 'key.proto'),
    'syntax = "proto3"; message Key { string user_name = 1; }',
  )

  expect(await run('schema list --json')).toMatchObject({ status: 0, stdout: '[]\n' })
  expect((await run('schema add orders-value order.avsc')).stdout).toBe(
    'The schema is version 1 of orders-value, with ID 1.\n',
  )
  expect(JSON.parse((await run('schema add orders-key key.proto --json')).stdout)).toMatchObject({
    id: 2,
    type: 'PROTOBUF',
  })
  expect(await run('schema check orders-value new.json')).toMatchObject({
    status: 1,
    stdout:
      'The new schema cannot read records of version 1: Order.item is missing from the writer schema and has no default in the reader schema.\n',
  })
  expect((await run('schema config orders-value --compatibility FORWARD')).stdout).toMatch(
    /compatibility +FORWARD +orders-value/,
  )
  expect((await run('schema check orders-value new.json')).status).toBe(0)
  expect((await run('schema show orders-value')).stdout).toBe(`${order('')}\n`)
  expect((await run('schema list')).stdout).toMatch(
    /orders-key +1 +2 +PROTOBUF\norders-value +1 +1 +AVRO/,
  )

  await run('topic create orders --partitions 1 --config sluice.schema.validation=true')
  const produced = await run(
    'produce orders --format json',
    '{"key":{"user_name":"ann"},"value":{"id":9007199254740993}}\n{"value":{"id":"x"}}\n',
  )
  expect(produced).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('value.id is "x", but must be long') as unknown,
  })
  const { stdout: line } = await run('consume orders --format json')
  expect(line).toContain(
    '"key":{"user_name":"ann"},"keySchemaId":2,"value":{"id":9007199254740993},"valueSchemaId":1,',
  )
  expect((await run('produce orders --format json', line)).status).toBe(0)
  const bytes = (await run('consume orders --format json --no-schemas')).stdout.match(
    /"key".*"headers"/g,
  )
  expect(bytes).toEqual([expect.stringContaining('base64'), bytes?.[0]])
  expect((await run('consume orders --format json --group g --max 1')).stdout).toBe(line)

  const http = `http://${cluster.status.nodes[0]?.http}`
  const response = await fetch(`${http}/subjects/shop%2Fa/versions`, {
    method: 'POST',
    body: JSON.stringify({ schema: order('') }),
  })
  expect([response.headers.get('content-type'), await response.json()]).toEqual([
    'application/vnd.schemaregistry.v1+json',
    { id: 1 },
  ])
  const missing = await fetch(`${http}/schemas/ids/9`)
  expect([missing.status, await missing.json()]).toEqual([
    404,
    { error_code: 40403, message: 'There is no schema with ID 9.' },
  ])

  // Restore a backup of `_schemas` that lacks the latest ID, as docs/migrate/from-schema-registry.md describes.
  const copy = (await run('consume _schemas --format json')).stdout
  expect((await run('schema add lost-value new.json')).stdout).toContain('with ID 3.')
  for (const step of [
    'schema takeover --undo',
    'topic delete _schemas --yes',
    'topic create _schemas --partitions 1 --config cleanup.policy=compact',
    'produce _schemas --format json',
  ])
    expect(await run(step, step.startsWith('produce') ? copy : '')).toMatchObject({ status: 0 })
  expect(await run('schema list')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/sluice schema takeover\n$/) as unknown,
  })
  expect((await run('schema takeover')).stdout).toContain('The schema registry is enabled.')
  expect((await run('consume orders --format json --max 1')).stdout).toBe(line)
  expect((await run('schema add other-value new.json')).stdout).toMatch(/with ID \d{7,}\./)

  await run('topic create prices --partitions 1')
  await writeFile(
    join(cluster.dir, 'price.avsc'),
    '/* licence */ {"type":"record","name":"Price","fields":[{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}}]}',
  )
  expect((await run('schema add prices-value price.avsc')).status).toBe(0)
  const price = '{"value":{"amount":"0.48"}}'
  expect((await run('produce prices --format json', price)).stderr).toContain('use --logical-types')
  expect((await run('produce prices --format json --logical-types', price)).status).toBe(0)
  // The byte of 0.48 is the character "0".
  const dump = (await run('consume prices --format json')).stdout
  expect(dump).toMatch(/"value":\{"amount":"0"\},"valueSchemaId":\d+,"valueRawDecimals":true/)
  expect((await run('produce prices --format json', dump)).status).toBe(0)
  const prices = (await run('consume prices --format json --logical-types')).stdout
  expect(prices.match(/"amount":0\.48\}/g)).toHaveLength(2)

  expect((await run('schema delete orders-value')).stdout).toContain('can still be read')
  expect((await run('schema delete orders-value --permanent')).status).toBe(2)
  expect((await run('schema delete orders-value --permanent --yes')).status).toBe(0)
})

test('takeover --undo says whether _schemas was reserved, which it is not beside a running mirror', async () => {
  await using source = await startTemporaryCluster({ nodeCount: 1 })
  await using cluster = await startTemporaryCluster({ nodeCount: 1 })
  const run = async (line: string, { bootstrap } = cluster): Promise<string> =>
    (await sluice([...line.split(' '), '--bootstrap', bootstrap])).stdout
  await run('topic create orders --partitions 1', source)
  await run(`mirror start --from ${source.bootstrap} --topics orders`)
  expect(await run('schema takeover --undo')).toContain('_schemas was not created')
  await run('mirror stop')
  expect(await run('schema takeover --undo')).toContain('_schemas is an ordinary topic')
})

test('over HTTP, every broker requires authentication and ACLs on the subject’s topic', async () => {
  await using cluster = await startTemporaryCluster({
    nodeCount: 2,
    set: [
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";',
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:admin',
    ],
  })
  const sasl = { username: 'admin', password: 'secret' }
  await using client = new Client({ bootstrap: cluster.bootstrap, sasl })
  await client.admin.users.set('ann', 'secret')
  await client.admin.acls.add([
    { principal: 'User:ann', resourceType: 'topic', name: 'orders', operation: 'write' },
  ])
  await waitForMetadata(client)

  for (const { http } of cluster.status.nodes) {
    const request = async (user: string, line: string): Promise<Response> => {
      const [method = '', path = ''] = line.split(' ')
      return fetch(`http://${http}${path}`, {
        method,
        headers: user === '' ? {} : { authorization: `Basic ${btoa(`${user}:secret`)}` },
        ...(/POST|PUT/.test(method) && { body: '{"schema":"\\"long\\"","compatibility":"NONE"}' }),
      })
    }
    await expect
      .poll(async () => (await request('ann', 'GET /subjects')).status, { timeout: 60_000 })
      .toBe(200)
    for (const [user, line, status] of [
      ['', 'GET /subjects', 401],
      ['admin', 'POST /subjects/bills-value/versions', 200],
      ['ann', 'POST /subjects/orders-value/versions', 200],
      ['ann', 'GET /schemas/ids/1', 200],
      ['ann', 'POST /subjects/bills-value/versions', 403],
      ['ann', 'GET /subjects/bills-value/versions/1', 403],
      ['ann', 'DELETE /subjects/orders-value', 403],
      ['ann', 'PUT /config/orders-value', 403],
      ['ann', 'PUT /config', 403],
    ] as const)
      expect([user, line, (await request(user, line)).status]).toEqual([user, line, status])
    expect(await (await request('ann', 'GET /subjects')).json()).toEqual(['orders-value'])
    expect(await (await request('ann', 'GET /schemas/ids/1/subjects')).json()).toEqual([
      'orders-value',
    ])
    expect(await (await request('ann', 'GET /schemas')).text()).not.toContain('bills')
    expect(await (await request('ann', 'GET /schemas/ids/1')).text()).not.toContain('bills')
  }
})
