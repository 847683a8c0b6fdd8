/** The schema registry on a real node: the command, and the REST protocol on its HTTP port. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Ended, sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

test('schemas are added, checked and shown, and their records go in and out as JSON', async () => {
  await using cluster = await startTemporaryCluster({ nodeCount: 1 })
  const run = async (line: string, input = ''): Promise<Ended> =>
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

  expect(await run('schema list')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/sluice schema takeover\n$/) as unknown,
  })
  expect((await run('schema takeover')).stdout).toContain('The schema registry is on.')
  expect((await run('schema add orders-value order.avsc')).stdout).toBe(
    'It is version 1 of orders-value, with the id 1.\n',
  )
  expect(JSON.parse((await run('schema add orders-key key.proto --json')).stdout)).toMatchObject({
    id: 2,
    type: 'PROTOBUF',
  })
  expect(await run('schema check orders-value new.json')).toMatchObject({
    status: 1,
    stdout:
      'The new schema cannot read records of version 1: Order.item is read but not written, and has no default.\n',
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
    stderr: expect.stringContaining('value.id is "x", and has to be long') as unknown,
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
  const answer = await fetch(`${http}/subjects/shop%2Fa/versions`, {
    method: 'POST',
    body: JSON.stringify({ schema: order('') }),
  })
  expect([answer.headers.get('content-type'), await answer.json()]).toEqual([
    'application/vnd.schemaregistry.v1+json',
    { id: 1 },
  ])
  const missing = await fetch(`${http}/schemas/ids/9`)
  expect([missing.status, await missing.json()]).toEqual([
    404,
    { error_code: 40403, message: 'There is no schema with the id 9.' },
  ])

  expect((await run('schema delete orders-value')).stdout).toContain('can still be read')
  expect((await run('schema delete orders-value --permanent')).status).toBe(2)
  expect((await run('schema delete orders-value --permanent --yes')).status).toBe(0)
})
