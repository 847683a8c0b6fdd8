/**
 * The protections that a node has by default, and the values of `security.exceptions` that turn them off. A node
 * refuses to start if its listeners leave a way in that the setting does not name.
 */
import {
  isLoopbackHost,
  listenerNameOf,
  parseHostPort,
  parseListener,
} from '../base/listener-name.ts'
import { anonymous } from '../protocol/core/api/request-context.ts'
import { securityExceptions } from './formats.ts'
import { protocolOf, usesSasl } from './security-protocol.ts'
import { settingOfListener } from './settings/listener-settings.ts'
import { givenKeys, type Settings } from './settings.ts'

export type SecurityException = (typeof securityExceptions)[number]

/** What each exception leaves open. */
export const exceptionRisks: Readonly<Record<SecurityException, string>> = {
  'anonymous-clients': 'other hosts may connect without authentication',
  'anonymous-nodes': 'any caller can act as a node on the controller or inter-broker listener',
  'no-acls': 'every user has full access',
  'public-metrics': 'other hosts may read /metrics, which names topics and groups',
  'plaintext-credentials': 'passwords and tokens may cross the network without TLS',
  'shared-directories': 'other users of the host may read the data files',
}

/** Something that needs an exception. */
export interface SecurityGap {
  readonly exception: SecurityException
  /** One or two sentences: what is open, and how to close it. */
  readonly message: string
}

/** While a running cluster is being secured, its plain listeners stay open beside the new ones. */
const whileSecuring: readonly SecurityException[] = ['anonymous-clients', 'anonymous-nodes']

export function hasException(settings: Settings, exception: SecurityException): boolean {
  return (
    settings['security.exceptions'].includes(exception) ||
    (whileSecuring.includes(exception) && isBeingSecured(settings))
  )
}

/** Whether ACLs are on although `authorizer.class.name` is not set. */
export function enforcesAclsByDefault(settings: Settings): boolean {
  return authenticatesClients(settings) && !hasException(settings, 'no-acls')
}

/** The listeners that nodes use to reach each other. */
export function interNodeListeners(settings: Settings): readonly string[] {
  const interBroker = isBroker(settings) ? [settings['inter.broker.listener.name']] : []
  return [...interBroker, ...settings['controller.listener.names']]
}

/** Returns why a node must not open its ports with these settings, if there is a reason. */
export function explainOpenListeners(settings: Settings): string | undefined {
  const gaps = [
    ...anonymousClients(settings),
    ...anonymousNodes(settings),
    ...unknownNodePrincipals(settings),
    ...plaintextCredentials(settings),
  ].filter(({ exception }) => !hasException(settings, exception))
  return gaps.length === 0 ? undefined : explainGaps(settings, gaps)
}

/** Describes the gaps, and gives the one line that accepts all of them. */
export function explainGaps(settings: Settings, gaps: readonly SecurityGap[]): string {
  const line = exceptionsLine(settings, gaps)
  const unchanged = exceptionsLine(settings, [...gaps, ...lockouts(settings)])
  const upgrade =
    line === unchanged
      ? ''
      : ` To upgrade from 0.5.0 and lock no client out, set ${unchanged} instead.`
  return `${messagesOf(gaps)} To accept the risk instead, set ${line} on every node.${upgrade}`
}

/**
 * Returns what the operator must choose before this node joins a cluster that release 0.5.0 may still serve, where a
 * new default would lock clients out of this node alone. `others` are such cases in the metadata.
 */
export function explainUpgradeChoice(
  settings: Settings,
  others: readonly SecurityGap[],
): string | undefined {
  const chosen = settings['security.exceptions']
  const gaps = [...lockouts(settings), ...others].filter(
    ({ exception }) => !hasException(settings, exception),
  )
  // Any value accepts protected metrics, because no other setting could say so.
  const isChosen =
    chosen.includes('none') ||
    gaps.every(({ exception }) => exception === 'public-metrics' && chosen.length > 0)
  if (isChosen) return undefined
  return `This release protects more by default than the one that this cluster is upgraded from. ${messagesOf(gaps)} To apply the new defaults now, add none to security.exceptions. To lock no client out, set ${exceptionsLine(settings, gaps)} on every node.`
}

/** The defaults that deny something that release 0.5.0 allowed with the same settings. */
function lockouts(settings: Settings): readonly SecurityGap[] {
  const acls: SecurityGap = {
    exception: 'no-acls',
    message: 'Authentication now turns ACLs on, so a user without ACLs would be denied.',
  }
  const metrics: SecurityGap = {
    exception: 'public-metrics',
    message: 'Other hosts now need credentials for /metrics.',
  }
  const hidesMetrics = isHttpExposed(settings) && httpAuthenticates(settings)
  return [
    ...(hasImplicitAcls(settings) ? [acls] : []),
    ...(hidesMetrics && !isBeingSecured(settings) ? [metrics] : []),
  ]
}

function anonymousClients(settings: Settings): readonly SecurityGap[] {
  // With authentication for clients, an open controller listener is the other exception.
  const isExempt = (name: string): boolean =>
    authenticatesClients(settings) && isControllerListener(settings, name)
  const open = ownListeners(settings)
    .filter((text) => isExposed(text) && !isExempt(listenerNameOf(text)))
    .filter((text) => !authenticates(settings, listenerNameOf(text)))
  if (isHttpExposed(settings) && !httpAuthenticates(settings))
    open.push(`http.listener=${settings['http.listener']}`)
  if (open.length === 0) return []
  const message = `Other hosts could use ${open.join(', ')} without authentication: bind to 127.0.0.1, or use SASL_SSL in listener.security.protocol.map.`
  return [{ exception: 'anonymous-clients', message }]
}

