/** Creates clients that log nothing, because warnings are only noise when the cluster is broken on purpose. */
import { Client, type ClientOptions, type Logger } from '../../../src/app/sdk/index.ts'

const nobody = (): void => undefined
const logger: Logger = { debug: nobody, info: nobody, warn: nobody, error: nobody }

/** `options` holds the cluster's bootstrap addresses and security settings. */
export function quietClient(way: ClientOptions, clientId: string): Client {
  return new Client({ ...way, clientId, logger })
}
