/** Tests authorization in the transport that a node's built-in client uses to forward requests for a caller. */
import { expect, test } from 'vitest'
import { clusterId, nodeId, partitionIndex, topicId } from '../../../../src/base/id.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { localTransport } from '../../../../src/node/client/local-transport.ts'
import { type RequestHandler } from '../../../../src/ports/request-handler.ts'
import { Channel, type Transport } from '../../../../src/ports/transport.ts'

const scheduledId = topicId(`${'A'.repeat(21)}g`)

test('a request forwarded to another broker is authorized locally, with the ACLs of the original caller', async () => {
  const requested: string[] = []
  const idle = { peer: () => undefined, close: async () => Promise.resolve() }
  const channel = Channel.from(idle, async (api) => {
    requested.push(api)
    return Promise.resolve(reject('NOT_READY', 'reached'))
  })
  const others = { connect: () => channel } as unknown as Transport
  const listen = {
    endpoint: { listener: 'CLIENT', host: 'here', port: 1 },
    apis: [],
    clusterId: clusterId('A'.repeat(22)),
    nodeId: nodeId(1),
    handler: {} as RequestHandler,
    topics: { idOf: () => scheduledId, nameOf: () => '__scheduled' },
    guard: (handler: RequestHandler): RequestHandler => ({
      handle: async (api, request, context) =>
        context.principal === 'User:ann'
          ? handler.handle(api, request, context)
          : reject('TOPIC_AUTHORIZATION_FAILED', context.principal),
    }),
  }
  const clock = { nowMs: () => 0 } as never
  const other = localTransport(listen, { transport: others, clock }).connect({
    host: 'other',
    port: 1,
    role: 'client',
    hello: { protocolMin: 1, protocolMax: 1, clientId: '', features: [] },
  })
  const request = { acks: 'all', partitions: [] } as const
  const from = async (principal: string): Promise<unknown> =>
    other.request('produce', request, {
      timeoutMs: 1,
      caller: { principal, clientId: '', peer: '' },
    })
  expect(await from('User:bob')).toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
  expect(requested).toEqual([])
  expect(await from('User:ann')).toMatchObject({ code: 'NOT_READY' })
  // The leader would authorize the target topics of scheduled records with this node's ACLs, not the caller's.
  const entry = { topicId: scheduledId, partition: partitionIndex(0), records: new Uint8Array(0) }
  const caller = { principal: 'User:ann', clientId: '', peer: '' }
  const scheduled = other.request(
    'produce',
    { ...request, partitions: [entry] },
    { timeoutMs: 1, caller },
  )
  expect(await scheduled).toMatchObject({ code: 'INVALID_TOPIC_EXCEPTION' })
  expect(requested).toEqual(['produce'])
})