function anonymousNodes(settings: Settings): readonly SecurityGap[] {
  const open = authenticatesClients(settings) ? openInterNodeListeners(settings) : []
  if (open.length === 0) return []
  const message = `Clients authenticate, but any caller could act as a node on the listener ${open.join(' and ')}: use SASL_SSL or SASL_PLAINTEXT for it in listener.security.protocol.map, or SSL with ssl.client.auth=required.`
  return [{ exception: 'anonymous-nodes', message }]
}

/** ACLs need nodes that are super users, and only a SASL user is known to be the same on all nodes. */
function unknownNodePrincipals(settings: Settings): readonly SecurityGap[] {
  if (!hasImplicitAcls(settings)) return []
  const superUsers = settings['super.users']
  if (openInterNodeListeners(settings).length > 0) {
    if (superUsers.includes(anonymous)) return []
    const message = 'ACLs can only be enforced once nodes authenticate.'
    return [{ exception: 'no-acls', message }]
  }
  const usesCertificates = interNodeListeners(settings).some(
    (name) => protocolOf(settings, name) === 'SSL',
  )
  const message =
    'Authentication turns ACLs on, and nodes must be super users: add the name in the certificate of each node to super.users, such as User:CN=node-1.'
  return usesCertificates && superUsers === '' ? [{ exception: 'no-acls', message }] : []
}

function plaintextCredentials(settings: Settings): readonly SecurityGap[] {
  return ownListeners(settings).flatMap((text) => {
    const name = listenerNameOf(text)
    const revealing = settingOfListener(settings, name, 'sasl.enabled.mechanisms').filter(
      (mechanism) => !mechanism.startsWith('SCRAM-'),
    )
    const isPlaintext = protocolOf(settings, name) === 'SASL_PLAINTEXT' && isExposed(text)
    if (!isPlaintext || revealing.length === 0) return []
    const message = `The listener ${name} would receive ${revealing.join(' and ')} credentials from other hosts without TLS: use SASL_SSL, or enable only SCRAM there.`
    return [{ exception: 'plaintext-credentials', message }]
  })
}

function openInterNodeListeners(settings: Settings): readonly string[] {
  const own = ownListeners(settings).map(listenerNameOf)
  // Only the node that has a TLS listener knows whether it requires certificates.
  return interNodeListeners(settings).filter((name) =>
    own.includes(name)
      ? !authenticates(settings, name)
      : protocolOf(settings, name) === 'PLAINTEXT',
  )
}

function hasImplicitAcls(settings: Settings): boolean {
  return (
    enforcesAclsByDefault(settings) && settings[givenKeys]?.has('authorizer.class.name') === false
  )
}

function authenticatesClients(settings: Settings): boolean {
  return clientListeners(settings).some((name) => authenticates(settings, name))
}

function isBeingSecured(settings: Settings): boolean {
  return (
    settings['http.anonymous.enable'] &&
    authenticatesClients(settings) &&
    clientListeners(settings).some((name) => !authenticates(settings, name))
  )
}

/** A dedicated controller knows the brokers' listeners from the protocol map, and otherwise goes by its own. */
function clientListeners(settings: Settings): readonly string[] {
  const controllers = settings['controller.listener.names']
  if (isBroker(settings))
    return settings.listeners.map(listenerNameOf).filter((name) => !controllers.includes(name))
  const others = settings['listener.security.protocol.map']
    .map((entry) => entry.split(':')[0]?.trim() ?? '')
    .filter((name) => !controllers.some((one) => one.toUpperCase() === name.toUpperCase()))
  return others.length > 0 ? others : controllers
}

/** The HTTP port follows the node's strictest client listener, or a dedicated controller's own listeners. */
function httpAuthenticates(settings: Settings): boolean {
  return isBroker(settings)
    ? authenticatesClients(settings)
    : ownListeners(settings).some((text) => authenticates(settings, listenerNameOf(text)))
}

function authenticates(settings: Settings, listener: string): boolean {
  const protocol = protocolOf(settings, listener)
  return (
    usesSasl(protocol) ||
    (protocol === 'SSL' && settingOfListener(settings, listener, 'ssl.client.auth') === 'required')
  )
}

/** The items of `listeners` that this node's roles open. */
function ownListeners(settings: Settings): readonly string[] {
  return settings.listeners.filter((text) =>
    settings['process.roles'].includes(
      isControllerListener(settings, listenerNameOf(text)) ? 'controller' : 'broker',
    ),
  )
}

function isControllerListener(settings: Settings, name: string): boolean {
  return settings['controller.listener.names'].includes(name)
}

function isBroker(settings: Settings): boolean {
  return settings['process.roles'].includes('broker')
}

function isExposed(listener: string): boolean {
  return !isLoopbackHost(parseListener(listener)?.host ?? '')
}

function isHttpExposed(settings: Settings): boolean {
  const address = parseHostPort(settings['http.listener'])
  return address !== undefined && !isLoopbackHost(address.host)
}

function messagesOf(gaps: readonly SecurityGap[]): string {
  return gaps.map(({ message }) => message).join(' ')
}

function exceptionsLine(settings: Settings, gaps: readonly SecurityGap[]): string {
  const wanted = [...settings['security.exceptions'], ...gaps.map(({ exception }) => exception)]
  return `security.exceptions=${securityExceptions.filter((one) => wanted.includes(one)).join(',')}`
}
