/**
 * Parses raw strings into typed settings at startup. Flags override the environment, which overrides the config file
 * and the defaults, and every value records its source. An error message names the key, the value and the limit, or
 * suggests the nearest known key. The rest of the code trusts `Settings`.
 */
import { present } from '../base/assert.ts'
import { type Setting } from './define.ts'
import { classifyKafkaKey, kafkaAliases, kafkaKeys } from './kafka-keys.ts'
import { missingProtection } from './kafka-security-keys.ts'
import {
  listenerKeyName,
  listenerSettingKey,
  parseListenerKey,
  namedListeners,
  listenerCaseWarnings,
  respelledListeners,
  allMechanisms,
} from './settings/listener-settings.ts'
import { nearestWord } from '../base/nearest.ts'
import { enforcesAclsByDefault, explainGaps } from './security-policy.ts'
import {
  protocolNamed,
  validateInterBrokerProtocol,
  isEncrypted,
  protocolOf,
} from './security-protocol.ts'
import {
  givenKeys,
  type ListenerSettingKey,
  type SettingKey,
  type Settings,
  settings,
} from './settings.ts'
import { standardAuthorizer } from './settings/access-settings.ts'
import { rackAwareSelector } from './settings/replication-settings.ts'
import { isSettingKey } from './settings/topic-settings.ts'
import {
  isSecret,
  parseSettingValue,
  parseStoredValue,
  type SettingValue,
  unquoted,
} from './value.ts'
import { featureSettingRules } from '../features/settings.ts'
import { listenerNameOf } from '../base/listener-name.ts'
import { type Prerequisite } from './setting-rules.ts'

type AnyKey = SettingKey | ListenerSettingKey

export type SettingSource = 'flag' | 'environment' | 'file' | 'default'

/** The raw values from one source. */
export interface SettingLayer {
  readonly source: SettingSource
  /** Names the source in messages: the path of the file, or how the values were passed. */
  readonly where: string
  readonly values: Readonly<Record<string, string>>
  /** Returns a key as this source spells it. By default, keys are unchanged. */
  readonly nameOf?: (key: string) => string
}

/** The effective value of one setting, with its source. */
export interface SourcedSetting {
  readonly key: AnyKey
  readonly value: SettingValue
  readonly source: SettingSource
  readonly where: string
}

/** All settings, or an error message. */
export type ParsedSettings =
  | {
      readonly ok: true
      readonly settings: Settings
      readonly sourced: readonly SourcedSetting[]
      /** Warnings to print at startup, such as a list of the keys that are ignored. */
      readonly warnings: readonly string[]
    }
  | { readonly ok: false; readonly message: string }

/** A raw value and the key under which the user set it. */
interface RawValue {
  readonly raw: string
  readonly name: string
}

/**
 * Matches credentials in a URL (`https://ann:secret@host`), but not a port followed by a path
 * (`https://host:8443/a@b`).
 */
const credentialsInUrl = /:\/\/[^\s/:@,]+:(?!\d+[/,])\S*@/

function credentialsHint(key: string): string {
  return key.startsWith('remote.')
    ? ' Set the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.'
    : ''
}

/**
 * The current name of each removed one. A removed name stops the start, also in the environment, where other unknown
 * names only warn: without its value, a node would have another failure domain or reject its proxy's users.
 */
const renamedKeys: ReadonlyMap<string, SettingKey> = new Map([
  ['broker.machine', 'broker.host.id'],
  ['http.plaintext.login.enable', 'http.plaintext.auth.enable'],
])

