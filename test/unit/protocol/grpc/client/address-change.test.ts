/** A connection must not hang on the former address of a host, whatever the timeout of its request. */
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { expect, test, vi } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type Clock } from '../../../../../src/ports/clock.ts'
import { type Channel, connectTimeoutMs } from '../../../../../src/ports/transport.ts'
import { connect, type Handlers, hostDeps, serve, waitTimeoutMs } from '../fixture.ts'

/** Only Linux routes all of 127.0.0.0/8 to the loopback interface. */
const onLinux = test.runIf(process.platform === 'linux')

function named(name: string): Handlers {
  return { 'describe-features': async () => Promise.resolve(reject('NOT_READY', name)) }
}

async function request(channel: Channel): Promise<unknown> {
  return channel
    .request('describe-features', {}, { timeoutMs: 600_000 })
    .catch((cause: unknown) => cause)
}

/** Accepts connections and never responds, like an address that has vanished. */
async function silentServer(host: string, port = 0) {
  const sockets: Socket[] = []
  const server = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(port, host), 'listening')
  return {
    port: (server.address() as { port: number }).port,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy()
      await server[Symbol.asyncDispose]()
    },
  }
}

function resolveTo(address: string) {
  return vi.spyOn(dns.promises, 'lookup').mockResolvedValue([{ address, family: 4 }] as never)
}

test('a connection that does not open times out, and its requests have had no effect', async () => {
  await using silent = await silentServer('127.0.0.1')
  const { clock: host } = hostDeps
  const after: Clock['after'] = (ms, run) => host.after(ms === connectTimeoutMs ? 20 : ms, run)
  const clock = { ...host, after, background: { ...host, after } }
  const channel = connect(silent.port, { clock })
  expect(await request(channel)).toMatchObject({ code: 'unreachable' })
  await channel.close()
})

test('a client that reconnects uses a short timeout for the TCP handshake', async () => {
  const listener = await serve(named('old'))
  const lookup = resolveTo('127.0.0.1')
  const channel = connect(listener.endpoint.port, { host: 'node.test', role: 'client' })
  expect(await request(channel)).toMatchObject({ message: 'old' })
  await listener.close({ graceMs: 0 })
  lookup.mockReturnValue(new Promise(() => undefined))
  const failure = async (): Promise<string> => String(await request(channel))
  await expect
    .poll(failure, { timeout: waitTimeoutMs })
    .toContain('no TCP connection within 400 ms')
  await channel.close()
})

onLinux.each(['client', 'broker'] as const)(
  'a %s leaves a hanging connection when the name resolves to another address',
  async (role) => {
    await using silent = await silentServer('127.0.0.2')
    const listener = await serve(named('new'), { host: '127.0.0.3', port: silent.port })
    const lookup = resolveTo('127.0.0.2')
    const channel = connect(silent.port, { host: 'node.test', role })
    const hanging = request(channel)
    await expect.poll(() => lookup.mock.calls.length, { timeout: waitTimeoutMs }).toBeGreaterThan(1)
    resolveTo('127.0.0.3')
    expect(String(await hanging)).toContain('its address has changed to 127.0.0.3')
    expect(await request(channel)).toMatchObject({ message: 'new' })
    await Promise.all([channel.close(), listener.close({ graceMs: 0 })])
  },
)

onLinux(
  'a connection that the server closed while it was idle is not reopened at the former address',
  async () => {
    const old = await serve(named('old'), { host: '127.0.0.2' })
    const { port } = old.endpoint
    const listener = await serve(named('new'), { host: '127.0.0.3', port })
    resolveTo('127.0.0.2')
    const channel = connect(port, { host: 'node.test', role: 'broker' })
    expect(await request(channel)).toMatchObject({ message: 'old' })
    await old.close({ graceMs: waitTimeoutMs }) // The client has seen the GOAWAY once it has closed its end.
    await using _silent = await silentServer('127.0.0.2', port)
    resolveTo('127.0.0.3')
    await expect
      .poll(async () => request(channel), { timeout: waitTimeoutMs })
      .toMatchObject({ message: 'new' })
    await Promise.all([channel.close(), listener.close({ graceMs: 0 })])
  },
)
