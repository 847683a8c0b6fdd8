/**
 * Outgoing Kafka protocol connections from a mirror to the brokers of its source cluster. This file implements the
 * `KafkaConnector` port with plaintext or TLS sockets.
 */
import { connect, type Socket } from 'node:net'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type SourceTls } from '../../../protocol/core/api/mirror-state.ts'
import { addressText } from '../../../client/core/address.ts'
import { type Clock } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type KafkaConnection, type KafkaConnector, type KafkaEndpoint } from '../ports.ts'
import { encrypt } from '../../../host/tls/client-handshake.ts'
import { Certificates } from '../../../host/tls/certificates.ts'
import { CertificateError } from '../../../host/tls/keystore.ts'
import { ResponseAssembler } from '../../../protocol/kafka/response-assembler.ts'
import { SourceTokens } from './source-tokens.ts'

export function kafkaConnector(clock: Clock, plaintextOptOut?: string): KafkaConnector {
  const tokens = new SourceTokens(clock)
  return {
    plaintextOptOut,
    open: (target) => new SourceConnection(target, clock),
    token: async (credentials) => tokens.get(credentials),
  }
}

interface PendingRequest {
  readonly resolve: (frame: Uint8Array) => void
  readonly reject: (fault: TransportFault) => void
}

class SourceConnection implements KafkaConnection {
  readonly #target: KafkaEndpoint
  readonly #clock: Clock
  readonly #assembler = new ResponseAssembler((response) => {
    this.#onResponse(response)
  })
  readonly #raw: Socket
  readonly #ready: Promise<Socket | undefined>
  #pending: PendingRequest | undefined
  #fault: TransportFault | undefined
  #hasResponded = false
  #receivedAtMs = 0

  constructor(target: KafkaEndpoint, clock: Clock) {
    this.#target = target
    this.#clock = clock
    const { host, port, tls } = target
    // A plaintext socket reads directly into the response buffer, which avoids a copy and the 64 KiB limit per read.
    const onread = {
      buffer: () => this.#assembler.freeSpace(),
      callback: (bytes: number) => {
        this.#onData(bytes)
        return true
      },
    }
    this.#raw = connect({ host, port, noDelay: true, ...(tls === undefined && { onread }) })
    this.#ready = this.#open()
  }

  isOpen(): boolean {
    return this.#fault === undefined
  }

  close(): void {
    this.#fail('closed', 'was closed')
  }

  async exchange(request: readonly Uint8Array[], silenceMsMax: number): Promise<Uint8Array> {
    if (this.#fault !== undefined) throw this.#fault
    const clock = this.#clock
    const checkTimeout = (): void => {
      const leftMs = this.#receivedAtMs + silenceMsMax - clock.nowMs()
      if (leftMs > 0) timer = clock.after(leftMs, checkTimeout)
      else this.#fail('timeout', `did not respond within ${silenceMsMax} ms`)
    }
    this.#receivedAtMs = clock.nowMs()
    let timer = clock.after(silenceMsMax, checkTimeout)
    const response = new Promise<Uint8Array>((resolve, reject) => {
      this.#pending = { resolve, reject }
    })
    try {
      return await Promise.race([response, this.#send(request).then(async () => response)])
    } finally {
      timer.cancel()
    }
  }

  async #send(request: readonly Uint8Array[]): Promise<void> {
    const frame = Buffer.concat([new Uint8Array(4), ...request])
    frame.writeInt32BE(frame.length - 4)
    const socket = await this.#ready
    if (this.#fault === undefined) socket?.write(frame)
  }

  /** Resolves with undefined if the connection failed. The fault has been recorded by then. */
  async #open(): Promise<Socket | undefined> {
    const { host, port, tls } = this.#target
    const raw = this.#raw
    raw.on('error', (cause) => {
      this.#onError(cause)
    })
    if (tls === undefined) return this.#listen(raw)
    const onFailure = (message: string): void => {
      if (!this.#hasResponded)
        this.#end(new TransportFault('untrusted', message.replace(/\.$/, '')))
    }
    try {
      const certificates = certificatesOf(tls, this.#clock)
      const { checksHost: verifiesHostname } = tls
      const options = {
        certificates,
        verifiesHostname,
        host,
        port,
        isKafka: true,
        onFailure,
      } as const
      return this.#listen(await encrypt(raw, options))
    } catch (cause) {
      if (cause instanceof CertificateError) onFailure(cause.message)
      this.#onError(cause)
      return undefined
    }
  }

  #listen(socket: Socket): Socket {
    socket.on('data', (chunk: Buffer) => {
      this.#onData(chunk)
    })
    socket.on('error', (cause) => {
      this.#onError(cause)
    })
    socket.on('close', () => {
      this.#onError(undefined)
    })
    return socket
  }

  /** Handles a decrypted chunk, or the number of bytes that a plaintext socket has read into the response buffer. */
  #onData(arrived: Buffer | number): void {
    this.#receivedAtMs = this.#clock.nowMs()
    try {
      if (typeof arrived === 'number') this.#assembler.fill(arrived)
      else this.#assembler.push(arrived)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.#fail('rejected', `does not speak the Kafka protocol${this.#tlsHint()}`)
    }
  }

  #onResponse(response: Uint8Array): void {
    const pending = this.#pending
    this.#pending = undefined
    this.#hasResponded = true
    if (pending === undefined) this.#fail('rejected', 'sent a response without a request')
    else pending.resolve(response)
  }

  #onError(cause: unknown): void {
    const code = cause instanceof Error && 'code' in cause ? String(cause.code) : ''
    if (code === 'ECONNREFUSED') this.#fail('refused', 'refuses connections')
    else if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
      this.#fail('unresolved', 'cannot be resolved')
    else if (code.endsWith('UNREACH')) this.#fail('refused', 'cannot be reached')
    else this.#fail('disconnected', `ended the connection${this.#tlsHint()}`)
  }

  #tlsHint(): string {
    const mayBeEncrypted = !this.#hasResponded && this.#target.tls === undefined
    return mayBeEncrypted ? ': if it expects TLS, set security.protocol' : ''
  }

  #fail(code: TransportFault['code'], problem: string): void {
    this.#end(new TransportFault(code, `${addressText(this.#target)} ${problem}`))
  }

  #end(fault: TransportFault): void {
    this.#fault ??= fault
    this.#raw.destroy()
    this.#pending?.reject(this.#fault)
    this.#pending = undefined
  }
}

const certificateCache = new WeakMap<SourceTls, Certificates>()

/** Throws `CertificateError`. */
function certificatesOf(tls: SourceTls, clock: Clock): Certificates {
  const { ca, cert, key = '', passphrase } = tls
  return certificateCache.getOrInsertComputed(
    tls,
    () =>
      new Certificates(
        {
          keystore:
            cert === undefined ? [] : [{ text: cert + key, name: 'the keystore for the source' }],
          truststore:
            ca === undefined ? undefined : { text: ca, name: 'the truststore for the source' },
          keyPassword: passphrase,
        },
        { clock, telemetry: { log: () => undefined } },
      ),
  )
}
