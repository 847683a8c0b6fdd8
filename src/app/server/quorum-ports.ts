/** The ports with which a node that has not started yet sends requests to controllers. */
import { type Settings } from '../../config/settings.ts'
import { nodeAuthenticator } from '../../protocol/grpc/auth/client-authenticator.ts'
import { GrpcTransport } from '../../protocol/grpc/client/transport.ts'
import { systemClock } from '../../host/system/system-clock.ts'
import { CertificateError } from '../../host/tls/keystore.ts'
import { openNodeTls } from '../../host/tls/node-tls.ts'
import { type Ports } from '../../ports/ports.ts'

/** Returns undefined if the node's certificates are not installed yet. */
export function quorumPorts(settings: Settings): Pick<Ports, 'clock' | 'transport'> | undefined {
  const deps = { clock: systemClock(), telemetry: { log: () => undefined } }
  try {
    const transport = new GrpcTransport({
      ...deps,
      tlsFor: openNodeTls(settings, deps).client,
      authenticatorFor: nodeAuthenticator(settings),
    })
    return { clock: deps.clock, transport }
  } catch (cause) {
    if (cause instanceof CertificateError) return undefined
    throw cause
  }
}
