/** Creates clients that log nothing, because warnings are only noise when the cluster is broken on purpose. */
import { Client, type ClientOptions, type Logger } from '../../../src/app/sdk/index.ts'

const noop = (): void => undefined
const logger: Logger = { debug: noop, info: noop, warn: noop, error: noop }

/** `options` holds the cluster's bootstrap addresses and security settings. */
export function quietClient(options: ClientOptions, clientId: string): Client {
  return new Client({ ...options, clientId, logger })
}
