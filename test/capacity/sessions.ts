/** The capacities of sessions and connections. */
import { Metadata } from '@grpc/grpc-js'
import { present } from '../../src/base/assert.ts'
import { utf8 } from '../../src/base/bytes.ts'
import { reject } from '../../src/protocol/core/api/error-code.ts'
import { FetchSessions } from '../../src/protocol/kafka/core/apis/fetch-sessions.ts'
import { ShareSessions } from '../../src/features/queues/core/kafka/share-fetch.ts'
import { SaslSessions } from '../../src/protocol/grpc/auth/sasl-sessions.ts'
import { sessionKey } from '../../src/protocol/grpc/metadata-keys.ts'
import { WebAuthenticator } from '../../src/protocol/http/web-authenticator.ts'
import { PendingConnections } from '../../src/protocol/listener/pending-connections.ts'
import { type Authenticator } from '../../src/ports/security/authenticator.ts'
import { capacity, countOf, manualClock, times } from './capacity.ts'

const dayMs = 86_400_000
const topicId = 'A'.repeat(22)

/** A mechanism with two steps, like SCRAM. The second message is the user's name, or empty for a wrong password. */
const twoSteps: Authenticator = {
  mechanisms: ['TWO'],
  begin: () => {
    let isFirst = true
    return {
      evaluate: async (bytes) => {
        const principal = isFirst ? undefined : `User:${Buffer.from(bytes).toString()}`
        isFirst = false
        if (principal === 'User:') return reject('SASL_AUTHENTICATION_FAILED', 'wrong')
        return Promise.resolve({
          ok: true,
          value: { bytes, ...(principal !== undefined && { principal }) },
        })
      },
    }
  },
}

/** One gRPC connection that a proxy shares among its clients. */
function proxiedConnection(lifetimeMs: number) {
  const clock = manualClock()
  let connection = {}
  const sessions = new SaslSessions({
    clock,
    loginMsMax: () => lifetimeMs,
    authenticator: twoSteps,
    certificatePrincipalOf: () => undefined,
    connectionOf: () => connection,
    onAuthenticated: () => undefined,
  })
  const step = async (session: string, user: string): Promise<string | undefined> => {
    const message = { mechanism: 'TWO', session, authBytes: utf8(user) }
    const outcome = await sessions.authenticate('peer', message)
    return outcome.ok ? outcome.value.session : undefined
  }
  const isValid = (session: string | undefined): boolean => {
    const metadata = new Metadata()
    metadata.set(sessionKey, session ?? '')
    return sessions.identify('peer', metadata).ok
  }
  return { clock, step, isValid, disconnect: () => (connection = {}) }
}

const saslSessions = (lifetimeMs: number) =>
  capacity({
    limits: ['protocol/grpc/auth/sasl-sessions.ts#sessionCountMax'],
    title: `SASL sessions ${lifetimeMs === 0 ? 'without' : 'with'} a lifetime`,
    ends: ['idleness', 'disconnect'],
    isFair: true,
    run: async (_, use) => {
      const { clock, step, isValid, disconnect } = proxiedConnection(lifetimeMs)
      const byUser = new Map<string, (string | undefined)[]>()
      const heldBy = (user: string): number => countOf(byUser.get(user) ?? [], isValid)
      await use({
        add: async (count, user) => {
          const added: (string | undefined)[] = []
          while (added.length < count) {
            const session = await step('', '')
            added.push(session === undefined ? undefined : await step(session, user))
          }
          byUser.set(user, added)
          return heldBy(user)
        },
        heldBy,
        end: {
          idleness: () => {
            clock.advance(dayMs)
          },
          disconnect,
        },
      })
    },
  })

const saslExchanges = capacity({
  limits: ['protocol/grpc/auth/sasl-sessions.ts#exchangeCountMax'],
  title: 'SASL exchanges',
  ends: ['success', 'failure', 'abandonment'],
  run: async (_, use) => {
    const { step, isValid } = proxiedConnection(0)
    const established = await step((await step('', '')) ?? '', 'bob')
    const begin = async (count: number): Promise<readonly (string | undefined)[]> =>
      Promise.all(times(count, async () => step('', '')))
    let begun: readonly (string | undefined)[] = []
    const finish = async (user: string): Promise<void> => {
      for (const session of begun) if (session !== undefined) await step(session, user)
    }
    await use({
      add: async (count) => {
        begun = await begin(count)
        // No exchange may end an established session.
        return isValid(established) ? countOf(begun, (session) => session !== undefined) : 0
      },
      end: {
        success: async () => finish('ann'),
        failure: async () => finish(''),
        abandonment: () => undefined,
      },
    })
  },
})

