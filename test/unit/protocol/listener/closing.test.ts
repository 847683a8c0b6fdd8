/** A listener closes on time, whatever its peers do. Otherwise a supervisor kills the node during a shutdown. */
import { once } from 'node:events'
import { connect as connectPlain, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { readPrincipalRules } from '../../../../src/protocol/core/certificate/principal-rules.ts'
import { Certificates } from '../../../../src/host/tls/certificates.ts'
import { type ServerTls } from '../../../../src/host/tls/tls-acceptor.ts'
import { TestCa } from '../../../processes/certificates.ts'
import { hostDeps, serve, topic, waitTimeoutMs } from '../grpc/fixture.ts'

const ca = new TestCa()
const keystore = [{ path: ca.issue('node', { subject: '/CN=node-1' }), password: '' }]
const topics = { idOf: () => topic, nameOf: () => 'orders' }

afterAll(() => {
  ca[Symbol.dispose]()
})

const emptySettings = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0])
const http2Start = Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), emptySettings])
/** ApiVersions v0, with correlation ID 1 and no client ID. */
const kafkaStart = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255])

function serverTls(): ServerTls {
  return {
    certificates: new Certificates(
      { keystore, truststore: { path: ca.file, password: '' } },
      hostDeps,
    ),
    clientAuth: 'none',
    mapPrincipal: present(readPrincipalRules('DEFAULT'), 'the default rule'),
  }
}

/** Like a frozen process or a lost host, this peer never closes its side after the first response. */
async function connectAndFreeze(port: number, protocol: string, hasTls: boolean): Promise<void> {
  const address = { host: '127.0.0.1', port, allowHalfOpen: true }
  const ALPNProtocols = protocol === 'gRPC' ? ['h2'] : undefined
  const socket: Socket = hasTls
    ? connectTls({ ...address, ALPNProtocols, rejectUnauthorized: false })
    : connectPlain(address)
  onTestFinished(() => {
    socket.destroy()
  })
  socket.write(protocol === 'gRPC' ? http2Start : kafkaStart)
  await once(socket, 'data')
  socket.on('error', () => undefined).pause()
}

describe.each(['gRPC', 'Kafka'])('a frozen %s client', (protocol) => {
  test.each([
    { hasTls: false, graceMs: 0 },
    { hasTls: false, graceMs: 50 },
    { hasTls: true, graceMs: 0 },
    { hasTls: true, graceMs: 50 },
  ])(
    'does not keep a listener open (TLS: $hasTls, grace period: $graceMs ms)',
    async ({ hasTls, graceMs }) => {
      const listener = await serve({}, { topics, ...(hasTls && { tls: serverTls() }) })
      await connectAndFreeze(listener.endpoint.port, protocol, hasTls)
      const closed = listener.close({ graceMs }).then(() => 'closed')
      // The listener drops a silent peer only after a minute.
      const late = pause(waitTimeoutMs, 'still open', { ref: false })
      expect(await Promise.race([closed, late])).toBe('closed')
    },
  )
})
