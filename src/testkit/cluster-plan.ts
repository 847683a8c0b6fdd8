/** Validates the options of `TestCluster.start` and turns them into the nodes and settings of a simulated cluster. */
import { inspect, types } from 'node:util'
import { parseSettings } from '../config/parse.ts'
import { SluiceError } from '../client/errors.ts'
import { type NodesShape } from './sim/cluster-shape.ts'
import { wallStartMs } from './sim/runtime/sim-process.ts'
import { type Logger } from '../app/sdk/client.ts'
import { host } from './host-timers.ts'

/** Options of `TestCluster.start`. Every field has a default. */
export interface TestClusterOptions {
  /** Number of brokers. Their IDs start at 1. Default: 3. */
  readonly brokers?: number
  /**
   * Number of dedicated controllers. Their IDs follow the broker IDs. Default: 0, so the first
   * three brokers are also controllers.
   */
  readonly controllers?: number
  /**
   * `real` uses the host's clock. With `virtual`, time skips ahead while a client waits or when
   * `advance` is called, and the same `seed` reproduces the same run. Default: `virtual` if `seed`
   * or `startAt` is set, otherwise `real`.
   */
  readonly clock?: 'real' | 'virtual'
  /** The seed for the virtual clock: any string or number. Default: 0. */
  readonly seed?: string | number
  /**
   * The date at which the virtual clock starts: a `Date`, a time in ms since the Unix epoch, or `host` for the host's
   * date. It must be between the years 2002 and 2200. Use `host` if the code under test passes `Date.now()` to the
   * cluster, although that falls behind after an `advance`. Default: 2026-01-01T00:00:00Z.
   */
  readonly startAt?: Date | number | 'host'
  /**
   * Runs virtual time as fast as possible. Use it only in tests that wait for nothing but the
   * cluster, because hours can pass during any other wait. By default, virtual time is limited to
   * ten times real time after its first ten seconds.
   */
  readonly fullSpeed?: boolean
  /**
   * With `auto`, each broker also listens on a free local port for external gRPC or Kafka clients.
   * `bootstrap` returns the addresses. Requires the real clock. Default: no ports.
   */
  readonly ports?: 'auto'
  /** Broker settings, with the same names as in a configuration file. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Receives the brokers' log events. Default: no logging. */
  readonly logger?: Logger
}

/** The options with their defaults, and the nodes to start. */
export interface ClusterPlan {
  readonly clock: 'real' | 'virtual'
  readonly seed: string | number
  readonly startAtMs: number
  readonly fullSpeed: boolean
  readonly hasRealPorts: boolean
  readonly shape: NodesShape
}

/** A feature's broker settings for a short-lived cluster. The options override them. */
export type FeatureSettings = (clock: ClusterPlan['clock']) => Readonly<Record<string, string>>

/** The name of the listener that uses a real port. */
export const publicListener = 'PUBLIC'

const brokerCountMax = 20
const voterCountMax = 3
const controllerCountMax = 5
/** The SDK takes a `deliverAtMs` before September 2001 for a time in seconds. */
const startYears = { min: 2002, max: 2200 }

/** Settings that make a short-lived cluster small and quick to start. */
const commonSettings = {
  'group.consumer.session.timeout.ms': '6000',
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'log.dir.ballast.bytes': '0',
  'log.dir.reserve.bytes': '0',
}

const clockSettings = {
  real: {
    'broker.session.timeout.ms': '5000',
    'group.consumer.heartbeat.interval.ms': '200',
  },
  // Waiting is free in virtual time, but periodic work is not. These longer intervals cut the CPU time of a virtual
  // hour from 8 s to 3 s.
  virtual: {
    'group.consumer.heartbeat.interval.ms': '1000',
    'controller.quorum.fetch.max.wait.ms': '2000',
    'controller.quorum.fetch.timeout.ms': '4000',
    'replica.fetch.wait.max.ms': '5000',
    'leader.imbalance.check.interval.ms': '10000',
  },
}

/** Settings that the testkit sets for each node, and that cannot be overridden. */
const reservedSettings = [
  'node.id',
  'process.roles',
  'listeners',
  'advertised.listeners',
  'inter.broker.listener.name',
  'controller.listener.names',
  'controller.quorum.bootstrap.servers',
  'http.listener',
  'log.dirs',
  'metadata.log.dir',
]

