/**
 * Checks that the Kubernetes, Docker and systemd files in `cluster/` are valid, both for those programs and for Sluice.
 */
import { spawnSync } from 'node:child_process'
import { lstatSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { addCommand } from '../../../src/app/cli/commands/node/start.ts'
import { adminSettings, leavesSecurityOpen } from '../../../src/app/config/generated-credentials.ts'
import { parseKeyValue, advertisedListenerWarnings } from '../../../src/app/config/read-config.ts'
import { explainOpenListeners } from '../../../src/config/security-policy.ts'
import { environmentLayer, parseSettings } from '../../../src/config/parse.ts'
import { readProperties } from '../../../src/config/properties.ts'
import { type Settings } from '../../../src/config/settings.ts'
import { readJaasCredentials } from '../../../src/protocol/core/security/jaas-config.ts'

type Variables = Readonly<Record<string, string>>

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
const manifestFiles = Object.fromEntries(
  parseAllDocuments(manifest).flatMap((document) =>
    Object.entries((document.toJS() as { readonly data?: Variables }).data ?? {}),
  ),
)
const imageSettings = readProperties(readFileSync('cluster/container/node.properties', 'utf8'))
const script = new URL('../../../cluster/helm/sluice/scripts/settings.mjs', import.meta.url)
const { settingsOf } = (await import(script.href)) as {
  readonly settingsOf: (release: object, env: Variables, placement: object) => Variables
}

test('the Kubernetes manifest conforms to the schema', () => {
  expect(schemaErrors(manifest)).toEqual([])
  expect(schemaErrors(manifest.replace('serviceName:', 'service:'))).toEqual([
    'apps/v1 StatefulSet.spec: there is no service',
  ])
  expect(schemaErrors(manifest.replace('replicas: 3', 'replicas: three'))).toHaveLength(1)
})

test('the Kubernetes manifest leaves updates to the rollout program, which waits for pods that are down', () => {
  expect(manifest).toContain('type: OnDelete')
  expect(manifest).toContain('command: [node, /etc/sluice/chart/rollout.mjs]')
})

test('the compose files use only existing settings and flags', () => {
  const program = new Command()
  addCommand(program)
  const flags = new Set(program.commands[0]?.options.map(({ long }) => long))
  const containers = [
    ...composeContainers('compose.yaml'),
    ...composeContainers('compose.split-roles.yaml'),
  ]
  expect(containers).toHaveLength(9)
  for (const { command, environment } of containers) {
    const given = command.slice(1).map((argument) => argument.split('=')[0])
    expect(given.filter((flag) => !flags.has(flag))).toEqual([])
    const settings = validSettings(environment, imageSettings)
    expect(given).toContain('--admin-password-file')
    expect(leavesSecurityOpen(settings)).toBe(true)
    const password = String.raw`a"b\c`
    const added = Object.fromEntries(adminSettings(settings, password).map(parseKeyValue))
    const secured = validSettings(environment, { ...imageSettings, ...added })
    expect(explainOpenListeners(secured)).toBe(undefined)
    expect(readJaasCredentials(secured['sasl.jaas.config'])?.password).toBe(password)
    if (settings['process.roles'].includes('controller'))
      expect(command.at(-1)).toContain(`${settings['node.id']}@${controllerAddress(settings)}:`)
  }
})

test.each([
  { SLUICE_SECURITY_EXCEPTIONS: 'anonymous-clients' },
  { SLUICE_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:SSL,CONTROLLER:SSL' },
  { SLUICE_SASL_JAAS_CONFIG: 'ScramLoginModule required username="ann" password="secret";' },
])('the image generates no credentials with %j', (environment) => {
  expect(leavesSecurityOpen(validSettings(environment, imageSettings))).toBe(false)
})

test('the Kubernetes manifest requires SASL on every listener, and contains no password', () => {
  const settings = podSettings({}, {})
  const protocols = settings['listener.security.protocol.map'].map((one) => one.split(':')[1])
  expect(new Set(protocols)).toEqual(new Set(['SASL_PLAINTEXT']))
  expect(settings['security.exceptions']).toEqual(['none'])
  const secret = parseAllDocuments(manifest).find((one) => one.get('kind') === 'Secret')
  expect(Object.keys(secret?.toJS() as object)).toEqual(['apiVersion', 'kind', 'metadata'])
})

test('the Kubernetes manifest contains the current scripts of the Helm chart', () => {
  const scripts = Object.entries(manifestFiles).filter(([name]) => name.endsWith('.mjs'))
  expect(scripts.length).toBeGreaterThan(0)
  for (const [name, text] of scripts)
    expect(text, name).toBe(readFileSync(`cluster/helm/sluice/scripts/${name}`, 'utf8'))
})

// npm leaves symbolic links out of a package, and Helm reads only files inside the chart.
test('the Helm chart has a copy of the alert rules', () => {
  const copy = 'cluster/helm/sluice/files/alerts.yaml'
  expect(lstatSync(copy).isFile()).toBe(true)
  expect(readFileSync(copy, 'utf8'), `Copy cluster/monitoring/alerts.yaml to ${copy}`).toBe(
    readFileSync('cluster/monitoring/alerts.yaml', 'utf8'),
  )
})

test('the Helm chart has the version of the package', () => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  const chart: unknown = parse(readFileSync('cluster/helm/sluice/Chart.yaml', 'utf8'))
  expect(chart).toMatchObject({ version, appVersion: version })
})

test.each([
  ['sluice-0', false, 0, 'broker,controller'],
  ['sluice-3', false, 3, 'broker'],
  ['sluice-0', true, 0, 'broker'],
  ['sluice-controller-2', true, 902, 'controller'],
])(
  'pod %s (dedicated controllers: %s) is node %i, a %s',
  (POD, hasDedicatedControllers, id, roles) => {
    for (const protocol of ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']) {
      const settings = podSettings({ hasDedicatedControllers, protocol }, { POD })
      expect([settings['node.id'], settings['process.roles'].join()]).toEqual([id, roles])
      if (roles.includes('controller')) controllerAddress(settings)
    }
  },
)

test.each(['SSL', 'SASL_PLAINTEXT', 'SASL_SSL'])(
  'while %s is turned on, nodes of adjacent rounds reach each other',
  (protocol) => {
    const rounds = [0, 1, 2, 3].map((securingRound) =>
      podSettings({ protocol: securingRound === 0 ? 'PLAINTEXT' : protocol, securingRound }, {}),
    )
    /** A listener's address and protocol, or undefined if the node does not have it. */
    const listenerOf = (settings: Settings, name: string): string | undefined => {
      const address = settings['advertised.listeners'].find((one) => one.startsWith(`${name}:`))
      const protocols = settings['listener.security.protocol.map']
      return address === undefined
        ? undefined
        : `${address} ${protocols.find((one) => one.startsWith(`${name}:`))}`
    }
    for (const [round, from] of rounds.entries())
      for (const to of rounds.slice(Math.max(0, round - 1), round + 2))
        for (const name of [
          from['inter.broker.listener.name'],
          from['controller.listener.names'][0],
        ])
          expect(listenerOf(to, name), `round ${round}`).toBe(
            listenerOf(from, name) ?? 'a listener',
          )
    expect(JSON.stringify(rounds[3])).not.toMatch(/:PLAINTEXT|ANONYMOUS/)
  },
)

test('each listener has its own protocol, authentication and certificate', () => {
  const listeners = [
    { name: 'same', port: 7001 },
    { name: 'mutual', port: 7002, authentication: 'certificate', secretName: 'own' },
    { name: 'mesh', port: 7003, authentication: 'sasl', tls: false, mechanisms: ['PLAIN'] },
    { name: 'open', port: 7004, authentication: 'none', tls: false },
  ]
  const securityExceptions = ['plaintext-credentials']
  const settings = podSettings(
    { protocol: 'SASL_SSL', listeners, securityExceptions },
    { LISTENER_TLS_DIR: '/tls' },
  )
  expect(settings['listener.security.protocol.map'].slice(-4)).toEqual([
    'SAME:SASL_SSL',
    'MUTUAL:SSL',
    'MESH:SASL_PLAINTEXT',
    'OPEN:PLAINTEXT',
  ])
  expect(settings).toMatchObject({
    'listener.name.mutual.ssl.client.auth': 'required',
    'listener.name.mutual.ssl.keystore.location': '/tls/mutual/tls.crt',
    'listener.name.mesh.sasl.enabled.mechanisms': ['PLAIN'],
  })
})

test('any password in the SASL Secret reaches the node unchanged', async () => {
  const unit = fc.constantFrom(...'"\'\\\r\n\t $#;/*=07é😀\u2028'.split(/(?:)/u))
  await fc.assert(
    fc.property(fc.string({ unit, minLength: 1 }), (password) => {
      const settings = podSettings({ protocol: 'SASL_SSL' }, { SLUICE_PASSWORD: password })
      expect(readJaasCredentials(settings['sasl.jaas.config'])).toEqual({
        username: 'admin',
        password,
      })
    }),
  )
})

test.each(['', 'admin\n', 'a;User:b'])('the username %j in the SASL Secret is rejected', (name) => {
  expect(() => podSettings({ protocol: 'SASL_SSL' }, { SLUICE_USER: name })).toThrow('The username')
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
    environment: stringValues({ ...environment, SLUICE_SECURITY_EXCEPTIONS: '' }),
  }))
}

