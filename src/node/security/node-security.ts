/**
 * Builds a node's authorizer and authenticator from its settings. Startup fails if other nodes would reject this node's
 * requests, because such a cluster would never become ready. The users as which nodes authenticate are protected
 * against changes.
 */
import {
  anonymous,
  localNodePrincipal,
  type RequestContext,
} from '../../protocol/core/api/request-context.ts'
import { interNodeListeners } from '../../config/security-policy.ts'
import { usesSasl, protocolOf } from '../../config/security-protocol.ts'
import { allMechanisms, settingOfListener } from '../../config/settings/listener-settings.ts'
import { type Settings } from '../../config/settings.ts'
import { Authorizer } from '../../cluster/access/core/authorizer.ts'
import { unmatchableSuperUsers, superUsersOf } from '../../cluster/controller/core/security/acls.ts'
import {
  type PasswordCredentials,
  readJaasCredentials,
  readJaasOptions,
  unsupportedOptionMessage,
} from '../../protocol/core/security/jaas-config.ts'
import { type Authenticator } from '../../ports/security/authenticator.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type AuthorizationState } from '../listeners/authorized-handler.ts'
import { NodeAuthenticator } from './node-authenticator.ts'
import { StartFailure } from '../start-failure.ts'
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Peer } from '../../ports/security/handshakes.ts'
import { type Quorum } from '../../cluster/raft/raft-driver.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type Apis, type ApiName } from '../../protocol/core/api/apis.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type Clock } from '../../ports/clock.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'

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

/** Every running node fetches from the active controller much more often than this. */
const runningMs = 10_000

