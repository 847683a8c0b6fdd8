/** Runs `sluice doctor` against the different kinds of server that it may find behind a port. */
import { createServer as createWebServer } from 'node:http'
import { createServer, type Server } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { afterEach, expect, test } from 'vitest'
import { probePort } from '../../src/app/doctor/probe-port.ts'
import { int16At, int32At } from '../../src/base/big-endian.ts'
import { codecOf } from '../../src/protocol/kafka/core/codecs.ts'
import { apiVersionsApi, metadataApi } from '../../src/protocol/kafka/core/schemas/cluster.ts'
import { WireWriter } from '../../src/protocol/kafka/core/writer.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'
import { freePort } from '../processes/free-port.ts'

const servers: Server[] = []

afterEach(() => {
  for (const server of servers.splice(0)) server.close()
})

async function portOf(server: Server): Promise<number> {
  servers.push(server)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  return typeof address === 'object' && address !== null ? address.port : 0
}

/** Creates a server whose Metadata response advertises a single broker at the given address. */
function clusterAt(host: string, port: number): Server {
  return createServer((socket) => {
    socket.on('error', () => undefined)
    socket.on('data', (request) => {
      const response = new WireWriter()
      response.int32(int32At(request, 8))
      codecOf(metadataApi, metadataApi.response, 2).write(response, {
        brokers: [{ nodeId: 7, host, port }],
        clusterId: 'elsewhere',
        topics: [],
        errorCode: 0,
      })
      const length = new WireWriter()
      length.int32(response.length)
      socket.write(Buffer.concat([...length.finish(), ...response.finish()]))
    })
  })
}

/** Creates a server that lists these API keys in ApiVersions, and closes the connection on any other request. */
function kafkaWith(...keys: readonly number[]): Server {
  return createServer((socket) => {
    socket.on('error', () => undefined)
    socket.on('data', (request) => {
      if (int16At(request, 4) !== apiVersionsApi.key) {
        socket.destroy()
        return
      }
      const response = new WireWriter()
      response.int32(int32At(request, 8))
      const apiKeys = keys.map((apiKey) => ({ apiKey, minVersion: 0, maxVersion: 4 }))
      codecOf(apiVersionsApi, apiVersionsApi.response, 0).write(response, { errorCode: 0, apiKeys })
      const length = new WireWriter()
      length.int32(response.length)
      socket.write(Buffer.concat([...length.finish(), ...response.finish()]))
    })
  })
}

test.each<[string, () => Server, string]>([
  ['a Kafka broker that requires SASL', () => kafkaWith(3, 18), 'sasl'],
  ['a Kafka controller', () => kafkaWith(18, 52), 'controller'],
  ['a web server', () => createWebServer(), 'http'],
  ['a port with TLS', () => createTlsServer(), 'tls'],
  [
    'another protocol',
    () => createServer((socket) => socket.end('SSH-2.0-OpenSSH_9.2\r\n')),
    'foreign',
  ],
  ['a server that never responds', () => createServer(), 'silent'],
])('%s is recognised', async (_, serve, type) => {
  const port = await portOf(serve())
  const timeoutMs = type === 'silent' ? 500 : 60_000 // only silence is detected by timeout
  expect(await probePort({ host: '127.0.0.1', port }, timeoutMs)).toMatchObject({ type })
})

test('an advertised address with no listener is explained, with exit status 1', async () => {
  const gonePort = await freePort()
  const port = await portOf(clusterAt('127.0.0.1', gonePort))
  const { status, stdout } = await sluice(['doctor', 'connect', `127.0.0.1:${port}`])
  expect(status).toBe(1)
  expect(stdout).toMatch(
    /^ok .*: cluster elsewhere\.\nBAD .*no process is listening\): .*advertised\.listeners of broker 7/,
  )
})

test('a node starts with a super.users entry that matches no principal, and doctor and config show report it', async () => {
  const users = 'User:ANONYMOUS;User:ops*'
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': users,
  }
  await using cluster = await TestCluster.start({ brokers: 1, ports: 'auto', settings })
  const warning = 'No principal can match User:ops* in super.users.'
  expect((await sluice(['doctor', '--bootstrap', cluster.bootstrap])).stdout).toContain(warning)
  const shown = await sluice(['config', 'show', '--set', `super.users=${users}`])
  expect([shown.status, shown.stderr]).toEqual([0, expect.stringContaining(warning)])
})
