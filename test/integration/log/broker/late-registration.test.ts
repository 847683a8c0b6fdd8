/** Tests a registration request that arrives after its process has been replaced. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type Hello } from '../../../../src/protocol/core/api/hello.ts'
import { type RegisterBrokerRequest } from '../../../../src/protocol/core/api/register-broker.ts'
import { type ServedRequest } from '../../../../src/testkit/sim/network/sim-connection.ts'
import { withBrokers } from './broker-fixture.ts'

type Registration = Omit<ServedRequest, 'request'> & { readonly request: RegisterBrokerRequest }

function isRegistration(served: ServedRequest): served is Registration {
  return served.api === 'register-broker'
}

test('a delayed registration of an earlier incarnation does not mark the current logs as unclean', async () => {
  await withBrokers(3, async (fixture) => {
    const { cluster } = fixture
    const quorum = await fixture.request(1, 'describe-quorum', {})
    const controllerId = present(quorum.ok ? quorum.value.leaderId : undefined, 'a controller')
    const id = controllerId === 3 ? 2 : 3
    const node = fixture.node(id)
    const topic = await fixture.topic('t', [id], { flush: 'interval' })
    await fixture.produce(id, topic)
    const restart = async (): Promise<void> => {
      cluster.start(node)
      await fixture.until(() => fixture.isRunning(node))
      await fixture.until(() => fixture.replica(id, 't')?.state.leader() !== undefined)
      await fixture.sleep(200)
    }
    cluster.stop(node, 'power-loss')
    await restart()
    const { request } = present(fixture.served.findLast(isRegistration), 'a registration')
    expect(request.directories[0]?.uncleanLogs).toHaveLength(1)
    cluster.stop(node, 'kill')
    await restart()
    const { clusterId, brokerId, incarnationId } = request
    const broker = { brokerId, incarnationId, directoryIds: [] }
    const common = { protocolMin: 1, protocolMax: 1, clientId: 'late', features: [] }
    const hello: Hello = { ...common, clusterId, broker }
    const to = { host: fixture.node(controllerId).host, port: 7093, hello, role: 'broker' } as const
    const channel = cluster.clientPorts().transport.connect(to)
    const outcome = await channel.request('register-broker', request, { timeoutMs: 1000 })
    await fixture.sleep(1500)
    expect(await fixture.produce(id, topic)).not.toHaveProperty('error')
    expect(outcome).toMatchObject({ code: 'STALE_BROKER_EPOCH' })
  })
})
