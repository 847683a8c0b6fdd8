/** The item limit of Kafka requests, for every list of every served API. */
import { once } from 'node:events'
import { expect, test, vi } from 'vitest'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { apiNames } from '../../../../src/protocol/core/api/apis.ts'
import {
  itemCountMaxOf,
  requestItemCountMax,
} from '../../../../src/protocol/core/api/request-limits.ts'
import { errorNumbers } from '../../../../src/protocol/kafka/core/error-numbers.ts'
import { apiVersionsApi, metadataApi } from '../../../../src/protocol/kafka/core/schemas/cluster.ts'
import { listGroupsApi } from '../../../../src/protocol/kafka/core/schemas/groups.ts'
import { produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { decodeRequest } from '../../../../src/protocol/kafka/request-codec.ts'
import { ServedApis } from '../../../../src/protocol/kafka/served-apis.ts'
import { kafkaFrame, kafkaLists, kafkaRequest } from '../../../limits/large-requests.ts'
import { deferred, waitTimeoutMs, serve } from '../grpc/fixture.ts'
import { TestKafkaClient } from './test-kafka-client.ts'

const topics = { idOf: () => undefined, nameOf: () => undefined }
const served = new ServedApis(apiNames, topics)
/**
 * Long enough for any list length to be plausible. Its zeros are not valid elements, so the count alone must cause the
 * rejection.
 */
const padded = new Uint8Array(32 * 1024 * 1024)

const lists = kafkaLists().map((list) => ({
  ...list,
  name: `${list.api.name} ${list.version} ${list.path.join('.')}`,
}))

test.each(lists)('$name is rejected by its count', (list) => {
  const countMax = itemCountMaxOf(list.api.name, requestItemCountMax)
  const claimed = { length: countMax + 1, [Symbol.iterator]: () => [].values() }
  const frame = kafkaFrame(
    list,
    kafkaRequest(list, () => claimed),
  )
  padded.set(frame)
  const decoded = decodeRequest(padded, served, requestItemCountMax, Infinity)
  padded.fill(0, 0, frame.length)
  expect(decoded).toMatchObject({ type: 'invalid' })
  expect(decoded).toHaveProperty('reason', expect.stringContaining(`more than ${countMax} items`))
})

test('tagged fields and long strings count as items', () => {
  const call = { api: apiVersionsApi, version: 3 }
  const frame = kafkaFrame(call, { clientSoftwareName: 'a'.repeat(6400) })
  const threeUnknownTags = [3, 7, 0, 8, 0, 9, 0]
  const tagged = Uint8Array.of(...frame.subarray(0, -1), ...threeUnknownTags)
  expect(decodeRequest(tagged, served, requestItemCountMax, Infinity)).toMatchObject({
    itemCount: 103,
  })
})

test('a long name counts once more for each partition that an error message would repeat it for', () => {
  const partitionData = Array.from({ length: 10_000 }, () => ({}))
  const decode = (name: string) =>
    decodeRequest(
      kafkaFrame({ api: produceApi, version: 9 }, { topicData: [{ name, partitionData }] }),
      served,
      requestItemCountMax,
      Infinity,
    )
  expect(decode('t'.repeat(249))).toMatchObject({ type: 'request' })
  expect(decode('t'.repeat(30_000))).toMatchObject({ type: 'invalid' })
})

test('a fetch of 100,000 partitions, each of another topic, is within the limit', () => {
  const list = lists.find(({ name }) => name === 'Fetch 4 topics')
  if (list === undefined) throw new Error('no such list')
  const each = Array.from({ length: 100_000 }, (_, index) => ({
    topic: `orders-${index}`,
    partitions: [{}],
  }))
  expect(
    decodeRequest(kafkaFrame(list, { topics: each }), served, requestItemCountMax, Infinity),
  ).toMatchObject({
    itemCount: 200_000,
  })
})

function states(length: number) {
  return { statesFilter: Array.from({ length }, () => ''), typesFilter: [] }
}

test('too many items get INVALID_REQUEST where the response has an error code; otherwise the connection is closed and logged', async () => {
  const logged: unknown[] = []
  const listener = await serve(
    {},
    { topics, telemetry: { log: (_, __, fields) => logged.push(fields?.['why']) } },
  )
  await using peer = await TestKafkaClient.connect(listener.endpoint.port)
  peer.send(listGroupsApi, 4, 1, states(requestItemCountMax + 1))
  expect(await peer.read(listGroupsApi, 4)).toMatchObject({
    errorCode: errorNumbers.INVALID_REQUEST,
  })
  expect(logged).toEqual([expect.stringMatching(/^ListGroups: .* more than 250000 items/)])
  const topic = { name: '', topicId: 'A'.repeat(22) }
  peer.send(metadataApi, 1, 2, {
    topics: Array.from({ length: requestItemCountMax + 1 }, () => topic),
  } as never)
  await once(peer.socket, 'close')
  await listener.close({ graceMs: 0 })
})

test('a large request waits for the item budget with those behind it, and other connections are served', async () => {
  const done = deferred<undefined>()
  let startedCount = 0
  const listener = await serve(
    {
      'list-groups': async ({ states: filter }) => {
        if (filter === undefined) return reject('NOT_READY', 'small')
        startedCount += 1
        await done.promise
        return { ok: true, value: { groups: [] } }
      },
    },
    { topics },
  )
  const { port } = listener.endpoint
  await using first = await TestKafkaClient.connect(port)
  await using second = await TestKafkaClient.connect(port)
  await using third = await TestKafkaClient.connect(port)
  first.send(listGroupsApi, 4, 1, states(requestItemCountMax))
  await vi.waitFor(() => {
    expect(startedCount).toBe(1)
  }, waitTimeoutMs)
  second.send(listGroupsApi, 4, 2, states(2000))
  second.send(listGroupsApi, 4, 3, states(0))
  for (const number of [4, 5]) {
    third.send(listGroupsApi, 4, number, states(0))
    expect((await third.next()).correlationId).toBe(number)
  }
  expect(startedCount).toBe(1)
  done.resolve(undefined)
  expect([(await second.next()).correlationId, (await second.next()).correlationId]).toEqual([2, 3])
  second.send(listGroupsApi, 4, 6, states(0))
  expect((await second.next()).correlationId).toBe(6)
  await listener.close({ graceMs: 0 })
})
