/**
 * Builds the TLS configuration of a node's listeners from its settings. The node presents a listener's certificate to
 * the clients of that listener, and also when it connects to the same listener on other nodes.
 */
import { getCiphers } from 'node:tls'
import { present } from '../../base/assert.ts'
import { findListener, listenerNameOf, parseListener } from '../../base/listener-name.ts'
import {
  type PrincipalMapper,
  readPrincipalRules,
} from '../../protocol/core/certificate/principal-rules.ts'
import { settingOfListener } from '../../config/settings/listener-settings.ts'
import { isEncrypted, protocolOf } from '../../config/security-protocol.ts'
import { type SettingKey, type Settings } from '../../config/settings.ts'
import type { Clock } from '../../ports/clock.ts'
import { type Metric, type Telemetry, metric } from '../../ports/telemetry.ts'
import { type CheckedListener } from './certificate-checks.ts'
import type { ClientTls } from './client-handshake.ts'
import {
  type AllowedTls,
  type CertificateOptions,
  Certificates,
  type CertificateSource,
  type CurrentCertificates,
  type LoadedCertificates,
} from './certificates.ts'
import type { ServerTls } from './tls-acceptor.ts'
import { CertificateError } from './keystore.ts'
import { X509Certificate } from 'node:crypto'
import { pemPartsOf } from '../../protocol/core/certificate/pem.ts'
import { type BrokerHealth } from '../../protocol/core/api/health.ts'

/** The TLS options for a node's incoming and outgoing connections. */
export interface NodeTls {
  /** Returns the options for accepting connections on a listener, or undefined if it is plaintext. */
  readonly server: (listener: string) => ServerTls | undefined
  /**
   * Returns the options for connecting to that listener on other nodes, or undefined if it is plaintext. A missing or
   * unknown name means the first controller listener, because the quorum is discovered by address, and its log may
   * contain an old listener name.
   */
  readonly client: (listener: string | undefined) => ClientTls | undefined
  readonly expiryMetric: () => Metric
  /** Each keystore with its truststore, and the listeners that this node opens with them. */
  readonly stores: ReadonlyMap<Certificates, readonly CheckedListener[]>
}

/**
 * Loads the certificates of all TLS listeners that the node opens or connects to. Throws `CertificateError` if any is
 * unusable.
 */
export function openNodeTls(
  settings: Settings,
  deps: { readonly clock: Clock; readonly telemetry: Telemetry },
): NodeTls {
  const ownListeners = settings.listeners.map(listenerNameOf)
  const controllers = settings['controller.listener.names']
  const bySources = new Map<string, Certificates>()
  const byListener = new Map<string, Certificates>()
  const stores = new Map<Certificates, CheckedListener[]>()
  for (const listener of new Set([...ownListeners, ...controllers])) {
    if (!isEncrypted(protocolOf(settings, listener))) continue
    const options = sourcesOf(settings, listener)
    if (ownListeners.includes(listener) && options.keystore.length === 0)
      throw new CertificateError(
        `The listener ${listener} uses TLS, but the node has no certificate for it: set ssl.keystore.location to a file with the certificate and its key.`,
      )
    // Listeners with the same TLS settings share one `Certificates` instance.
    const sources = JSON.stringify(options)
    const certificates = bySources.getOrInsertComputed(
      sources,
      () => new Certificates(options, deps),
    )
    byListener.set(listener, certificates)
    stores.getOrInsert(certificates, []).push(...opened(settings, listener))
  }
  return {
    stores,
    expiryMetric: () => certificateMetric(byListener),
    server: (listener) => {
      const certificates = byListener.get(listener)
      const clientAuth = settingOfListener(settings, listener, 'ssl.client.auth')
      return (
        certificates && {
          certificates,
          clientAuth,
          mapPrincipal: principalMapperOf(settings, listener),
        }
      )
    },
    client: (named) => {
      const known = findListener([...ownListeners, ...controllers], named ?? '')
      const listener = known ?? controllers[0] ?? ''
      const certificates = byListener.get(listener)
      return (
        certificates && { certificates, verifiesHostname: verifiesHostname(settings, listener) }
      )
    },
  }
}

function verifiesHostname(settings: Settings, listener: string): boolean {
  return settingOfListener(settings, listener, 'ssl.endpoint.identification.algorithm') === 'https'
}

/** Describes the listener, or returns nothing if the node's roles do not open it. */
function opened(settings: Settings, name: string): readonly CheckedListener[] {
  const isController = settings['controller.listener.names'].includes(name)
  const addressIn = (listeners: readonly string[]): ReturnType<typeof parseListener> =>
    listeners.map(parseListener).find((each) => each?.listener === name)
  const bound = addressIn(settings.listeners)
  const role = isController ? 'controller' : 'broker'
  if (bound === undefined || !settings['process.roles'].includes(role)) return []
  const { host, port } = addressIn(settings['advertised.listeners']) ?? bound
  return [
    {
      name,
      host,
      port,
      verifiesHostname: verifiesHostname(settings, name),
      clientAuth: settingOfListener(settings, name, 'ssl.client.auth'),
      mapPrincipal: principalMapperOf(settings, name),
      isInterNode: isController || name === settings['inter.broker.listener.name'],
      usesCertificatePrincipal: protocolOf(settings, name) === 'SSL',
    },
  ]
}

/** Parses the rules that map certificate subjects to principals. */
function principalMapperOf(settings: Settings, listener: string): PrincipalMapper {
  const key = 'ssl.principal.mapping.rules'
  const names = readPrincipalRules(settingOfListener(settings, listener, key))
  return present(names, `a validated ${key}`)
}

