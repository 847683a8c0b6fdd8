/** A real Kubernetes API server and etcd on loopback, with RBAC. No controllers, scheduler or kubelet run. */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { until } from '../../chaos/until.ts'
import { TestCa } from '../../processes/certificates.ts'
import { freePort } from '../../processes/free-port.ts'
import { outputOf } from '../external-programs.ts'
import { programPath } from './programs.ts'

export class ApiServer {
  readonly ca = new TestCa()
  port = 0
  readonly #token = randomUUID()
  readonly #kubeconfig = join(this.ca.dir, 'kubeconfig')
  readonly #children: ChildProcess[] = []
  #log = ''

  async start(): Promise<void> {
    const { dir } = this.ca
    const clientUrl = `http://127.0.0.1:${await freePort()}`
    const peerUrl = `http://127.0.0.1:${await freePort()}`
    this.port = await freePort()
    const pem = this.ca.issue('api', { subject: '/CN=api' })
    const key = join(dir, 'api.key')
    writeFileSync(join(dir, 'tokens'), `${this.#token},admin,admin,system:masters\n`)
    await this.#spawn('etcd', {
      'data-dir': join(dir, 'etcd'),
      'listen-client-urls': clientUrl,
      'advertise-client-urls': clientUrl,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': `default=${peerUrl}`,
    })
    await this.#spawn('kube-apiserver', {
      'etcd-servers': clientUrl,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': String(this.port),
      'tls-cert-file': pem,
      'tls-private-key-file': key,
      'token-auth-file': join(dir, 'tokens'),
      'authorization-mode': 'RBAC',
      'service-account-issuer': 'https://127.0.0.1',
      'service-account-key-file': pem,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.96.0.0/16',
    })
    const cluster = {
      server: `https://127.0.0.1:${this.port}`,
      'certificate-authority': this.ca.file,
    }
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    writeFileSync(this.#kubeconfig, JSON.stringify(config), { mode: 0o600 })
    await until('the API server is ready', 180_000, async () => {
      if (this.#children.some(({ exitCode }) => exitCode !== null))
        throw new Error(`etcd or kube-apiserver has exited:\n${this.#log}`)
      return this.#send('GET', '/readyz').catch(() => undefined)
    })
  }

  async #spawn(name: 'etcd' | 'kube-apiserver', flags: Record<string, string>): Promise<void> {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
    const child = spawn(await programPath(name), args, { stdio: ['ignore', 'ignore', 'pipe'] })
    child.stderr.on('data', (chunk: Buffer) => {
      this.#log = (this.#log + chunk.toString()).slice(-4000)
    })
    this.#children.push(child)
  }

  /** Sends a request as an administrator. PATCH is a merge patch. */
  async call<T>(method: string, path: string, body?: object): Promise<T> {
    return JSON.parse(await this.#send(method, path, body)) as T
  }

  async #send(method: string, path: string, body?: object): Promise<string> {
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    }
    const target = { host: '127.0.0.1', port: this.port, ca: this.ca.text }
    const outgoing = request({ ...target, method, path, headers }).end(JSON.stringify(body))
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage]
    const content = await text(response)
    if ((response.statusCode ?? 500) >= 300) throw new Error(`${method} ${path}: ${content}`)
    return content
  }

  /** Runs a client against this server. */
  async run(name: 'helm' | 'kubectl', args: readonly string[], input = ''): Promise<string> {
    const cache = name === 'kubectl' ? [`--cache-dir=${join(this.ca.dir, 'cache')}`] : []
    const all = [`--kubeconfig=${this.#kubeconfig}`, ...cache, ...args]
    return outputOf(await programPath(name), all, { input, limitMs: 300_000 })
  }

  async close(): Promise<void> {
    for (const child of this.#children.toReversed())
      if (child.kill('SIGKILL')) await once(child, 'exit')
    this.ca[Symbol.dispose]()
  }
}
