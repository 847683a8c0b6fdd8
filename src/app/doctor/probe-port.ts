/**
 * Identifies the server at an address. It sends a Kafka Metadata request, which both Sluice and Kafka support, and
 * recognizes other common servers by their response. Each probe uses a new connection.
 */
import { lookup } from 'node:dns/promises'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { type ClientTls, encrypt } from '../../host/tls/client-handshake.ts'
import { MalformedBytesError } from '../../base/bytes.ts'
import { int32At } from '../../base/big-endian.ts'
import { type Address } from '../../client/core/address.ts'
import { codecOf } from '../../protocol/kafka/core/codecs.ts'
import { WireReader } from '../../protocol/kafka/core/reader.ts'
import { apiVersionsApi, metadataApi } from '../../protocol/kafka/core/schemas/cluster.ts'
import { WireWriter } from '../../protocol/kafka/core/writer.ts'

/** A broker and its advertised address. */
export interface AdvertisedBroker extends Address {
  readonly id: number
}

/**
 * The result of a probe. Only a `cluster` is usable by clients. `text` is the detail from the OS or from the other
 * server.
 */
export type ProbeResult =
  | {
      readonly type: 'cluster'
      readonly clusterId: string
      readonly brokers: readonly AdvertisedBroker[]
    }
  | { readonly type: ProbeFailure; readonly text: string }

/**
 * Why an address is not usable:
 * - `unresolved`: the host name does not resolve.
 * - `refused`: nothing listens on the port.
 * - `unreachable`: there is no route to the host.
 * - `silent`: the connection or the response timed out.
 * - `tls`: the server requires TLS, and the client used plaintext.
 * - `untrusted`: the TLS handshake failed, and `text` says why.
 * - `controller`: the port is a Kafka controller listener.
 * - `sasl`: the server requires authentication.
 * - `http2`: gRPC without the Kafka protocol, as on a Sluice controller listener.
 * - `http`: a web server.
 * - `closed`: the server closes each connection without a response.
 * - `foreign`: any other server.
 */
export type ProbeFailure =
  | 'unresolved'
  | 'refused'
  | 'unreachable'
  | 'silent'
  | 'tls'
  | 'untrusted'
  | 'controller'
  | 'sasl'
  | 'http2'
  | 'http'
  | 'closed'
  | 'foreign'

/** This Metadata version includes the cluster ID, and is supported by Sluice and by Kafka since 0.10.1. */
const metadataVersion = 2
const correlationId = 0x5175
/** Far more than the response of a cluster with a thousand brokers. */
const responseBytesMax = 1 << 20

/** Probes the server at `address`, over TLS if `tls` is given. */
export async function probePort(
  address: Address,
  timeoutMs: number,
  tls?: ClientTls,
): Promise<ProbeResult> {
  if (address.host === '') return { type: 'unresolved', text: 'empty host name' }
  try {
    await lookup(address.host)
  } catch (cause) {
    return { type: 'unresolved', text: codeOf(cause) }
  }
  const request = writeRequest(metadataApi.key, metadataVersion, (to) => {
    codecOf(metadataApi, metadataApi.request, metadataVersion).write(to, {
      topics: [],
      includeTopicAuthorizedOperations: false,
    })
  })
  const received = await exchange(address, request, { timeoutMs, tls })
  if ('type' in received) return received
  const response = bodyOf(received.bytes)
  if (response !== undefined) return clusterOf(response)
  if (received.bytes.length > 0) return recognise(received.bytes)
  return identifySilentServer(address, received, { timeoutMs, tls })
}

interface ProbeOptions {
  readonly timeoutMs: number
  readonly tls: ClientTls | undefined
}

interface Received {
  readonly bytes: Uint8Array
  /** Whether the server closed the connection. */
  readonly isClosed: boolean
}

/**
 * Sends a request and collects bytes until the response is complete, the server closes the connection, or the timeout
 * expires.
 */
async function exchange(
  { host, port }: Address,
  request: Uint8Array,
  { timeoutMs, tls }: ProbeOptions,
): Promise<Received | { readonly type: ProbeFailure; readonly text: string }> {
  return new Promise((resolve) => {
    let tlsError: string | undefined
    const socket: Socket = connect({ host, port })
    let bytes: Uint8Array = new Uint8Array()
    let isConnected = false
    const end = (found: Parameters<typeof resolve>[0]): void => {
      clearTimeout(timer)
      socket.destroy()
      const isUntrusted = bytes.length === 0 && tlsError !== undefined
      resolve(isUntrusted ? { type: 'untrusted', text: tlsError ?? '' } : found)
    }
    const send = (to: Socket): void => {
      to.on('data', (piece: Buffer) => {
        bytes = Buffer.concat([bytes, piece])
        const isDone = isForeign(bytes) || bodyOf(bytes) !== undefined
        if (isDone || bytes.length > responseBytesMax) end({ bytes, isClosed: false })
      })
      to.write(request)
    }
    const onFailure = (sentence: string): void => {
      tlsError ??= sentence
    }
    const timer = setTimeout(() => {
      if (isConnected) end({ bytes, isClosed: false })
      else end({ type: 'silent', text: `no connection within ${timeoutMs} ms` })
    }, timeoutMs)
    socket.on('connect', () => {
      isConnected = true
      if (tls === undefined) send(socket)
      else
        encrypt(socket, { ...tls, host, port, onFailure, isKafka: true }).then(send, () => {
          end({ bytes, isClosed: true })
        })
    })
    socket.on('error', (cause) => {
      const code = codeOf(cause)
      if (isConnected) end({ bytes, isClosed: true })
      else end({ type: code === 'ECONNREFUSED' ? 'refused' : 'unreachable', text: code })
    })
    socket.on('close', () => {
      end({ bytes, isClosed: true })
    })
  })
}

