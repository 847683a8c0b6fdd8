/**
 * Outgoing Kafka protocol connections from a mirror to the brokers of its source cluster. This file implements the
 * `KafkaLines` port with plaintext or TLS sockets, and fetches OAuth tokens for the source.
 */
import { connect, type Socket } from 'node:net'
import { MalformedBytesError } from '../../base/bytes.ts'
import { type SourceCredentials, type SourceTls } from '../../core/api/mirrors.ts'
import { addressText } from '../../core/client/address.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { TransportFault } from '../../engine/ports/fault.ts'
import { type KafkaLine, type KafkaLines, type LineTarget } from '../../engine/ports/kafka-lines.ts'
import { encrypt } from '../tls/caller.ts'
import { Certificates } from '../tls/certificates.ts'
import { CertificateProblem } from '../tls/store.ts'
import { ResponseAssembler } from './arriving-answer.ts'

const tokenTimeoutMs = 10_000

export function kafkaLines(clock: Clock): KafkaLines {
  return { open: (target) => new SocketLine(target, clock), token: fetchToken }
}

interface Waiting {
  readonly resolve: (frame: Uint8Array) => void
  readonly reject: (fault: TransportFault) => void
}

class SocketLine implements KafkaLine {
  readonly #target: LineTarget
  readonly #clock: Clock
  readonly #arriving = new ResponseAssembler((response) => {
    this.#onResponse(response)
  })
  readonly #raw: Socket
  readonly #ready: Promise<Socket | undefined>
  #waiting: Waiting | undefined
  #fault: TransportFault | undefined
  #hasHeard = false
  #heardAtMs = 0

  constructor(target: LineTarget, clock: Clock) {
    this.#target = target
    this.#clock = clock
    const { host, port, tls } = target
    // A plaintext socket reads directly into the response buffer, which avoids a copy and the 64 KiB limit per read.
    const onread = {
      buffer: () => this.#arriving.freeSpace(),
      callback: (bytes: number) => {
        this.#take(bytes)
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
    const look = (): void => {
      const leftMs = this.#heardAtMs + silenceMsMax - clock.nowMs()
      if (leftMs > 0) timer = clock.after(leftMs, look)
      else this.#fail('timeout', `did not respond within ${silenceMsMax} ms`)
    }
    this.#heardAtMs = clock.nowMs()
    let timer = clock.after(silenceMsMax, look)
    const response = new Promise<Uint8Array>((resolve, reject) => {
      this.#waiting = { resolve, reject }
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
      this.#broken(cause)
    })
    if (tls === undefined) return this.#listen(raw)
    const failed = (sentence: string): void => {
      if (!this.#hasHeard) this.#end(new TransportFault('untrusted', sentence.replace(/\.$/, '')))
    }
    try {
      const certificates = certificatesOf(tls, this.#clock)
      const { checksHost } = tls
      const options = { certificates, checksHost, host, port, isKafka: true, failed } as const
      return this.#listen(await encrypt(raw, options))
    } catch (cause) {
      if (cause instanceof CertificateProblem) failed(cause.message)
      this.#broken(cause)
      return undefined
    }
  }

  #listen(socket: Socket): Socket {
    socket.on('data', (piece: Buffer) => {
      this.#take(piece)
    })
    socket.on('error', (cause) => {
      this.#broken(cause)
    })
    socket.on('close', () => {
      this.#broken(undefined)
    })
    return socket
  }

  /** Handles a decrypted chunk, or the number of bytes that a plaintext socket has read into the response buffer. */
  #take(arrived: Buffer | number): void {
    this.#heardAtMs = this.#clock.nowMs()
    try {
      if (typeof arrived === 'number') this.#arriving.fill(arrived)
      else this.#arriving.push(arrived)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.#fail('rejected', `does not speak the Kafka protocol${this.#tlsHint()}`)
    }
  }

  #onResponse(response: Uint8Array): void {
    const waiting = this.#waiting
    this.#waiting = undefined
    this.#hasHeard = true
    if (waiting === undefined) this.#fail('rejected', 'sent a response without a request')
    else waiting.resolve(response)
  }

  #broken(cause: unknown): void {
    const code = cause instanceof Error && 'code' in cause ? String(cause.code) : ''
    if (code === 'ECONNREFUSED') this.#fail('refused', 'refuses connections')
    else if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
      this.#fail('unresolved', 'cannot be resolved')
    else if (code.endsWith('UNREACH')) this.#fail('refused', 'cannot be reached')
    else this.#fail('disconnected', `ended the connection${this.#tlsHint()}`)
  }

  #tlsHint(): string {
    const mayBeEncrypted = !this.#hasHeard && this.#target.tls === undefined
    return mayBeEncrypted ? ': if it expects TLS, set security.protocol' : ''
  }

  #fail(code: TransportFault['code'], what: string): void {
    this.#end(new TransportFault(code, `${addressText(this.#target)} ${what}`))
  }

  #end(fault: TransportFault): void {
    this.#fault ??= fault
    this.#raw.destroy()
    this.#waiting?.reject(this.#fault)
    this.#waiting = undefined
  }
}

const known = new WeakMap<SourceTls, Certificates>()

/** Throws `CertificateProblem`. */
function certificatesOf(tls: SourceTls, clock: Clock): Certificates {
  const { ca, cert, key = '', passphrase } = tls
  const certificates =
    known.get(tls) ??
    new Certificates(
      {
        own: cert === undefined ? [] : [{ text: cert + key, name: 'the keystore for the source' }],
        trusted: ca === undefined ? undefined : { text: ca, name: 'the truststore for the source' },
        keyPassword: passphrase,
      },
      { clock, telemetry: { log: () => undefined } },
    )
  known.set(tls, certificates)
  return certificates
}

async function fetchToken(sourceAuth: SourceCredentials): Promise<string> {
  const { username, password, tokenUrl = '', scope } = sourceAuth
  const rejection = (what: string): TransportFault =>
    new TransportFault('rejected', `the token endpoint of the source ${what}`)
  if (!/^https?:\/\//.test(tokenUrl)) throw rejection('is not an http or https URL')
  const credentials = `${encodeURIComponent(username)}:${encodeURIComponent(password)}`
  const response = await fetch(tokenUrl, {
    method: 'POST',
    headers: { authorization: `Basic ${Buffer.from(credentials).toString('base64')}` },
    body: new URLSearchParams({
      grant_type: 'client_credentials',
      ...(scope !== undefined && { scope }),
    }),
    redirect: 'error',
    signal: AbortSignal.timeout(tokenTimeoutMs),
  }).catch(() => undefined)
  if (response === undefined) throw rejection('cannot be reached')
  const body: unknown = await response.json().catch(() => undefined)
  if (!response.ok) throw rejection(`rejected the client ${username} (status ${response.status})`)
  const isToken = typeof body === 'object' && body !== null && 'access_token' in body
  if (isToken && typeof body.access_token === 'string') return body.access_token
  throw rejection('returned no token')
}
