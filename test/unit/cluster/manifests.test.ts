/**
 * Checks that the Kubernetes, Docker and systemd files in `cluster/` are valid, both for those programs and for Sluice.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { addCommand } from '../../../src/app/cli/commands/node/start.ts'
import { advertisedListenerWarnings } from '../../../src/app/config/advertised-listeners.ts'
import { environmentLayer, parseSettings } from '../../../src/core/config/parse.ts'
import { readProperties } from '../../../src/core/config/properties.ts'

interface Schema {
  readonly type?: string | readonly (string | null)[]
  readonly enum?: readonly unknown[]
  readonly items?: Schema
  readonly values?: Schema
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly $ref?: string
}

interface Kubernetes {
  readonly kinds: Readonly<Record<string, string>>
  readonly definitions: Readonly<Record<string, Schema>>
}

const kubernetes = JSON.parse(
  readFileSync(new URL('kubernetes-schema.json', import.meta.url), 'utf8'),
) as Kubernetes
const manifest = readFileSync('cluster/kubernetes/sluice.yaml', 'utf8')

test('the Kubernetes manifest conforms to the schema', () => {
  expect(schemaErrors(manifest)).toEqual([])
  expect(schemaErrors(manifest.replace('serviceName:', 'service:'))).toEqual([
    'apps/v1 StatefulSet.spec: there is no service',
  ])
  expect(schemaErrors(manifest.replace('replicas: 3', 'replicas: three'))).toHaveLength(1)
})

test('the compose files and the Kubernetes manifest use only existing settings and flags', () => {
  const program = new Command()
  addCommand(program)
  const flags = new Set(program.commands[0]?.options.map(({ long }) => long))
  const containers = [
    ...composeContainers('compose.yaml'),
    ...composeContainers('compose.split-roles.yaml'),
  ]
  expect(containers).toHaveLength(9)
  for (const { command, environment } of [...containers, pod()]) {
    const given = command.slice(1).map((argument) => argument.split('=')[0])
    expect(given.filter((flag) => !flags.has(flag))).toEqual([])
    const { layer, unknownVariables } = environmentLayer(environment, [])
    const image = readProperties(readFileSync('cluster/container/node.properties', 'utf8'))
    const parsed = parseSettings([layer, { source: 'file', where: 'image', values: image }])
    if (!parsed.ok) throw new Error(parsed.message)
    const { settings } = parsed
    expect([
      ...unknownVariables,
      ...parsed.warnings,
      ...advertisedListenerWarnings(settings),
    ]).toEqual([])
    if (!settings['process.roles'].includes('controller')) continue
    const own = settings['advertised.listeners'].find((one) => one.startsWith('CONTROLLER://'))
    const address = own?.slice('CONTROLLER://'.length) ?? ''
    expect(settings['controller.quorum.bootstrap.servers']).toContain(address)
    expect(command.at(-1)).toContain(`${settings['node.id']}@${address}:`)
  }
})

test.runIf(spawnSync('systemd-analyze', ['--version']).status === 0)(
  'systemd accepts the unit file',
  () => {
    const directory = mkdtempSync(join(tmpdir(), 'sluice-unit-'))
    try {
      const unit = readFileSync('cluster/systemd/sluice.service', 'utf8')
      const file = join(directory, 'sluice.service')
      writeFileSync(file, unit.replace(/^ExecStart=\S+/m, `ExecStart=${process.execPath}`))
      const { status, stderr } = spawnSync('systemd-analyze', ['verify', file], {
        encoding: 'utf8',
      })
      expect({ status, about: stderr.split('\n').filter((line) => line.includes(file)) }).toEqual({
        status: 0,
        about: [],
      })
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  },
)

interface Container {
  readonly command: readonly string[]
  readonly environment: Readonly<Record<string, string>>
}

function composeContainers(file: string): readonly Container[] {
  const { services } = parse(readFileSync(`cluster/${file}`, 'utf8'), { merge: true }) as {
    readonly services: Readonly<Record<string, Container>>
  }
  return Object.values(services).map(({ command, environment }) => ({
    command,
    environment: stringValues(environment),
  }))
}

/** Returns the first pod of the manifest, with its variables expanded as Kubernetes would expand them. */
function pod(): Container {
  const resources = parseAllDocuments(manifest).map((document) => document.toJS() as Resource)
  const set = resources.find(({ kind }) => kind === 'StatefulSet')
  const config = resources.find(({ kind }) => kind === 'ConfigMap')
  const [container] = set?.spec?.template.spec.containers ?? []
  const known: Record<string, string> = {
    POD: 'sluice-0',
    NAMESPACE: 'default',
    SLUICE_NODE_ID: '0',
    CONTROLLERS: config?.data?.['controllers'] ?? '',
  }
  const expand = (text: string): string =>
    text.replaceAll(/\$\((\w+)\)/g, (whole, name: string) => known[name] ?? whole)
  for (const { name, value } of container?.env ?? []) known[name] ??= expand(value ?? '')
  return {
    command: container?.args.map(expand) ?? [],
    environment: Object.fromEntries(
      Object.entries(known).filter(([name]) => name.startsWith('SLUICE_')),
    ),
  }
}

interface Resource {
  readonly kind: string
  readonly data?: Readonly<Record<string, string>>
  readonly spec?: { readonly template: { readonly spec: { readonly containers: readonly Pod[] } } }
}

interface Pod {
  readonly args: readonly string[]
  readonly env: readonly { readonly name: string; readonly value?: string }[]
}

function stringValues(values: Readonly<Record<string, unknown>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, String(value)]))
}

function schemaErrors(text: string): readonly string[] {
  return parseAllDocuments(text).flatMap((document) => {
    const resource = document.toJS() as Readonly<Record<string, unknown>>
    const kind = `${String(resource['apiVersion'])} ${String(resource['kind'])}`
    return check(resource, { $ref: kubernetes.kinds[kind] ?? '' }, kind)
  })
}

function check(value: unknown, schema: Schema, where: string): readonly string[] {
  const { $ref, enum: allowed, type = [] } = schema
  if ($ref !== undefined) {
    const definition = kubernetes.definitions[$ref]
    return definition === undefined ? [`${where} is unknown`] : check(value, definition, where)
  }
  if (allowed?.includes(value) === false) return [`${where} is ${String(value)}`]
  const types = [type].flat()
  if (types.length > 0 && !types.includes(typeOf(value)))
    return [`${where} is not of type ${types.join(' or ')}`]
  if (Array.isArray(value))
    return value.flatMap((item, index) => check(item, schema.items ?? {}, `${where}[${index}]`))
  if (typeof value !== 'object' || value === null) return []
  const { properties, values = {}, required = [] } = schema
  const missing = required
    .filter((name) => !(name in value))
    .map((name) => `${where} needs ${name}`)
  const inside = Object.entries(value).flatMap(([name, each]) => {
    const known = properties === undefined ? values : properties[name]
    return known === undefined
      ? [`${where}: there is no ${name}`]
      : check(each, known, `${where}.${name}`)
  })
  return [...missing, ...inside]
}

function typeOf(value: unknown): string {
  if (Array.isArray(value)) return 'array'
  if (Number.isInteger(value)) return 'integer'
  return typeof value
}
