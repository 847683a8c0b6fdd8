/**
 * Lets a worker thread request access tokens from a callback on the main thread. Functions cannot be transferred
 * between threads, so the callback is replaced by a `MessagePort`.
 */
import { MessageChannel, MessagePort } from 'node:worker_threads'

type TokenSource = () => string | Promise<string>

interface WithToken {
  readonly sasl?: { readonly token?: unknown }
}

/** Returns a cloneable copy of a client's options, and the ports to transfer with it. */
export function optionsForThread(options: WithToken): {
  readonly options: object
  readonly transferList: readonly MessagePort[]
} {
  const token = options.sasl?.token
  if (typeof token !== 'function') return { options, transferList: [] }
  const port = serveTokens(token as TokenSource)
  return { options: { ...options, sasl: { token: port } }, transferList: [port] }
}

/** Restores the options inside the worker thread. */
export function optionsInThread(options: WithToken): object {
  const port = options.sasl?.token
  if (!(port instanceof MessagePort)) return options
  return { ...options, sasl: { token: requestTokens(port) } }
}

/** Serves `token` over a new channel and returns the worker's end. The channel does not keep the process alive. */
function serveTokens(token: TokenSource): MessagePort {
  const { port1, port2 } = new MessageChannel()
  const respond = async (): Promise<void> => {
    try {
      port1.postMessage({ token: await token() })
    } catch (cause) {
      port1.postMessage({ reason: cause instanceof Error ? cause.message : String(cause) })
    }
  }
  port1.on('message', () => {
    respond().catch(() => undefined) // The thread has exited.
  })
  port1.unref()
  return port2
}

/** Returns a function that requests a token over the port. Responses arrive in request order. */
function requestTokens(port: MessagePort): () => Promise<string> {
  return async () =>
    new Promise((resolve, reject) => {
      port.once(
        'message',
        ({ token, reason }: { readonly token?: string; readonly reason?: string }) => {
          if (token === undefined) reject(new Error(reason))
          else resolve(token)
        },
      )
      port.postMessage('token')
    })
}
