/**
 * Reads a node's configuration. In order of precedence, the sources are `--set` flags, environment variables,
 * `.properties` or YAML files, and defaults. Every command that starts, formats or describes a node uses this module.
 */
import { readFile, stat } from 'node:fs/promises'
import {
  declarationOf,
  environmentLayer,
  parseSettings,
  type SettingLayer,
  type SourcedSetting,
} from '../../config/parse.ts'
import {
  droppedEscapes,
  overrideWarnings,
  propertiesWarnings,
  readProperties,
  repeatedKeyWarnings,
} from '../../config/properties.ts'
import { type Settings } from '../../config/settings.ts'
import { isSettingKey } from '../../config/settings/topic-settings.ts'
import { StartFailure } from '../../node/start-failure.ts'
import { repeated } from '../../base/repeated.ts'
import { noBreakSpaceHint } from '../../base/no-break-space.ts'
import { decodeText, notText } from '../../host/system/text-file.ts'
import { clientVariables } from './client-variables.ts'
import { isWildcardHost, listenerNameOf, parseListener } from '../../base/listener-name.ts'
import { validateProtocolMap } from '../../config/security-protocol.ts'

export interface ConfigInput {
  /** Paths of `.properties`, `.yaml` or `.yml` files. A later file overrides an earlier one. */
  readonly file?: string | readonly string[] | undefined
  /** The `--set` flags, each as `key=value`. */
  readonly set?: readonly string[]
}

interface ConfigFile {
  readonly path: string
  readonly text: string
}

/** The parsed settings, and the source of each value. */
export interface LoadedConfig {
  readonly settings: Settings
  readonly sourced: readonly SourcedSetting[]
  /** Warnings about ignored or suspicious settings, to be printed once. */
  readonly remarks: readonly string[]
}

/** `SLUICE_` environment variables that are not node settings. */
const reserved = Object.values(clientVariables)

/** The size limit of a configuration file. A thousand lines take about a tenth of it. */
const fileBytesMax = 256 * 1024
/** The nesting limit. Anything deeper comes from a recursive YAML anchor. */
const depthMax = 16

/** Reads and validates the settings. Throws `StartFailure('INVALID_CONFIG')` with a one-sentence message. */
export async function readConfig(input: ConfigInput): Promise<LoadedConfig> {
  const files: ConfigFile[] = []
  for (const path of [input.file ?? []].flat()) files.push({ path, text: await textOf(path) })
  return parseConfig(files, input.set ?? []).catch((cause: unknown) => {
    const hint = files.map(({ text, path }) => noBreakSpaceHint(text, path)).find(Boolean)
    if (cause instanceof StartFailure && hint !== undefined)
      cause.message = `${hint} ${cause.message}`
    throw cause
  })
}

async function parseConfig(
  inputs: readonly ConfigFile[],
  set: readonly string[],
): Promise<LoadedConfig> {
  const { layer: environment, unknownVariables } = environmentLayer(process.env, reserved)
  const layers: SettingLayer[] = [
    {
      source: 'flag',
      where: '--set',
      values: Object.fromEntries(set.map(parseKeyValue)),
    },
    environment,
  ]
  const notes = unknownVariables.map(
    (name) => `The environment variable ${name} is not a known setting.`,
  )
  const files: SettingLayer[] = []
  for (const { path, text } of inputs) {
    const { layer, remarks: fileWarnings } = await fileLayer(text, path)
    notes.push(...fileWarnings)
    if (Object.keys(layer.values).length === 0) notes.push(`The file ${path} contains no settings.`)
    files.push(layer)
  }
  notes.push(...overrideWarnings(files))
  layers.push(...files.toReversed())
  const parsed = parseSettings(layers)
  if (!parsed.ok) throw invalid(parsed.message)
  const adapted = applyKafkaDefaults(parsed, layers)
  if (!adapted.ok) throw invalid(adapted.message)
  const listenerWarnings = advertisedListenerWarnings(adapted.settings)
  return {
    ...adapted,
    remarks: [...notes, ...parsed.warnings, ...listenerWarnings],
  }
}

