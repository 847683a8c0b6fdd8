/** Gives every setting valid and invalid values from every source. `interop/helm-chart.test.ts` adds Helm values. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test, vi } from 'vitest'
import { parseSpec } from '../../../../src/app/apply/spec.ts'
import { readConfig } from '../../../../src/app/config/read-config.ts'
import { dynamicSetting } from '../../../../src/config/effective-config.ts'
import { writeProperties } from '../../../../src/config/properties.ts'
import { checkConfig } from '../../../../src/cluster/controller/core/config/check.ts'
import { roundsOf, settingSamples } from './setting-samples.ts'

type Values = Readonly<Record<string, string>>

const scratch = mkdtempSync(join(tmpdir(), 'sluice-sources-'))

afterAll(() => {
  rmSync(scratch, { recursive: true, force: true })
})

async function fromFile(name: string, text: string): ReturnType<typeof readConfig> {
  const file = join(scratch, name)
  writeFileSync(file, text)
  return readConfig({ file })
}

const variableOf = (key: string): string => `SLUICE_${key.replaceAll('.', '_').toUpperCase()}`

const sources: Readonly<Record<string, (values: Values) => Promise<unknown>>> = {
  properties: async (values) => fromFile('node.properties', writeProperties(values)),
  YAML: async (values) => fromFile('node.yaml', JSON.stringify(values)),
  '--set': async (values) =>
    readConfig({ set: Object.entries(values).map((pair) => pair.join('=')) }),
  environment: async (values) => {
    for (const [key, value] of Object.entries(values)) vi.stubEnv(variableOf(key), value)
    return readConfig({}).finally(() => vi.unstubAllEnvs())
  },
  'config set': async (values) => {
    for (const [key, value] of Object.entries(values)) {
      const checked = checkConfig({ type: 'cluster', name: '' }, key, value)
      if (!checked.ok) throw new Error(checked.message)
    }
    return Promise.resolve()
  },
  apply: async (values) => parseSpec(JSON.stringify({ cluster: values })),
}

const tls = { 'listener.security.protocol.map': 'CLIENT:SSL,CONTROLLER:PLAINTEXT' }
/** The settings that are read only if a feature is on, and what turns it on. */
const switches: Readonly<Record<string, Values>> = {
  'super.users': {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  },
  'sasl.oauthbearer.jwks.endpoint.url': { 'sasl.enabled.mechanisms': 'OAUTHBEARER' },
  'ssl.enabled.protocols': tls,
  'ssl.principal.mapping.rules': tls,
  'remote.log.storage.endpoint': { 'remote.log.storage.url': 's3://bucket' },
}

test.each(settingSamples.filter(({ key }) => key in switches))(
  'a malformed $key causes only a warning while its feature is off',
  async ({ key, invalid }) => {
    for (const value of invalid)
      expect((await readConfig({ set: [`${key}=${value}`] })).remarks).toEqual([
        expect.stringMatching(`^Setting ${key} in --set must be .* It is not used without `),
      ])
  },
)

test.each(Object.entries(sources))('%s accepts only valid values', async (name, read) => {
  const isDynamic = name === 'config set' || name === 'apply'
  const rows = settingSamples.filter(({ setting }) => !isDynamic || setting.scope !== 'static')
  for (const values of roundsOf(rows, 'valid')) await read(values)
  const accepted: string[] = []
  for (const { key, invalid } of rows)
    for (const value of invalid) {
      const message = await read({ ...switches[key], [key]: value }).then(() => '', String)
      if (!message.includes(key) && !message.includes(variableOf(key)))
        accepted.push(`${key}=${value}`)
    }
  expect(accepted).toEqual([])
})

test('a stored value keeps its meaning even if it would now be rejected', async () => {
  const { settings } = await readConfig({ set: ['backup.topics=.*'] })
  const configs = new Map([['cluster/', { 'backup.topics': 'a,b' }]])
  expect(dynamicSetting({ configs }, { nodeId: 1, settings }, 'backup.topics')).toBe('a,b')
})

test('a backslash that a properties file drops is reported, and rejected if a pattern needs it', async () => {
  const read = async (line: string) => fromFile('node.properties', line)
  await expect(read(String.raw`backup.topics=orders\.v\d+`)).rejects.toThrow(
    String.raw`has \d, which a properties file reads as d. Double each backslash: \\d`,
  )
  for (const line of [String.raw`mirror.secrets.allowlist.pattern=A\.B`, 'log.dirs=C:\\data'])
    expect((await read(line)).remarks).toEqual([expect.stringContaining('has a backslash that')])
  expect(await read(String.raw`mirror.secrets.allowlist.pattern=A\\d\:\u0041`)).toMatchObject({
    settings: { 'mirror.secrets.allowlist.pattern': String.raw`A\d:A` },
    remarks: [],
  })
})

test.each([
  ['node.properties', 'node.id=1\nbroker.rack\u00a0=a'],
  ['node.properties', 'node.id=1\nbroker.rack\u00a0a'],
  ['node.yaml', 'node.id: 1\nbroker.rack\u00a0: a'],
  ['node.yaml', 'node.id: 1\nbroker.rack:\u00a0a'],
])('an error about a no-break space names it: %s %j', async (name, text) => {
  await expect(fromFile(name, text)).rejects.toThrow(/^Line 2 of .* has a no-break space/)
})

test('an invalid secret is not shown', async () => {
  for (const set of ['sasl.jaas.config=hunter2', 'remote.log.storage.url=s3://hunter2@bucket'])
    await expect(readConfig({ set: [set] })).rejects.toThrow(/^Setting (?!.*hunter2)/)
})
