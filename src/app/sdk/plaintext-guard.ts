/** Keeps a client without TLS from sending an access token or a mirror's secrets to another host. */
import { isLoopbackHost } from '../../base/listener-name.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { parseAddresses } from '../../client/core/address.ts'
import { literalSecretsOf } from '../../features/mirrors/core/secret-references.ts'
import { type ClientOptions } from '../../client/client.ts'
import { SluiceError } from '../../client/errors.ts'
import { Channel, type Transport } from '../../ports/transport.ts'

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
export function guardPlaintext(transport: Transport, hasToken: boolean): Transport {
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
          : api === 'start-mirror'
            ? rejectLiteralSecret(request as Apis['start-mirror']['request'], host)
            : undefined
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

function rejectLiteralSecret(
  { settings }: Apis['start-mirror']['request'],
  host: string,
): Rejection | undefined {
  const [name] = literalSecretsOf(settings)
  if (name === undefined) return undefined
  return reject(
    'INVALID_CONFIG',
    `The mirror’s ${name} would travel to ${host} without TLS. Enable TLS, use a reference such as \${file:PATH}, or accept the risk with ${optOut}.`,
  )
}
