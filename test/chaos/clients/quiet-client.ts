/** Makes clients that log nothing: the cluster is broken on purpose, and nobody has to be warned of that. */
import { Client, type ClientOptions, type Logger } from '../../../src/app/sdk/index.ts'

const nobody = (): void => undefined
const logger: Logger = { debug: nobody, info: nobody, warn: nobody, error: nobody }

/** A client that says nothing. `way` has the addresses of the cluster, and what that asks of its clients. */
export function quietClient(way: ClientOptions, clientId: string): Client {
  return new Client({ ...way, clientId, logger })
}
