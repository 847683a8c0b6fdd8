/**
 * Starts testkit clusters for SDK tests, with virtual time and a fixed seed. Also creates clients whose requests a test
 * can intercept.
 */
import { Client, type Logger, type SdkClientOptions } from '../../../src/app/sdk/client.ts'
import { TestCluster, type TestClusterOptions } from '../../../src/testkit/index.ts'
import { present } from '../../../src/base/assert.ts'
import { type ApiName } from '../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { PortableClient } from '../../portable-client.ts'
import { Channel, type Transport } from '../../../src/ports/transport.ts'
import { type ClusterFixture } from './cluster-fixture.ts'

/** Starts a cluster that detects a dead broker quickly, and whose offsets topic has two partitions. */
export async function startCluster(
  brokers: number,
  options: Omit<TestClusterOptions, 'brokers'> = {},
): Promise<TestCluster> {
  const settings = {
    'broker.session.timeout.ms': 2000,
    'offsets.topic.num.partitions': 2,
    ...options.settings,
  }
  return TestCluster.start({ seed: 'client', fullSpeed: true, ...options, brokers, settings })
}

/** The subset of `ClusterFixture` that works from outside the cluster. `onTestCluster` passes it to a test. */
export type TestFixture = Omit<ClusterFixture, 'cluster'> & {
  readonly cluster: Pick<ClusterFixture['cluster'], 'nodes' | 'stop' | 'start'> &
    Pick<ReturnType<TestCluster['parts']>, 'clientPorts'>
}

/** Runs a test that was written for a `ClusterFixture` on a testkit cluster. */
export async function onTestCluster(
  brokers: number,
  work: (fixture: TestFixture) => Promise<void>,
  options: Omit<TestClusterOptions, 'brokers'> = {},
): Promise<void> {
  const settings = { 'group.consumer.session.timeout.ms': 6000, ...options.settings }
  await using test = await startCluster(brokers, { ...options, settings })
  const { cluster, clientPorts } = test.parts()
  const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  await work({
    cluster: {
      nodes: cluster.nodes,
      stop: (node, mode) => {
        cluster.stop(node, mode)
      },
      start: (node) => {
        cluster.start(node)
      },
      clientPorts,
    },
    newClient: (given = {}, ports = {}) =>
      new PortableClient(
        { ...clientPorts(), telemetry: { log: () => undefined }, ...ports },
        { bootstrap, ...given },
      ),
    sleep: async (ms) => test.advance(ms),
    until: async (condition) => test.waitUntil(condition),
    nowMs: () => test.nowMs(),
    leaderOf: async (_client, topic, partition) => {
      const leader = await test.leaderOf(topic, partition)
      return present(
        cluster.nodes.find(({ planned }) => planned.id === leader),
        'a leader',
      )
    },
  })
}

/** Intercepts a request to a broker and returns its response. `forward` sends the request to the broker. */
export type Interceptor = (
  api: ApiName,
  forward: () => Promise<Outcome<unknown>>,
  request: unknown,
) => Promise<Outcome<unknown>>

/** Returns a client whose requests pass through `interceptor`, which may reject them or drop their responses. */
export function interceptedClient(
  cluster: TestCluster,
  interceptor: Interceptor,
  options: SdkClientOptions = {},
): Client {
  const parts = cluster.parts()
  const bootstrap = parts.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const { transport, ...ports } = parts.clientPorts()
  return new Client(
    { bootstrap, ...options },
    { ...ports, transport: interceptedTransport(transport, interceptor) },
  )
}

/** Returns a transport whose requests pass through `interceptor`. */
export function interceptedTransport<T extends Pick<Transport, 'connect'>>(
  transport: T,
  interceptor: Interceptor,
): T {
  const connect: Transport['connect'] = (to) => {
    const channel = transport.connect(to)
    const request = async (...[api, body, mode]: Parameters<Channel['request']>) =>
      interceptor(api, async () => channel.request(api, body, mode), body)
    return Channel.from(channel, request as Channel['request'])
  }
  return { ...transport, connect }
}

/** Returns a client logger that passes warnings to `warn` and ignores all other levels. */
export function warningsTo(warn: Logger['warn']): Logger {
  const ignore = (): void => undefined
  return { debug: ignore, info: ignore, warn, error: ignore }
}