function sourcesOf(settings: Settings, listener: string): CertificateOptions {
  const text = (key: SettingKey): string => String(settingOfListener(settings, listener, key))
  const chain = text('ssl.keystore.certificate.chain')
  const keystore = text('ssl.keystore.location')
  const caCertificates = text('ssl.truststore.certificates')
  const truststore = text('ssl.truststore.location')
  const keySources: readonly CertificateSource[] =
    chain !== ''
      ? [
          { text: chain, name: 'ssl.keystore.certificate.chain' },
          { text: text('ssl.keystore.key'), name: 'ssl.keystore.key' },
        ]
      : [keystore, text('ssl.key.location')]
          .filter((path) => path !== '')
          .map((path) => ({ path, password: text('ssl.keystore.password') }))
  const trustSource: CertificateSource | undefined =
    caCertificates !== ''
      ? { text: caCertificates, name: 'ssl.truststore.certificates' }
      : truststore === ''
        ? undefined
        : { path: truststore, password: text('ssl.truststore.password') }
  const keyPassword = text('ssl.key.password')
  const allowed = allowedTls(
    settingOfListener(settings, listener, 'ssl.enabled.protocols'),
    settingOfListener(settings, listener, 'ssl.cipher.suites'),
  )
  return {
    keystore: keySources,
    truststore: trustSource,
    keyPassword: keyPassword === '' ? undefined : keyPassword,
    allowed,
  }
}

/** Converts Kafka's protocol and cipher suite names to Node's TLS options. Throws `CertificateError`. */
function allowedTls(protocols: readonly string[], suites: readonly string[]): AllowedTls {
  const enabled = (['TLSv1.2', 'TLSv1.3'] as const).filter((name) => protocols.includes(name))
  if (enabled.length === 0)
    throw new CertificateError('Setting ssl.enabled.protocols needs TLSv1.2, TLSv1.3 or both.')
  const known = new Set(getCiphers())
  // Java lists this signalling value among its cipher suites.
  const named = suites.filter((suite) => suite !== 'TLS_EMPTY_RENEGOTIATION_INFO_SCSV')
  const unknown = named.find((suite) => !known.has(openSslName(suite).toLowerCase()))
  if (unknown !== undefined)
    throw new CertificateError(
      `Setting ssl.cipher.suites contains the unknown cipher suite ${unknown}: remove it.`,
    )
  const ciphers = named.map(openSslName)
  // Disable a TLS version for which no suite is listed. Otherwise Node would enable all of that version's suites.
  const versions = enabled.filter(
    (version) =>
      ciphers.length === 0 ||
      ciphers.some((name) => name.startsWith('TLS_') === (version === 'TLSv1.3')),
  )
  const [minVersion] = versions
  const maxVersion = versions.at(-1)
  if (minVersion === undefined || maxVersion === undefined)
    throw new CertificateError(
      `Setting ssl.cipher.suites has no cipher suite for ${enabled.join()}, which ssl.enabled.protocols enables.`,
    )
  return { minVersion, maxVersion, ...(ciphers.length > 0 && { ciphers: ciphers.join(':') }) }
}

/**
 * Converts a suite name such as `TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256` to OpenSSL's `ECDHE-RSA-AES128-GCM-SHA256`. TLS
 * 1.3 suites have the same name in both.
 */
function openSslName(suite: string): string {
  if (!suite.includes('_WITH_')) return suite
  return suite
    .replace(/^TLS_(RSA_WITH_)?/, '')
    .replace('_WITH_', '_')
    .replace(/AES_(\d+)_(CBC_)?/, 'AES$1_')
    .replace(/(POLY1305)_SHA256$/, '$1')
    .replaceAll('_', '-')
}

/** The earliest expiry in each store, in seconds since the Unix epoch. Infinity for an empty store. */
type Expiries = Readonly<Record<'keystore' | 'truststore', number>>

const parsed = new WeakMap<LoadedCertificates, Expiries>()

/** Reports when the certificates of a node's listeners expire. */
function certificateMetric(byListener: ReadonlyMap<string, CurrentCertificates>): Metric {
  return metric('sluice_certificate_expiry_timestamp_seconds', samplesOf(byListener))
}

function samplesOf(byListener: ReadonlyMap<string, CurrentCertificates>): readonly {
  readonly labels: { readonly listener: string; readonly store: string }
  readonly value: number
}[] {
  return [...byListener].flatMap(([listener, certificates]) =>
    Object.entries(expiriesOf(certificates.current()))
      .filter(([, value]) => Number.isFinite(value))
      .map(([store, value]) => ({ labels: { listener, store }, value })),
  )
}

export function firstExpiryOf(
  byListener: ReadonlyMap<string, CurrentCertificates>,
  wallMs: number,
): BrokerHealth['certificate'] {
  const [first] = samplesOf(byListener).toSorted((one, other) => one.value - other.value)
  return (
    first && { ...first.labels, remainingMs: Math.max(0, Math.floor(first.value * 1000 - wallMs)) }
  )
}

function expiriesOf(loaded: LoadedCertificates): Expiries {
  const { cert = '', ca = [] } = loaded.pem
  return parsed.getOrInsertComputed(loaded, () => ({
    keystore: Math.min(...pemPartsOf(cert).certificates.map(expiryOf)),
    truststore: Math.min(...ca.map(expiryOf)),
  }))
}

function expiryOf(pem: string): number {
  try {
    return new X509Certificate(pem).validToDate.getTime() / 1000
  } catch {
    return Infinity // Node's TLS also skips a CA certificate that it cannot parse.
  }
}