/** Applies the layers, highest precedence first, over the defaults. */
export function parseSettings(layers: readonly SettingLayer[]): ParsedSettings {
  for (const layer of layers) {
    const unknownKey = Object.keys(layer.values).find((key) => !isKnown(key))
    if (unknownKey !== undefined) return { ok: false, message: unknownKeyError(unknownKey, layer) }
  }
  const given = layers.map((layer) => ({ layer, values: rawValuesIn(layer) }))
  const nodeResult = parseKeys(Object.keys(settings).filter(isSettingKey), given)
  if (!nodeResult.ok) return nodeResult
  // Per-listener overrides are parsed second, because their keys depend on which listeners exist.
  const node = settingsOf(nodeResult.sourced)
  const own = layers.map((layer) => ({ layer, values: listenerValuesIn(layer, node) }))
  const listenerResult = parseKeys(
    [...new Set(own.flatMap(({ values }) => [...values.keys()]))],
    own,
  )
  if (!listenerResult.ok) return listenerResult
  const [malformed] = listenerResult.malformed
  if (malformed !== undefined) return { ok: false, message: malformed.message }
  const sourced = withDefaultAuthorizer(
    withListenersRespelled([...nodeResult.sourced, ...listenerResult.sourced]),
  )
  const values = settingsOf(sourced)
  const unused = unusedWarnings(nodeResult.malformed, values)
  if (!unused.ok) return unused
  const securityError =
    layers.map((layer) => securityErrorIn(layer, values)).find((one) => one !== undefined) ??
    interBrokerError(layers, values) ??
    emptyAuthorizerError(layers, values)
  if (securityError !== undefined) return { ok: false, message: securityError }
  // @warning none: Collects the warnings of the functions below.
  const warnings = [
    ...unused.warnings,
    ...layers.flatMap(ignoredKeyWarnings),
    ...given.flatMap(shadowedAliasWarnings),
    ...listenerCaseWarnings(values),
    ...selectorWarnings(values),
    ...featureSettingRules.flatMap(({ warnings }) => warnings?.(values) ?? []),
  ]
  const keys = new Set(sourced.filter(({ source }) => source !== 'default').map(({ key }) => key))
  return { ok: true, settings: { ...values, [givenKeys]: keys }, sourced, warnings }
}

/** A value that has its setting's type, but not its format. */
interface Malformed {
  readonly key: AnyKey
  readonly message: string
}

// @warning input: A malformed node setting belongs to a feature that is off.
/** Returns a warning for each malformed value, or an error if the node would use one. */
function unusedWarnings(
  malformed: readonly Malformed[],
  values: Settings,
):
  | { readonly ok: true; readonly warnings: readonly string[] }
  | { readonly ok: false; readonly message: string } {
  const warnings: string[] = []
  for (const { key, message } of malformed) {
    const feature = missingFeatureOf(key, values)
    if (feature === undefined) return { ok: false, message }
    warnings.push(`${message} It is not used without ${feature}.`)
  }
  return { ok: true, warnings }
}

/** Parses each key from the first layer that sets it, or uses its default. */
function parseKeys(
  keys: readonly AnyKey[],
  given: readonly {
    readonly layer: SettingLayer
    readonly values: ReadonlyMap<AnyKey, RawValue>
  }[],
):
  | {
      readonly ok: true
      readonly sourced: readonly SourcedSetting[]
      readonly malformed: readonly Malformed[]
    }
  | { readonly ok: false; readonly message: string } {
  const sourced: SourcedSetting[] = []
  const malformed: Malformed[] = []
  for (const key of keys) {
    const setting = declarationOf(key)
    const found = given.find(({ values }) => values.has(key))
    const one = found?.values.get(key)
    if (found === undefined || one === undefined) {
      sourced.push({ key, value: setting.default, source: 'default', where: 'default' })
      continue
    }
    const { source, where } = found.layer
    if (!isSecret(setting) && credentialsInUrl.test(one.raw))
      return {
        ok: false,
        message: `Setting ${one.name} in ${where} must not contain a password in an address, because its value is visible to other users.${credentialsHint(key)}`,
      }
    const parsed = parseSettingValue(setting, one.raw)
    if (parsed.ok) {
      sourced.push({ key, value: parsed.value, source, where })
      continue
    }
    const shown = isSecret(setting) || /:\/\/.*@/.test(one.raw) ? '' : `, not '${one.raw}'`
    const message =
      `Setting ${one.name} in ${where} must be ${parsed.expected}${shown}. ${parsed.reason ?? ''}`.trim()
    const typed = parseStoredValue(setting, one.raw)
    if (!typed.ok) return { ok: false, message }
    malformed.push({ key, message })
    sourced.push({ key, value: typed.value, source, where })
  }
  return { ok: true, sourced, malformed }
}

function settingsOf(sourced: readonly SourcedSetting[]): Settings {
  // Each value was parsed with the declaration of its key, so it has that key's type.
  return Object.fromEntries(sourced.map(({ key, value }) => [key, value])) as Settings
}

