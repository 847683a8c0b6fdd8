/**
 * Implements the `Handshakes` port. Renewed certificates take effect only after handshakes with this node itself and
 * with its running peers. Between renewals, the node opens a new connection to one peer after another, which finds
 * what no renewal can: an expiry, a peer with another truststore, or a password that a peer no longer accepts.
 */
import { type HandshakeProblem } from '../../core/api/health.ts'
import { protocolVersions } from '../../core/api/hello.ts'
import { type Clock } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import {
  type HandshakeContext,
  type Handshakes,
  type Peer,
} from '../../../ports/security/handshakes.ts'
import { type Metric, metric, type Telemetry } from '../../../ports/telemetry.ts'
import { backgroundOf } from '../../../runtime/background.ts'
import { sleep } from '../../../runtime/sleep.ts'
import {
  type CertificateCheck,
  checkAsPeer,
  checksAsClient,
  checkWithUnchangedPeer,
} from '../../../host/tls/certificate-checks.ts'
import { type Certificates, type LoadedCertificates } from '../../../host/tls/certificates.ts'
import { type ClientTls } from '../../../host/tls/client-handshake.ts'
import { type NodeTls } from '../../../host/tls/node-tls.ts'
import { GrpcTransport } from '../client/transport.ts'
import { type ClientAuthenticator } from './client-authenticator.ts'

export interface NodeHandshakesDeps {
  readonly nodeId: number
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly tls: NodeTls
  readonly authenticatorFor: (listener: string | undefined) => ClientAuthenticator | undefined
}

/** What a new connection to a peer showed. Both are absent if the peer is down. */
interface Probe {
  readonly failure?: string
  /** The peer's own problems. */
  readonly problems?: readonly HandshakeProblem[]
}

interface Run extends HandshakeContext {
  readonly signal: AbortSignal
}

const reloadIntervalMs = 1000
/** The pause between two peers, so the cost does not grow with the cluster. */
const probeIntervalMs = 3000
const probeTimeoutMs = 3000

export class NodeHandshakes implements Handshakes {
  readonly #deps: NodeHandshakesDeps
  /** The problems that the last probe of each peer found, by its address. */
  readonly #byPeer = new Map<string, readonly HandshakeProblem[]>()

  constructor(deps: NodeHandshakesDeps) {
    this.#deps = deps
  }

