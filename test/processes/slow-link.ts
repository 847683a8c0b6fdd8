/** A TCP proxy on loopback that limits the speed of each connection. Like a sidecar, it has large socket buffers. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as pace } from 'node:timers/promises'

export interface SlowLink extends Disposable {
  readonly port: number
  /** 0 stops all traffic without closing a connection. */
  bytesPerSecond: number
  connectionCount: number
}

const packetBytes = 4096

export async function slowLink(toPort: number, bytesPerSecond: number): Promise<SlowLink> {
  const sockets: Socket[] = []
  const copy = async (from: Socket, to: Socket): Promise<void> => {
    for await (const chunk of from as AsyncIterable<Buffer>)
      for (
        let at = 0;
        at < chunk.length && link.bytesPerSecond > 0 && !to.destroyed;
        at += packetBytes
      ) {
        const packet = chunk.subarray(at, at + packetBytes)
        to.write(packet)
        await pace((1000 * packet.length) / link.bytesPerSecond)
      }
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: toPort, host: '127.0.0.1', noDelay: true })
    const close = (): void => {
      near.destroy()
      far.destroy()
    }
    link.connectionCount += 1
    sockets.push(near.on('error', close), far.on('error', close))
    Promise.race([copy(near, far), copy(far, near)]).then(close, close)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const link = {
    port: (server.address() as AddressInfo).port,
    bytesPerSecond,
    connectionCount: 0,
    [Symbol.dispose]: () => {
      for (const socket of sockets) socket.destroy()
      server.close()
    },
  }
  return link
}