function withDefaultAuthorizer(sourced: readonly SourcedSetting[]): readonly SourcedSetting[] {
  if (!enforcesAclsByDefault(settingsOf(sourced))) return sourced
  return sourced.map((one) =>
    one.key === 'authorizer.class.name' && one.source === 'default'
      ? { ...one, value: standardAuthorizer }
      : one,
  )
}

function emptyAuthorizerError(
  layers: readonly SettingLayer[],
  values: Settings,
): string | undefined {
  const key = 'authorizer.class.name'
  const layer = layers.find((one) => key in one.values)
  if (layer === undefined || values[key] !== '' || !enforcesAclsByDefault(values)) return undefined
  const message = `Setting ${layer.nameOf?.(key) ?? key} in ${layer.where} is empty, but authentication turns ACLs on: remove it.`
  return explainGaps(values, [{ exception: 'no-acls', message }])
}

function withListenersRespelled(sourced: readonly SourcedSetting[]): readonly SourcedSetting[] {
  const respelled = respelledListeners(settingsOf(sourced))
  return sourced.map((one) => {
    // Keep the default as it is: brokers with the listeners `inside,client` and without this setting connect over the
    // first listener, and must continue to do so.
    const isUnnamed = one.key === 'inter.broker.listener.name' && one.source === 'default'
    return isUnnamed ? one : { ...one, value: respelled[one.key] ?? one.value }
  })
}

/**
 * Extracts settings from environment variables: `SLUICE_LOG_SEGMENT_BYTES` is `log.segment.bytes`. Variables that
 * Kubernetes sets for a service named sluice are skipped. A variable that resembles a setting is kept, so that the
 * parser rejects it. All other `SLUICE_` variables are returned in `unknownVariables`.
 */
export function environmentLayer(
  environment: Readonly<Record<string, string | undefined>>,
  reserved: readonly string[],
): { readonly layer: SettingLayer; readonly unknownVariables: readonly string[] } {
  const known = [...Object.keys(settings), ...kafkaKeys]
  const keys = new Map(known.map((key) => [key.replaceAll('.', '_').toLowerCase(), key]))
  const values: Record<string, string> = {}
  const unknownVariables: string[] = []
  for (const [name, value] of Object.entries(environment)) {
    if (value === undefined || !name.startsWith(prefix) || reserved.includes(name)) continue
    if (isKubernetesVariable(name.slice(prefix.length), value)) continue
    const word = name.slice(prefix.length).toLowerCase()
    const key = keys.get(word) ?? listenerKeyOf(word, keys) ?? word.replaceAll('_', '.')
    if (isKnown(key) || renamedKeys.has(key) || nearest(key) !== undefined) values[key] = value
    else unknownVariables.push(name)
  }
  const layer = {
    source: 'environment',
    where: 'the environment',
    values,
    nameOf: variableOf,
  } as const
  return { layer, unknownVariables }
}

const prefix = 'SLUICE_'

/**
 * Converts a variable to a per-listener key: `listener_name_my_net_ssl_client_auth` is
 * `listener.name.my_net.ssl.client.auth`. Listener names can contain underscores, so the suffix is matched against the
 * known keys. Kafka also allows a SASL mechanism between the two:
 * `listener.name.my_net.scram-sha-256.sasl.jaas.config`.
 */
function listenerKeyOf(word: string, keys: ReadonlyMap<string, string>): string | undefined {
  const [, rest] = /^listener_name_(.+)$/.exec(word) ?? []
  if (rest === undefined) return undefined
  const ends = [...keys.keys()].filter((end) => rest.endsWith(`_${end}`))
  const [end] = ends.toSorted((left, right) => right.length - left.length)
  if (end === undefined) return undefined
  const before = rest.slice(0, -end.length - 1)
  const [, listener = before, mechanism] =
    /^(.+)_(scram_sha_256|scram_sha_512|plain|gssapi|oauthbearer)$/.exec(before) ?? []
  const hasMechanism = mechanism !== undefined && /^(sasl(?!_enabled)|connections)_/.test(end)
  const scope = hasMechanism ? `${listener}.${mechanism.replaceAll('_', '-')}` : before
  return `listener.name.${scope}.${keys.get(end) ?? ''}`
}

function variableOf(key: string): string {
  return prefix + key.replaceAll(/[.-]/g, '_').toUpperCase()
}

