/** From a broker's counts to the finding that names the client. */
import { expect, test } from 'vitest'
import { checkClients } from '../../../../src/app/doctor/check-clients.ts'
import { ClientUsage } from '../../../../src/cluster/access/core/client-usage.ts'

type Caller = Parameters<ClientUsage['sent']>[0]
type Behavior = (usage: ClientUsage, caller: Caller) => void

function connect(usage: ClientUsage, clientId: string, peer: string): Caller {
  const caller = { principal: 'User:ann', clientId, peer }
  usage.opened(peer, 0)
  usage.received(caller, 100, 0)
  return caller
}

function problemsOf(usage: ClientUsage, nowMs: number): readonly string[] {
  const findings = checkClients({
    reports: new Map([[1, usage.describe(nowMs)]]),
    failures: new Map(),
  })
  return findings.filter(({ isOk }) => !isOk).map(({ message }) => message)
}

const commit: Behavior = (usage, caller) => {
  for (let count = 0; count < 500; count++)
    usage.completed(caller, 'commit-offsets', { ok: true, value: {} })
}

test.each<[string, number, Behavior]>([
  [
    'user ann client faulty producer_ids_rate=',
    150,
    (usage, caller) => {
      usage.countProducerId(caller, 0)
    },
  ],
  ['user ann client faulty offset_commits_rate=', 10, commit],
  [
    'user ann client faulty consumer_byte_rate=',
    60,
    (usage, caller) => {
      usage.sent(caller, 1e6)
    },
  ],
  ['max.connections.per.ip.overrides=10.0.0.9:', 600, () => undefined],
  [
    'ip 10.0.0.9 connection_creation_rate=',
    30,
    (usage, { peer }) => usage.failedAuthentication(peer, 'ann', 0),
  ],
  [
    'ip 10.0.0.9 connection_creation_rate=',
    400,
    (usage, { peer }) => {
      usage.closed(peer)
    },
  ],
])('the client is named among thousands, with %s', (command, count, behave) => {
  const usage = new ClientUsage()
  for (let port = 0; port < count; port++)
    behave(usage, connect(usage, 'faulty', `::ffff:10.0.0.9:${port}`))
  for (let host = 0; host < 2500; host++)
    usage.countProducerId(connect(usage, 'billing', `10.1.${host >> 8}.${host & 255}:1`), 0)
  expect(usage.describe(6000).clients.length).toBeLessThanOrEqual(1000)
  const [problem, ...others] = problemsOf(usage, 6000)
  expect(problem).toContain('Client "faulty" (user "ann", from 10.0.0.9)')
  expect(problem).toContain(command)
  expect(others).toEqual([])
})

test('a client ID for each producer does not hide the client, which is forgotten once it stops', () => {
  const usage = new ClientUsage()
  for (let index = 0; index < 250; index++) {
    const caller = connect(usage, `producer-${index}`, `10.0.0.9:${index}`)
    usage.countProducerId(caller, 0)
    usage.closed(caller.peer)
  }
  expect(problemsOf(usage, 1000)).toEqual([
    expect.stringMatching(/^Client "producer-\*".* user ann producer_ids_rate=1$/),
  ])
  expect(usage.describe(30_000).clients).toEqual([])
})