/** Splits `key=value` at the first `=`. */
export function parseKeyValue(text: string): readonly [string, string] {
  const at = text.indexOf('=')
  // The text may be a password, so the error does not echo it.
  if (at < 1) throw invalid('A setting must be given as key=value.')
  return [text.slice(0, at).trim(), text.slice(at + 1)]
}

async function textOf(path: string): Promise<string> {
  const text = decodeText(await bytesOf(path))
  if (text === undefined) throw invalid(`The file ${path} ${notText}.`)
  return text.replaceAll(/\r\n?/g, '\n') // a lone CR would not end a YAML comment
}

async function fileLayer(
  text: string,
  path: string,
): Promise<{ readonly layer: SettingLayer; readonly remarks: readonly string[] }> {
  const layer = { source: 'file', where: path } as const
  if (!/\.ya?ml$/i.test(path)) {
    checkPatternEscapes(text, path)
    return {
      layer: { ...layer, values: readProperties(text) },
      remarks: propertiesWarnings(text, path),
    }
  }
  // `a.b` and `b` nested in `a` are different keys in YAML, but the same setting.
  const entries = await readYaml(text, path)
  return {
    layer: { ...layer, values: Object.fromEntries(entries) },
    remarks: repeatedKeyWarnings(
      entries.map(([key]) => key),
      path,
    ),
  }
}

async function bytesOf(path: string): Promise<Uint8Array> {
  try {
    const { size } = await stat(path)
    if (size <= fileBytesMax) return await readFile(path)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    const message = `The file ${path} cannot be read: ${reason}.`
    throw new StartFailure('INVALID_CONFIG', message, { cause })
  }
  throw invalid(
    `The file ${path} exceeds the size limit for a configuration file (${fileBytesMax} bytes).`,
  )
}

type Entry = readonly [key: string, value: string]

async function readYaml(text: string, path: string): Promise<readonly Entry[]> {
  const { parseDocument, visit } = await import('yaml')
  let document: unknown
  try {
    // All values stay strings: a rack named 007 must not become the number 7, nor `on` a boolean.
    const parsed = parseDocument(text, { schema: 'failsafe', uniqueKeys: false })
    const [error] = parsed.errors
    if (error?.code === 'MULTIPLE_DOCS')
      throw new Error(
        'it has several documents. Merge them, or pass each in a separate --config file',
      )
    if (error !== undefined) throw error
    // The library's own duplicate check is quadratic, and takes seconds for a few thousand keys.
    visit(parsed, {
      Map: (_, { items }) => {
        checkUnique(items.map(({ key }) => String(key)))
      },
    })
    document = parsed.toJS()
  } catch (cause) {
    const reason = cause instanceof Error ? (cause.message.split('\n')[0] ?? '') : String(cause)
    const sentence = `The file ${path} is not YAML: ${reason.replace(/:$/, '')}`
    throw new StartFailure('INVALID_CONFIG', sentence, { cause })
  }
  const isEmpty = document === null || document === undefined || document === ''
  if (!isEmpty && (typeof document !== 'object' || Array.isArray(document)))
    throw invalid(`The file ${path} is not a YAML mapping (key: value).`)
  return isEmpty ? [] : flatten(document, [])
}

function checkUnique(keys: readonly string[]): void {
  const [key] = repeated(keys)
  if (key !== undefined) throw new Error(`duplicate key ${key}`)
}

/** Joins nested keys with dots, and list items with the setting's separator. */
function flatten(node: unknown, path: readonly string[]): readonly Entry[] {
  const key = path.join('.')
  if (path.length > depthMax)
    throw invalid(`Setting ${path.slice(0, 3).join('.')}… is nested in itself.`)
  if (Array.isArray(node)) {
    if (node.some((item) => typeof item === 'object' && item !== null))
      throw invalid(`Setting ${key} must be a list of strings.`)
    // Distinguished names contain commas.
    return [[key, node.map(String).join(key === 'super.users' ? ';' : ',')]]
  }
  if (typeof node === 'object' && node !== null)
    return Object.entries(node).flatMap(([name, child]) => flatten(child, [...path, name]))
  const text = typeof node === 'string' ? node : ''
  return [[key, /^(~|null)$/i.test(text) ? '' : text]]
}

