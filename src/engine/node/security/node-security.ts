/**
 * Builds a node's authorizer and authenticator from its settings. Startup fails if other nodes would reject this node's
 * requests, because such a cluster would never become ready.
 */
import { anonymous, localNodePrincipal } from '../../../core/api/request-context.ts'
import { usesSasl, protocolOf } from '../../../core/config/security-protocol.ts'
import {
  allMechanisms,
  settingOfListener,
} from '../../../core/config/settings/listener-settings.ts'
import { type Settings } from '../../../core/config/settings.ts'
import { Authorizer } from '../../../core/access/authorizer.ts'
import {
  unmatchableSuperUsers,
  superUsersOf,
} from '../../../core/controller/security/validate-acl.ts'
import {
  type PasswordCredentials,
  readJaasCredentials,
  readJaasOptions,
  unsupportedOptionMessage,
} from '../../../core/security/jaas-config.ts'
import {
  acceptsAnyAudience,
  missingAudienceMessage,
} from '../../../core/security/token-audience.ts'
import { type Authenticator } from '../../ports/security/authenticator.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataPublisher } from '../../quorum/metadata-publisher.ts'
import { type AuthorizationState } from '../listeners/authorized-handler.ts'
import { NodeAuthenticator } from './node-authenticator.ts'
import { StartFailure } from '../start-failure.ts'

export interface NodeSecurity {
  /** Undefined if authorization is disabled. */
  readonly authorization: AuthorizationState | undefined
  /** Returns undefined if the node cannot authenticate clients. */
  readonly authenticatorOf: (listener: string) => Authenticator | undefined
}

export interface SecurityDeps {
  readonly settings: Settings
  readonly ports: Pick<Ports, 'clock' | 'passwords' | 'telemetry' | 'tokens'>
  readonly images: MetadataPublisher
  /** Whether the latest metadata image is current. A starting node replays older images first. */
  readonly isCaughtUp: () => boolean
}

/** How long an authentication waits for a starting node to load its metadata. */
const startupWaitMsMax = 10_000

/** Throws `StartFailure` when the settings contradict each other. */
export function nodeSecurity({ settings, ports, images, isCaughtUp }: SecurityDeps): NodeSecurity {
  const nodes = readJaasCredentials(settings['sasl.jaas.config'])
  checkSaslSettings(settings, nodes)
  const mechanisms = allMechanisms(settings)
  if (acceptsAnyAudience(mechanisms, settings['sasl.oauthbearer.expected.audience']))
    ports.telemetry.log('warn', 'oauth-audience-not-checked', { reason: missingAudienceMessage })
  for (const name of readJaasOptions(settings['sasl.jaas.config'])?.keys() ?? []) {
    const reason = unsupportedOptionMessage(name)
    if (reason !== undefined) ports.telemetry.log('warn', 'jaas-option-ignored', { reason })
  }
  const superUsers = superUsersOf(settings['super.users'])
  const hasAuthorizer = settings['authorizer.class.name'] !== ''
  if (hasAuthorizer) {
    for (const { name, reason } of unmatchableSuperUsers(settings['super.users']))
      ports.telemetry.log('warn', 'super-user-is-nobody', { name, reason })
    checkNodesAreSuperUsers(settings, nodes, superUsers)
  }
  const { clock, passwords, tokens } = ports
  const authenticator =
    passwords &&
    new NodeAuthenticator({
      clock,
      passwords,
      ...(tokens && { tokens }),
      nodes,
      user: (name) => images.current().users.get(name),
      awaitUsers: async () =>
        images.published.until(isCaughtUp, { timeout: { clock, ms: startupWaitMsMax } }),
    })
  return {
    authorization: hasAuthorizer
      ? {
          isReady: isCaughtUp,
          authorizer: new Authorizer({
            image: () => images.current(),
            superUsers: new Set([...superUsers, localNodePrincipal]),
            allowsIfNoAcl: settings['allow.everyone.if.no.acl.found'],
          }),
        }
      : undefined,
    authenticatorOf: (listener) =>
      authenticator?.accepting(settingOfListener(settings, listener, 'sasl.enabled.mechanisms')),
  }
}

/** The listeners that nodes use to reach each other. */
function interNodeListeners(settings: Settings): readonly string[] {
  const interBroker = settings['process.roles'].includes('broker')
    ? [settings['inter.broker.listener.name']]
    : []
  return [...interBroker, ...settings['controller.listener.names']]
}

function checkSaslSettings(settings: Settings, nodes: PasswordCredentials | undefined): void {
  const mechanisms = allMechanisms(settings)
  const jwksUrl = settings['sasl.oauthbearer.jwks.endpoint.url']
  if (mechanisms.includes('OAUTHBEARER') && jwksUrl === '')
    throw invalid(
      'OAUTHBEARER in sasl.enabled.mechanisms needs sasl.oauthbearer.jwks.endpoint.url: the JWKS URL of the token issuer',
    )
  const saslListener = interNodeListeners(settings).find((name) =>
    usesSasl(protocolOf(settings, name)),
  )
  if (saslListener !== undefined && nodes === undefined)
    throw invalid(
      `nodes authenticate to each other on the listener ${saslListener}: set their credentials in sasl.jaas.config`,
    )
}

function checkNodesAreSuperUsers(
  settings: Settings,
  nodes: PasswordCredentials | undefined,
  superUsers: ReadonlySet<string>,
): void {
  for (const listener of interNodeListeners(settings)) {
    const protocol = protocolOf(settings, listener)
    // With SSL, a node's principal comes from its certificate.
    if (protocol === 'SSL') continue
    const principal = usesSasl(protocol) ? `User:${nodes?.username ?? ''}` : anonymous
    if (superUsers.has(principal)) continue
    throw invalid(
      `with authorizer.class.name, nodes have to be super users, and on the listener ${listener} (${protocol}) they are ${principal}: ` +
        (principal === anonymous
          ? 'map it to SASL_PLAINTEXT or SASL_SSL in listener.security.protocol.map'
          : `add ${principal} to super.users`),
    )
  }
}

function invalid(message: string): StartFailure {
  return new StartFailure('INVALID_CONFIG', `${message}.`)
}