/** Identifies a server that sent nothing. It may expect TLS, require SASL, or be a Kafka controller. */
async function identifySilentServer(
  address: Address,
  received: Received,
  options: ProbeOptions,
): Promise<ProbeResult> {
  const { timeoutMs, tls } = options
  if (tls === undefined && (await speaksTls(address, timeoutMs)))
    return { type: 'tls', text: 'a TLS handshake' }
  if (!received.isClosed) return { type: 'silent', text: `no response within ${timeoutMs} ms` }
  const versions = await exchange(address, writeRequest(apiVersionsApi.key, 0), options)
  const response = 'bytes' in versions ? bodyOf(versions.bytes) : undefined
  if (response === undefined)
    return { type: 'closed', text: 'it closes the connection without a response' }
  if (servesClients(response))
    return { type: 'sasl', text: 'it closes unauthenticated connections' }
  return { type: 'controller', text: 'it has no metadata for clients' }
}

/** Whether an ApiVersions response lists the Metadata API. */
function servesClients(response: Uint8Array): boolean {
  const codec = codecOf(apiVersionsApi, apiVersionsApi.response, 0)
  try {
    const { apiKeys } = codec.read(new WireReader(response))
    return apiKeys.some(({ apiKey }) => apiKey === metadataApi.key)
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return false
  }
}

async function speaksTls({ host, port }: Address, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    // This only tests whether the server speaks TLS. No data is sent, so the certificate need not be verified.
    const socket = connectTls({ host, port, rejectUnauthorized: false })
    const end = (isTls: boolean): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(isTls)
    }
    const timer = setTimeout(() => {
      end(false)
    }, timeoutMs)
    socket.on('secureConnect', () => {
      end(true)
    })
    // A server that requires a client certificate or another TLS version sends an alert, which also proves TLS.
    socket.on('error', (cause) => {
      end(/^ERR_SSL_(?!WRONG_VERSION|PACKET_LENGTH)/.test(codeOf(cause)))
    })
    socket.on('close', () => {
      end(false)
    })
  })
}

function writeRequest(
  apiKey: number,
  version: number,
  body?: (to: WireWriter) => void,
): Uint8Array {
  const frame = new WireWriter()
  frame.int16(apiKey)
  frame.int16(version)
  frame.int32(correlationId)
  frame.int16(-1) // null client ID
  body?.(frame)
  const length = new WireWriter()
  length.int32(frame.length)
  return Buffer.concat([...length.finish(), ...frame.finish()])
}

/** Whether the bytes cannot be the start of a Kafka response to this request. */
function isForeign(bytes: Uint8Array): boolean {
  return bytes.length >= 8 && int32At(bytes, 4) !== correlationId
}

/** The response body, or undefined until it is complete. */
function bodyOf(bytes: Uint8Array): Uint8Array | undefined {
  if (bytes.length < 8 || isForeign(bytes)) return undefined
  const end = 4 + int32At(bytes, 0)
  return bytes.length < end ? undefined : bytes.subarray(8, end)
}

function clusterOf(body: Uint8Array): ProbeResult {
  const codec = codecOf(metadataApi, metadataApi.response, metadataVersion)
  try {
    const { clusterId, brokers } = codec.read(new WireReader(body))
    const advertised = brokers.map(({ nodeId: id, host, port }) => ({ id, host, port }))
    return { type: 'cluster', clusterId: clusterId ?? '', brokers: advertised }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return { type: 'foreign', text: `malformed response: ${cause.message}` }
  }
}

function recognise(bytes: Uint8Array): ProbeResult {
  const text = Buffer.from(bytes.subarray(0, 60)).toString('latin1')
  const [first = ''] = text.split(/[\r\n]/)
  if (bytes[0] === 0x15 && bytes[1] === 3) return { type: 'tls', text: 'a TLS alert' }
  if (text.startsWith('HTTP/')) return { type: 'http', text: first }
  // An HTTP/2 server starts with a SETTINGS frame: three length bytes, then frame type 4.
  if (bytes[0] === 0 && bytes[3] === 4) return { type: 'http2', text: 'HTTP/2' }
  return { type: 'foreign', text: `it sent “${first}”` }
}

function codeOf(cause: unknown): string {
  return cause instanceof Error && 'code' in cause ? String(cause.code) : String(cause)
}
