/**
 * Parses the connection options for a mirror's source cluster: `--from`, and `--from-config`, a Kafka client properties
 * file. Keystores and truststores are read here and sent as PEM strings, so that brokers do not need the files.
 * References such as `${file:…}` are sent unresolved. Error messages never contain a secret.
 */
import { readFileSync } from 'node:fs'
import {
  type SourceAccess,
  type SourceCredentials,
  sourceMechanisms,
  type SourceTls,
} from '../../../protocol/core/api/mirror-state.ts'
import { readProperties, overrideWarnings, propertiesWarnings } from '../../../config/properties.ts'
import { unquoted } from '../../../config/value.ts'
import { parseSecretReference } from '../../../protocol/core/security/secret-reference.ts'
import { rejectInvalidOauthOptions } from '../core/oauth-options.ts'
import {
  isIssuerTruststoreOption,
  readJaasOptions,
} from '../../../protocol/core/security/jaas-config.ts'
import { systemClock } from '../../../host/system/system-clock.ts'
import { Certificates, type CertificateSource } from '../../../host/tls/certificates.ts'
import { readIssuerCa } from '../../../host/tls/issuer-truststore.ts'
import { CertificateError } from '../../../host/tls/keystore.ts'
import { decodeText, notText } from '../../../host/system/text-file.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { collect, type Shell } from '../../../app/cli/shell.ts'

export interface SourceOptions {
  readonly from?: string
  readonly fromConfig?: readonly string[]
}

export const fromOption = [
  '--from <host:port,…>',
  'bootstrap brokers of the source cluster (Kafka or Sluice)',
] as const
export const fromConfigOption = [
  '--from-config <file>',
  'Kafka client properties for the source cluster (security.protocol, sasl.…, ssl.…; repeatable)',
  collect,
] as const

type Properties = Readonly<Record<string, string | undefined>>

const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']
const kafkaPort = 9092

