/** Lints and renders the Helm chart. `helm-cluster.test.ts` installs it. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { isInstalled, outputOf } from './external-programs.ts'
import { canRun, programPath } from './kubernetes/programs.ts'

const chart = 'cluster/helm/sluice'
const monitored = { podMonitor: { enabled: true }, prometheusRule: { enabled: true } }
const external = { enabled: true, allowAnonymous: true }

interface Resource {
  readonly kind: string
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
    .filter((resource) => resource.kind === kind)
}

describe.runIf(canRun('helm'))('the Helm chart (INTEROP=all, with helm or micromamba)', () => {
  test('passes helm lint', async () => {
    for (const values of [{}, { ...monitored, external, controllers: { dedicated: true } }])
      expect(await helm(['lint', '--strict', chart], values)).toContain('0 chart(s) failed')
  })

  test('renders the plain manifest (update it with --update)', async () => {
    const path = 'cluster/kubernetes/sluice.yaml'
    const [header] = readFileSync(path, 'utf8').split(/^---$/m)
    const text = await helm(['template', 'sluice', chart, '--no-hooks'])
    await expect(`${header}${text.replaceAll(/ +$/gm, '')}`).toMatchFileSnapshot(`../../${path}`)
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
    [{ sasl: { secretName: 'admin' } }, 'sasl.enabled'],
    [{ external: { enabled: true } }, 'Enable SASL'],
    [{ external: { ...external, host: 'example.com' } }, 'must contain {id}'],
    [{ external, brokers: { processes: 2 } }, 'brokers.processes=1'],
    [{ ...monitored, networkPolicy: { enabled: true } }, 'would block Prometheus'],
    [{ objectStore: { secretName: 'keys' } }, 'objectStore.url'],
    [{ podLabels: { app: 'shop' } }, 'podLabels'],
    [{ config: { 'advertised.listeners': 'CLIENT://a:1' } }, 'The chart sets advertised.listeners'],
  ])('rejects %j', async (values, message) => {
    await expect(render(values, '')).rejects.toThrow(message)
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
