/**
 * A node with a 256 MB heap serves the largest requests that it admits, and rejects oversized requests in each
 * protocol. `/livez` keeps responding.
 */
import { once } from 'node:events'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { errorNumbers } from '../../src/protocol/kafka/core/error-numbers.ts'
import { listGroupsApi } from '../../src/protocol/kafka/core/schemas/groups.ts'
import { grpcCall, kafkaFrame, varint } from '../limits/large-requests.ts'
import { itemCountMax, sendHttp, type SmallNode, startSmallNode } from '../limits/small-node.ts'
import { grpcCase } from '../limits/sweep.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

const tooMany = `more than ${itemCountMax}`

let node: SmallNode

beforeAll(async () => {
  node = await startSmallNode()
})

afterAll(async () => {
  await node[Symbol.asyncDispose]()
})

test(
  'requests just under the item limit are served, also from two connections at once',
  { tags: 'release' },
  async () => {
    const { countMax, build } = grpcCase('list-offsets', ['partitions'])
    const send = build(countMax)
    const outcomes = await Promise.all([send(node), send(node)])
    expect(outcomes).toContain('ok')
    for (const outcome of outcomes) expect(outcome).toMatch(/^(ok|THROTTLED)/)
    expect(await sendHttp(node, 'GET /livez')).toMatch(/^200/)
  },
)

test(
  'a large request that is forwarded to the controller is not throttled by its own items',
  { tags: 'release' },
  async () => {
    const send = grpcCase('list-reassignments', ['partitions']).build(20_000)
    await expect.poll(async () => send(node), { timeout: 30_000 }).toBe('ok')
  },
)

test('oversized requests get a clear error, and a huge record is truncated', async () => {
  const { port, http } = node
  const post = async (path: string, body: string) => sendHttp(node, `POST ${path}`, body)

  const publish = Buffer.concat([Buffer.of(10, 1, 116), Buffer.alloc(60e6, Buffer.of(26, 0))])
  expect(await grpcCall(port, '/sluice.v1.Log/Publish', [publish])).toContain(tooMany)
  expect(await grpcCall(port, '/sluice.v1.Log/Publish', [gzipSync(publish)], 'gzip')).toContain(
    tooMany,
  )

  await using peer = await TestKafkaClient.connect(port)
  const head = kafkaFrame({ api: listGroupsApi, version: 4 }, {}).subarray(0, -2)
  const frame = Buffer.concat([
    Buffer.alloc(4),
    head,
    varint(60e6 + 1),
    Buffer.alloc(60e6, 1),
    Buffer.of(0),
  ])
  frame.writeInt32BE(frame.length - 4)
  if (!peer.socket.write(frame)) await once(peer.socket, 'drain')
  expect(await peer.read(listGroupsApi, 4)).toMatchObject({
    errorCode: errorNumbers.INVALID_REQUEST,
  })

  const records = '/api/v1/topics/t/records'
  expect(await post(records, `{"records":${'['.repeat(6e6)}`)).toContain('nested more than 64')
  expect(await post(records, `{"records":[${'{},'.repeat(2e6)}{}]}`)).toContain(tooMany)
  expect(await post('/subjects/t-value/versions', '['.repeat(2e6))).toContain('nested more than 64')

  const client = new Client({ bootstrap: node.bootstrap })
  await client.producer({ compression: 'gzip' }).send('t', { value: new Uint8Array(15e6) })
  await client.close()
  for (const order of ['oldest', 'newest']) {
    const page: unknown = await (await fetch(`${http}${records}?order=${order}`)).json()
    expect(page).toHaveProperty('records.0.truncated.valueBytes', 15e6)
  }
  expect((await fetch(`${http}/livez`)).status).toBe(200)
})
