// Derives a node's ID, roles and settings from the release (release.json) and the name of its pod. Has no side effects.

/** Dedicated controllers are numbered from here. IDs from 1000 belong to additional broker processes. */
const firstControllerId = 900

/**
 * The listeners of the nodes in each `securingRound`. The first of each list carries the traffic between nodes. The
 * secured listeners open beside the plain ones, the nodes move to them, and the plain ones close.
 */
const rounds = [
  { client: ['CLIENT'], controller: ['CONTROLLER'] },
  { client: ['CLIENT', 'SECURE'], controller: ['CONTROLLER', 'QUORUM'] },
  { client: ['SECURE', 'CLIENT'], controller: ['QUORUM', 'CONTROLLER'] },
  { client: ['SECURE'], controller: ['QUORUM'] },
]
const ports = { CLIENT: 7092, CONTROLLER: 7093, SECURE: 7095, QUORUM: 7096 }

/** The node ID and the address of each controller. */
export function controllersOf(release, namespace) {
  const set = release.hasDedicatedControllers ? `${release.name}-controller` : release.name
  const [listener] = rounds[release.securingRound].controller
  return Array.from({ length: release.controllerCount }, (_, ordinal) => {
    const { id, host } = nodeOf(release, { POD: `${set}-${ordinal}`, NAMESPACE: namespace })
    return { id, address: `${host}:${ports[listener]}` }
  })
}

export function nodeOf(release, { POD, NAMESPACE }) {
  const [, set, digits] = /^(.+)-(\d+)$/.exec(POD)
  const ordinal = Number(digits)
  const isBroker = set === release.name
  return {
    id: isBroker ? ordinal : firstControllerId + ordinal,
    host: `${POD}.${set}.${NAMESPACE}.svc`,
    isBroker,
    isController: release.hasDedicatedControllers ? !isBroker : ordinal < release.controllerCount,
  }
}

/** The log directories of a broker, one on each of its volumes. */
export function logDirectoriesOf(release, env) {
  const count = nodeOf(release, env).isBroker ? release.volumeCount : 1
  return Array.from(
    { length: count },
    (_, index) => `${env.DATA_DIR}${index ? `-${index}` : ''}/records`,
  )
}

/** The node's settings as environment variables, which keeps the password out of files and of the command line. */
export function settingsOf(release, env, { rack, externalAddress }) {
  const { id, host, isBroker, isController } = nodeOf(release, env)
  const { client, controller } = rounds[release.securingRound]
  const all = listenersOf(release)
  const own = all
    .filter(({ name }) => (controller.includes(name) ? isController : isBroker))
    .map((one) => ({
      ...one,
      address: one.name === 'EXTERNAL' ? externalAddress : `${host}:${one.port}`,
    }))
    .filter(({ address }) => address)
  // `config` may have settings for the external listener while it is disabled.
  const protocols = { EXTERNAL: release.protocol }
  for (const { name, protocol } of all) protocols[name] = protocol
  const settings = {
    'node.id': id,
    'process.roles': [isBroker && 'broker', isController && 'controller'].filter(Boolean),
    listeners: own.map(({ name, port }) => `${name}://${env.LISTEN_ADDRESS}:${port}`),
    'advertised.listeners': own.map(({ name, address }) => `${name}://${address}`),
    'listener.security.protocol.map': Object.entries(protocols).map((entry) => entry.join(':')),
    'security.exceptions': exceptionsOf(release),
    'controller.listener.names': controller,
    ...(isBroker && { 'inter.broker.listener.name': client[0] }),
    'http.listener': `${env.LISTEN_ADDRESS}:7080`,
    ...(isSecuring(release) && { 'http.anonymous.enable': true }),
    'controller.quorum.bootstrap.servers': controllersOf(release, env.NAMESPACE).map(
      ({ address }) => address,
    ),
    'log.dirs': logDirectoriesOf(release, env),
    'metadata.log.dir': `${env.DATA_DIR}/metadata`,
    ...(rack && { 'broker.rack': rack }),
    ...(release.protocol.endsWith('SSL') && {
      'ssl.keystore.location': env.SLUICE_TLS_CERT,
      'ssl.key.location': env.SLUICE_TLS_KEY,
      'ssl.truststore.location': env.SLUICE_TLS_CA,
    }),
    ...(release.protocol.startsWith('SASL_') && saslSettings(release, env)),
  }
  for (const listener of own)
    for (const [key, value] of Object.entries(listenerSettings(listener, env)))
      settings[`listener.name.${listener.name}.${key}`] = value
  return Object.fromEntries(
    Object.entries(settings).map(([key, value]) => [
      `SLUICE_${key.replaceAll('.', '_').toUpperCase()}`,
      String(value),
    ]),
  )
}

