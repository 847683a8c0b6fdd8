/** An operation that has both a streaming and a unary method is served on either. */
import { Client, credentials } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import { readOutcome } from '../../../../../src/protocol/grpc/codec/frame.ts'
import { asBuffer } from '../../../../../src/protocol/grpc/codec/wire-message.ts'
import { connectionStreamCountMax } from '../../../../../src/protocol/grpc/limits.ts'
import { encodeMessage } from '../../../../../src/protocol/grpc/codec/protobuf-writer.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import { deferred, pair } from '../fixture.ts'

const mapping = mappings['end-transaction']
const unaryPath = '/sluice.v1.Transactions/EndTransaction'
const producer = { producerId: 7, producerEpoch: 3 }
const request = { ...producer, transactionalId: 'transfers', isCommit: true, raisesEpoch: true }
const ended = { ok: true, value: { ...producer, producerEpoch: 4 } } as const
const soon = { timeoutMs: 20_000 }

test("EndTransaction requests share one stream, so more can be in flight than the connection's stream limit", async () => {
  const count = connectionStreamCountMax + 1
  const allArrived = deferred<undefined>()
  let arrivedCount = 0
  await using both = await pair({
    'end-transaction': async () => {
      if (++arrivedCount === count) allArrived.resolve(undefined)
      await allArrived.promise
      return ended
    },
  })
  const ends = Array.from({ length: count }, async () =>
    both.channel.request('end-transaction', request, soon),
  )
  expect(await Promise.all(ends)).toEqual(ends.map(() => ended))
})

test('a client that only knows the unary method is still served', async () => {
  await using both = await pair({ 'end-transaction': async () => Promise.resolve(ended) })
  const client = new Client(
    `127.0.0.1:${both.listener.endpoint.port}`,
    credentials.createInsecure(),
  )
  const result = deferred<unknown>()
  const read = (bytes: Buffer): unknown => readOutcome(mapping, bytes)
  const message = encodeMessage(mapping.writeRequest, request)
  client.makeUnaryRequest(unaryPath, asBuffer, read, message, (error, outcome) => {
    result.resolve(error ?? outcome)
  })
  expect(await result.promise).toEqual(ended)
  client.close()
})
