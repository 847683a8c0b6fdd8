/** The listeners of a process share one budget of descriptors. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { limitConnections } from '../../../../src/protocol/listener/bind.ts'

/** Connects until the server rejects a connection, and returns its ends of the others. */
async function fill(server: Server): Promise<Socket[]> {
  const accepted: Socket[] = []
  for (;;) {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    client.on('error', () => undefined)
    onTestFinished(() => void client.destroy())
    const done = new AbortController()
    const socket = await Promise.race([
      once(server, 'connection', { signal: done.signal }).then(([each]) => each as Socket),
      once(server, 'drop', { signal: done.signal }).then(() => undefined),
    ])
    done.abort()
    if (socket === undefined) return accepted
    accepted.push(socket)
  }
}

async function listen(): Promise<Server> {
  const server = createServer()
  limitConnections(server, () => undefined, 128)
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

test('two listeners together leave descriptors for storage, and neither locks out the other', async () => {
  const [clients, controllers] = [await listen(), await listen()]
  const sockets = await fill(clients)
  expect(sockets).toHaveLength(96)
  expect(await fill(controllers)).toHaveLength(2)
  await Promise.all(sockets.slice(0, 10).map(async (socket) => once(socket.destroy(), 'close')))
  expect(await fill(controllers)).toHaveLength(8)
})