  async verify({ isSuperUser }: HandshakeContext): Promise<string | undefined> {
    for (const [certificates, listeners] of this.#deps.tls.stores)
      for (const listener of listeners.filter(({ isInterNode }) => isInterNode)) {
        const failure = await checkAsPeer(listener, certificates.current(), isSuperUser)
        if (failure !== undefined)
          return `Nodes could not connect to each other on the listener ${listener.name} with ${certificates.names()}. ${failure}`
      }
    return undefined
  }

  async run(context: HandshakeContext, signal: AbortSignal): Promise<void> {
    const run = { ...context, signal }
    await Promise.all([this.#reloadCertificates(run), this.#probePeers(run)])
  }

  problems(): readonly HandshakeProblem[] {
    const { nodeId, tls } = this.#deps
    const rejected = [...tls.stores.keys()].flatMap((each) => each.rejection() ?? [])
    return [...rejected.map((reason) => ({ nodeId, reason })), ...[...this.#byPeer.values()].flat()]
  }

  metric(): Metric {
    const own = this.problems().filter(({ nodeId }) => nodeId === this.#deps.nodeId)
    const rejectedCount = own.filter(({ peerId }) => peerId === undefined).length
    return metric('sluice_certificate_handshake_problems', [
      { labels: { kind: 'renewal' }, value: rejectedCount },
      { labels: { kind: 'peer' }, value: own.length - rejectedCount },
    ])
  }

  async #reloadCertificates(run: Run): Promise<void> {
    const { clock, tls } = this.#deps
    while (!run.signal.aborted && tls.stores.size > 0) {
      for (const certificates of tls.stores.keys())
        await certificates.reload(async (next) => this.#checkRenewal(certificates, next, run))
      await sleep(backgroundOf(clock), reloadIntervalMs, run.signal)
    }
  }

  async #checkRenewal(
    certificates: Certificates,
    next: LoadedCertificates,
    run: Run,
  ): Promise<string | undefined> {
    const { tls } = this.#deps
    const current = certificates.current()
    const peers = run.peers()
    // A failure that the current files have too is no reason to keep them. After an expiry, any renewal must get through.
    const regressionOf = async (check: CertificateCheck): Promise<string | undefined> => {
      const failure = await check(next)
      return failure !== undefined && (await check(current)) === undefined ? failure : undefined
    }
    for (const listener of tls.stores.get(certificates) ?? []) {
      let failure: string | undefined
      if (listener.isInterNode) {
        failure = await checkAsPeer(listener, next, run.isSuperUser)
        if (peers.length > 0)
          failure ??= await regressionOf(checkWithUnchangedPeer(listener, current))
      } else
        for (const check of checksAsClient(listener, current)) failure ??= await regressionOf(check)
      if (failure !== undefined) return `On the listener ${listener.name}: ${failure}`
    }
    const failures = peers.map(async (peer) => {
      const options = tls.client(peer.listener)
      if (options?.certificates !== certificates) return undefined
      const failure = await regressionOf(async (loaded) => {
        const candidate = { ...options, certificates: { current: () => loaded } }
        return (await this.#probe(peer, candidate, run)).failure
      })
      return failure === undefined ? undefined : `With node ${peer.nodeId}: ${failure}`
    })
    return (await Promise.all(failures)).find((failure) => failure !== undefined)
  }

  async #probePeers(run: Run): Promise<void> {
    const { clock, tls, authenticatorFor } = this.#deps
    for (let turn = 0; ; turn++) {
      await sleep(backgroundOf(clock), probeIntervalMs, run.signal)
      if (run.signal.aborted) return
      const peers = run
        .peers()
        .filter(
          ({ listener }) => (tls.client(listener) ?? authenticatorFor(listener)) !== undefined,
        )
      const addresses = peers.map(addressOf)
      for (const address of this.#byPeer.keys())
        if (!addresses.includes(address)) this.#byPeer.delete(address)
      // A known problem is probed in every turn, so that its repair shows at once.
      const due = peers.filter(
        (peer, index) => index === turn % peers.length || this.#byPeer.has(addressOf(peer)),
      )
      await Promise.all(due.map(async (peer) => this.#observe(peer, run)))
    }
  }

  async #observe(peer: Peer, run: Run): Promise<void> {
    const { nodeId, tls, telemetry } = this.#deps
    const probe = async (): Promise<Probe> => this.#probe(peer, tls.client(peer.listener), run)
    const first = await probe()
    // A node that is stopping also closes connections right after their handshake.
    const { failure: reason, problems = [] } = first.failure === undefined ? first : await probe()
    const address = addressOf(peer)
    const peerId = peer.nodeId
    if (reason !== undefined && this.#byPeer.get(address)?.[0]?.reason !== reason)
      telemetry.log('error', 'node-handshake-failed', { peerId, reason })
    const relayed = problems.filter((each) => peer.isDedicatedController && each.nodeId === peerId)
    const found = reason === undefined ? relayed : [{ nodeId, peerId, reason }]
    if (found.length > 0) this.#byPeer.set(address, found)
    else this.#byPeer.delete(address)
  }

  /** Connects, authenticates and sends a request that needs a permission on the cluster. */
  async #probe(peer: Peer, tls: ClientTls | undefined, run: Run): Promise<Probe> {
    const { nodeId, clock, authenticatorFor } = this.#deps
    const telemetry = { log: () => undefined }
    const transport = new GrpcTransport({ clock, telemetry, authenticatorFor, tlsFor: () => tls })
    const hello = {
      clusterId: run.clusterId,
      protocolMin: protocolVersions.min,
      protocolMax: protocolVersions.max,
      clientId: `broker-${nodeId}`,
      features: [],
    }
    const { host, port, listener } = peer
    const channel = transport.connect({ host, port, listener, hello, role: 'broker' })
    try {
      const options = { timeoutMs: probeTimeoutMs, signal: run.signal }
      const outcome = await channel.request('describe-health', {}, options)
      if (outcome.ok) return { problems: outcome.value.handshakes?.problems ?? [] }
      if (outcome.code === 'CLUSTER_AUTHORIZATION_FAILED')
        return { failure: `Add the principal of each node to super.users. ${outcome.message}` }
      if (outcome.code !== 'SASL_AUTHENTICATION_FAILED') return {}
      return {
        failure: `${outcome.message} Give both nodes the same sasl.jaas.config, or store the password of this node’s user. See: sluice user --help`,
      }
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return cause.code === 'untrusted' ? { failure: cause.message } : {}
    } finally {
      await channel.close()
    }
  }
}

function addressOf({ host, port }: Peer): string {
  return `${host}:${port}`
}
