/** The capacities of HTTP and gRPC requests in flight. */
import { setMaxListeners } from 'node:events'
import { createServer } from 'node:http'
import { type Duplex, duplexPair } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { reject } from '../../src/protocol/core/api/error-code.ts'
import { readPlain } from '../../src/protocol/core/security/plain.ts'
import { type WebResponse } from '../../src/protocol/http/routes.ts'
import { WebAuthenticator } from '../../src/protocol/http/web-authenticator.ts'
import { WebServer } from '../../src/protocol/http/web-server.ts'
import { ItemBudget } from '../../src/protocol/listener/item-budget.ts'
import {
  connect,
  faultCodeOf,
  hostDeps,
  producedAt,
  produceOf,
  serve,
} from '../unit/protocol/grpc/fixture.ts'
import { capacity, type Deferred, deferred, settle, times } from './capacity.ts'

/** Work that waits until the test ends it. */
class Held {
  readonly #waiting = new Set<Deferred>()

  get count(): number {
    return this.#waiting.size
  }

  /** Resolves on `finish` or when `signal` aborts, and rejects on `fail`. */
  async wait(signal?: AbortSignal): Promise<void> {
    const waiter = deferred()
    this.#waiting.add(waiter)
    signal?.addEventListener('abort', () => {
      waiter.resolve()
    })
    await waiter.promise.finally(() => this.#waiting.delete(waiter))
  }

  finish(): void {
    for (const { resolve } of this.#waiting) resolve()
  }

  finishOne(): void {
    this.#waiting.values().next().value?.resolve()
  }

  fail(): void {
    for (const waiter of this.#waiting) waiter.reject(new Error('injected'))
  }
}

type Stage = 'logins' | 'requests' | 'streams'

/** A server that holds each request in one stage. */
function webServer(stage: Stage, held: Held): WebServer<undefined> {
  const { clock, telemetry } = hostDeps
  const evaluate = async (bytes: Uint8Array) => {
    if (stage === 'logins') await held.wait()
    return { ok: true, value: { bytes, principal: `User:${readPlain(bytes)?.username}` } } as const
  }
  const authenticator = {
    mechanisms: [],
    begin: () => undefined,
    beginByPassword: () => ({ evaluate }),
  }
  const handle = async ({ signal }: { readonly signal: AbortSignal }): Promise<WebResponse> => {
    if (stage === 'streams') return { events: async () => held.wait(signal) }
    if (stage === 'requests') await held.wait(signal)
    return { json: null }
  }
  const family = {
    audience: 'all',
    contentType: 'application/json',
    errorBody: () => null,
    routes: [{ method: 'GET', path: '/', handle }],
  } as const
  return new WebServer({
    rules: {
      requiresCredentials: true,
      requiresCertificate: false,
      allowsAnonymous: false,
      hasTls: false,
      allowsRemoteAccess: true,
      allowsPlaintextAuth: true,
      hostNames: ['localhost'],
    },
    authenticator: new WebAuthenticator({ clock, authenticator, consumeKey: () => false }),
    telemetry,
    bodyBudget: new ItemBudget(clock, { requestCountMax: 1000, inFlightCountMax: 1000 }),
    familyOf: async () => Promise.resolve(family),
    contextOf: () => undefined,
    rejectionOf: () => undefined,
  })
}

/** Connections are in memory, because thousands of sockets would cost seconds. */
const http = (stage: Stage, limit: string) =>
  capacity({
    limits: [`protocol/http/web-server.ts#${limit}`],
    title: `HTTP ${stage}`,
    ends: stage === 'logins' ? ['completion', 'failure'] : ['completion', 'failure', 'disconnect'],
    ...(stage !== 'logins' && { isFair: true }),
    run: async (_, use) => {
      const held = new Held()
      const web = webServer(stage, held)
      const server = createServer((request, response) => {
        web.handle(request, response).catch(() => response.destroy())
      })
      const open: Duplex[] = []
      const ending = (end: () => void) => async (): Promise<void> => {
        end()
        await settle()
        for (const socket of open.splice(0)) socket.destroy()
        await settle()
      }
      await use({
        add: async (count, user) => {
          const before = held.count
          const authorization = `Basic ${Buffer.from(`${user}:password`).toString('base64')}`
          for (const [client, socket] of times(count, () => duplexPair())) {
            open.push(Object.assign(socket, { setTimeout: () => socket }))
            server.emit('connection', socket)
            client
              .resume()
              .write(`GET / HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\n\r\n`)
          }
          await settle()
          return held.count - before
        },
        end: {
          completion: ending(() => {
            held.finish()
          }),
          failure: ending(() => {
            held.fail()
          }),
          disconnect: ending(() => undefined),
        },
      }).finally(
        ending(() => {
          held.finish()
        }),
      )
    },
  })

const options = { timeoutMs: 600_000 }

/** A stream at its limit is not read, so `add` sends no more than fit. */
const grpcStream = capacity({
  limits: ['protocol/grpc/limits.ts#streamRequestCountMax'],
  title: 'requests that a node runs for a gRPC stream',
  ends: ['completion', 'failure', 'cancellation', 'disconnect'],
  run: async (countMax, use) => {
    const held = new Held()
    const listener = await serve({
      produce: async (_, { signal }) =>
        held.wait(signal).then(
          () => producedAt(0),
          () => reject('STORAGE_FULL', 'injected'),
        ),
    })
    let channel = connect(listener.endpoint.port)
    let cancel = new AbortController()
    let sent: Promise<unknown>[] = []
    const untilHeld = async (count: number): Promise<void> => {
      const deadlineMs = performance.now() + 20_000
      while (held.count !== count && performance.now() < deadlineMs) await pause(1)
    }
    const ending = (end: () => unknown) => async (): Promise<void> => {
      await end()
      await Promise.all(sent)
      await untilHeld(0)
    }
    try {
      await use({
        add: async () => {
          cancel = new AbortController()
          const { signal } = cancel
          setMaxListeners(0, signal)
          sent = times(countMax, async () =>
            faultCodeOf(channel.request('produce', produceOf(1), { ...options, signal })),
          )
          await untilHeld(countMax)
          return held.count
        },
        end: {
          completion: ending(() => {
            held.finish()
          }),
          failure: ending(() => {
            held.fail()
          }),
          // The node reads the cancellations once one request has ended.
          cancellation: ending(() => {
            cancel.abort()
            held.finishOne()
          }),
          disconnect: ending(async () => {
            await channel.close()
            channel = connect(listener.endpoint.port)
          }),
        },
      })
    } finally {
      await channel.close()
      await listener.close({ graceMs: 0 })
    }
  },
})

export const requestCapacities = [
  http('logins', 'authenticationCountMax'),
  http('requests', 'requestCountMax'),
  http('streams', 'streamCountMax'),
  grpcStream,
]
