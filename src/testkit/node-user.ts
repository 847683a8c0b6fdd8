/** Gives the connections between the nodes of a test cluster the principal that they would authenticate as. */
import { type Settings } from '../config/settings.ts'
import { readJaasCredentials } from '../protocol/core/security/jaas-config.ts'
import { type Transport } from '../ports/transport.ts'

/**
 * The simulated network has no authentication, and takes a client ID such as `User:ann` for the principal. Without it,
 * ACLs would apply to the requests that a broker forwards to the controller.
 */
export function asNodeUser(transport: Transport, settings: Settings): Transport {
  const username = readJaasCredentials(settings['sasl.jaas.config'])?.username
  if (username === undefined) return transport
  return {
    ...transport,
    connect: (options) =>
      transport.connect({ ...options, hello: { ...options.hello, clientId: `User:${username}` } }),
  }
}
