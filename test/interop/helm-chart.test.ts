/** Lints and renders the Helm chart. `helm-cluster.test.ts` installs it. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { parseSettings, missingFeatureOf } from '../../src/config/parse.ts'
import { kafkaList } from '../golden/config/kafka-lists.ts'
import { roundsOf, settingSamples } from '../unit/app/config/setting-samples.ts'
import { isInstalled, outputOf } from './external-programs.ts'
import { areAvailable, programPath } from './kubernetes/programs.ts'

const chart = 'cluster/helm/sluice'
const monitored = {
  podMonitor: { enabled: true },
  prometheusRule: { enabled: true },
  securityExceptions: ['public-metrics'],
}
const open = { allowAnonymous: true }
const external = { enabled: true, allowAnonymous: true }
const secret = { enabled: true, secretName: 'secret' }
const apps = { name: 'apps', port: 7100 }
const objectStore = { url: 's3://bucket' }

interface Resource {
  readonly kind: string
  readonly metadata: { readonly name: string; readonly namespace?: string; readonly labels: object }
  readonly data?: Readonly<Record<string, string>>
  readonly spec?: Readonly<Record<string, unknown>>
}

interface Rules {
  readonly groups: readonly { readonly rules: readonly { alert: string; expr: string }[] }[]
}

async function helm(args: readonly string[], values: object = {}): Promise<string> {
  const input = JSON.stringify(values)
  return outputOf(await programPath('helm'), [...args, '--values=-'], { input })
}

async function render(values: object, kind: string): Promise<readonly Resource[]> {
  const text = await helm(['template', 'sluice', chart, '--namespace=shop', '--no-hooks'], values)
  return parseAllDocuments(text)
    .map((document) => document.toJS() as Resource)
    .filter((resource) => kind === '' || resource.kind === kind)
}

describe.runIf(areAvailable('helm'))('the Helm chart (with helm or micromamba)', () => {
  test('passes helm lint', async () => {
    for (const values of [{}, { ...monitored, external, controllers: { dedicated: true } }])
      expect(await helm(['lint', '--strict', chart], values)).toContain('0 chart(s) failed')
  })

  test('renders the plain manifest (update it with --update)', async () => {
    const path = 'cluster/kubernetes/sluice.yaml'
    const [header] = readFileSync(path, 'utf8').split(/^---$/m)
    const text = await helm(['template', 'sluice', chart, '--no-hooks'])
    // Without a namespace, kubectl chooses it.
    await expect(
      `${header}${text.replaceAll(/ +$|^ {2}namespace: .*\n/gm, '')}`,
    ).toMatchFileSnapshot(`../../${path}`)
  })

  test.each([
    [{ broker: { replicas: 4 } }, 'broker'],
    [{ brokers: { replicas: 0 } }, 'replicas'],
    [{ brokers: { persistence: { size: '100GB' } } }, 'size'],
    [{ image: { tag: 1.1 } }, 'tag'],
    [{ config: { node: { id: 1 } } }, 'node'],
    [{ brokers: { replicas: 1 } }, 'controllers.replicas (3) exceeds brokers.replicas (1)'],
    [{ fullnameOverride: 'a'.repeat(42) }, 'at most 41'],
    [{ tls: { enabled: true } }, 'tls.secretName'],
    [{ sasl: { enabled: false } }, 'set allowAnonymous=true'],
    [{ ...open, sasl: { secretName: 'admin' } }, 'allowAnonymous turns SASL off'],
    [{ podMonitor: { enabled: true } }, 'Set podMonitor.secretName'],
    [{ podMonitor: { enabled: true, secretName: 'scrape' } }, 'its password without TLS'],
    [{ listeners: [{ ...apps, mechanisms: ['PLAIN'] }] }, 'add plaintext-credentials'],
    [{ config: { 'sasl.enabled.mechanisms': 'PLAIN' } }, 'add plaintext-credentials'],
    [{ config: { 'security.exceptions': 'no-acls' } }, 'The chart sets security.exceptions'],
    [{ tls: secret, config: { 'sasl.enabled.mechanisms': 'OAUTHBEARER' } }, 'expected.audience'],
    [{ ...open, external: { enabled: true } }, 'Enable SASL'],
    [{ external: { ...external, host: 'example.com' } }, 'must contain {id}'],
    [{ external, brokers: { processes: 2 } }, 'brokers.processes=1'],
    [{ ...monitored, networkPolicy: { enabled: true } }, 'would block Prometheus'],
    [{ objectStore: { secretName: 'keys' } }, 'objectStore.url'],
    [{ config: { 'iceberg.warehouse.url': 'file:///data' } }, 'cannot share a directory'],
    [{ podLabels: { app: 'shop' } }, 'podLabels'],
    [{ commonLabels: { app: 'shop' } }, 'commonLabels'],
    [{ listeners: [{ name: 'client', port: 7100 }] }, 'name client is taken'],
    [{ listeners: [{ name: 'apps', port: 7093 }] }, 'belongs to the chart'],
    [{ listeners: [{ name: 'apps', port: 7100, tls: true }] }, 'needs TLS'],
    [{ ...open, listeners: [{ ...apps, authentication: 'sasl' }] }, 'Remove allowAnonymous'],
    [{ sasl: secret, external: { enabled: true, authentication: 'certificate' } }, 'needs TLS'],
    [{ sasl: secret, external: { enabled: true, authentication: 'none' } }, 'allowAnonymous'],
    [{ ...open, listeners: [{ ...apps, mechanisms: ['PLAIN'] }] }, 'does not use SASL'],
    [{ sasl: secret, listeners: [{ ...apps, mechanisms: ['GSSAPI'] }] }, 'mechanisms'],
    [
      { tls: secret, external: { enabled: true, mechanisms: ['OAUTHBEARER'] } },
      'jwks.endpoint.url',
    ],
    [
      { sasl: secret, securingRound: 1, listeners: [{ ...apps, mechanisms: ['PLAIN'] }] },
      'until securingRound 3',
    ],
    [{ ...open, securingRound: 1 }, 'has nothing to turn on'],
    [{ securingRound: 1, tls: secret, controllers: { replicas: 1 } }, 'three controllers'],
    [{ config: { 'advertised.listeners': 'CLIENT://a:1' } }, 'The chart sets advertised.listeners'],
    [{ config: { 'log.retention.hourz': 5 } }, 'log.retention.hourz is not a setting'],
    [{ config: { 'log.retention.hours': 'long' } }, 'log.retention.hours must be an integer'],
    [{ config: { 'listener.name.client.ssl.client.auth': 'yes' } }, 'client.auth must be one of'],
    [{ config: { 'config.providers': 'file' } }, 'Sluice lacks this feature'],
    [{ config: { 'backup.topics': '.*' } }, 'backup.topics needs an object store'],
    [{ config: { 'backup.topics': ['a', 'b'] }, objectStore }, 'must be a regular expression'],
  ])('rejects %j', async (values, message) => {
    await expect(render(values, '')).rejects.toThrow(message)
  })

  test('Prometheus authenticates over TLS, with a name that the certificate has', async () => {
    const podMonitor = { enabled: true, secretName: 'scrape' }
    const [monitor] = await render({ podMonitor, tls: secret }, 'PodMonitor')
    expect(monitor?.spec?.['podMetricsEndpoints']).toMatchObject([
      {
        scheme: 'https',
        basicAuth: { password: { name: 'scrape', key: 'password' } },
        tlsConfig: { serverName: 'sluice.shop.svc', ca: { secret: { name: 'secret' } } },
      },
    ])
  })

  test('a warehouse gets the credentials of objectStore without tiered storage', async () => {
    const config = { 'iceberg.warehouse.url': 's3://tables' }
    const rendered = await render(
      { config, objectStore: { region: 'north', secretName: 'keys' } },
      '',
    )
    expect(JSON.stringify(rendered)).toMatch(/SLUICE_REMOTE_LOG_STORAGE_REGION.*AWS_ACCESS_KEY_ID/)
  })

  test('config accepts and rejects the same values as a node', async () => {
    const validation = readFileSync(`${chart}/templates/validate.yaml`, 'utf8')
    const managed = validation.slice(validation.indexOf('$managed'))
    const rows = settingSamples.filter(({ key }) => !managed.includes(`"${key}"`))
    expect(rows.length).toBeGreaterThan(100)
    const ofKafka = {
      ...Object.fromEntries(
        kafkaList('broker')
          .map(([key = '', , ...words]) => [key, words.join(' ')] as const)
          .filter(([key]) => !managed.includes(`"${key}"`))
          .filter(
            ([key, value]) =>
              parseSettings([{ source: 'file', where: '', values: { [key]: value } }]).ok,
          ),
      ),
      'log.retention.hours': 168,
      'log.retention.bytes': '9223372036854775807',
      'num.io.threads': 8,
      'sasl.kerberos.service.name': 'kafka',
      'ssl.keystore.type': 'PKCS12',
      'listener.name.client.plain.connections.max.reauth.ms': 1000,
      'ssl.enabled.protocols': ['TLSv1.2', 'TLSv1.3'],
      'auto.create.topics.enable': true,
    }
    for (const config of [...roundsOf(rows, 'valid'), ofKafka])
      await render({ ...open, config, objectStore }, '')
    const { settings: defaults } = parseSettings([]) as { readonly settings: never }
    const unused = rows.filter(({ key }) => missingFeatureOf(key, defaults) !== undefined)
    expect(unused.length).toBeGreaterThan(0)
    for (const config of roundsOf(unused, 'invalid')) await render({ ...open, config }, '')
    const used = rows.filter((row) => !unused.includes(row))
    for (const config of [used, unused].flatMap((some) => roundsOf(some, 'invalid'))) {
      const values = { objectStore, tls: secret, sasl: secret }
      const withOauth = { 'sasl.enabled.mechanisms': 'OAUTHBEARER', ...config }
      const message = await render({ ...values, config: withOauth }, '').then(() => '', String)
      expect(Object.keys(config).filter((key) => !message.includes(`\n${key} must be`))).toEqual([])
    }
  })

  test.each([
    ['RULE:(/$1/', /The nodes would not start. Setting \S+mapping.rules in .* must be/],
    // The check continues, and finds no service account.
    ['RULE:(.*)/$1/', /Cannot check the upgrade: ENOENT.*ca\.crt/],
  ])('the upgrade check runs the parser of a node on the rule %s', async (rule, message) => {
    const config = { 'listener.name.external.ssl.principal.mapping.rules': rule }
    const secret = { enabled: true, secretName: 'secret' }
    const args = ['template', 'sluice', chart, '--show-only=templates/upgrade-check.yaml']
    const { data = {} } =
      parseAllDocuments(await helm(args, { config, tls: secret, sasl: secret }))
        .map((document) => document.toJS() as Resource)
        .find(({ kind }) => kind === 'ConfigMap') ?? {}
    const dir = mkdtempSync(join(tmpdir(), 'sluice-chart-'))
    onTestFinished(() => {
      rmSync(dir, { recursive: true })
    })
    for (const [name, text] of Object.entries(data)) writeFileSync(join(dir, name), text)
    const variables = [
      ...['NAMESPACE=shop', `SERVICE_ACCOUNT_DIR=${dir}`, 'SLUICE_USER=a', 'SLUICE_PASSWORD=b'],
      ...['CA', 'CERT', 'KEY'].map((name) => `SLUICE_TLS_${name}=${dir}/tls.pem`),
    ]
    const command = [...variables, process.execPath, join(dir, 'check-upgrade.mjs')]
    await expect(outputOf('env', command)).rejects.toThrow(message)
  })

  test('configuration keeps every character and digit', async () => {
    const config = {
      'log.retention.ms': 31_622_400_000,
      'ssl.principal.mapping.rules': `RULE:^CN=(.*?)$/$1/ # "a" 'b' \\ {{ .Values }} $(POD) é😀\n---\nx: y`,
      'broker.rack': '007',
    }
    const [map] = await render({ config }, 'ConfigMap')
    expect(parse(map?.data?.['node.yaml'] ?? '', { schema: 'failsafe' })).toEqual({
      ...config,
      'log.retention.ms': '31622400000',
    })
  })

  test('pods restart for a new configuration, but not for a new number of brokers', async () => {
    const template = async (values: object): Promise<unknown> =>
      (await render({ external, ...values }, 'StatefulSet'))[0]?.spec?.['template']
    const before = await template({})
    expect(await template({ brokers: { replicas: 7 } })).toEqual(before)
    expect(await template({ config: { 'num.partitions': 3 } })).not.toEqual(before)
  })

  test('every resource has the namespace and the common labels', async () => {
    const values = {
      ...monitored,
      external,
      commonLabels: { team: 'shop' },
      apply: { resources: { topics: {} } },
    }
    const text = await helm(['template', 'sluice', chart, '--namespace=shop'], values)
    for (const document of parseAllDocuments(text))
      expect((document.toJS() as Resource).metadata).toMatchObject({
        namespace: 'shop',
        labels: { team: 'shop' },
      })
  })

  test('on OpenShift, no pod requests a user or group ID', async () => {
    const template = ['template', 'sluice', chart]
    expect(await helm(template)).toMatch(/runAsUser: 1000/)
    for (const text of [
      await helm(template, { openShift: true }),
      await helm([...template, '--api-versions=security.openshift.io/v1']),
    ])
      expect(text).not.toMatch(/(runAsUser|runAsGroup|fsGroup):/)
  })

  test('external Services get the traffic policy and their fixed addresses', async () => {
    const loadBalancerIPs = { bootstrap: '192.0.2.1', 1: '192.0.2.3' }
    const services = await render(
      { external: { ...external, trafficPolicy: 'Local', loadBalancerIPs } },
      'Service',
    )
    const specs = services
      .filter(({ metadata }) => metadata.name.includes('external'))
      .map(({ spec }) => spec)
    expect(
      specs.map((spec) => [spec?.['externalTrafficPolicy'], spec?.['loadBalancerIP']]),
    ).toEqual(['192.0.2.1', undefined, '192.0.2.3', undefined].map((address) => ['Local', address]))
  })

  test('an empty list of peers allows no connection', async () => {
    const networkPolicy = { enabled: true, clients: [], external: [] }
    const [policy] = await render({ external, networkPolicy }, 'NetworkPolicy')
    expect(policy?.spec?.['ingress']).toEqual([{ from: [expect.anything(), expect.anything()] }])
  })

  test('the PrometheusRule has every alert, restricted to the release', async () => {
    const [resource] = await render(monitored, 'PrometheusRule')
    const rulesOf = (file: unknown) => (file as Rules).groups.flatMap(({ rules }) => rules)
    const original = rulesOf(parse(readFileSync('cluster/monitoring/alerts.yaml', 'utf8')))
    const rules = rulesOf(resource?.spec)
    expect(rules.map(({ alert }) => alert)).toEqual(original.map(({ alert }) => alert))
    for (const { expr } of rules) {
      expect(expr).toContain('{job="shop/sluice"')
      const withoutLabels = expr.replaceAll(/\b(by|on|without|ignoring|group_\w+) ?\(.*?\)/g, '')
      const unrestricted = withoutLabels.replaceAll(/\w+\{job="shop\/sluice".*?\}/g, '')
      expect(unrestricted).not.toMatch(/\b\w+_\w+\b(?!\()/)
    }
  })

  test.runIf(isInstalled('promtool', '--version'))('promtool accepts the rules', async () => {
    const [resource] = await render(monitored, 'PrometheusRule')
    const check = ['-c', 'cat | promtool check rules /dev/stdin']
    const input = JSON.stringify(resource?.spec)
    expect(await outputOf('sh', check, { input })).toContain('SUCCESS')
  })
})
