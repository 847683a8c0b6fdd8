/**
 * Runs the pods of one namespace as local processes, in place of the kubelet. Commands, variables, ConfigMaps, Secrets
 * and tokens come from the API server. Each pod has a loopback address, and a directory for each volume.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../chaos/until.ts'
import { type ApiServer } from './api-server.ts'

interface KeyReference {
  readonly name: string
  readonly key: string
  readonly optional?: boolean
}

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string }
    readonly secretKeyRef?: KeyReference
    readonly configMapKeyRef?: KeyReference
  }
}

interface Container {
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly env: readonly Variable[]
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
}

interface PodTemplate {
  readonly metadata: object
  readonly spec: {
    readonly serviceAccountName?: string
    readonly initContainers?: readonly Container[]
    readonly containers: readonly [Container]
    readonly volumes?: readonly {
      readonly name: string
      readonly configMap?: { readonly name: string }
      readonly secret?: { readonly secretName: string }
    }[]
  }
}

interface Workload {
  readonly spec: { readonly template: PodTemplate }
  readonly status: { readonly startTime?: string }
}

interface Process {
  readonly child: ChildProcess
  readonly env: Readonly<Record<string, string>>
  readonly status: Promise<number | null>
  readonly output: { stdout: string; all: string }
}

const entryPoint = ['node', 'scripts/entry/sluice.js']
const tokenDir = '/var/run/secrets/kubernetes.io/serviceaccount'

export class Namespace {
  readonly name: string
  readonly #api: ApiServer
  readonly #dir = mkdtempSync(join(tmpdir(), 'sluice-pods-'))
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`
  readonly #hosts: Record<string, string[]> = {}
  readonly #pods = new Map<string, Process>()

  constructor(api: ApiServer, name: string) {
    this.#api = api
    this.name = name
  }

  async create(): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await this.#api.call('POST', '/api/v1/namespaces', { metadata: { name: this.name, labels } })
  }

  path(resource: string, group = 'api/v1'): string {
    return `/${group}/namespaces/${this.name}/${resource}`
  }

  addressOf(pod: string): string {
    return `${this.#network}.${ordinalOf(pod) + (pod.includes('controller') ? 100 : 1)}`
  }

  logOf(pod: string): string {
    return this.#pods.get(pod)?.output.all ?? ''
  }

  async templateOf(set: string): Promise<PodTemplate> {
    const path = this.path(`statefulsets/${set}`, 'apis/apps/v1')
    return (await this.#api.call<Workload>('GET', path)).spec.template
  }

  /** Installs or upgrades the release `sluice`. Rejects with the log of the upgrade check if that fails. */
  async upgrade(values: object, chart = 'cluster/helm/sluice'): Promise<void> {
    const all = JSON.stringify({ listenAddress: '$(POD_IP)', ...values })
    await this.helm(['upgrade', '--install', 'sluice', chart, '--values=-'], all)
  }

  async helm(args: readonly string[], input = ''): Promise<void> {
    const helm = this.#api.run('helm', [`--namespace=${this.name}`, ...args], input)
    const ended = Promise.allSettled([helm]).then(() => true)
    let log = ''
    while (!(await Promise.race([ended, pause(200, false)]))) log += await this.#runCheckJob()
    await helm.catch((cause: unknown) => {
      throw new Error(`${log}${String(cause)}`)
    })
  }

  async #runCheckJob(): Promise<string> {
    const path = this.path('jobs/sluice-check', 'apis/batch/v1')
    const job = await this.#api.call<Workload>('GET', path).catch(() => undefined)
    if (job === undefined || job.status.startTime !== undefined) return ''
    await this.#admit(job.spec.template)
    const { status, output } = await this.#run('check-0', job.spec.template, {})
    const isPassed = (await status) === 0
    const now = new Date().toISOString()
    const types = isPassed ? ['SuccessCriteriaMet', 'Complete'] : ['FailureTarget', 'Failed']
    const conditions = types.map((type) => ({ type, status: 'True' }))
    const result = isPassed ? { succeeded: 1, completionTime: now } : { failed: 1 }
    await this.#api.call('PATCH', `${path}/status`, {
      status: { startTime: now, conditions, ...result },
    })
    return output.all
  }

  /** Has the API server validate a pod, also against the restricted Pod Security Standard. */
  async #admit({ metadata, spec }: PodTemplate): Promise<void> {
    const data = { name: 'data', persistentVolumeClaim: { claimName: 'data' } }
    await this.#api.call('POST', this.path('pods?dryRun=All'), {
      metadata: { ...metadata, name: 'admitted' },
      spec: { ...spec, volumes: [...(spec.volumes ?? []), data] },
    })
  }

  /** Starts a pod of a StatefulSet. With `overrides` of its variables, the pod is not validated. */
  async start(pod: string, overrides?: Readonly<Record<string, string>>): Promise<void> {
    const set = pod.replace(/-\d+$/, '')
    const template = await this.templateOf(set)
    if (overrides === undefined) await this.#admit(template)
    const address = this.addressOf(pod)
    for (const suffix of ['', `.${this.name}`, `.${this.name}.svc`]) {
      this.#hosts[`${pod}.${set}${suffix}`] = [address]
      this.#hosts[set + suffix] = [...new Set([...(this.#hosts[set + suffix] ?? []), address])]
    }
    writeFileSync(join(this.#dir, 'hosts.next'), JSON.stringify(this.#hosts))
    renameSync(join(this.#dir, 'hosts.next'), join(this.#dir, 'hosts'))
    for (const container of template.spec.initContainers ?? []) {
      const spec = { ...template.spec, containers: [container] as const }
      const { status, output } = await this.#run(pod, { ...template, spec }, overrides ?? {})
      if ((await status) !== 0) throw new Error(`An init container of ${pod} failed: ${output.all}`)
    }
    this.#pods.set(pod, await this.#run(pod, template, overrides ?? {}))
  }

  async ready(...pods: readonly string[]): Promise<void> {
    for (const pod of pods)
      await until(`${pod} is ready`, 120_000, async () => {
        if (this.#pods.get(pod)?.child.exitCode !== null) throw new Error('The pod has exited.')
        const response = await fetch(`http://${this.addressOf(pod)}:7080/readyz`).catch(() => null)
        await response?.text()
        return response?.ok === true ? true : undefined
      }).catch((cause: unknown) => {
        throw new Error(`${pod}: ${String(cause)}\n${this.logOf(pod).slice(-4000)}`)
      })
  }

  /** Sends SIGTERM and returns the exit status. */
  async stop(pod: string): Promise<number | null | undefined> {
    this.#pods.get(pod)?.child.kill('SIGTERM')
    return this.#pods.get(pod)?.status
  }

  volumeOf(pod: string): string {
    return join(this.#dir, pod, 'data')
  }

  /** Runs the sluice command with a pod's variables, as `kubectl exec` does, and parses its JSON output. */
  async exec<T>(pod: string, line: string): Promise<T> {
    const args = [...entryPoint, ...line.split(' '), '--json']
    const { status, output } = launch(args, this.#pods.get(pod)?.env ?? {})
    if ((await status) !== 0) throw new Error(`sluice ${line}: ${output.all}`)
    return JSON.parse(output.stdout) as T
  }

  async #run(
    pod: string,
    { spec }: PodTemplate,
    overrides: Record<string, string>,
  ): Promise<Process> {
    const [{ command = entryPoint, args = [], env: variables, volumeMounts }] = spec.containers
    const root = join(this.#dir, pod)
    for (const { name, mountPath } of volumeMounts) {
      const { configMap, secret } = spec.volumes?.find((volume) => volume.name === name) ?? {}
      const files = configMap && (await this.#data('configmaps', configMap.name))
      writeFiles(
        root + mountPath,
        files ?? (secret && (await this.#data('secrets', secret.secretName))),
      )
    }
    if (spec.serviceAccountName !== undefined) {
      const path = this.path(`serviceaccounts/${spec.serviceAccountName}/token`)
      const { status } = await this.#api.call<{ status: { token: string } }>('POST', path, {})
      writeFiles(root + tokenDir, { token: status.token, 'ca.crt': this.#api.ca.text })
    }
    const mounts = [tokenDir, ...volumeMounts.map(({ mountPath }) => mountPath)]
    const env = this.#baseVariables()
    const expand = (text: string): string =>
      (mounts.some((mount) => text.startsWith(mount)) ? root : '') +
      text.replaceAll(/\$\((\w+)\)/g, (whole, name: string) => env[name] ?? whole)
    for (const { name, value, valueFrom } of variables) {
      const text =
        valueFrom === undefined ? expand(value ?? '') : await this.#valueOf(pod, valueFrom)
      if (text !== undefined) env[name] = text
    }
    for (const [name, value] of Object.entries(overrides)) env[name] = expand(value)
    return launch([...command, ...args].map(expand), env)
  }

  #baseVariables(): Record<string, string> {
    return {
      PATH: dirname(process.execPath),
      NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'),
      NODE_OPTIONS: `--require=${JSON.stringify(join(import.meta.dirname, 'pod-dns.cjs'))}`,
      POD_HOSTS: join(this.#dir, 'hosts'),
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(this.#api.port),
      AWS_EC2_METADATA_DISABLED: 'true',
      SLUICE_LOG_DIR_RESERVE_BYTES: '0',
    }
  }

  async #valueOf(
    pod: string,
    source: NonNullable<Variable['valueFrom']>,
  ): Promise<string | undefined> {
    const fields: Record<string, string> = {
      'metadata.name': pod,
      'metadata.namespace': this.name,
      "metadata.labels['apps.kubernetes.io/pod-index']": String(ordinalOf(pod)),
      'spec.nodeName': `worker-${ordinalOf(pod)}`,
      'status.podIP': this.addressOf(pod),
    }
    const reference = source.secretKeyRef ?? source.configMapKeyRef
    const kind = source.secretKeyRef === undefined ? 'configmaps' : 'secrets'
    if (reference?.optional === true)
      return this.#data(kind, reference.name).then(
        (data) => data[reference.key],
        () => undefined,
      )
    const values = reference === undefined ? fields : await this.#data(kind, reference.name)
    const value = values[reference?.key ?? source.fieldRef?.fieldPath ?? '']
    if (value === undefined) throw new Error(`no value for ${JSON.stringify(source)}`)
    return value
  }

  async #data(kind: 'configmaps' | 'secrets', name: string): Promise<Record<string, string>> {
    const path = this.path(`${kind}/${name}`)
    const { data = {} } = await this.#api.call<{ data?: Record<string, string> }>('GET', path)
    if (kind === 'configmaps') return data
    return Object.fromEntries(
      Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#pods.values()) child.kill('SIGKILL')
    for (const { status } of this.#pods.values()) await status
    rmSync(this.#dir, { recursive: true, force: true })
  }
}

function ordinalOf(pod: string): number {
  return Number(pod.split('-').at(-1))
}

function writeFiles(dir: string, files: Readonly<Record<string, string>> = {}): void {
  mkdirSync(dir, { recursive: true })
  for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content)
}

function launch([program = '', ...args]: readonly string[], env: Record<string, string>): Process {
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const output = { stdout: '', all: '' }
  child.stdout.on('data', (chunk: Buffer) => (output.stdout += chunk.toString()))
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => (output.all += chunk.toString()))
  const status = once(child, 'close').then(() => child.exitCode)
  return { child, env, status, output }
}
