/** Tests that a node whose internal requests keep being rejected logs the peer's reason within seconds. */
import { expect, test } from 'vitest'
import { type ApiName } from '../../../src/protocol/core/api/apis.ts'
import { type ErrorCode, reject } from '../../../src/protocol/core/api/error-code.ts'
import { PortableClient } from '../../portable-client.ts'
import { TransportFault } from '../../../src/ports/fault.ts'
import { type BrokerFixture, withBrokers } from '../log/broker/broker-fixture.ts'
import { type Interceptor, interceptedTransport } from '../client/start-cluster.ts'

const peerReason = 'the other node has its reasons'
const codes: readonly ErrorCode[] = [
  'CLUSTER_AUTHORIZATION_FAILED',
  'NOT_READY',
  'UNKNOWN_SERVER_ERROR',
]

interface Loop {
  readonly api: ApiName
  /** Gives the retry loop something to request. Topic `t` is on brokers 1 and 2, and `u` is on broker 2. */
  readonly begin?: (fixture: BrokerFixture, client: PortableClient) => unknown
  /** The request succeeds, but with an error for each partition. */
  readonly isPerPartition?: true
}

function restart(fixture: BrokerFixture): void {
  fixture.cluster.stop(fixture.node(2), 'kill')
  fixture.cluster.start(fixture.node(2))
}

/** The send is abandoned when its client closes. */
function send(_: BrokerFixture, client: PortableClient): void {
  client
    .producer()
    .send('t', { value: 'x' })
    .catch(() => undefined)
}

const loops: Readonly<Record<string, Loop>> = {
  registration: { api: 'register-broker', begin: restart },
  'a quorum follower': { api: 'quorum-fetch' },
  heartbeats: { api: 'broker-heartbeat' },
  'ISR changes': { api: 'alter-partition', begin: restart },
  'producer IDs': { api: 'allocate-producer-ids', begin: send },
  'a follower': { api: 'replica-fetch', begin: send },
  'a follower, by partition': { api: 'replica-fetch', begin: send, isPerPartition: true },
  markers: {
    api: 'write-transaction-markers',
    begin: (_, client) => {
      client
        .producer({ transactionalId: 'x' })
        .transaction(async (tx) =>
          Promise.all(['t', 'u'].map(async (name) => tx.send(name, { value: 'x' }))),
        )
        .catch(() => undefined)
    },
  },
}

test.each(
  Object.entries(loops).flatMap(([name, loop]) => codes.map((code) => ({ name, code, ...loop }))),
)(
  '$name: repeated rejections with $code are logged',
  async ({ api, code, begin, isPerPartition }) => {
    let now: (() => number) | undefined
    let rejectedAtMs: number | undefined
    const intercept: Interceptor = async (requested, forward, request) => {
      if (requested !== api || now === undefined) return forward()
      const { positions = [] } = request as { readonly positions?: readonly object[] }
      if (isPerPartition && positions.length === 0) return forward()
      rejectedAtMs ??= now()
      if (!isPerPartition) return reject(code, peerReason)
      const error = { code, message: peerReason }
      return {
        ok: true,
        value: { partitions: positions.map((one) => ({ ...one, records: [], error })) },
      }
    }
    await withBrokers(
      3,
      async (fixture) => {
        await fixture.topic('t', [1, 2])
        await fixture.topic('u', [2])
        const bootstrap = fixture.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
        const client = new PortableClient(fixture.cluster.clientPorts(), { bootstrap })
        now = () => fixture.nowMs()
        begin?.(fixture, client)
        await fixture.until(() => rejectedAtMs !== undefined)
        const warnings = new Set<object>()
        const countAfter = async (ms: number): Promise<number> => {
          await fixture.until(() => {
            for (const line of fixture.cluster.telemetry.lines())
              if (line.level === 'warn' && String(line.fields['reason']).includes(peerReason))
                warnings.add(line)
            return fixture.nowMs() >= (rejectedAtMs ?? 0) + ms
          })
          return warnings.size
        }
        expect(await countAfter(1000)).toBe(0)
        // Each of the three brokers logs it at most once.
        expect(await countAfter(3000)).toBeOneOf([1, 2, 3])
        await client.close({ timeoutMs: 0 }).catch(() => undefined)
      },
      { 'transaction.state.log.num.partitions': '1', 'broker.session.timeout.ms': '9000' },
      (_, __, ports) => ({ ...ports, transport: interceptedTransport(ports.transport, intercept) }),
    )
  },
)

/**
 * The errors that a voter may return, and the text of the warning. There is no warning for errors that occur in every
 * election.
 */
const quorumErrors: readonly (readonly [
  code: ErrorCode | 'rejected',
  words: string | undefined,
])[] = [
  ['INCONSISTENT_CLUSTER_ID', 'belongs to another cluster'],
  ['INCONSISTENT_VOTER_SET', 'not the voter'],
  ['KAFKA_STORAGE_ERROR', 'cannot write'],
  ['UNSUPPORTED_VERSION', 'only the error code'],
  ['rejected', peerReason],
  ['FENCED_LEADER_EPOCH', undefined],
]

test.each(quorumErrors)(
  'a voter that is rejected with %s logs at most one warning',
  async (code, expected) => {
    let isRejecting = false
    const intercept: Interceptor = async (api, forward) => {
      if (!isRejecting || api !== 'vote') return forward()
      if (code === 'rejected') throw new TransportFault(code, peerReason)
      return { ok: true, value: { error: code, leader: { epoch: 0 }, isGranted: false } }
    }
    await withBrokers(
      3,
      async (fixture) => {
        isRejecting = true
        for (const id of [1, 2]) fixture.cluster.stop(fixture.node(id), 'kill')
        const warnings = new Set<object>()
        const after = async (ms: number): Promise<readonly object[]> => {
          const untilMs = fixture.nowMs() + ms
          await fixture.until(() => {
            for (const { level, fields } of fixture.cluster.telemetry.lines())
              if (level === 'warn' && fields['request'] === 'vote') warnings.add(fields)
            return fixture.nowMs() >= untilMs
          })
          return [...warnings]
        }
        expect(await after(1900)).toEqual([])
        const reason: unknown = expect.stringContaining(expected ?? '')
        const subject: unknown = expect.stringMatching(/:\d+$/)
        expect(await after(10_000)).toMatchObject(
          expected === undefined ? [] : [{ code, reason, subject }],
        )
      },
      {},
      (_, __, ports) => ({ ...ports, transport: interceptedTransport(ports.transport, intercept) }),
    )
  },
)
