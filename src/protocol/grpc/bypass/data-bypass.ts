/**
 * Carries the data of one gRPC stream directly on its socket. Replication uses it, because Node's HTTP/2 session cuts
 * records into frames of 16 KiB, copies them, and sends each message in a later phase of the event loop. The session
 * runs on a stream that stands in for the socket, and still handles everything else: headers, statuses, pings and other
 * calls. The bytes on the wire are ordinary HTTP/2, so either side may be a plain session.
 */
import { Buffer } from 'node:buffer'
import type { Http2Session, Http2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { TLSSocket } from 'node:tls'
import { readDirectly, type ReadTarget } from '../../../host/system/sockets/direct-reads.ts'
import { nativeHandleOf } from '../../../host/system/sockets/native-handle.ts'
import { watchFlow } from '../../../host/system/sockets/skip-read-queue.ts'
import { serviceMethod } from '../mapping/mapping.ts'
import { defaultWindowBytes, windowBytesMax } from '../server/flow-control.ts'
import { FrameReader } from './frame-reader.ts'
import { FrameWriter } from './frame-writer.ts'
import {
  headerBytes,
  payloadBytesMax,
  prefaceBytes,
  readFrameHeader,
  writeFrameHeader,
} from './http2-frames.ts'

/**
 * The first setting of a client that asks the server for the bypass. The server must decide before it has read a call.
 * Other servers ignore an unknown setting (RFC 9113 §6.5.2).
 */
const bypassSetting = Buffer.of(0xf5, 0x1c, 0, 0, 0, 1)
const settingsAt = prefaceBytes + headerBytes

const { service, method } = serviceMethod('replica-fetch')
const bypassedPath = `/${service}/${method}`

const bypasses = new WeakMap<object, DataBypass>()

export class DataBypass {
  /** Give this to the session instead of the socket. */
  readonly stream: Duplex
  readonly socket: Socket
  readonly #isClient: boolean
  readonly #reader: FrameReader
  readonly #writer: FrameWriter
  #hasSent = false

  /** Takes ownership of a connected socket. Nothing may have been read from it or written to it. */
  constructor(socket: Socket, side: 'client' | 'server') {
    this.socket = socket
    const isClient = (this.#isClient = side === 'client')
    const stream = (this.stream = new Duplex({
      read: () => socket.resume(),
      writev: (chunks: readonly { readonly chunk: Uint8Array }[], onWritten) => {
        this.#writeFrames(Buffer.concat(chunks.map(({ chunk }) => chunk)), onWritten)
      },
      final: (onEnded) => socket.end(onEnded),
      destroy: (error, onDestroyed) => {
        socket.destroy()
        onDestroyed(error)
      },
    }))
    this.#writer = new FrameWriter(socket, isClient ? windowBytesMax : defaultWindowBytes)
    this.#reader = new FrameReader({
      writer: this.#writer,
      forward: (bytes) => {
        if (!stream.push(bytes)) socket.pause()
      },
      prefaceBytes: isClient ? 0 : prefaceBytes,
      payloadBytesMax: isClient ? payloadBytesMax.largest : payloadBytesMax.initial,
    })
    bypasses.set(stream, this)
    this.#listen()
  }

  #listen(): void {
    const { stream } = this
    const socket = this.socket
    // A session does both to a socket of its own.
    socket.setNoDelay(true)
    if (socket instanceof TLSSocket) socket.disableRenegotiation()
    socket.on('data', (chunk: Buffer) => {
      this.#reader.onChunk(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length))
    })
    socket.on('end', () => stream.push(null))
    socket.on('error', (error) => stream.destroy(error))
    socket.on('close', () => stream.destroy())
    stream.on('error', () => undefined) // The session may not be listening yet. It notices the `close` event.
    readDirectly(socket, this.#reader, watchFlow(socket))
  }

  /** A session writes whole frames. A client's first ones follow the preface, and begin with its settings. */
  #writeFrames(bytes: Buffer, onWritten: (error?: Error | null) => void): void {
    if (this.#isClient && !this.#hasSent)
      this.#writer.writeFrames(withBypassSetting(bytes), prefaceBytes, onWritten)
    else this.#writer.writeFrames(bytes, 0, onWritten)
    this.#hasSent = true
  }

  /**
   * Passes the further data of a new stream to `target` while `isFlowing` returns true, as `readDirectly` does, and
   * returns the writer that must send all of its further data. Returns undefined if the stream cannot be claimed.
   */
  claim(
    stream: Http2Stream,
    target: ReadTarget,
    isFlowing: () => boolean,
  ): FrameWriter | undefined {
    const handle = nativeHandleOf(stream)
    if (handle === undefined || stream.id === undefined || stream.closed) return undefined
    const tracked = this.#writer.claim(stream.id)
    if (tracked === undefined) return undefined
    this.#reader.setReceiver({
      stream: tracked,
      target,
      isFlowing,
      deliveredBytes: () => handle.bytesRead,
      enqueue: (bytes) => stream.push(bytes),
    })
    stream.once('close', () => {
      this.#reader.setReceiver(undefined)
      this.#writer.release()
    })
    if (this.#isClient) stream.session?.settings({ maxFrameSize: payloadBytesMax.largest })
    return this.#writer
  }
}

/** Returns the bypass that a new call should claim, if any. */
export function bypassFor(stream: Http2Stream, path: string): DataBypass | undefined {
  return path === bypassedPath ? bypassOf(stream.session) : undefined
}

/** Returns the bypass on which a session runs, if any. */
export function bypassOf(session: Http2Session | undefined): DataBypass | undefined {
  const stream: unknown = session?.socket && Reflect.get(session.socket, 'stream')
  return stream instanceof Duplex ? bypasses.get(stream) : undefined
}

/** Whether the unread bytes of a new connection ask for the bypass. A client sends its settings with its preface. */
export function asksForBypass(socket: Socket): boolean {
  const head = socket.read(socket.readableLength) as Buffer | null // decoder: the socket has no encoding
  if (head === null) return false
  socket.unshift(head)
  return bypassSetting.equals(head.subarray(settingsAt, settingsAt + bypassSetting.length))
}

function withBypassSetting(first: Buffer): Buffer {
  const bytes = Buffer.concat([
    first.subarray(0, settingsAt),
    bypassSetting,
    first.subarray(settingsAt),
  ])
  const header = readFrameHeader(bytes, prefaceBytes)
  writeFrameHeader(bytes, prefaceBytes, { ...header, length: header.length + bypassSetting.length })
  return bytes
}