/**
 * Matches `SLUICE_SERVICE_HOST`, `SLUICE_PORT=tcp://10.0.0.1:7092`, `SLUICE_PORT_7092_TCP_ADDR` and similar variables,
 * also for a service such as sluice-headless.
 */
function isKubernetesVariable(name: string, value: string): boolean {
  return (
    /^(.+_)?SERVICE_(HOST|PORT(_.+)?)$/.test(name) ||
    /^(.+_)?PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name) ||
    (/^(.+_)?PORT$/.test(name) && /^(tcp|udp|sctp):\/\//.test(value))
  )
}

/** The declaration of a setting. The key can have a listener prefix. */
export function declarationOf(key: AnyKey): Setting {
  return settings[isSettingKey(key) ? key : present(parseListenerKey(key), key).key]
}

function isKnown(key: string): boolean {
  if (parseListenerKey(key) !== undefined) return true
  return (
    isSettingKey(key) || Object.hasOwn(kafkaAliases, key) || classifyKafkaKey(key) !== undefined
  )
}

/**
 * The raw values of a layer by setting. A setting's own key takes precedence over its aliases, and among those
 * the first in the table wins.
 */
function rawValuesIn({ values, nameOf = identity }: SettingLayer): ReadonlyMap<AnyKey, RawValue> {
  const given = new Map<AnyKey, RawValue>()
  for (const [name, value] of Object.entries(values))
    if (isSettingKey(name)) given.set(name, { raw: unquoted(value), name: nameOf(name) })
  for (const [name, { key, convert }] of Object.entries(kafkaAliases)) {
    const value = values[name]
    if (value === undefined || given.has(key)) continue
    given.set(key, { raw: convert(unquoted(value)), name: nameOf(name) })
  }
  return given
}

/** The per-listener overrides of a layer. */
function listenerValuesIn(
  { values, nameOf = identity }: SettingLayer,
  node: Settings,
): ReadonlyMap<AnyKey, RawValue> {
  const given = new Map<AnyKey, RawValue>()
  for (const [name, value] of Object.entries(values)) {
    const setting = parseListenerKey(name)
    if (setting === undefined) continue
    given.set(listenerSettingKey(setting, node), { raw: unquoted(value), name: nameOf(name) })
  }
  return given
}

function identity(key: string): string {
  return key
}

// @warning advice: A replica selector is not supported, so consumers fetch from the leader.
function selectorWarnings({ 'replica.selector.class': selector }: Settings): readonly string[] {
  if (selector === '' || selector === rackAwareSelector) return []
  return [
    `Setting replica.selector.class is ignored, because Sluice cannot load ${selector}: consumers fetch from the leader. To let them fetch from followers, set it to ${rackAwareSelector}.`,
  ]
}

/** These aliases also have an effect beside the setting that they stand for. */
const independentAliases = ['security.inter.broker.protocol', 'controller.quorum.voters']

// @warning input: A setting is given under two names, of which one takes precedence.
function shadowedAliasWarnings(given: {
  readonly layer: SettingLayer
  readonly values: ReadonlyMap<AnyKey, RawValue>
}): readonly string[] {
  const { values, where, nameOf = identity } = given.layer
  return Object.entries(kafkaAliases).flatMap(([name, { key, convert }]) => {
    const [value, used] = [values[name], given.values.get(key)]
    if (value === undefined || used === undefined || independentAliases.includes(name)) return []
    if (convert(unquoted(value)) === used.raw) return []
    return `Setting ${nameOf(name)} in ${where} is ignored, because ${used.name} takes precedence.`
  })
}

// @warning kafka: A Kafka configuration file has settings that have no effect in Sluice. One that would weaken security stops the node.
function ignoredKeyWarnings({ values, where, nameOf = identity }: SettingLayer): readonly string[] {
  const ignored = Object.keys(values).filter((key) =>
    ['idle', 'security'].includes(classifyKafkaKey(key) ?? ''),
  )
  if (ignored.length === 0) return []
  return [
    `Kafka settings in ${where} that are accepted but ignored: ${ignored.map(nameOf).join(', ')}.`,
  ]
}

