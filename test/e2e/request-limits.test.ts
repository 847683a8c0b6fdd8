/** A node with a 256 MB heap rejects oversized requests of each protocol, and `/livez` keeps responding. */
import { once } from 'node:events'
import { gzipSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { errorNumbers } from '../../src/core/wire/error-numbers.ts'
import { listGroupsApi } from '../../src/core/wire/schemas/groups.ts'
import { grpcCall, kafkaFrame, varint } from '../limits/large-requests.ts'
import { patientQuorum, startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { KafkaPeer } from '../unit/edge/kafka/kafka-peer.ts'

test('oversized requests get a clear error, and a huge record is truncated', async () => {
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=256')
  await using running = await startTemporaryCluster({ nodeCount: 1, set: [patientQuorum] }).finally(
    () => vi.unstubAllEnvs(),
  )
  const port = Number(running.bootstrap.split(':')[1])
  const http = `http://${running.status.nodes[0]?.http ?? ''}`
  const post = async (path: string, body: string): Promise<string> =>
    (await fetch(`${http}${path}`, { method: 'POST', body })).text()
  await post('/api/v1/topics', '{"name":"t","partitions":1}')

  const publish = Buffer.concat([Buffer.of(10, 1, 116), Buffer.alloc(60e6, Buffer.of(26, 0))])
  expect(await grpcCall(port, '/sluice.v1.Log/Publish', [publish])).toContain(
    'more than 250000 items',
  )
  expect(await grpcCall(port, '/sluice.v1.Log/Publish', [gzipSync(publish)], 'gzip')).toContain(
    'more than 250000 items',
  )

  await using peer = await KafkaPeer.connect(port)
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
  expect(await post(records, `{"records":[${'{},'.repeat(2e6)}{}]}`)).toContain('more than 250000')
  expect(await post('/subjects/t-value/versions', '['.repeat(2e6))).toContain('nested more than 64')

  const client = new Client({ bootstrap: running.bootstrap })
  await client.producer({ compression: 'gzip' }).send('t', { value: new Uint8Array(15e6) })
  await client.close()
  for (const order of ['oldest', 'newest']) {
    const page: unknown = await (await fetch(`${http}${records}?order=${order}`)).json()
    expect(page).toHaveProperty('records.0.truncated.valueBytes', 15e6)
  }
  expect((await fetch(`${http}/livez`)).status).toBe(200)
})
