/** The ports of mirrors on the real host. */
import { hasException } from '../../config/security-policy.ts'
import { type HostPorts } from '../../ports/ports.ts'
import { kafkaConnector } from './host/source-connection.ts'
import { systemSecrets } from './host/system-secrets.ts'

const plaintextOptOut = 'plaintext-credentials in security.exceptions on every broker'

export const mirrors: HostPorts = (settings, clock) => ({
  kafka: kafkaConnector(
    clock,
    hasException(settings, 'plaintext-credentials') ? undefined : plaintextOptOut,
  ),
  secrets: systemSecrets(settings),
})