const consoleSessions = capacity({
  limits: ['protocol/http/web-authenticator.ts#sessionCountMax'],
  title: 'console sessions',
  ends: ['logout', 'expiry'],
  isFair: true,
  run: async (_, use) => {
    const clock = manualClock()
    const web = new WebAuthenticator({ clock, authenticator: undefined, consumeKey: () => false })
    const byUser = new Map<string, readonly string[]>()
    const heldBy = (user: string): number =>
      countOf(byUser.get(user) ?? [], (header) => web.hasKeyAccess(header))
    await use({
      add: (count, user) => {
        const logIn = (): string => `Session ${web.createSession(`Basic ${user}`, `User:${user}`)}`
        byUser.set(user, times(count, logIn))
        return heldBy(user)
      },
      heldBy,
      end: {
        logout: () => {
          for (const header of [...byUser.values()].flat()) web.endSession(header)
        },
        expiry: () => {
          clock.advance(dayMs)
        },
      },
    })
  },
})

const pendingConnections = capacity({
  limits: ['protocol/listener/limits.ts#pendingConnectionCountMax'],
  title: 'unauthenticated connections',
  ends: ['close', 'expiry'],
  isFair: true,
  run: async (_, use) => {
    const clock = manualClock()
    const pending = new PendingConnections(clock, () => undefined)
    const byAddress = new Map<string, readonly string[]>()
    const heldBy = (address: string): number =>
      countOf(byAddress.get(address) ?? [], (peer) => pending.has(peer))
    let port = 0
    await use({
      add: (count, address) => {
        const peers = times(count, () => `${address}:${++port}`)
        for (const peer of peers)
          pending.add(peer, () => {
            pending.remove(peer)
          })
        byAddress.set(address, peers)
        return heldBy(address)
      },
      heldBy,
      end: {
        close: () => {
          for (const peer of [...byAddress.values()].flat()) pending.remove(peer)
        },
        expiry: () => {
          clock.advance(dayMs)
        },
      },
    })
  },
})

/** Each session has `partitionCount` partitions, and `add` counts sessions or, if they have any, partitions. */
const shareSessions = (limit: string, partitionCount: number) =>
  capacity({
    limits: [`features/queues/core/kafka/share-fetch.ts#${limit}`],
    title: partitionCount === 0 ? 'share sessions' : 'partitions of share sessions',
    ends: ['close'],
    run: async (_, use) => {
      const sessions = new ShareSessions()
      const added = times(partitionCount, (partitionIndex) => ({ topicId, partitionIndex }))
      const size = Math.max(1, partitionCount)
      const advance = (memberId: string, shareSessionEpoch: number): boolean =>
        Array.isArray(
          sessions.advance({ groupId: 'g', memberId, shareSessionEpoch }, { added, forgotten: [] }),
        )
      let members: readonly string[] = []
      let lastId = 0
      await use({
        add: (count) => {
          members = times(Math.ceil(count / size), () => `m${++lastId}`)
          return size * countOf(members, (member) => advance(member, 0))
        },
        end: { close: () => members.map((member) => advance(member, -1)) },
      })
    },
  })

const fetchSessions = capacity({
  limits: ['protocol/kafka/core/apis/fetch-sessions.ts#partitionCountMax'],
  title: 'partitions of a fetch session',
  ends: ['forgetting', 'close'],
  run: async (countMax, use) => {
    const sessions = new FetchSessions()
    const topic = { topic: 't', topicId }
    let epoch = 0
    let held: readonly number[] = []
    const send = (sessionEpoch: number, named: readonly number[], forgotten: readonly number[]) =>
      sessions.open({
        sessionId: 1,
        sessionEpoch,
        topics: [{ ...topic, partitions: named.map((partition) => ({ partition })) }],
        forgottenTopicsData: [{ ...topic, partitions: forgotten }],
      } as never)
    await use({
      // One more partition would end the session instead of being rejected.
      add: () => {
        const first = (held.at(-1) ?? 0) + 1
        held = times(countMax, (index) => first + index)
        const context = send(epoch++, held, [])
        const isKept = typeof context !== 'number' && context.sessionId !== 0
        return present(isKept ? context : undefined, 'a session').partitions.length
      },
      end: {
        forgetting: () => send(epoch++, [], held),
        close: () => {
          send(-1, [], [])
          epoch = 0
        },
      },
    })
  },
})

export const sessionCapacities = [
  saslSessions(0),
  saslSessions(1000),
  saslExchanges,
  consoleSessions,
  pendingConnections,
  shareSessions('sessionCountMax', 0),
  shareSessions('partitionCountMax', 1000),
  fetchSessions,
]