/** Throws `INVALID_ARGUMENT` for invalid options. */
export function planCluster(
  options: TestClusterOptions,
  featureSettings: readonly FeatureSettings[],
): ClusterPlan {
  const { brokers = 3, controllers = 0, seed, startAt, fullSpeed = false, ports } = options
  const { clock = (seed ?? startAt) === undefined ? 'real' : 'virtual' } = options
  if (!Number.isInteger(brokers) || brokers < 1 || brokers > brokerCountMax) {
    throw invalidArgument(
      `brokers is ${String(brokers)}: expected an integer from 1 to ${brokerCountMax}`,
    )
  }
  if (!Number.isInteger(controllers) || controllers < 0 || controllers > controllerCountMax) {
    throw invalidArgument(
      `controllers is ${String(controllers)}: expected an integer from 0 to ${controllerCountMax}`,
    )
  }
  if (!['real', 'virtual'].includes(clock)) {
    throw invalidArgument(`clock is '${clock}': expected 'real' or 'virtual'`)
  }
  if (seed !== undefined && clock === 'real') {
    throw invalidArgument(
      "a seed needs clock: 'virtual': runs with the real clock are not reproducible",
    )
  }
  if (fullSpeed && clock === 'real') throw invalidArgument("fullSpeed needs clock: 'virtual'")
  if (ports !== undefined && clock === 'virtual') {
    throw invalidArgument(
      "ports need clock: 'real': external clients cannot use virtual time; use cluster.client() instead",
    )
  }
  const given: unknown = ports // JavaScript callers may pass any value
  if (given !== undefined && given !== 'auto') {
    throw invalidArgument("ports must be 'auto': each broker listens on a free port")
  }
  return {
    clock,
    seed: seed ?? 0,
    startAtMs: startAtMsOf(startAt, clock),
    fullSpeed,
    hasRealPorts: ports !== undefined,
    shape: {
      nodes: Array.from({ length: brokers + controllers }, (_, index) => {
        if (index >= brokers) return { id: index + 1, roles: ['controller'] }
        return {
          id: index + 1,
          roles: controllers === 0 && index < voterCountMax ? ['broker', 'controller'] : ['broker'],
          ...(ports !== undefined && { listeners: [`${publicListener}://127.0.0.1:0`] }),
        }
      }),
      settings: {
        ...commonSettings,
        ...clockSettings[clock],
        ...Object.fromEntries(featureSettings.flatMap((of) => Object.entries(of(clock)))),
        ...checkedSettings(options.settings ?? {}),
      },
      directories: ['/data'],
      delays: { usualMs: clock === 'real' ? 0 : 0.2, slowChance: 0, slowMsMax: 0 },
    },
  }
}

function startAtMsOf(startAt: unknown, clock: ClusterPlan['clock']): number {
  if (startAt === undefined) return wallStartMs
  if (startAt === 'host') return host.wallMs()
  if (clock === 'real') throw invalidArgument("startAt needs clock: 'virtual'")
  const ms = types.isDate(startAt) ? startAt.getTime() : startAt
  const { min, max } = startYears
  if (typeof ms === 'number' && ms >= Date.UTC(min, 0) && ms < Date.UTC(max + 1, 0)) return ms
  throw invalidArgument(
    `startAt is ${inspect(startAt)}: expected 'host', or a Date or a time in ms between the years ${min} and ${max}`,
  )
}

function checkedSettings(
  given: Readonly<Record<string, string | number | boolean>>,
): Readonly<Record<string, string>> {
  const reserved = reservedSettings.find((name) => name in given)
  if (reserved !== undefined)
    throw invalidArgument(
      `the setting ${reserved} cannot be overridden: the testkit sets it for each broker`,
    )
  const values = Object.fromEntries(
    Object.entries(given).map(([key, value]) => [key, String(value)]),
  )
  const parsed = parseSettings([{ source: 'file', where: 'the options of TestCluster', values }])
  if (!parsed.ok) throw invalidArgument(parsed.message)
  return values
}

/** The error for an invalid testkit call. */
export function invalidArgument(message: string): SluiceError {
  return new SluiceError('INVALID_ARGUMENT', message)
}
