/** Reads the files of `sluice apply` into a `Spec`, with config values in the form that the controller stores. */
import { present } from '../../base/assert.ts'
import { type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { isInternalTopic } from '../../protocol/core/api/internal-topics.ts'
import { fitsKafkaString } from '../../protocol/core/api/request-limits.ts'
import { topicConfigOf } from '../../config/kafka-names.ts'
import { checkConfig, settingOf } from '../../cluster/controller/core/config/check.ts'
import { type Acl, clusterName, operationNames } from '../../protocol/core/security/acl.ts'
import {
  parseSecretReference,
  type SecretReference,
} from '../../protocol/core/security/secret-reference.ts'
import {
  type Line,
  lineError,
  lineText,
  parseDocuments,
  type SourceFile,
  type Tree,
} from './yaml-tree.ts'

export interface UserSpec {
  readonly line: Line
  readonly name: string
  readonly password: SecretReference | undefined
  /** The password is used only to create the user. */
  readonly isInitial: boolean
}

export interface ConfigSpec {
  readonly line: Line
  readonly resource: ConfigResource
  readonly values: Readonly<Record<string, string>>
  readonly partitionCount?: number
  readonly replicationFactor?: number
}

export interface Spec {
  /** The sections in any of the files. Only these are managed. */
  readonly sections: ReadonlyMap<string, Tree>
  readonly configs: readonly ConfigSpec[]
  readonly users: readonly UserSpec[]
  readonly acls: readonly { readonly line: Line; readonly acl: Acl }[]
  /** Topic names, or prefixes followed by `*`, that are never pruned. */
  readonly keepTopics: readonly string[]
  /** The lowest `formatVersion` of the documents that have topics. */
  readonly formatVersion: number
}

/** Version 1, the default, may come from an export that omitted topics by their suffix. See `plan.ts`. */
export const formatVersionMax = 2

export const sectionOf = {
  cluster: 'cluster',
  broker: 'brokers',
  topic: 'topics',
  group: 'groups',
  user: 'quotas',
  client: 'quotas',
  ip: 'quotas',
} as const
export const aclFields = {
  topic: 'topic',
  group: 'group',
  'transactional-id': 'transactionalId',
  cluster: 'cluster',
} as const

export function labelOf({ type, name, clientId }: ConfigResource): string {
  if (type === 'cluster') return type
  if (sectionOf[type] !== 'quotas') return `${type} ${name}`
  return `quota of ${type} ${JSON.stringify(name)}${clientId === undefined ? '' : ` client ${JSON.stringify(clientId)}`}`
}

/** Takes the files, or the text of a single one. */
export async function parseSpec(input: string | readonly SourceFile[]): Promise<Spec> {
  const files = typeof input === 'string' ? [{ name: '', text: input }] : input
  const documents = await parseDocuments(files)
  const sections = mergedSections(documents)
  const cluster = sections.get('cluster')
  const named = (type: 'broker' | 'group'): ConfigSpec[] =>
    [...mapOf(sections.get(sectionOf[type]))].map(([name, tree]) => configOf({ type, name }, tree))
  const configs = [
    ...(cluster === undefined ? [] : [configOf({ type: 'cluster', name: '' }, cluster)]),
    ...named('broker'),
    ...[...mapOf(sections.get('topics'))].map(([name, tree]) => topicOf(name, tree)),
    ...named('group'),
    ...listOf(sections.get('quotas')).map(quotaOf),
  ]
  const seen = new Set<string>()
  for (const { resource, line } of configs) {
    if (seen.has(labelOf(resource))) throw lineError(line, `duplicate ${labelOf(resource)}.`)
    if (resource.type === 'broker' && !/^(0|[1-9]\d*)$/.test(resource.name))
      throw lineError(line, `${resource.name} is not a broker ID.`)
    seen.add(labelOf(resource))
  }
  return {
    sections,
    configs,
    users: [...mapOf(sections.get('users'))].map(([name, tree]) => userOf(name, tree)),
    acls: listOf(sections.get('acls')).flatMap(aclsOf),
    keepTopics: listOf(sections.get('keepTopics')).map(textOf),
    formatVersion: formatVersionOf(documents),
  }
}

function formatVersionOf(documents: readonly Tree[]): number {
  let lowest = formatVersionMax
  for (const document of documents) {
    const tree = mapOf(document).get('formatVersion')
    const version = tree === undefined ? 1 : countOf(tree)
    if (tree !== undefined && version > formatVersionMax)
      throw lineError(
        tree.line,
        `formatVersion ${version} is above ${formatVersionMax}. Upgrade sluice.`,
      )
    if (mapOf(document).has('topics')) lowest = Math.min(lowest, version)
  }
  return lowest
}

/** Joins the sections of all documents. A name can be declared only once, so their order never decides anything. */
function mergedSections(documents: readonly Tree[]): ReadonlyMap<string, Tree> {
  const known = [
    ...new Set(Object.values(sectionOf)),
    'users',
    'acls',
    'keepTopics',
    'formatVersion',
  ]
  const parts = documents
    .flatMap((document) => [...mapOf(document, known)])
    .filter(([name]) => name !== 'formatVersion')
  for (const [name, { line, value }] of parts)
    if (value === undefined)
      throw lineError(line, `${name} has no value. Remove it, or write {} or [] for none.`)
  return new Map(
    [...Map.groupBy(parts, ([name]) => name)].map(([name, found]) => {
      const trees = found.map(([, tree]) => tree)
      const isList = ['acls', 'quotas', 'keepTopics'].includes(name)
      const value = isList ? trees.flatMap(listOf) : mergedEntries(name, trees)
      return [name, { line: present(trees[0], 'a section').line, value }]
    }),
  )
}

function mergedEntries(section: string, trees: readonly Tree[]): Map<string, Tree> {
  const entries = new Map<string, Tree>()
  for (const [key, tree] of trees.flatMap((one) => [...mapOf(one)])) {
    const first = entries.get(key)
    if (first !== undefined)
      throw lineError(
        tree.line,
        `${key} in ${section} is already declared on line ${lineText(first.line)}. Remove one of them.`,
      )
    entries.set(key, tree)
  }
  return entries
}

function mapOf(tree: Tree | undefined, known?: readonly string[]): ReadonlyMap<string, Tree> {
  if (tree?.value === undefined) return new Map()
  if (!(tree.value instanceof Map)) throw lineError(tree.line, 'expected a mapping (key: value).')
  for (const [key, { line }] of tree.value) {
    if (known?.includes(key) === false)
      throw lineError(line, `unknown key ${key}. Valid keys: ${known.join(', ')}.`)
    textOf({ line, value: key })
  }
  return tree.value
}

function listOf(tree: Tree | undefined): readonly Tree[] {
  if (tree === undefined) return []
  if (Array.isArray(tree.value)) return tree.value
  throw lineError(tree.line, 'expected a list.')
}

function textOf({ line, value }: Tree): string {
  if (typeof value !== 'string')
    throw lineError(line, 'expected a single value. Write "" for an empty string.')
  if (fitsKafkaString(value) && value.isWellFormed()) return value
  throw lineError(line, 'a string must be at most 32767 bytes of valid UTF-8.')
}

function countOf(tree: Tree): number {
  if (/^[1-9]\d{0,8}$/.test(textOf(tree))) return Number(tree.value)
  throw lineError(
    tree.line,
    `expected a positive integer without leading zeros, not ${textOf(tree)}.`,
  )
}

function flagOf(tree: Tree | undefined): boolean {
  if (tree === undefined || /^false$/i.test(textOf(tree))) return false
  if (/^true$/i.test(textOf(tree))) return true
  throw lineError(tree.line, `expected true or false, not ${textOf(tree)}.`)
}

function configOf(resource: ConfigResource, tree: Tree): ConfigSpec {
  const values = new Map<string, string>()
  for (const [name, item] of mapOf(tree)) {
    const given = Array.isArray(item.value) ? item.value.map(textOf).join() : textOf(item)
    const [key, text] = resource.type === 'topic' ? topicConfigOf(name, given) : [name, given]
    const checked = checkConfig(resource, key, text)
    if (!checked.ok) throw lineError(item.line, checked.message)
    const found = settingOf(resource, key)
    if (found.ok && found.setting.type === 'int' && /^-?0\d/.test(given))
      throw lineError(item.line, `${given} could be octal. Remove the leading zero.`)
    if (values.has(key)) throw lineError(item.line, `${name} sets ${key} a second time.`)
    values.set(key, checked.value)
  }
  return { line: tree.line, resource, values: Object.fromEntries(values) }
}

function topicOf(name: string, tree: Tree): ConfigSpec {
  if (isInternalTopic(name)) throw lineError(tree.line, `${name} is an internal topic. Remove it.`)
  const fields = mapOf(tree, ['partitions', 'replicationFactor', 'config'])
  const [partitions, factor] = [fields.get('partitions'), fields.get('replicationFactor')]
  return {
    ...configOf(
      { type: 'topic', name },
      fields.get('config') ?? { line: tree.line, value: undefined },
    ),
    line: tree.line,
    ...(partitions && { partitionCount: countOf(partitions) }),
    ...(factor && { replicationFactor: countOf(factor) }),
  }
}

function quotaOf(tree: Tree): ConfigSpec {
  const fields = new Map(mapOf(tree))
  const [user, clientId, ip] = ['user', 'clientId', 'ip'].map((key) => {
    const field = fields.get(key)
    fields.delete(key)
    return field && textOf(field)
  })
  const quotas = { line: tree.line, value: fields }
  if (ip === undefined && user !== undefined)
    return configOf(
      { type: 'user', name: user, ...(clientId !== undefined && { clientId }) },
      quotas,
    )
  if (ip === undefined && clientId !== undefined)
    return configOf({ type: 'client', name: clientId }, quotas)
  if (ip !== undefined && (user ?? clientId) === undefined)
    return configOf({ type: 'ip', name: ip }, quotas)
  throw lineError(tree.line, 'a quota needs user, clientId, both, or ip alone.')
}

function userOf(name: string, tree: Tree): UserSpec {
  const fields = mapOf(tree, ['password', 'initialPassword'])
  const [given, second] = fields.values()
  if (name === '') throw lineError(tree.line, 'a user name must not be empty.')
  if (second !== undefined)
    throw lineError(second.line, 'set password or initialPassword, not both.')
  const password = given && parseSecretReference(textOf(given))
  if (given !== undefined && password === undefined)
    throw lineError(given.line, 'a password must be a reference: ${env:NAME} or ${file:PATH}.')
  return { line: given?.line ?? tree.line, name, password, isInitial: !fields.has('password') }
}

function aclsOf(tree: Tree): Spec['acls'] {
  const { line } = tree
  const fields = mapOf(tree, [
    'principal',
    'operations',
    'prefixed',
    'host',
    'deny',
    ...Object.values(aclFields),
  ])
  const [resource, second] = (['topic', 'group', 'transactional-id', 'cluster'] as const).flatMap(
    (resourceType) => {
      const field = fields.get(aclFields[resourceType])
      if (field === undefined) return []
      if (resourceType !== 'cluster' || field.value === '*')
        return { resourceType, name: textOf(field) }
      return flagOf(field) ? { resourceType, name: clusterName } : []
    },
  )
  const [principal, host, operations] = [
    fields.get('principal'),
    fields.get('host'),
    listOf(fields.get('operations')),
  ]
  if (
    principal === undefined ||
    operations.length === 0 ||
    resource === undefined ||
    second !== undefined
  )
    throw lineError(
      line,
      'an ACL needs principal, operations, and one of topic, group, transactionalId and cluster.',
    )
  return operations.map((item) => {
    const operation = operationNames.find((name) => name === textOf(item))
    if (operation === undefined)
      throw lineError(
        item.line,
        `unknown operation ${textOf(item)}. Valid operations: ${operationNames.join(', ')}.`,
      )
    const patternType = flagOf(fields.get('prefixed')) ? 'prefixed' : 'literal'
    const permission = flagOf(fields.get('deny')) ? 'deny' : 'allow'
    return {
      line,
      acl: {
        ...resource,
        patternType,
        principal: textOf(principal),
        host: host ? textOf(host) : '*',
        operation,
        permission,
      },
    }
  })
}
