/**
 * `sluice doctor connect`: explains why clients cannot use a cluster. A client fetches the broker list from the
 * bootstrap address and then connects to each broker's advertised address (`advertised.listeners`), so all of those
 * must be reachable from the client's host.
 */
import { isLoopbackHost } from '../../base/listener-name.ts'
import { type Address, addressText } from '../../client/core/address.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import {
  type AdvertisedBroker,
  probePort,
  type ProbeResult,
  type ProbeFailure,
} from './probe-port.ts'
import { type Finding } from './finding.ts'

const concurrencyMax = 16

type Prober = (address: Address, timeoutMs: number) => Promise<ProbeResult>

/** Checks one bootstrap address, and then the advertised address of every broker. */
export async function checkConnection(
  bootstrap: Address,
  { timeoutMs, probe = probePort }: { readonly timeoutMs: number; readonly probe?: Prober },
): Promise<readonly Finding[]> {
  const hostPort = addressText(bootstrap)
  const found = await probe(bootstrap, timeoutMs)
  if (found.type !== 'cluster') {
    const message = `${hostPort} ${failureTexts[found.type](found.text)}: ${bootstrapAdvice[found.type]}.`
    return [{ isOk: false, check: 'bootstrap', message }]
  }
  const { clusterId, brokers } = found
  const first = {
    isOk: true,
    check: 'bootstrap',
    message: `${hostPort} responds: cluster ${clusterId}.`,
  }
  if (brokers.length === 0) {
    const message = 'No broker is up: start one, or see why it is fenced: sluice broker list'
    return [first, { isOk: false, check: 'brokers', message }]
  }
  const checked = await mapBounded(concurrencyMax, brokers, async (broker) =>
    checkBroker(broker, { bootstrap, clusterId, brokers, found: await probe(broker, timeoutMs) }),
  )
  return [first, ...checked]
}

function checkBroker(
  broker: AdvertisedBroker,
  context: {
    readonly bootstrap: Address
    readonly clusterId: string
    readonly brokers: readonly AdvertisedBroker[]
    readonly found: ProbeResult
  },
): Finding {
  const { bootstrap, clusterId, brokers, found } = context
  const { id } = broker
  const hostPort = addressText(broker)
  const check = `broker-${id}`
  const failure = (why: string, advice: string): Finding => {
    const message = `Broker ${id} advertises ${hostPort}, which ${why}: ${advice}.`
    return { isOk: false, check, message }
  }
  const reachable = `set advertised.listeners of broker ${id} to an address that clients can reach`
  if (isLoopbackHost(broker.host) && !isLoopbackHost(bootstrap.host))
    return failure('is a loopback address', reachable)
  if (isWildcard(broker.host)) return failure('is a wildcard address', reachable)
  const duplicate = brokers.find((other) => other.id !== id && addressText(other) === hostPort)
  if (duplicate !== undefined) {
    const advice = `give each broker a unique address or port in advertised.listeners`
    return failure(`is also advertised by broker ${duplicate.id}`, advice)
  }
  if (found.type !== 'cluster')
    return failure(failureTexts[found.type](found.text), brokerAdvice(found.type, reachable))
  if (found.clusterId !== clusterId)
    return failure(`belongs to another cluster (${found.clusterId})`, reachable)
  return { isOk: true, check, message: `Broker ${id} is reachable at ${hostPort}.` }
}

/** Describes each failure as the rest of a sentence that starts with the address. */
const failureTexts: Readonly<Record<ProbeFailure, (text: string) => string>> = {
  unresolved: (text) => `cannot be resolved here (${text})`,
  refused: () => 'refuses the connection (no process is listening)',
  unreachable: (text) => `cannot be reached from here (${text})`,
  silent: (text) => `does not respond (${text})`,
  tls: () => 'requires TLS, but this client uses plaintext',
  untrusted: (text) => `fails the TLS handshake (${text.replace(/\.$/, '')})`,
  controller: () => 'is a Kafka controller, which does not serve clients',
  sasl: () => 'is reachable but requires SASL authentication',
  http2: () =>
    'is a gRPC port that does not serve clients, such as a controller listener (controller.listener.names)',
  http: (text) => `is a web server (${text})`,
  closed: () => 'closes the connection without a response',
  foreign: (text) => `is neither Sluice nor Kafka (${text})`,
}

const clientPort = 'use the client port from listeners (default 7092)'

const closedAdvice =
  'it may be a broker at a connection limit, a proxy that cannot reach the broker, or another kind of server'

const bootstrapAdvice: Readonly<Record<ProbeFailure, string>> = {
  unresolved: 'check the host name, or use an IP address',
  refused:
    'start the node, or set its listeners to a network address (127.0.0.1 is reachable only from the same host)',
  unreachable: 'check the address and the network route',
  silent: 'check for a firewall, a paused process, or a wrong address',
  tls: 'pass its CA certificate with --tls-ca FILE (tls: { ca } in the SDK, security.protocol=SSL in Kafka clients)',
  untrusted: 'check the client and server certificates, and listener.security.protocol.map',
  controller: 'use the client port from listeners (default 9092)',
  sasl: 'provide credentials with sasl: { username, password } in the SDK, sasl.jaas.config in Kafka clients, or --user for commands such as sluice topic list',
  http2: clientPort,
  http: `${clientPort}; http.listener is for health and metrics`,
  closed: closedAdvice,
  foreign: clientPort,
}

function brokerAdvice(failure: ProbeFailure, reachable: string): string {
  switch (failure) {
    case 'unresolved':
      return `${reachable}, or add the name to their DNS`
    case 'refused':
      return `if the broker runs, ${reachable} (for a container, the published port)`
    case 'unreachable':
    case 'silent':
      return `allow the traffic (firewall, security group), or ${reachable}`
    case 'untrusted':
      return `give the broker a certificate that its clients trust and that names this host, or ${reachable}`
    case 'closed':
      return closedAdvice
    default:
      return reachable
  }
}

function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::' || host === ''
}
