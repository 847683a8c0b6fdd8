// Derives a node's ID, roles and settings from the release (release.json) and the name of its pod. Has no side effects.

/** Dedicated controllers are numbered from here. IDs from 1000 belong to additional broker processes. */
const firstControllerId = 900

/** The node ID and the address of each controller. */
export function controllersOf(release, namespace) {
  const set = release.hasDedicatedControllers ? `${release.name}-controller` : release.name
  return Array.from({ length: release.controllerCount }, (_, ordinal) => {
    const { id, host } = nodeOf(release, { POD: `${set}-${ordinal}`, NAMESPACE: namespace })
    return { id, address: `${host}:7093` }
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

/** The node's settings as environment variables, which keeps the password out of files and of the command line. */
export function settingsOf(release, env, { rack, externalAddress }) {
  const { id, host, isBroker, isController } = nodeOf(release, env)
  const listeners = [
    isBroker && { name: 'CLIENT', port: 7092 },
    isController && { name: 'CONTROLLER', port: 7093 },
    externalAddress && { name: 'EXTERNAL', port: 7094, address: externalAddress },
  ].filter(Boolean)
  const settings = {
    'node.id': id,
    'process.roles': [isBroker && 'broker', isController && 'controller'].filter(Boolean),
    listeners: listeners.map(({ name, port }) => `${name}://${env.LISTEN_ADDRESS}:${port}`),
    'advertised.listeners': listeners.map(
      ({ name, port, address = `${host}:${port}` }) => `${name}://${address}`,
    ),
    'listener.security.protocol.map': ['CLIENT', 'CONTROLLER', 'EXTERNAL'].map(
      (name) => `${name}:${release.protocol}`,
    ),
    'http.listener': `${env.LISTEN_ADDRESS}:7080`,
    'controller.quorum.bootstrap.servers': controllersOf(release, env.NAMESPACE).map(
      ({ address }) => address,
    ),
    'log.dirs': `${env.DATA_DIR}/records`,
    'metadata.log.dir': `${env.DATA_DIR}/metadata`,
    ...(rack && { 'broker.rack': rack }),
    ...(release.protocol.endsWith('SSL') && {
      'ssl.keystore.location': env.SLUICE_TLS_CERT,
      'ssl.key.location': env.SLUICE_TLS_KEY,
      'ssl.truststore.location': env.SLUICE_TLS_CA,
    }),
    // Without SASL, only a certificate distinguishes a node from a client.
    ...(release.protocol === 'SSL' && { 'listener.name.controller.ssl.client.auth': 'required' }),
    ...(release.protocol.startsWith('SASL_') && saslSettings(release, env)),
  }
  return Object.fromEntries(
    Object.entries(settings).map(([key, value]) => [
      `SLUICE_${key.replaceAll('.', '_').toUpperCase()}`,
      String(value),
    ]),
  )
}

function saslSettings({ superUsers }, { SLUICE_USER: user, SLUICE_PASSWORD: password }) {
  if (!user || user !== user.trim() || user.includes(';'))
    throw new Error(
      `The username ${JSON.stringify(user)} in the SASL Secret must not be empty, contain a semicolon, or start or end with whitespace. Create the Secret again.`,
    )
  if (!password)
    throw new Error('The password in the SASL Secret is empty. Create the Secret again.')
  return {
    'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username=${quoted(user)} password=${quoted(password)};`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': [`User:${user}`, ...superUsers].join(';'),
  }
}

/** A JAAS string. Octal escapes work for every character that would end it. */
function quoted(text) {
  const escape = (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
  return `"${text.replaceAll(/["\\\r\n]/g, escape)}"`
}