/** Returns an error message if a security key in the layer would not provide the protection that it requests. */
function securityErrorIn(
  { values, where, nameOf = identity }: SettingLayer,
  settings: Settings,
): string | undefined {
  for (const [key, value] of Object.entries(values)) {
    const listenerError = unknownListenerError(key, settings)
    if (listenerError !== undefined) return `Setting ${nameOf(key)} in ${where} ${listenerError}`
    const missing =
      classifyKafkaKey(key) === 'security'
        ? missingProtection(key, unquoted(value), settings)
        : undefined
    if (missing !== undefined) return `Setting ${nameOf(key)} in ${where} ${missing}.`
  }
  return undefined
}

/**
 * Returns an error message if the inter-broker listener does not satisfy the effective
 * `security.inter.broker.protocol`.
 */
function interBrokerError(layers: readonly SettingLayer[], settings: Settings): string | undefined {
  const key = 'security.inter.broker.protocol'
  const layer = layers.find(({ values }) => values[key] !== undefined)
  if (layer === undefined) return undefined
  const { values, where, nameOf = identity } = layer
  const problem = validateInterBrokerProtocol(settings, unquoted(values[key] ?? '').trim())
  return problem === undefined ? undefined : `Setting ${nameOf(key)} in ${where} ${problem}.`
}

/** Returns an error phrase if a key refers to a listener that no setting names. */
function unknownListenerError(key: string, settings: Settings): string | undefined {
  const [, named] = /^listener\.name\.([^.]+)\./.exec(key) ?? []
  if (named === undefined) return undefined
  const names = namedListeners(settings).map(listenerKeyName)
  if (names.includes(listenerKeyName(named))) return undefined
  const near = nearestWord(listenerKeyName(named), names)
  // A listener that is named after its protocol needs no entry in the protocol map, and may belong to another node.
  if (near === undefined && protocolNamed(named) !== undefined) return undefined
  const hint = near === undefined ? '.' : `: did you mean ${near}?`
  return `refers to an unknown listener${hint} Remove the setting, or add ${named} to listeners (or to listener.security.protocol.map if only other nodes have it).`
}

function unknownKeyError(key: string, { where, nameOf = identity }: SettingLayer): string {
  const renamed = renamedKeys.get(key)
  if (renamed !== undefined)
    return `Setting ${nameOf(key)} in ${where} has been removed: rename it to ${nameOf(renamed)}.`
  const near = nearest(key)
  // Do not echo a line that does not look like a key: it could be part of a password or private key.
  const isName = near !== undefined || (/^[\w-]+(\.[\w-]+)+$/.test(key) && key.length <= 100)
  if (!isName)
    return `A line in ${where} is not a valid setting: use the form key=value, and note that a trailing backslash continues on the next line`
  const hint = near === undefined ? '.' : `: did you mean ${nameOf(near)}?`
  return `Setting ${nameOf(key)} in ${where} is unknown${hint} To list all settings, run: sluice config show`
}

/** The nearest setting, or else the nearest Kafka key. */
function nearest(key: string): string | undefined {
  return nearestWord(key, Object.keys(settings)) ?? nearestWord(key, kafkaKeys)
}

// The string settings that a node reads only if a feature is on. While it is off, a malformed value causes a warning
// instead of stopping the node, because a leftover line in a working configuration must not fail an upgrade.

const tls: Prerequisite<Settings> = {
  name: 'a TLS listener',
  isMet: (settings) =>
    [...settings.listeners.map(listenerNameOf), ...settings['controller.listener.names']].some(
      (listener) => isEncrypted(protocolOf(settings, listener)),
    ),
}

const prerequisites: Readonly<Record<string, Prerequisite<Settings>>> = {
  'super.users': {
    name: 'authorizer.class.name',
    isMet: (settings) => settings['authorizer.class.name'] !== '',
  },
  'sasl.oauthbearer.jwks.endpoint.url': {
    name: 'OAUTHBEARER in sasl.enabled.mechanisms',
    isMet: (settings) => allMechanisms(settings).includes('OAUTHBEARER'),
  },
  'ssl.enabled.protocols': tls,
  'ssl.principal.mapping.rules': tls,
  ...Object.fromEntries(
    featureSettingRules.flatMap((rules) => Object.entries(rules.prerequisites ?? {})),
  ),
}

/** Names the feature that a setting needs, if that feature is off. */
export function missingFeatureOf(key: string, settings: Settings): string | undefined {
  const prerequisite = prerequisites[key]
  return prerequisite?.isMet(settings) === false ? prerequisite.name : undefined
}