/** Throws `StartFailure` when the settings contradict each other. */
export function nodeSecurity({ settings, ports, images, isCaughtUp }: SecurityDeps): NodeSecurity {
  const nodes = readJaasCredentials(settings['sasl.jaas.config'])
  checkSaslSettings(settings, nodes)
  for (const name of readJaasOptions(settings['sasl.jaas.config'])?.keys() ?? []) {
    const reason = unsupportedOptionMessage(name)
    if (reason !== undefined) ports.telemetry.log('warn', 'jaas-option-ignored', { reason })
  }
  const superUsers = superUsersFor(settings, nodes)
  const hasAuthorizer = settings['authorizer.class.name'] !== ''
  if (hasAuthorizer) {
    for (const { name, reason } of unmatchableSuperUsers(settings['super.users']))
      ports.telemetry.log('warn', 'super-user-invalid', { name, reason })
    checkNodesAreSuperUsers(settings, superUsers)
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

/** The entries of `super.users`, and the user with which nodes authenticate to each other. */
function superUsersFor(
  settings: Settings,
  nodes: PasswordCredentials | undefined,
): ReadonlySet<string> {
  const isUsed = interNodeListeners(settings).some((name) => usesSasl(protocolOf(settings, name)))
  const own = isUsed && nodes !== undefined ? [`User:${nodes.username}`] : []
  return new Set([...superUsersOf(settings['super.users']), ...own])
}

function checkSaslSettings(settings: Settings, nodes: PasswordCredentials | undefined): void {
  const mechanisms = allMechanisms(settings)
  const jwksUrl = settings['sasl.oauthbearer.jwks.endpoint.url']
  if (mechanisms.includes('OAUTHBEARER') && jwksUrl === '')
    throw invalid(
      'OAUTHBEARER in sasl.enabled.mechanisms needs sasl.oauthbearer.jwks.endpoint.url: the JWKS URL of the token issuer',
    )
  const audiences = settings['sasl.oauthbearer.expected.audience']
  if (mechanisms.includes('OAUTHBEARER') && audiences.length === 0)
    throw invalid(
      'OAUTHBEARER in sasl.enabled.mechanisms needs sasl.oauthbearer.expected.audience: the aud claim of the tokens for this cluster. Without it, a token for any other application would be accepted',
    )
  const saslListener = interNodeListeners(settings).find((name) =>
    usesSasl(protocolOf(settings, name)),
  )
  if (saslListener !== undefined && nodes === undefined)
    throw invalid(
      `nodes authenticate to each other on the listener ${saslListener}: set their credentials in sasl.jaas.config`,
    )
}

/** On a SASL listener nodes are super users anyway, and on a TLS listener their certificates name them. */
function checkNodesAreSuperUsers(settings: Settings, superUsers: ReadonlySet<string>): void {
  const plain = interNodeListeners(settings).find(
    (name) => protocolOf(settings, name) === 'PLAINTEXT',
  )
  if (plain === undefined || superUsers.has(anonymous)) return
  throw invalid(
    `with authorizer.class.name, nodes have to be super users, and on the listener ${plain} (PLAINTEXT) they are ${anonymous}: map it to SASL_PLAINTEXT or SASL_SSL in listener.security.protocol.map`,
  )
}

function invalid(message: string): StartFailure {
  return new StartFailure('INVALID_CONFIG', `${message}.`)
}

interface HandshakeDeps {
  readonly ports: Pick<Ports, 'handshakes'>
  readonly settings: Settings
  readonly clusterId: ClusterId
  readonly images: MetadataPublisher
  readonly authorizer: Authorizer | undefined
  readonly quorum: () => Quorum | undefined
}

/**
 * Gives the `Handshakes` port what it needs to know about the cluster: the super users, and the peers of this node.
 * Throws `StartFailure` if the other nodes would reject this node's certificates.
 */
export async function startHandshakes(deps: HandshakeDeps, background: Lifecycle): Promise<void> {
  const { handshakes } = deps.ports
  if (handshakes === undefined) return
  const context = {
    clusterId: deps.clusterId,
    isSuperUser: (principal: string) => deps.authorizer?.accessOf(principal, '') === undefined,
    peers: () => peersOf(deps),
  }
  const failure = await handshakes.verify(context)
  if (failure !== undefined) throw new StartFailure('INVALID_CONFIG', failure)
  background.spawn('handshakes', async (signal) => handshakes.run(context, signal))
}

function peersOf({ settings, images, quorum }: HandshakeDeps): readonly Peer[] {
  const { brokers, offset } = images.current()
  const voters = quorum()?.votersAt(offset).voters ?? []
  const isBroker = settings['process.roles'].includes('broker')
  const controllers = voters.flatMap(({ nodeId, endpoints: [endpoint] }) =>
    endpoint ? { ...endpoint, nodeId, isDedicatedController: !brokers.has(nodeId) } : [],
  )
  const others = (isBroker ? [...brokers.values()] : []).flatMap(({ id, endpoints }) => {
    const endpoint = findListener(endpoints, settings['inter.broker.listener.name'])
    return endpoint ? { ...endpoint, nodeId: id, isDedicatedController: false } : []
  })
  return [...controllers, ...others].filter(({ nodeId }) => nodeId !== settings['node.id'])
}

interface NodeUsersDeps {
  readonly clock: Clock
  readonly images: MetadataPublisher
  readonly nodeId: NodeId
  /** The user in this node's `sasl.jaas.config`. */
  readonly username: string
}

type Inspectors = {
  readonly [A in ApiName]?: (
    request: Apis[A]['request'],
    context: RequestContext,
  ) => Rejection | undefined
}

/**
 * Protects the users as which nodes authenticate. A node accepts its own `sasl.jaas.config` without metadata, but
 * during a rotation the nodes have different users, and accept each other only through the stored credentials. Changing
 * one of those would split the cluster.
 *
 * Wraps the handler of a controller listener with SASL, behind its authorization.
 */
export function protectingNodeUsers(handler: RequestHandler, deps: NodeUsersDeps): RequestHandler {
  const { clock, images, nodeId, username } = deps
  const seen = new Map<NodeId, { readonly principal: string; readonly atMs: number }>()
  const forgetStopped = (): void => {
    for (const [id, { atMs }] of seen) if (clock.nowMs() - atMs > runningMs) seen.delete(id)
  }
  const inspectors: Inspectors = {
    'quorum-fetch': ({ replica }, { principal }) => {
      if (!seen.has(replica.nodeId)) forgetStopped()
      if (replica.nodeId !== nodeId) seen.set(replica.nodeId, { principal, atMs: clock.nowMs() })
      return undefined
    },
    'alter-users': ({ changes }) => {
      forgetStopped()
      const nodes = [...seen, [nodeId, { principal: `User:${username}` }] as const]
      for (const { name, mechanism } of changes) {
        const ids = nodes.flatMap(([id, node]) => (node.principal === `User:${name}` ? id : []))
        const isStored = images.current().users.get(name)?.[mechanism] !== undefined
        if (isStored && ids.length > 0 && ids.length < nodes.length)
          return reject(
            'POLICY_VIOLATION',
            `Node ${ids.toSorted((one, other) => one - other).join(', ')} authenticates as ${name}, and the other nodes need that user's stored password to accept it. First give every node the same user in sasl.jaas.config.`,
          )
      }
      return undefined
    },
  }
  return {
    handle: (api, request, context) => {
      const rejection = inspectors[api]?.(request, context)
      return rejection === undefined
        ? handler.handle(api, request, context)
        : Promise.resolve(rejection)
    },
  }
}
