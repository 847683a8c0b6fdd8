/** An operation that has both a streaming and a unary method works between old and new clients and nodes. */
import { Client, credentials, Server, ServerCredentials, type sendUnaryData } from '@grpc/grpc-js'
import { expect, onTestFinished, test } from 'vitest'
import { outcomeMessage, readOutcome } from '../../../../../src/protocol/grpc/codec/frame.ts'
import { asBuffer, type WireMessage } from '../../../../../src/protocol/grpc/codec/wire-message.ts'
import { connectionStreamCountMax } from '../../../../../src/protocol/grpc/limits.ts'
import { encodeMessage } from '../../../../../src/protocol/grpc/codec/protobuf-writer.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import { connect, deferred, pair } from '../fixture.ts'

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

test('a node without the streaming method receives each request once, as a unary call', async () => {
  const server = new Server()
  onTestFinished(() => {
    server.forceShutdown()
  })
  let callCount = 0
  const handler = (_: unknown, callback: sendUnaryData<WireMessage>): void => {
    callCount += 1
    callback(null, outcomeMessage(mapping, ended))
  }
  server.register(unaryPath, handler, asBuffer, mapping.readRequest, 'unary')
  const bound = deferred<number>()
  server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) => {
    bound.resolve(port)
  })
  const channel = connect(await bound.promise)
  onTestFinished(async () => channel.close())
  const end = async (): Promise<unknown> => channel.request('end-transaction', request, soon)
  expect([...(await Promise.all([end(), end()])), await end()]).toEqual([ended, ended, ended])
  expect(callCount).toBe(3)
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
