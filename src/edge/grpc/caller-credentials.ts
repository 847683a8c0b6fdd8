/**
 * The connections of a caller, plain or encrypted. Those of clients keep no program alive: grpc-js holds the process for
 * as long as a stream is open, and a client's streams stay open until it is closed, so that a program that forgot to close
 * it would never end. The requests in flight have timers, which hold it (`connection.ts`).
 *
 * grpc-js 1.14 hands a new socket to the credentials of its channel and has no option for this. Should another version
 * not do so, programs have to close their clients, and encrypted connections fail with less clear sentences.
 */
import { type Socket } from 'node:net'
import { type ChannelCredentials, credentials } from '@grpc/grpc-js'
import { encrypt, type HandshakeOptions } from '../tls/caller.ts'

interface Connector {
  connect: (socket: Socket) => Promise<unknown>
}

/** The part of credentials that has no public name. */
interface CredentialsInside {
  _createSecureConnector?: (...of: readonly unknown[]) => Connector
}

export interface CallerOptions {
  /** Whether its sockets hold no process. */
  readonly isQuiet: boolean
  /** Absent: the connection is plain. */
  readonly tls?: HandshakeOptions | undefined
}

export function callerCredentials({ isQuiet, tls }: CallerOptions): ChannelCredentials {
  const made =
    tls === undefined
      ? credentials.createInsecure()
      : credentials.createFromSecureContext(tls.certificates.newest().context)
  const inside = made as unknown as CredentialsInside
  const create = inside._createSecureConnector?.bind(made)
  if (create === undefined || (!isQuiet && tls === undefined)) return made
  inside._createSecureConnector = (...of) => {
    const connector = create(...of)
    const connect = connector.connect.bind(connector)
    connector.connect = async (socket) => {
      if (isQuiet) hush(socket)
      if (tls === undefined) return connect(socket)
      const encrypted = await encrypt(socket, tls)
      if (isQuiet) hush(encrypted)
      return { socket: encrypted, secure: true }
    }
    return connector
  }
  return made
}

function hush(socket: Socket): void {
  socket.unref()
  socket.ref = () => socket // the HTTP/2 session calls it with its first stream
}