export function sourceAccessOf(
  { from: given, fromConfig = [] }: SourceOptions,
  shell: Pick<Shell, 'note'>,
): SourceAccess {
  const files = fromConfig.map((path) => ({ path, text: readText(path) }))
  const ofFiles = files.map(({ path, text }) => ({ where: path, values: readProperties(text) }))
  const warnings = files.flatMap(({ path, text }) => propertiesWarnings(text, path))
  for (const note of [...warnings, ...overrideWarnings(ofFiles)]) shell.note(note)
  const merged = Object.fromEntries(ofFiles.flatMap(({ values }) => Object.entries(values)))
  const properties = withoutQuotes(merged, shell)
  const addresses = given ?? properties['bootstrap.servers']
  if (addresses === undefined) throw usageError('Specify the source cluster: --from HOST:PORT.')
  const from = addresses
    .split(',')
    .map((one) => unquoted(one).replace(/^\w+:\/\//, ''))
    .filter((one) => one !== '')
    .map((one) => (/:\d+$/.test(one) ? one : `${one}:${kafkaPort}`))
    .join()
  const protocol = (properties['security.protocol'] ?? 'PLAINTEXT').trim().toUpperCase()
  if (!protocols.includes(protocol))
    throw usageError(`security.protocol must be one of ${protocols.join(', ')}.`)
  const isPlain = properties['security.protocol'] === undefined
  const stray = Object.keys(properties).find((key) => /^(sasl|ssl)\./.test(key))
  if (isPlain && stray !== undefined)
    throw usageError(
      `${fromConfig.join(' or ')} sets ${stray}, which has no effect without security.protocol. Add that setting.`,
    )
  const access = {
    from,
    ...(protocol.startsWith('SASL_') && { login: credentialsOf(properties, shell) }),
    ...(protocol.endsWith('SSL') && { tls: tlsOf(properties) }),
  }
  const invalid = rejectInvalidOauthOptions(access)
  if (invalid !== undefined) throw usageError(invalid.message)
  return access
}

/**
 * Strips quotes from values, as a node does for its own configuration file. Kafka clients keep quotes, so those around
 * a secret may be part of it. They are stripped only if `security.protocol` is quoted too, which no Kafka client would
 * accept.
 */
function withoutQuotes(properties: Properties, shell: Pick<Shell, 'note'>): Properties {
  const isQuoted = (value = ''): boolean => unquoted(value) !== value.trim()
  const quotesAll = isQuoted(properties['security.protocol'])
  return Object.fromEntries(
    Object.entries(properties).map(([key, value = '']) => {
      if (!isQuoted(value)) return [key, value]
      if (quotesAll || !/\.(password|secret)$/.test(key)) return [key, unquoted(value)]
      shell.note(`The quotes around ${key} are part of its value, as in Kafka clients.`)
      return [key, value]
    }),
  )
}

/** Java clients put their credentials in `sasl.jaas.config`, while librdkafka uses separate keys. */
function credentialsOf(properties: Properties, shell: Pick<Shell, 'note'>): SourceCredentials {
  const named = (properties['sasl.mechanism'] ?? properties['sasl.mechanisms'] ?? 'GSSAPI').trim()
  const mechanism = sourceMechanisms.find((one) => one === named.toUpperCase())
  if (mechanism === undefined)
    throw usageError(
      `A mirror cannot authenticate with ${named}: set sasl.mechanism to one of ${sourceMechanisms.join(', ')}, or use a listener with mutual TLS.`,
    )
  if (parseSecretReference(properties['sasl.jaas.config']?.trim()) !== undefined)
    throw usageError(
      'sasl.jaas.config cannot be a reference as a whole: use one for its password or clientSecret.',
    )
  const options = readJaasOptions(properties['sasl.jaas.config'] ?? '')
  if (options === undefined) throw usageError('sasl.jaas.config is malformed: check its quotes.')
  const first = (option: string, ...keys: readonly string[]): string | undefined =>
    options.get(option) ??
    keys.map((key) => properties[`sasl.${key}`]).find((one) => one !== undefined)
  if (mechanism !== 'OAUTHBEARER') {
    const [username, password] = [first('username', 'username'), first('password', 'password')]
    if (isSet(username) && isSet(password)) return { mechanism, username, password }
    throw usageError(
      `${mechanism} authentication needs username and password in sasl.jaas.config, or sasl.username and sasl.password. Neither may be empty.`,
    )
  }
  for (const name of options.keys())
    if (
      !/^(clientId|clientSecret|scope|extension_.*)$/.test(name) &&
      !isIssuerTruststoreOption(name)
    )
      // @warning input: A mirror does not use an option of `sasl.jaas.config`. If the source needs it, authentication fails.
      shell.note(
        `${name} in sasl.jaas.config is ignored. A mirror uses clientId, clientSecret, scope, extension_* and ssl.truststore.*.`,
      )
  const ofClient = (option: string, key: string): string | undefined =>
    first(option, `oauthbearer.client.credentials.${key}`, `oauthbearer.${key}`)
  const [username, password] = [
    ofClient('clientId', 'client.id'),
    ofClient('clientSecret', 'client.secret'),
  ]
  const tokenUrl = properties['sasl.oauthbearer.token.endpoint.url']?.trim()
  const scope = first('scope', 'oauthbearer.scope')
  if (!isSet(username) || !isSet(password) || !isSet(tokenUrl))
    throw usageError(
      'OAUTHBEARER authentication needs sasl.oauthbearer.token.endpoint.url, and clientId and clientSecret in sasl.jaas.config.',
    )
  const extensions = extensionsOf(options, properties)
  const tokenCa = tokenCaOf(options, properties, shell)
  return {
    mechanism,
    username,
    password,
    tokenUrl,
    ...(scope !== undefined && { scope }),
    ...(extensions.length > 0 && { extensions }),
    ...(tokenCa !== undefined && { tokenCa }),
  }
}

/** Java clients have JAAS options `extension_NAME`, while librdkafka has a list of `NAME=VALUE`. */
function extensionsOf(
  options: ReadonlyMap<string, string>,
  properties: Properties,
): NonNullable<SourceCredentials['extensions']> {
  const listed = (properties['sasl.oauthbearer.extensions'] ?? '')
    .split(',')
    .filter((pair) => pair.trim() !== '')
    .map((pair) => {
      const [name = '', ...value] = pair.split('=')
      return [name.trim(), value.join('=').trim()] as const
    })
  const prefixed = [...options]
    .filter(([name]) => name.startsWith('extension_'))
    .map(([name, value]) => [name.slice('extension_'.length), value] as const)
  return [...new Map([...listed, ...prefixed])].map(([name, value]) => ({ name, value }))
}

/** An unusable truststore is only reported, because the brokers may trust the issuer without it. */
function tokenCaOf(
  options: ReadonlyMap<string, string>,
  properties: Properties,
  shell: Pick<Shell, 'note'>,
): string | undefined {
  const ofLibrdkafka = [
    ['ssl.truststore.location', properties['https.ca.location']?.trim() ?? ''],
    ['ssl.truststore.certificates', properties['https.ca.pem'] ?? ''],
  ] as const
  try {
    return readIssuerCa(new Map([...ofLibrdkafka, ...options]))
  } catch (cause) {
    if (!(cause instanceof CertificateError)) throw cause
    // @warning input: A mirror cannot use the truststore for its token endpoint. If the endpoint needs it, authentication fails.
    shell.note(`The truststore for the token endpoint is ignored. ${cause.message}`)
    return undefined
  }
}

function isSet(value: string | undefined): value is string {
  return value !== undefined && value !== ''
}

/** The property key of each PEM field. Only these may be references. */
const pemKeys = {
  ca: 'ssl.truststore.certificates',
  cert: 'ssl.keystore.certificate.chain',
  key: 'ssl.keystore.key',
  passphrase: 'ssl.key.password',
} as const

/**
 * Only brokers can resolve references, so a truststore or keystore that contains one is forwarded without being opened.
 */
function tlsOf(properties: Properties): SourceTls {
  const valueOf = (key: string): string | undefined => properties[key]?.trim()
  const isReference = (key: string): boolean => parseSecretReference(valueOf(key)) !== undefined
  const misplaced = Object.keys(properties).find(
    (key) =>
      key.startsWith('ssl.') && isReference(key) && !Object.values<string>(pemKeys).includes(key),
  )
  if (misplaced !== undefined)
    throw usageError(
      `${misplaced} cannot be a reference. These can, with PEM values: ${Object.values(pemKeys).join(', ')}.`,
    )
  const identity = ['cert', 'key', 'passphrase'] as const
  const hasReferencedIdentity = identity.some((field) => isReference(pemKeys[field]))
  const hasFiles = ['keystore', 'certificate', 'key'].some((store) =>
    isSet(valueOf(`ssl.${store}.location`)),
  )
  const isComplete = isSet(valueOf(pemKeys.cert)) && isSet(valueOf(pemKeys.key))
  if (hasReferencedIdentity && (hasFiles || !isComplete))
    throw usageError(
      `With a reference, give the client certificate as ${pemKeys.cert} and its key as ${pemKeys.key}, without a keystore file.`,
    )
  const forwarded = [
    ...(hasReferencedIdentity ? identity : []),
    ...(isReference(pemKeys.ca) ? (['ca'] as const) : []),
  ]
  const opened = Object.entries(properties).filter(
    ([key]) => !forwarded.some((field) => pemKeys[field] === key),
  )
  let tls = openedTlsOf(Object.fromEntries(opened))
  for (const field of forwarded) {
    const key = pemKeys[field]
    const literal = field === 'passphrase' ? properties[key] : `${valueOf(key) ?? ''}\n`
    const value = isReference(key) ? valueOf(key) : literal
    if (isSet(value)) tls = { ...tls, [field]: value }
  }
  return tls
}

function openedTlsOf(properties: Properties): SourceTls {
  const storesOf = (keys: Readonly<Record<string, string>>): readonly CertificateSource[] =>
    Object.entries(keys).flatMap(([key, passwordKey]): readonly CertificateSource[] => {
      const value = properties[`ssl.${key}`] ?? ''
      if (value === '') return []
      if (!key.endsWith('.location')) return [{ text: value, name: `ssl.${key}` }]
      return [{ path: value.trim(), password: properties[`ssl.${passwordKey}`] ?? '' }]
    })
  const keystore = storesOf({
    'keystore.location': 'keystore.password',
    'keystore.certificate.chain': '',
    'keystore.key': '',
    'certificate.location': '',
    'key.location': '',
  })
  const [truststore] = storesOf({
    'truststore.certificates': '',
    'truststore.location': 'truststore.password',
    'ca.location': '',
  })
  const identification = properties['ssl.endpoint.identification.algorithm'] ?? 'https'
  try {
    const deps = { clock: systemClock(), telemetry: { log: () => undefined } }
    const options = { keystore, truststore, keyPassword: properties['ssl.key.password'] }
    const { ca, ...identityPem } = new Certificates(options, deps).current().pem
    return {
      ...identityPem,
      ...(ca && { ca: ca.join('') }),
      checksHost: !/^(none)?$/i.test(identification.trim()),
    }
  } catch (cause) {
    if (cause instanceof CertificateError) throw usageError(cause.message)
    throw cause
  }
}

function readText(path: string): string {
  const text = decodeText(readBytes(path))
  if (text === undefined) throw usageError(`${path} ${notText}.`)
  return text
}

function readBytes(path: string): Uint8Array {
  try {
    return readFileSync(path === '-' ? 0 : path)
  } catch (cause) {
    throw usageError(
      `Cannot read the file ${path}: ${cause instanceof Error ? cause.message : String(cause)}.`,
    )
  }
}

function usageError(message: string): CommandError {
  return new CommandError('USAGE', message)
}
