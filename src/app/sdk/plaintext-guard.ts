/** Keeps a client without TLS from sending an access token or a secret in a request to another host. */
import { isLoopbackHost } from '../../base/listener-name.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { parseAddresses } from '../../client/core/address.ts'
import { type ClientOptions } from '../../client/client.ts'
import { SluiceError } from '../../client/errors.ts'
import { Channel, type Transport } from '../../ports/transport.ts'
import { type RequestSecrets } from './sdk-feature.ts'

const optOut = 'allowPlaintextCredentials: true (--allow-plaintext-credentials in the CLI)'

/** Throws `INVALID_ARGUMENT` for a bootstrap list that would receive a token over the network. */
export function requireLoopback(bootstrap: ClientOptions['bootstrap']): void {
  const parsed = parseAddresses(bootstrap ?? '')
  const remote = parsed.ok ? parsed.addresses.find(({ host }) => !isLoopbackHost(host)) : undefined
  if (remote !== undefined)
    throw new SluiceError('INVALID_ARGUMENT', plaintextTokenMessage(remote.host))
}

function plaintextTokenMessage(host: string): string {
  return `An access token would travel to ${host} without TLS. Enable TLS, or accept the risk with ${optOut}`
}

/** Every broker is checked, because a bootstrap address on loopback can advertise others. */
export function guardPlaintext(
  transport: Transport,
  hasToken: boolean,
  secrets: RequestSecrets,
): Transport {
  return {
    probe: async (...call) => transport.probe(...call),
    connect: (options) => {
      const channel = transport.connect(options)
      const { host } = options
      if (isLoopbackHost(host)) return channel
      const { peer, close, isSlow } = channel
      const submit: Channel['submit'] = (api, request, requestOptions, listener) => {
        const rejection = hasToken
          ? reject('SASL_AUTHENTICATION_FAILED', `${plaintextTokenMessage(host)}.`)
          : rejectSecret(secrets[api]?.(request), host)
        if (rejection === undefined) channel.submit(api, request, requestOptions, listener)
        else
          queueMicrotask(() => {
            listener.onOutcome(rejection)
          })
      }
      return new Channel({ submit, peer, close, isSlow })
    },
  }
}

function rejectSecret(name: string | undefined, host: string): Rejection | undefined {
  if (name === undefined) return undefined
  return reject(
    'INVALID_CONFIG',
    `${name} would travel to ${host} without TLS. Enable TLS, use a reference such as \${file:PATH}, or accept the risk with ${optOut}.`,
  )
}
