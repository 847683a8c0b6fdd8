/**
 * Creates the grpc-js credentials of an outgoing connection, plaintext or TLS.
 *
 * They also unref the sockets of SDK clients. grpc-js keeps the process alive while a stream is open, and a client's
 * streams stay open until it is closed, so a program that forgot to close its client would never exit. The timers of
 * in-flight requests keep the process alive instead (`connection.ts`).
 *
 * grpc-js 1.14 has no option for this, but it passes each new socket to the channel's credentials. If another version
 * does not, programs must close their clients, only timeouts detect a dead peer, and TLS failures have less helpful messages.
 */
import { type Socket } from 'node:net'
import { type ChannelCredentials, credentials } from '@grpc/grpc-js'
import { encrypt, type HandshakeOptions } from '../../../host/tls/client-handshake.ts'

interface Connector {
  connect: (socket: Socket) => Promise<unknown>
}

/** The private API of grpc-js credentials that this file uses. */
interface CredentialsInternals {
  _createSecureConnector?: (...args: readonly unknown[]) => Connector
}

export interface ChannelCredentialsOptions {
  /** If true, the connection does not keep the process alive. */
  readonly unrefsSockets: boolean
  /** Absent for a plaintext connection. */
  readonly tls?: HandshakeOptions | undefined
  /** Called when the TCP connection is established. */
  readonly onConnected: (socket: Socket) => void
}

export function createChannelCredentials({
  unrefsSockets,
  tls,
  onConnected,
}: ChannelCredentialsOptions): ChannelCredentials {
  const channelCredentials =
    tls === undefined
      ? credentials.createInsecure()
      : credentials.createFromSecureContext(tls.certificates.current().context)
  const internals = channelCredentials as unknown as CredentialsInternals
  const create = internals._createSecureConnector?.bind(channelCredentials)
  if (create === undefined) return channelCredentials
  internals._createSecureConnector = (...args) => {
    const connector = create(...args)
    const connect = connector.connect.bind(connector)
    connector.connect = async (socket) => {
      onConnected(socket)
      if (unrefsSockets) unrefSocket(socket)
      if (tls === undefined) return connect(socket)
      const encrypted = await encrypt(socket, tls)
      if (unrefsSockets) unrefSocket(encrypted)
      return { socket: encrypted, secure: true }
    }
    return connector
  }
  return channelCredentials
}

function unrefSocket(socket: Socket): void {
  socket.unref()
  socket.ref = () => socket // The HTTP/2 session calls `ref` when it opens its first stream.
}
