/**
 * A node's HTTP port. It opens before the node starts, so that health checks work during recovery, and is attached to
 * the node afterwards. The web server (`app/web`) is loaded when the node is ready, or by an earlier request.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto'
import { type IncomingMessage, type ServerResponse } from 'node:http'
import { present } from '../../base/assert.ts'
import { isLoopbackHost, parseHostPort, listenerNameOf } from '../../base/listener-name.ts'
import { type Settings, settings as settingTable } from '../../config/settings.ts'
import { anonymousRules, isOpenScrape } from '../../protocol/http/core/admission.ts'
import { type HttpListener, openHttpListener } from '../../protocol/http/http-listener.ts'
import { requestInfoOf } from '../../protocol/http/request-info.ts'
import { StartFailure } from '../../node/start-failure.ts'
import { type Web } from '../web/web.ts'
import { type BrokerSupervisor } from './broker-supervisor.ts'
import { httpProtection } from './http-protection.ts'
import { type SystemNode } from './system-node.ts'
import { type ApiName } from '../../protocol/core/api/apis.ts'
import { protocolOf } from '../../config/security-protocol.ts'
import { isSecret } from '../../config/value.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { nodeFeatures } from '../../features/node.ts'

const starting = 'This node is loading its log directories.'

const userCredentials = 'the credentials of users'

export class HttpPort {
  readonly #host: string
  readonly #closed = new AbortController()
  #secretInHeap = (): string | undefined => 'secrets'
  #server: HttpListener | undefined
  #started: SystemNode | undefined
  #web: Promise<Web> | undefined
  #key = newKey()

  private constructor(host: string) {
    this.#host = host
  }

  /** Returns undefined if `http.listener` is empty. Throws `StartFailure`. */
  static async open(
    settings: Settings,
    supervisor?: BrokerSupervisor,
  ): Promise<HttpPort | undefined> {
    const listener = settings['http.listener']
    if (listener === '') return undefined
    const { host, port } = present(parseHostPort(listener), 'a validated http.listener')
    const http = new HttpPort(listener.replace(/:\d+$/, ''))
    try {
      http.#server = await openHttpListener({
        host,
        port,
        whyNotReady: () =>
          http.#started === undefined
            ? starting
            : (http.#started.node.whyNotServing() ?? supervisor?.whyNotServing()),
        metrics: async () => {
          if (http.#started === undefined) throw new Error(starting)
          return (
            await Promise.all([http.#started.node.metrics(), supervisor?.metrics() ?? []])
          ).flat()
        },
        protectsMetrics: (request) =>
          http.#started !== undefined &&
          !isOpenScrape(httpProtection(http.#started).rules, requestInfoOf(request)),
        handler: async (request, response) => http.#handle(request, response),
        tls: () => http.#started && httpProtection(http.#started).tls,
      })
      return http
    } catch (cause) {
      const message = `The HTTP port ${listener} is in use or not allowed: choose another http.listener, or free it.`
      throw new StartFailure('PORT_IN_USE', message, { cause })
    }
  }

  /** The bound address, `host:port`. */
  get address(): string {
    return `${this.#host}:${this.#server?.port ?? 0}`
  }

  /** Attaches the started node. */
  serve(started: SystemNode): void {
    this.#started = started
    this.#secretInHeap = watchHeapSecrets(started, this.#closed.signal)
  }

  /**
   * Starts the web server, whose history polls the cluster's status. Call it when the node is ready, before it has load.
   * The first poll compiles code and passes new kinds of objects through the request path, which pauses this broker and
   * its peers, and discards their optimized code.
   */
  async startHistory(): Promise<void> {
    const started = present(this.#started, 'the node of a port that serves')
    await this.#webOf(started).catch((cause: unknown) => {
      started.ports.telemetry.log('error', 'http-routes-not-loaded', { cause })
    })
  }

  /**
   * Prints a console link with a one-time key, if remote hosts can reach the port but have no other way to
   * authenticate. The typical case is a container, to which its host is remote. A new link is printed after each use.
   */
  printConsoleLink(): void {
    const rules = this.#started && anonymousRules(httpProtection(this.#started).rules)
    if (
      rules === undefined ||
      rules.requiresCredentials ||
      rules.requiresCertificate ||
      rules.allowsRemoteAccess
    )
      return
    // A pod's output goes to log collectors, and `kubectl port-forward` gives local access without a key.
    if (process.env['KUBERNETES_SERVICE_HOST'] !== undefined) return
    if (isLoopbackHost(this.#host)) return
    const address = this.address.replace(/^(0\.0\.0\.0|\[?::\]?):(?=\d+$)/, '127.0.0.1:')
    process.stdout.write(`This link opens the console, once: http://${address}/#key=${this.#key}\n`)
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await this.#server?.close()
    await (await this.#web)?.close()
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const started = this.#started
    if (started === undefined) {
      response.writeHead(503, { 'content-type': 'text/plain; charset=utf-8', 'retry-after': '1' })
      response.end(`not ready: ${starting}\n`)
      return
    }
    await (await this.#webOf(started)).handle(request, response)
  }

  async #webOf(started: SystemNode): Promise<Web> {
    this.#web ??= import('../web/web.ts').then(({ openWeb }) =>
      openWeb(started, {
        takeKey: (key) => this.#redeemKey(key),
        secretInHeap: this.#secretInHeap,
        scrape: present(this.#server, 'the listener of an open port').scrape,
      }),
    )
    return this.#web
  }

  #redeemKey(key: string): boolean {
    const [given, own] = [Buffer.from(key), Buffer.from(this.#key)]
    if (given.length !== own.length || !timingSafeEqual(given, own)) return false
    this.#key = newKey()
    this.printConsoleLink()
    return true
  }
}

function newKey(): string {
  return randomBytes(18).toString('base64url')
}

/** Requests that carry credentials, even if they are rejected and never reach the metadata. */
const secretRequests: Readonly<Partial<Record<ApiName, string>>> = {
  ...nodeFeatures.reduce((all, feature) => ({ ...all, ...feature.secretRequests }), {}),
  'alter-users': userCredentials,
}

/**
 * Decides whether the heap of this process may contain a secret, in which case `/debug/heap` is denied to every caller.
 * Once a secret may have entered the process, the result holds until a restart, because nothing proves that it has been
 * collected.
 *
 * Returns a function that names the kind of secret that the heap may contain, if any.
 */
function watchHeapSecrets(
  { node, settings }: SystemNode,
  signal: AbortSignal,
): () => string | undefined {
  const { metadata } = node.internals()
  let found = secretInSettings(settings)
  const check = (): boolean => {
    found ??= secretInMetadata(metadata.current())
    return found !== undefined
  }
  metadata.published.until(check, { signal }).catch(() => undefined)
  return () => {
    check()
    return found ?? Object.entries(secretRequests).find(([api]) => node.hasReceived(api))?.[1]
  }
}

function secretInSettings(settings: Settings): string | undefined {
  const values: Readonly<Record<string, unknown>> = settings
  const names = settings.listeners.map(listenerNameOf)
  const isSecured =
    settings['authorizer.class.name'] !== '' ||
    names.some((name) => protocolOf(settings, name) !== 'PLAINTEXT') ||
    Object.entries(settingTable).some(([key, setting]) => isSecret(setting) && values[key] !== '')
  if (isSecured) return 'passwords or private keys'
  if (!settings['http.records.enable']) return 'records, which http.records.enable=false hides'
  return nodeFeatures.flatMap((feature) => feature.secretInSettings?.(settings) ?? [])[0]
}

function secretInMetadata({ mirrors, users }: MetadataImage): string | undefined {
  if (mirrors.sources.size > 0) return 'the credentials of a mirror'
  return users.size > 0 ? userCredentials : undefined
}
