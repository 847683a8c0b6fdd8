/**
 * Gives a command the SDK's client. The SDK is loaded only by commands that need a cluster, and the client is
 * closed in any case.
 */
import { type SilentBroker } from '../../engine/client/ask-every-broker.ts'
import type { UsedResources } from '../../engine/client/missing-rights.ts'
import { type Client, type Logger } from '../sdk/client.ts'
import { CommandError } from '../operations/failure.ts'
import { type Shell } from './shell.ts'
import { clientTls } from './tls.ts'

/** How long a command without --timeout waits for an answer. */
const defaultTimeoutMs = 15_000
/**
 * How long a command tries again when connections are refused: nobody listens there, while a slow broker
 * takes connections.
 */
const defaultRefusedMs = 3000
/** How long a command waits for one broker of many whose answers make a list. */
const oneOfManyMs = 5000

/** Options of a question to one broker of many: one that is down holds up the list only for a short time. */
export function askedAsOneOfMany(shell: Shell): { readonly timeoutMs: number } {
  return { timeoutMs: shell.options.timeoutMs ?? oneOfManyMs }
}

/**
 * Brokers that did not answer when a list was made of the answers of all. The command prints the rest of the
 * list, then fails and names them.
 */
export class SilentBrokers {
  readonly #silent: SilentBroker[] = []

  /** To be given to the SDK's methods that make lists. */
  readonly onSilentBroker = (broker: SilentBroker): void => {
    this.#silent.push(broker)
  }

  /** Throws when a broker did not answer. `what`: what the list may lack, such as `groups`. */
  throwIfAny(what: string): void {
    const [first] = this.#silent
    if (first === undefined) return
    const ids = this.#silent.map(({ id }) => id).join(' and ')
    const who = this.#silent.length === 1 ? `Broker ${ids} is` : `Brokers ${ids} are`
    const message = `${who} not responding, so ${what} may be missing from this list: ${first.error.message}`
    throw new CommandError('FAILED', message)
  }
}

/** Prints on stderr why the SDK tries again, so that a command never waits in silence. */
function waitingLogger(shell: Shell): Logger {
  const nothing = (): void => undefined
  return {
    debug: nothing,
    info: nothing,
    warn: ({ what, reason }) => {
      if (typeof reason !== 'string') return
      const isTold = typeof what !== 'string' || reason.startsWith(what)
      shell.note(`Still waiting: ${isTold ? reason : `${what}: ${reason}`}`)
    },
    error: nothing,
  }
}

/** Runs `work`. When a right is refused, the error names all that are missing for `used`. */
export async function namingRights<T>(
  client: Client,
  used: UsedResources,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    const { withAllRights } = await import('../../engine/client/missing-rights.ts')
    throw await withAllRights(client.connection(), cause, used)
  }
}

/** Calls `work` with a client of the cluster that the global options name. */
export async function withClient<T>(
  shell: Shell,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { Client } = await import('../sdk/index.ts')
  const tls = clientTls(shell.options.tls)
  const { login } = shell.options
  const client = new Client({
    bootstrap: shell.options.bootstrap,
    clientId: 'sluice-cli',
    connectTimeoutMs: shell.options.timeoutMs ?? defaultTimeoutMs,
    refusedTimeoutMs: shell.options.timeoutMs ?? defaultRefusedMs,
    requestTimeoutMs: shell.options.timeoutMs ?? defaultTimeoutMs,
    logger: waitingLogger(shell),
    ...(tls !== undefined && { tls }),
    ...(login !== undefined && { sasl: login }),
  })
  try {
    return await work(client)
  } finally {
    await client.close()
  }
}
