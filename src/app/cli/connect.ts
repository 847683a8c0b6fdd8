/**
 * Creates the SDK client of a command and always closes it afterwards. The SDK is imported lazily, so that commands
 * that need no cluster do not load it.
 */
import { type UnresponsiveBroker } from '../../client/cluster/request-all-brokers.ts'
import type { UsedResources } from '../../client/cluster/permissions.ts'
import { type Client, type Logger } from '../sdk/client.ts'
import { CommandError } from '../operations/failure.ts'
import { type Shell } from './shell.ts'
import { clientTls } from './tls.ts'
import { diagnosticClientId } from '../../protocol/core/api/clients.ts'

/** Connect and request timeout without --timeout. */
const defaultTimeoutMs = 15_000
/**
 * How long refused connections are retried. This is short because a refusal means that nothing is listening: a slow
 * broker still accepts connections.
 */
const connectRetryMs = 3000
/** The commands that find and limit a client, and so must work when it holds all connections. */
const diagnosticCommands: ReadonlySet<string> = new Set(['doctor', 'top', 'quota', 'config'])
/** Timeout per broker when a request is sent to all brokers. */
const fanOutTimeoutMs = 5000

/** Options for a request that is sent to all brokers, so that a broker that is down delays the result only briefly. */
export function fanOutOptions(shell: Shell): { readonly timeoutMs: number } {
  return { timeoutMs: shell.options.timeoutMs ?? fanOutTimeoutMs }
}

/**
 * Collects the brokers that did not respond while a list was gathered from all brokers. The command prints the partial
 * list, then fails and names them.
 */
export class UnresponsiveBrokers {
  readonly #brokers: UnresponsiveBroker[] = []

  /** Callback for the SDK's list methods. */
  readonly onUnresponsiveBroker = (broker: UnresponsiveBroker): void => {
    this.#brokers.push(broker)
  }

  /** Throws if a broker did not respond. `what` names the items that may be missing, such as `groups`. */
  throwIfAny(what: string): void {
    const [first] = this.#brokers
    if (first === undefined) return
    const ids = this.#brokers.map(({ id }) => id).join(' and ')
    const who = this.#brokers.length === 1 ? `Broker ${ids} is` : `Brokers ${ids} are`
    const message = `${who} not responding, so ${what} may be missing from this list: ${first.error.message}`
    throw new CommandError('FAILED', message)
  }
}

/** Warnings that are not about a wait. */
const noticeEvents = ['connector-advice', 'first-dead-letter']

/** Prints the SDK's warnings and the reason for its retries on stderr, so that a command never waits silently. */
function retryLogger(shell: Shell): Logger {
  const ignore = (): void => undefined
  return {
    debug: ignore,
    info: ignore,
    warn: ({ what, reason }, event) => {
      if (typeof reason !== 'string') return
      if (event === 'ambiguous-argument') {
        // @warning none: Passes on an event of the SDK.
        shell.warn({ code: 'CONFIG_WARNING', message: `Warning: ${reason}` })
        return
      }
      if (noticeEvents.includes(event)) {
        // @warning none: Passes on another event of the SDK.
        shell.note(`Warning: ${reason}`)
        return
      }
      const hasPrefix = typeof what !== 'string' || reason.startsWith(what)
      shell.note(`Still waiting: ${hasPrefix ? reason : `${what}: ${reason}`}`)
    },
    error: ignore,
  }
}

/** Runs `work`. If authorization fails, the error lists all ACLs that are missing for `used`. */
export async function withMissingAcls<T>(
  client: Client,
  used: UsedResources,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    const { withMissingPermissions } = await import('../../client/cluster/permissions.ts')
    throw await withMissingPermissions(client.connection(), cause, used)
  }
}

/** Calls `work` with a client that is configured from the global options. */
export async function withClient<T>(
  shell: Shell,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  return withClientInRack(shell, undefined, work)
}

/** Like `withClient`, but consumers fetch from a replica in `rack` if there is one (KIP-392). */
export async function withClientInRack<T>(
  shell: Shell,
  rack: string | undefined,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { Client } = await import('../sdk/index.ts')
  const tls = clientTls(shell.options.tls)
  const { login } = shell.options
  const client = new Client({
    bootstrap: shell.options.bootstrap,
    clientId: diagnosticCommands.has(shell.topCommand) ? diagnosticClientId : 'sluice-cli',
    connectTimeoutMs: shell.options.timeoutMs ?? defaultTimeoutMs,
    refusedTimeoutMs: shell.options.timeoutMs ?? connectRetryMs,
    requestTimeoutMs: shell.options.timeoutMs ?? defaultTimeoutMs,
    logger: retryLogger(shell),
    allowPlaintextCredentials: shell.options.allowPlaintextCredentials,
    ...(rack !== undefined && { rack }),
    ...(tls !== undefined && { tls }),
    ...(login !== undefined && { sasl: login }),
  })
  try {
    return await work(client)
  } finally {
    await client.close()
  }
}