/** Never empty, because an upgraded node requires a choice, which the chart has already asked for. */
function exceptionsOf({ protocol, listeners, securityExceptions }) {
  const isOpen =
    !protocol.startsWith('SASL_') || listeners.some((one) => one.authentication === 'none')
  const all = [...(isOpen ? ['anonymous-clients'] : []), ...securityExceptions]
  return all.length > 0 ? all : ['none']
}

/** Whether the plain listeners are still open beside the secured ones. */
export function isSecuring({ securingRound }) {
  return securingRound === 1 || securingRound === 2
}

/** The listeners of all nodes. `protocol` is that of the release, unless a listener has its own values. */
function listenersOf(release) {
  const { client, controller } = rounds[release.securingRound]
  const inherited = isSecuring(release) ? 'PLAINTEXT' : release.protocol
  const fixed = [...client, ...controller].map((name) => {
    const protocol = name === 'SECURE' || name === 'QUORUM' ? release.protocol : inherited
    // Without SASL, only a certificate distinguishes a node from a client.
    const needsCertificate = controller.includes(name) && protocol === 'SSL'
    return {
      name,
      port: ports[name],
      protocol,
      ...(needsCertificate && { authentication: 'certificate' }),
    }
  })
  const added = release.listeners.map((listener) => {
    const { tls = Boolean(listener.secretName) || inherited.endsWith('SSL'), authentication } =
      listener
    const hasSasl = authentication ? authentication === 'sasl' : inherited.startsWith('SASL_')
    const protocol = `${hasSasl ? 'SASL_' : ''}${tls ? 'SSL' : 'PLAINTEXT'}`
    return { ...listener, name: listener.name.toUpperCase(), protocol }
  })
  return [...fixed, ...added]
}

function listenerSettings({ name, secretName, authentication, mechanisms }, env) {
  const directory = `${env.LISTENER_TLS_DIR}/${name.toLowerCase()}`
  return {
    ...(secretName && {
      'ssl.keystore.location': `${directory}/tls.crt`,
      'ssl.key.location': `${directory}/tls.key`,
    }),
    ...(authentication === 'certificate' && { 'ssl.client.auth': 'required' }),
    ...(mechanisms && { 'sasl.enabled.mechanisms': mechanisms }),
  }
}

function saslSettings(release, { SLUICE_USER: user, SLUICE_PASSWORD: password }) {
  if (!user || user !== user.trim() || user.includes(';'))
    throw new Error(
      `The username ${JSON.stringify(user)} in the SASL Secret must not be empty, contain a semicolon, or start or end with whitespace. Create the Secret again.`,
    )
  if (!password)
    throw new Error('The password in the SASL Secret is empty. Create the Secret again.')
  const anonymous = isSecuring(release) ? ['User:ANONYMOUS'] : []
  return {
    'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username=${quoted(user)} password=${quoted(password)};`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': [`User:${user}`, ...release.superUsers, ...anonymous].join(';'),
  }
}

/** A JAAS string. Octal escapes work for every character that would end it. */
function quoted(text) {
  const escape = (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
  return `"${text.replaceAll(/["\\\r\n]/g, escape)}"`
}
