/** A Helm release of the chart, in a namespace that enforces the restricted Pod Security Standard. */
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { parseAllDocuments } from 'yaml'
import { until } from '../../../chaos/until.ts'
import { TestCa } from '../../../processes/certificates.ts'
import { outputOf } from '../../external-programs.ts'
import { type Access } from './load.ts'

export type Values = Readonly<Record<string, object | number | boolean>>

const limitMs = 900_000
const small = { antiAffinity: 'none', resources: { requests: { cpu: '50m', memory: '256Mi' } } }
const base: Values = {
  image: { repository: 'localhost/sluice', tag: 'this', pullPolicy: 'Never' },
  brokers: small,
  controllers: small,
  config: { 'offsets.topic.num.partitions': 3, 'log.dir.reserve.bytes': 0 },
}

export class Installation implements AsyncDisposable {
  readonly namespace: string
  readonly releasedChart: string
  readonly ca = new TestCa()

  private constructor(namespace: string, releaseRoot: string) {
    this.namespace = namespace
    this.releasedChart = `${releaseRoot}/cluster/helm/sluice`
  }

  static async create(namespace: string, releaseRoot: string): Promise<Installation> {
    const installation = new Installation(namespace, releaseRoot)
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await installation.apply({ kind: 'Namespace', metadata: { name: namespace, labels } })
    return installation
  }

  address(service: string, port: number): string {
    return `${service}.${this.namespace}.svc:${port}`
  }

  async kubectl(line: string, input = ''): Promise<string> {
    const args = [`--namespace=${this.namespace}`, ...line.split(' ')]
    return outputOf('kubectl', args, { input, limitMs })
  }

  async apply(resource: object): Promise<void> {
    await this.kubectl('apply --filename=-', JSON.stringify({ apiVersion: 'v1', ...resource }))
  }

  async helm(line: string, input = ''): Promise<void> {
    const args = [`--namespace=${this.namespace}`, '--timeout=14m', ...line.split(' ')]
    await outputOf('helm', args, { input, limitMs })
  }

  /** Installs or upgrades, by default until every pod is up to date and ready. `values` are merged one level deep. */
  async upgrade(
    values: Values,
    { chart = 'cluster/helm/sluice', waits = true, hooks = true } = {},
  ): Promise<void> {
    const merged = Object.entries({ ...base, ...values }).map(([key, value]) => [
      key,
      typeof value === 'object' && key in base ? { ...(base[key] as object), ...value } : value,
    ])
    const line = `upgrade --install sluice ${chart} --values=-${waits ? ' --wait' : ''}${hooks ? '' : ' --no-hooks'}`
    await this.helm(line, JSON.stringify(Object.fromEntries(merged)))
  }

  /** Applies the plain manifest instead of the chart, with the changes that one small host needs. */
  async applyManifest(): Promise<void> {
    const text = readFileSync('cluster/kubernetes/sluice.yaml', 'utf8')
    const documents = parseAllDocuments(
      text.replaceAll('image: "sluice"', 'image: localhost/sluice:this'),
    )
    for (const document of documents.filter((one) => one.get('kind') === 'StatefulSet')) {
      const pod = ['spec', 'template', 'spec']
      document.deleteIn([...pod, 'affinity'])
      document.setIn([...pod, 'containers', 0, 'resources'], small.resources)
      document.setIn([...pod, 'initContainers', 0, 'resources'], small.resources)
    }
    await this.apply({ kind: 'List', items: documents.map((one) => one.toJS() as object) })
    await this.kubectl('rollout status deployment/sluice-rollout --timeout=10m')
  }

  /** Runs the sluice command in the first pod, and parses its JSON output. */
  async sluice<T>(line: string, input = ''): Promise<T> {
    const command = `exec -i sluice-0 -- node scripts/entry/sluice.js ${line} --json`
    return JSON.parse(await this.kubectl(command, input)) as T
  }

  /** The address and the generated credentials of a release with the default values. */
  async access(): Promise<Access> {
    const encoded = await this.kubectl('get secret sluice-admin --output=jsonpath={.data.password}')
    const sasl = { username: 'admin', password: atob(encoded) }
    return { bootstrap: this.address('sluice-bootstrap', 7092), sasl }
  }

  async uidOf(pod: string): Promise<string> {
    return this.kubectl(`get pod ${pod} --ignore-not-found --output=jsonpath={.metadata.uid}`)
  }

  /** Waits until the pod has been replaced. */
  async untilReplaced(pod: string, uid: string): Promise<void> {
    await until(`${pod} is replaced`, limitMs, async () => {
      await pause(2000)
      return ![uid, ''].includes(await this.uidOf(pod)) || undefined
    })
  }

  async untilReady(pod: string): Promise<void> {
    await this.kubectl(`wait pod/${pod} --for=create --timeout=5m`)
    await this.kubectl(`wait pod/${pod} --for=condition=Ready --timeout=10m`)
  }

  /** Creates or renews a Secret like cert-manager's, with a certificate for all names of the release. */
  async issue(name: string, { subject = '/CN=sluice', hasCa = true } = {}): Promise<void> {
    const hosts = ['sluice', 'sluice-bootstrap', '*.sluice', '*.sluice-controller']
      .map((host) => `DNS:${host}.${this.namespace}.svc`)
      .join()
    const pem = readFileSync(this.ca.issue(name, { subject, hosts }), 'utf8')
    const [certificate, key] = pem.split(/(?=-----BEGIN PRIVATE)/)
    const stringData = {
      'tls.crt': certificate,
      'tls.key': key,
      ...(hasCa && { 'ca.crt': this.ca.text }),
    }
    await this.apply({ kind: 'Secret', metadata: { name }, stringData })
  }

  /** The state of the pods and the end of their logs, for a failure report. */
  async describe(): Promise<string> {
    const logs = 'logs --selector=app.kubernetes.io/name=sluice --prefix --tail=12 --ignore-errors'
    const outputs = ['get pods --output=wide', logs].map(async (line) =>
      this.kubectl(line).catch(String),
    )
    return (await Promise.all(outputs)).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kubectl(`delete namespace ${this.namespace} --wait=false`)
    this.ca[Symbol.dispose]()
  }
}
