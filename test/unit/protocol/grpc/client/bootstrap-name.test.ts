/** A bootstrap name can resolve to several brokers. A client must not stay with one that cannot serve it. */
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer } from 'node:http2'
import { expect, test, vi } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { offset } from '../../../../../src/base/id.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { readPrincipalRules } from '../../../../../src/protocol/core/certificate/principal-rules.ts'
import { Certificates } from '../../../../../src/host/tls/certificates.ts'
import { type ClientTls } from '../../../../../src/host/tls/client-handshake.ts'
import { type ServerTls } from '../../../../../src/host/tls/tls-acceptor.ts'
import { type Listener } from '../../../../../src/ports/transport.ts'
import { TestCa } from '../../../../processes/certificates.ts'
import { cluster, connect, type Handlers, hostDeps, serve } from '../fixture.ts'

/** Only Linux routes all of 127.0.0.0/8 to the loopback interface. */
const onLinux = test.runIf(process.platform === 'linux')

const name = 'bootstrap.test'
const described = { clusterId: cluster, metadataOffset: offset(0), brokers: [], topics: [] }
const ready: Handlers = { metadata: async () => Promise.resolve({ ok: true, value: described }) }
const starting: Handlers = {
  metadata: async () => Promise.resolve(reject('NOT_READY', 'starting')),
}

/** Returns whether a client reaches the ready broker, although the name always lists the other address first. */
async function reachesReadyBroker(
  openOther: (address: { host: string; port: number }) => Promise<Pick<Listener, 'close'>>,
  tls?: { readonly server: ServerTls; readonly client: ClientTls },
): Promise<boolean> {
  const listener = await serve(ready, { host: '127.0.0.3', ...(tls && { tls: tls.server }) })
  const { port } = listener.endpoint
  const other = await openOther({ host: '127.0.0.2', port })
  const addresses = ['127.0.0.2', '127.0.0.3'].map((address) => ({ address, family: 4 }))
  vi.spyOn(dns.promises, 'lookup').mockResolvedValue(addresses as never)
  const channel = connect(port, { host: name, role: 'client', ...(tls && { tls: tls.client }) })
  try {
    for (let attempt = 0; attempt < 10; attempt++) {
      const requested = channel.request('metadata', { topics: 'none' }, { timeoutMs: 500 })
      if ((await requested.catch(() => undefined))?.ok === true) return true
    }
    return false
  } finally {
    await channel.close()
    await Promise.all([listener, other].map(async (one) => one.close({ graceMs: 0 })))
  }
}

onLinux('a client leaves the address of a broker that is not ready', async () => {
  expect(await reachesReadyBroker(async (address) => serve(starting, address))).toBe(true)
})

onLinux('at the next address, the certificate is still checked against the name', async () => {
  using ca = new TestCa()
  const truststore = { path: ca.file, password: '' }
  const path = ca.issue('node', { subject: '/CN=node', hosts: `DNS:${name}` })
  const own = new Certificates({ keystore: [{ path, password: '' }], truststore }, hostDeps)
  const mapPrincipal = present(readPrincipalRules('DEFAULT'), 'the default rules')
  const server: ServerTls = { certificates: own, clientAuth: 'none', mapPrincipal }
  const certificates = new Certificates({ keystore: [], truststore }, hostDeps)
  const tls = { server, client: { certificates, verifiesHostname: true } }
  expect(
    await reachesReadyBroker(async (address) => serve(starting, { ...address, tls: server }), tls),
  ).toBe(true)
})

onLinux('a client leaves the address of a broker that connects but does not respond', async () => {
  const isReached = await reachesReadyBroker(async (address) => {
    const server = createServer().listen(address)
    await once(server, 'listening')
    return { close: async () => server[Symbol.asyncDispose]() }
  })
  expect(isReached).toBe(true)
})