/** Without its backslash, `\d` matches the letter d, so the pattern selects other names than the user meant. */
function checkPatternEscapes(text: string, path: string): void {
  for (const [key, characters] of droppedEscapes(text)) {
    const setting = isSettingKey(key) ? declarationOf(key) : undefined
    const [letter] = /[a-z]/i.exec(characters) ?? []
    if (setting?.type === 'text' && setting.format?.regex !== undefined && letter !== undefined)
      throw invalid(
        `Setting ${key} in ${path} has \\${letter}, which a properties file reads as ${letter}. Double each backslash: \\\\${letter}`,
      )
  }
}

function invalid(message: string): StartFailure {
  return new StartFailure('INVALID_CONFIG', message)
}

// @warning advice: Clients may be unable to use an address of `advertised.listeners`.
/**
 * Warns about `advertised.listeners` entries that clients cannot use, the most common configuration mistake. The node
 * still starts, because clients on the same host may be able to reach it.
 */
export function advertisedListenerWarnings(
  settings: Pick<Settings, 'listeners' | 'advertised.listeners'>,
): readonly string[] {
  const names = settings.listeners.map(listenerNameOf)
  return settings['advertised.listeners'].flatMap((advertised) => {
    const { listener: name = '', host } = parseListener(advertised) ?? {}
    if (host === undefined) return []
    if (!names.includes(name))
      return `advertised.listeners has an address for ${name}, which is not among listeners (${names.join(', ')}): it is ignored.`
    if (isWildcardHost(host))
      return `advertised.listeners contains ${advertised}, which is not a routable address: specify one at which clients can reach this node.`
    return []
  })
}

// Derives settings the way Kafka does, so that a Kafka server.properties works: the inter-broker listener and the
// controller's advertised address. It also validates `listener.security.protocol.map`.

interface Parsed {
  readonly settings: Settings
  readonly sourced: readonly SourcedSetting[]
}

type Changes = Partial<Pick<Settings, 'inter.broker.listener.name' | 'advertised.listeners'>>

/** Returns the settings with the derived values, or a one-sentence error. */
function applyKafkaDefaults(
  { settings, sourced }: Parsed,
  layers: readonly SettingLayer[],
): ({ readonly ok: true } & Parsed) | { readonly ok: false; readonly message: string } {
  const rawOf = (key: string): string =>
    layers.find(({ values }) => values[key] !== undefined)?.values[key] ?? ''
  const names = settings.listeners.map(listenerNameOf)
  const problem = validateProtocolMap(settings, names)
  if (problem !== undefined) return { ok: false, message: `${problem}.` }
  const changes: Changes = {
    ...brokerListener({ settings, sourced }, names),
    ...controllerAddress(settings, rawOf('controller.quorum.voters')),
  }
  const isChanged = (key: string): key is keyof Changes => Object.hasOwn(changes, key)
  return {
    ok: true,
    settings: { ...settings, ...changes },
    sourced: sourced.map((one) => {
      const value = isChanged(one.key) ? changes[one.key] : undefined
      return value === undefined ? one : { ...one, value }
    }),
  }
}

/** If no inter-broker listener is set and no listener has the default name, uses the first non-controller listener. */
function brokerListener({ settings, sourced }: Parsed, names: readonly string[]): Changes {
  const key = 'inter.broker.listener.name'
  const isDefault = sourced.some((one) => one.key === key && one.source === 'default')
  if (!isDefault || names.includes(settings[key])) return {}
  const first = names.find((name) => !settings['controller.listener.names'].includes(name))
  return first === undefined ? {} : { [key]: first }
}

/** If the controller listener has no advertised address, uses this node's entry in `controller.quorum.voters`. */
function controllerAddress(settings: Settings, voters: string): Changes {
  const own = voters
    .split(',')
    .map((voter) => voter.trim())
    .find((voter) => voter.startsWith(`${settings['node.id']}@`))
  const advertised = settings['advertised.listeners']
  const name = settings['controller.listener.names'].find((one) =>
    settings.listeners.some((listener) => listenerNameOf(listener) === one),
  )
  if (own === undefined || name === undefined) return {}
  if (advertised.some((listener) => listenerNameOf(listener) === name)) return {}
  return { 'advertised.listeners': [...advertised, `${name}://${own.slice(own.indexOf('@') + 1)}`] }
}