/** Parses a container's settings, which must cause no warning. */
function validSettings(environment: Variables, file: Variables = {}): Settings {
  const { layer, unknownVariables } = environmentLayer(environment, [])
  const parsed = parseSettings([layer, { source: 'file', where: 'image', values: file }])
  if (!parsed.ok) throw new Error(parsed.message)
  const { settings, warnings } = parsed
  expect([...unknownVariables, ...warnings, ...advertisedListenerWarnings(settings)]).toEqual([])
  return settings
}

/** Returns a controller's advertised address, which must be one of its bootstrap servers. */
function controllerAddress(settings: Settings): string {
  const own = settings['advertised.listeners'].find((one) => one.startsWith('CONTROLLER://'))
  const address = own?.slice('CONTROLLER://'.length) ?? ''
  expect(settings['controller.quorum.bootstrap.servers']).toContain(address)
  return address
}

/** The settings of a pod of the chart, given the differences from the manifest's release and from its first pod. */
function podSettings(release: object, variables: Variables): Settings {
  const defaults = JSON.parse(manifestFiles['release.json'] ?? '') as object
  const env = {
    POD: 'sluice-0',
    NAMESPACE: 'default',
    LISTEN_ADDRESS: '0.0.0.0',
    DATA_DIR: '/data',
    SLUICE_USER: 'admin',
    SLUICE_PASSWORD: 'secret',
    SLUICE_TLS_CA: 'ca.crt',
    SLUICE_TLS_CERT: 'tls.crt',
    SLUICE_TLS_KEY: 'tls.key',
    ...variables,
  }
  const settings = validSettings(settingsOf({ ...defaults, ...release }, env, {}))
  expect(explainOpenListeners(settings)).toBe(undefined)
  return settings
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
